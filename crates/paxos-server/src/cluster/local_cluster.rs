//! [`LocalCluster`] and its directory, which holds the members' addresses, the cluster key and each node's data.
//!
//! ```text
//! DIR/cluster.toml   name, protocol, key, quorums and members; also read by `paxos node --config`
//! DIR/options.toml   the node options of the latest `paxos cluster` run; also read by `paxos node --config`
//! DIR/key            the cluster key, which only its owner can read
//! DIR/n1, n2, …      the data directories of the nodes
//! DIR/n1.log, …      the logs of the nodes
//! DIR/lock           locked by the program that runs the cluster
//! DIR/unfinished     exists only while the cluster is being created
//! ```

use std::{
    collections::BTreeMap,
    fmt::{Display, Write as _},
    fs::{self, File},
    io::{self, Write},
    net::{SocketAddr, UdpSocket},
    path::{self, Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, anyhow, bail};
use paxos_kv::{
    client::{Config, file::tls_options},
    members::Configuration,
};
use paxos_node::{Address, Identity, Key, Tls};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};
use paxos_text::{MAX_TEXT, read_file};
use paxos_wal::{private_file, sync_directory};
use serde::Deserialize;
use serde_json::Value;

use super::Cause;
use super::Nodes;
use crate::{
    Protocol,
    data::members_file::as_toml,
    data::members_file::{MEMBERS_FILE, MembersFile, update_members},
    data::run_file::check_unused,
    options::args::{self, called},
    os::lines::end_last_line,
};

/// A cluster whose nodes run on this machine and keep their files in one directory.
#[derive(Clone)]
pub struct LocalCluster {
    /// The directory of the cluster.
    pub directory: PathBuf,
    /// The name of the cluster.
    pub name: String,
    /// The protocol of the cluster.
    pub protocol: Protocol,
    /// The name of the [state machine](crate::StateMachine), or `None` for the key-value store.
    pub machine: Option<String>,
    /// The quorum rule of the initial members.
    pub rule: Rule,
    /// The cluster key and the TLS settings, if the cluster uses either.
    pub(super) key: Option<Key>,
    /// The nodes and their addresses, excluding any nodes that joined from other machines.
    pub members: BTreeMap<NodeId, SocketAddr>,
    /// The membership recorded in `cluster.toml`, or `None` if the membership has never changed.
    pub(super) members_file: Option<MembersFile>,
    /// Extra `paxos node` options to pass to every node. [`store_options`](Self::store_options) saves them.
    pub options: Vec<String>,
    /// The directory in which the nodes record their runs, or `None` to disable recording. This setting isn't saved in
    /// the cluster's directory.
    pub record: Option<PathBuf>,
}

/// The cluster-wide fields of `cluster.toml`, which this module calls the cluster's *description*.
#[derive(Deserialize)]
struct Description {
    /// The name of the cluster.
    cluster: Option<String>,
    #[serde(default)]
    protocol: Protocol,
    machine: Option<String>,
    quorums: Option<String>,
    /// The key file, relative to the cluster's directory.
    key: Option<PathBuf>,
    /// The address of each node, by node ID.
    peers: BTreeMap<String, String>,
}

impl LocalCluster {
    /// Whether `directory` contains a cluster.
    pub fn exists(directory: &Path) -> bool {
        directory.join(DESCRIPTION_FILE).exists()
    }

    /// Opens the cluster in `directory`.
    ///
    /// # Errors
    ///
    /// Fails if there is no cluster, or if its files are unreadable or invalid.
    pub fn open(directory: &Path) -> anyhow::Result<Self> {
        let (path, Description { cluster, protocol, machine, quorums, key, peers }) = read_description(directory)?;
        let members_file = MembersFile::read(&path)?;

        // Leave out the nodes that joined from other machines. An address is local if a socket can be bound to it.
        let joined_later = |id: &str| {
            members_file
                .iter()
                .any(|file| args::node_id(id).is_ok_and(|id| !file.initial_quorums.members().contains(id)))
        };
        let is_local =
            |address: &str| args::address(address).is_ok_and(|parsed| UdpSocket::bind((parsed.ip(), 0)).is_ok());
        let local_peers = peers.iter().filter(|(id, address)| !joined_later(id) || is_local(address));
        let members = local_peers
            .map(|(id, address)| format!("{id}={address}").parse::<args::Peer>().map(|peer| (peer.id, peer.address)))
            .collect::<Result<BTreeMap<_, _>, _>>()
            .and_then(|members| args::check_distinct(&members).map(|()| members))
            .map_err(|error| error_in_file(&path, error))?;

        let name = cluster.unwrap_or_else(|| "paxos".into());
        let cluster_key = key.map(|key_file| Key::read(directory.join(key_file))).transpose()?;
        let tls_settings = tls_options(&path, &read_file(&path, MAX_TEXT)?)?;
        // The TLS files aren't read until the first connection needs them.
        let key = Key::combine(cluster_key, (!tls_settings.is_empty()).then(|| Tls::unread(tls_settings)));

        let parsed_rule = quorums.map(|text| text.parse()).transpose();
        let rule =
            parsed_rule.with_context(|| format!("{}: invalid quorums", path.display()))?.unwrap_or(protocol.quorums());

        Ok(Self {
            directory: directory.to_owned(),
            name,
            protocol,
            machine,
            rule,
            key,
            members,
            members_file,
            options: Vec::new(),
            record: None,
        })
    }

    /// Writes the membership that a node has reported to `cluster.toml`, and returns the new nodes on this machine.
    pub(super) fn update_membership(&mut self, configuration: &Configuration) -> anyhow::Result<Vec<NodeId>> {
        update_members(&self.description(), &self.quorums()?, configuration)?;
        let Self { members, members_file, .. } = Self::open(&self.directory)?;
        let new_nodes = members.keys().copied().filter(|node| !self.members.contains_key(node)).collect();
        self.members = members;
        self.members_file = members_file;
        Ok(new_nodes)
    }

    /// Recovers the current membership from the data directories next to `cluster.toml`, if every node listed in that
    /// file has been removed. In that case, none of the listed nodes can report the membership.
    ///
    /// # Errors
    ///
    /// Fails if `cluster.toml` can't be written.
    pub fn find_later_members(&mut self) -> anyhow::Result<()> {
        let has_local_log =
            |id: &NodeId| Identity::of_log(self.data(*id)).is_some_and(|identity| identity.cluster == self.name);
        let local_nodes: NodeSet = (0..NodeId::LIMIT).map(NodeId).filter(has_local_log).collect();

        let members_files =
            local_nodes.iter().filter_map(|id| MembersFile::read(&self.data(id).join(MEMBERS_FILE)).ok()?);
        let newest_file = members_files.max_by_key(|file| (file.removed.len(), file.change_number));
        let lists_all_as_removed =
            |candidate: &MembersFile| self.members.keys().all(|id| candidate.removed.contains(*id));
        let Some(members_file) = newest_file.filter(lists_all_as_removed) else { return Ok(()) };

        // Rebuild a configuration from the members file. That file doesn't distinguish voters from learners, so every
        // peer is listed as a voter.
        let mut configuration =
            Configuration::first(Quorums::majority(members_file.peers.keys().copied().collect())?, 1);
        configuration.members.number = members_file.change_number.max(1);
        configuration.removed = members_file.removed;
        configuration.members.addresses =
            members_file.peers.iter().map(|(id, address)| (*id, address.to_string())).collect();
        self.update_membership(&configuration).map(drop)
    }

    /// The nodes that were removed from the cluster.
    pub fn removed(&self) -> NodeSet {
        self.members_file.as_ref().map_or(NodeSet::EMPTY, |file| file.removed)
    }

    /// Returns what a client needs to connect to the cluster in `directory`: a configuration with every node that has
    /// an IP address, and the host names of the remaining nodes. The host names aren't resolved here, so that a client
    /// can still use the other nodes while a name server is down.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`open`](Self::open).
    pub fn contact(directory: &Path) -> anyhow::Result<(Config, Vec<Address>)> {
        let file = description_path(directory);
        if !file.exists() {
            read_description(directory)?; // called only for its error, which tells the user what to do
        }

        let (mut addresses, config) = paxos_kv::client::file::read(&file)?;
        addresses.retain(|id, _| !config.nodes.contains_key(id));
        Ok((config, addresses.into_values().collect()))
    }

    /// Writes `cluster.toml` atomically.
    pub(super) fn write_description(&self) -> anyhow::Result<()> {
        let mut text = String::from(
            "# Written by `paxos cluster`. Also read by `paxos node --config` and `paxos kv --cluster`.\n",
        );

        let name = &self.name;
        let protocol = self.protocol.name();
        _ = writeln!(text, "cluster = \"{name}\"\nprotocol = \"{protocol}\"");
        if let Some(machine) = &self.machine {
            _ = writeln!(text, "machine = {}", as_toml(machine));
        }
        if self.key.is_some() {
            _ = writeln!(text, "key = \"{KEY_FILE}\"");
        }

        _ = writeln!(text, "quorums = \"{}\"\n\n[peers]", self.rule);
        for (id, address) in &self.members {
            _ = writeln!(text, "{} = {}", id.0, as_toml(&address.to_string()));
        }

        self.replace_description(&text)
    }

    /// Saves the options of `tls` in `cluster.toml`, so that nodes, clients and later runs use them too. A version
    /// without TLS support then rejects the cluster.
    ///
    /// # Errors
    ///
    /// Fails if the file can't be written or a path isn't valid UTF-8.
    pub fn store_tls(&mut self, tls: Tls) -> anyhow::Result<()> {
        let options = tls.options();
        // Collect the new settings, skipping any file that `cluster.toml` already lists.
        let mut settings = BTreeMap::new();
        let stored_files: Vec<_> = self.key.iter().filter_map(Key::tls).flat_map(|tls| tls.options().files()).collect();
        for (name, file) in options.files().filter(|file| !stored_files.contains(file)) {
            // A JSON string is also a valid TOML string.
            settings.insert(name, serde_json::to_value(path::absolute(file)?)?);
        }
        settings.extend(options.peer_cert_allowed_cn.as_deref().map(|names| ("peer-cert-allowed-cn", names.into())));
        settings.extend(options.allow_plaintext.then_some(("allow-plaintext", true.into())));

        // Write the new settings first, followed by every old line that they don't replace.
        let old_text = read_file(self.description(), MAX_TEXT)?;
        let mut text = String::new();
        for (name, value) in &settings {
            _ = writeln!(text, "{name} = {value}");
        }
        let is_kept = |line: &&str| !line.split_once('=').is_some_and(|(name, _)| settings.contains_key(name.trim()));
        text.extend(old_text.split_inclusive('\n').filter(is_kept));

        self.key = Key::combine(self.key.take(), Some(tls));
        self.replace_description(&text)
    }

    /// Atomically replaces the contents of `cluster.toml`.
    fn replace_description(&self, text: &str) -> anyhow::Result<()> {
        let path = self.description();
        let temp_path = self.directory.join(TEMP_DESCRIPTION_FILE);

        let mut file = File::create(&temp_path).with_context(|| format!("cannot write {}", temp_path.display()))?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;

        fs::rename(&temp_path, &path).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(sync_directory(&self.directory)?)
    }

    /// Saves the extra [`options`](Self::options), replacing any saved earlier, so that a node started with
    /// `cluster.toml` uses them too. They go in a separate file because released versions reject a `cluster.toml` with
    /// unknown options.
    ///
    /// # Errors
    ///
    /// Fails if the file can't be written.
    pub fn store_options(&self) -> anyhow::Result<()> {
        let mut text =
            String::from("# The options that `paxos cluster` was last started with. Each start replaces this file.\n");
        for option in &self.options {
            let (name, value) = match option.split_once('=') {
                // `{:?}` is enough, because addresses and numbers need no other escapes in TOML.
                Some((name, value)) => (name, format!("{value:?}")),
                None => (option.as_str(), "true".into()),
            };
            // Only this option has a key that differs from its name.
            let key = if name == "--listen-clients" { "clients" } else { name.trim_start_matches('-') };
            _ = writeln!(text, "{key} = {value}");
        }

        let file = self.directory.join(OPTIONS_FILE);
        fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))
    }

    /// Checks that each node's data was written with the initial members, quorums, protocol and cluster name that are
    /// now in `cluster.toml`. These settings must never change, although addresses may.
    ///
    /// # Errors
    ///
    /// Fails if one of these settings was changed in `cluster.toml`.
    pub fn check_data(&self) -> anyhow::Result<()> {
        let quorums = self.quorums()?;
        let file = self.description();

        for &id in self.members.keys() {
            let expected = self.identity(id, &quorums);
            let Some(stored) = Identity::of_log(self.data(id)).filter(|stored| *stored != expected) else { continue };

            let members_help = if self.protocol.has_leader() {
                format!("\nhelp: to add or remove nodes, start the cluster and use `{} members`", called())
            } else {
                String::new()
            };
            // Describe the first setting that differs.
            let [new_value, old_value] = if stored.node != expected.node {
                [&expected, &stored].map(|identity| format!("the node ID {}", identity.node.0))
            } else if stored.protocol != expected.protocol {
                [&expected, &stored].map(|identity| format!("the protocol {:?}", identity.protocol))
            } else if stored.cluster != expected.cluster {
                [&expected, &stored].map(|identity| format!("the cluster name {:?}", identity.cluster))
            } else {
                [&expected, &stored].map(|identity| format!("the members and quorums {:?}", identity.membership))
            };

            bail!(
                "{file} was changed: it specifies {new_value}, but the data in {data} was written with {old_value}\n\
                 help: restore the old values in {file}. A cluster's name, protocol, initial members and quorums \
                 never change{members_help}",
                file = file.display(),
                data = self.data(id).display(),
            );
        }
        Ok(())
    }

    /// Checks that a new cluster of `node_count` nodes can record its runs in `directory`.
    ///
    /// # Errors
    ///
    /// Fails if the file of one of the nodes is already in use.
    pub fn check_recordings(node_count: u8, directory: &Path) -> anyhow::Result<()> {
        for node in NodeSet::first(node_count) {
            check_unused(&run_file(directory, node), node)?;
        }
        Ok(())
    }

    /// Returns the last message in a node's log file, including its `help:` and `note:` lines. The message may come
    /// from an earlier run of the node.
    pub fn last_log_message(&self, id: NodeId) -> String {
        let entry = self.read_last_log_entry(id).unwrap_or_else(|error| format!("cannot read its log: {error}"));
        let line: Value = serde_json::from_str(&entry).unwrap_or_default();
        line["message"].as_str().unwrap_or(&entry).to_owned()
    }

    /// Returns the cause of failure that was logged with the node's [last message](Self::last_log_message).
    pub fn cause(&self, id: NodeId) -> Cause {
        let entry = self.read_last_log_entry(id).unwrap_or_default();
        match serde_json::from_str(&entry) {
            Ok(line) => Cause::in_line(&line),
            Err(_) => Cause::from_message(&entry), // a custom program's `main` has printed the error
        }
    }

    /// Returns the last entry in a node's log file, or a placeholder text if the log is empty, missing or cut off.
    fn read_last_log_entry(&self, id: NodeId) -> io::Result<String> {
        let bytes = match fs::read(self.log(id)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            result => result?,
        };

        // The node drops the lines that don't fit, so the last one in the file may be much older than its failure.
        if bytes.last().is_some_and(|byte| *byte != b'\n') {
            return Ok("its log ends in the middle of a line, as it does if the disk is full".into());
        }

        // An error returned from `main` isn't formatted as JSON, so its advice is on separate lines.
        let text = String::from_utf8_lossy(&bytes);
        let is_advice = |line: &&str| line.starts_with("help: ") || line.starts_with("note: ");
        let advice_line_count = text.lines().rev().take_while(is_advice).count();
        let mut lines: Vec<_> = text.lines().rev().take(1 + advice_line_count).collect();
        lines.reverse();

        Ok(if lines.is_empty() { "its log is empty".into() } else { lines.join("\n") })
    }

    /// The identity that is stored with a node's data.
    pub(super) fn identity(&self, id: NodeId, quorums: &Quorums) -> Identity {
        crate::identity(&crate::protocol_id(self.protocol, self.machine.as_deref()), id, &self.name, quorums)
    }

    /// The quorums of the initial members.
    ///
    /// # Errors
    ///
    /// Fails if the quorum rule doesn't fit the members.
    pub fn quorums(&self) -> anyhow::Result<Quorums> {
        let initial_members = self.members_file.as_ref().map(|file| file.initial_quorums.members());
        Ok(self.rule.of(initial_members.unwrap_or_else(|| self.members.keys().copied().collect()))?)
    }

    /// The data directory of a node.
    pub fn data(&self, id: NodeId) -> PathBuf {
        self.directory.join(id.to_string())
    }

    /// The log file of a node.
    pub fn log(&self, id: NodeId) -> PathBuf {
        self.directory.join(format!("{id}.log"))
    }

    /// The files in which the nodes record their runs. The list is empty if recording is disabled.
    pub fn runs(&self) -> Vec<PathBuf> {
        let Some(directory) = &self.record else { return Vec::new() };
        self.members.keys().map(|id| run_file(directory, *id)).collect()
    }

    /// The configuration for clients of this cluster.
    pub fn config(&self) -> Config {
        Config { key: self.key.clone(), ..Config::new(self.members.clone(), self.name.clone()) }
    }

    /// The path of `cluster.toml`, the file that describes the cluster.
    pub fn description(&self) -> PathBuf {
        self.directory.join(DESCRIPTION_FILE)
    }
}

/// Runs each node as a `paxos node` process that appends to its own log file.
impl Nodes for LocalCluster {
    fn prepare(&self, node: NodeId, command: &mut Command) -> anyhow::Result<()> {
        let path = self.log(node);
        // The file is private because, with RUST_LOG=trace, the log contains stored values.
        let log = private_file().create(true).read(true).append(true).open(&path);
        let mut log = log.with_context(|| format!("cannot write {}", path.display()))?;
        let _ = end_last_line(&mut log); // the disk may still be full, and a node can run without its log

        command
            .args(["node", "--log-format", "json", "--stop-with-stdin", "--id", &node.0.to_string(), "--config"])
            .arg(self.description())
            .args(&self.options)
            .stdout(Stdio::piped())
            .stderr(log);
        if let Some(directory) = &self.record {
            command.arg("--record").arg(run_file(directory, node));
        }
        Ok(())
    }
}

/// The file in `directory` in which `node` records its runs.
fn run_file(directory: &Path, node: NodeId) -> PathBuf {
    directory.join(format!("{node}.run"))
}

/// Reads `cluster.toml`, and also returns its path for use in error messages.
fn read_description(directory: &Path) -> anyhow::Result<(PathBuf, Description)> {
    let file = directory.join(DESCRIPTION_FILE);
    let text = match read_file(&file, MAX_TEXT) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            bail!(
                "there is no cluster in {0}, because {DESCRIPTION_FILE} is missing\n\
                 help: if your cluster is in another directory, specify that directory\n\
                 help: to create one, run `{1} cluster --cluster {0}`",
                directory.display(),
                called()
            )
        }
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", file.display())),
    };

    paxos_kv::client::file::check_peers(&text).map_err(|reason| anyhow::anyhow!("{}: {reason}", file.display()))?;
    let description =
        toml::from_str(&text).with_context(|| format!("{} is not a valid cluster configuration", file.display()))?;
    Ok((file, description))
}

/// Returns the path of a cluster's description. `path` is either the file itself, under any name, or a directory that
/// contains `cluster.toml`.
pub(crate) fn description_path(path: &Path) -> PathBuf {
    if path.is_file() { path.into() } else { path.join(DESCRIPTION_FILE) }
}

/// Returns the files that a client reads for the cluster at `path`: its description, and the key and certificates that
/// are named there. An invalid description names none.
pub(crate) fn client_files(path: &Path) -> Vec<PathBuf> {
    let file = description_path(path);
    let text = read_file(&file, MAX_TEXT).unwrap_or_default();

    let mut files = Vec::new();
    if let Ok(Description { key: Some(key), .. }) = toml::from_str(&text) {
        files.push(file.with_file_name(key));
    }
    if let Ok(tls) = tls_options(&file, &text) {
        files.extend(tls.files().map(|(_, certificate)| certificate.to_owned()));
    }
    files.push(file);
    files
}

/// Prefixes `error` with the path of the file that caused it.
fn error_in_file(file: &Path, error: impl Display) -> anyhow::Error {
    anyhow!("{}: {error}", file.display())
}

pub(crate) const DESCRIPTION_FILE: &str = "cluster.toml";
pub(crate) const OPTIONS_FILE: &str = "options.toml";
/// A new `cluster.toml` is written under this name and then renamed.
pub(super) const TEMP_DESCRIPTION_FILE: &str = "cluster.toml.new";
pub(super) const KEY_FILE: &str = "key";
