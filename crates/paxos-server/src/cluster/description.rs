//! The directory of a local cluster. It has the addresses of the members, the cluster key, and the data of each node.
//!
//! ```text
//! DIR/cluster.toml   name, protocol, key, quorums and members; also read by `paxos node --config`
//! DIR/options.toml   the options of the last `paxos cluster` for its nodes; also read by `paxos node --config`
//! DIR/key            the cluster key, which only its owner can read
//! DIR/n1, n2, …      the data directories of the nodes
//! DIR/n1.log, …      the logs of the nodes
//! DIR/lock           locked by the program that runs the cluster
//! DIR/unfinished     exists only while the cluster is created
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
use paxos_node::{Address, Identity, Key, Tls, private_file, sync_directory};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};
use paxos_text::{MAX_TEXT, read_file};
use serde::Deserialize;
use serde_json::Value;

use super::Cause;
use super::Nodes;
use crate::{
    Protocol,
    data::members_file::as_toml,
    data::members_file::{MEMBERS_FILE, MembersFile, update_members},
    options::args::{self, called},
};

/// A cluster on this machine, and its directory.
#[derive(Clone)]
pub struct LocalCluster {
    /// The directory of the cluster.
    pub directory: PathBuf,
    /// The name of the cluster.
    pub name: String,
    /// The protocol of the cluster.
    pub protocol: Protocol,
    /// The name of its [state machine](crate::StateMachine), if it is not the key-value store.
    pub machine: Option<String>,
    /// The rule for the quorums of its first members.
    pub rule: Rule,
    pub(super) key: Option<Key>,
    /// The nodes and their addresses. Nodes that have joined from other machines are left out.
    pub members: BTreeMap<NodeId, SocketAddr>,
    /// `None` if the members have never changed.
    pub(super) members_file: Option<MembersFile>,
    /// Additional options of `paxos node`, for every node. [`store_options`](Self::store_options) stores them.
    pub options: Vec<String>,
    /// The directory in which the nodes record their runs, if they do. This path is not stored in the directory of the
    /// cluster.
    pub record: Option<PathBuf>,
}

/// The fields of `cluster.toml` that concern more than one node.
#[derive(Deserialize)]
struct Description {
    cluster: Option<String>,
    #[serde(default)]
    protocol: Protocol,
    machine: Option<String>,
    quorums: Option<String>,
    key: Option<PathBuf>,
    peers: BTreeMap<String, String>,
}

impl LocalCluster {
    /// Whether `directory` contains a cluster.
    pub fn exists(directory: &Path) -> bool {
        directory.join(DESCRIPTION).exists()
    }

    /// Opens the cluster in `directory`.
    ///
    /// # Errors
    ///
    /// If there is no cluster, or its files cannot be read or are invalid.
    pub fn open(directory: &Path) -> anyhow::Result<Self> {
        let (file, Description { cluster, protocol, machine, quorums, key, peers }) = read(directory)?;
        let members_file = MembersFile::read(&file)?;
        let has_joined = |id: &str| {
            members_file
                .iter()
                .any(|file| args::node_id(id).is_ok_and(|id| !file.initial_quorums.members().contains(id)))
        };
        let is_here = |address: &str| args::address(address).is_ok_and(|at| UdpSocket::bind((at.ip(), 0)).is_ok());
        let peers = peers.iter().filter(|(id, address)| !has_joined(id) || is_here(address));
        let peers = peers.map(|(id, address)| format!("{id}={address}").parse::<args::Peer>());
        let members = peers.map(|peer| peer.map(|peer| (peer.id, peer.address))).collect::<Result<BTreeMap<_, _>, _>>();
        let members = members.and_then(|members| args::check_distinct(&members).map(|()| members));
        let members = members.map_err(|error| wrong(&file, error))?;
        let name = cluster.unwrap_or_else(|| "paxos".into());
        let key = key.map(|key| Key::read(directory.join(key))).transpose()?;
        let tls = tls_options(&file, &read_file(&file, MAX_TEXT)?)?;
        let key = Key::combine(key, (!tls.is_empty()).then(|| Tls::unread(tls)));
        let rule = quorums.map(|rule| rule.parse()).transpose();
        let rule = rule.with_context(|| format!("{}: invalid quorums", file.display()))?.unwrap_or(protocol.quorums());
        let directory = directory.to_owned();
        Ok(Self {
            directory,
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

    /// A node has reported these members. Writes them to `cluster.toml`, and returns the new nodes on this machine.
    pub(super) fn follow(&mut self, now: &Configuration) -> anyhow::Result<Vec<NodeId>> {
        update_members(&self.description(), &self.quorums()?, now)?;
        let Self { members, members_file, .. } = Self::open(&self.directory)?;
        let new = members.keys().copied().filter(|node| !self.members.contains_key(node)).collect();
        (self.members, self.members_file) = (members, members_file);
        Ok(new)
    }

    /// If all nodes in `cluster.toml` were removed, none of them can report the members. This method then takes them
    /// from the data directories beside the file.
    ///
    /// # Errors
    ///
    /// If the file cannot be written.
    pub fn find_later_members(&mut self) -> anyhow::Result<()> {
        let is_here = |id: &NodeId| Identity::of_log(self.data(*id)).is_some_and(|log| log.cluster == self.name);
        let here: NodeSet = (0..NodeId::LIMIT).map(NodeId).filter(is_here).collect();
        let files = here.iter().filter_map(|id| MembersFile::read(&self.data(id).join(MEMBERS_FILE)).ok()?);
        let newest = files.max_by_key(|file| (file.removed.len(), file.change_number));
        let Some(file) = newest.filter(|file| self.members.keys().all(|id| file.removed.contains(*id))) else {
            return Ok(());
        };
        // The file does not distinguish voters and learners.
        let mut now = Configuration::first(Quorums::majority(file.peers.keys().copied().collect())?, 1);
        (now.members.number, now.removed) = (file.change_number.max(1), file.removed);
        now.members.addresses = file.peers.iter().map(|(id, address)| (*id, address.to_string())).collect();
        self.follow(&now).map(drop)
    }

    /// The nodes that were removed from the cluster.
    pub fn removed(&self) -> NodeSet {
        self.members_file.as_ref().map_or(NodeSet::EMPTY, |file| file.removed)
    }

    /// Returns what a client needs to connect to the cluster in `directory`: a configuration with all nodes that have
    /// an IP address, and the addresses of the other nodes, which are host names. This method does not resolve them. So
    /// a client can use the nodes with an IP address while a name server is down.
    ///
    /// # Errors
    ///
    /// The same as for [`open`](Self::open).
    pub fn contact(directory: &Path) -> anyhow::Result<(Config, Vec<Address>)> {
        let file = description_at(directory);
        if !file.exists() {
            read(directory)?; // this error explains what to do
        }
        let (mut nodes, config) = paxos_kv::client::file::read(&file)?;
        nodes.retain(|id, _| !config.nodes.contains_key(id));
        Ok((config, nodes.into_values().collect()))
    }

    /// Writes `cluster.toml` atomically.
    pub(super) fn describe(&self) -> anyhow::Result<()> {
        let mut text = String::from(
            "# Written by `paxos cluster`. Also read by `paxos node --config` and `paxos kv --cluster`.\n",
        );
        let name = &self.name;
        let protocol = self.protocol.name();
        _ = writeln!(text, "cluster = \"{name}\"\nprotocol = \"{protocol}\"");
        self.machine.iter().for_each(|machine| _ = writeln!(text, "machine = {}", as_toml(machine)));
        self.key.iter().for_each(|_| _ = writeln!(text, "key = \"{KEY}\""));
        _ = writeln!(text, "quorums = \"{}\"\n\n[peers]", self.rule);
        for (id, address) in &self.members {
            _ = writeln!(text, "{} = {}", id.0, as_toml(&address.to_string()));
        }
        self.replace_description(&text)
    }

    /// Writes the options of `tls` into `cluster.toml`. So nodes, clients and later starts use them too, and a version
    /// without TLS refuses the cluster.
    ///
    /// # Errors
    ///
    /// If the file cannot be written, or a path is not UTF-8.
    pub fn store_tls(&mut self, tls: Tls) -> anyhow::Result<()> {
        let options = tls.options();
        let mut values = BTreeMap::new();
        let stored: Vec<_> = self.key.iter().filter_map(Key::tls).flat_map(|tls| tls.options().files()).collect();
        for (name, file) in options.files().filter(|file| !stored.contains(file)) {
            values.insert(name, serde_json::to_value(path::absolute(file)?)?); // a string of JSON is also one of TOML
        }
        values.extend(options.peer_cert_allowed_cn.as_deref().map(|names| ("peer-cert-allowed-cn", names.into())));
        values.extend(options.allow_plaintext.then_some(("allow-plaintext", true.into())));
        let old = read_file(self.description(), MAX_TEXT)?;
        let mut text = String::new();
        values.iter().for_each(|(name, value)| _ = writeln!(text, "{name} = {value}"));
        let stays = |line: &&str| !line.split_once('=').is_some_and(|(name, _)| values.contains_key(name.trim()));
        text.extend(old.split_inclusive('\n').filter(stays));
        self.key = Key::combine(self.key.take(), Some(tls));
        self.replace_description(&text)
    }

    fn replace_description(&self, text: &str) -> anyhow::Result<()> {
        let whole = self.description();
        let written = self.directory.join(NEW_DESCRIPTION);
        let mut file = File::create(&written).with_context(|| format!("cannot write {}", written.display()))?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&written, &whole).with_context(|| format!("cannot write {}", whole.display()))?;
        Ok(sync_directory(&self.directory)?)
    }

    /// Stores the additional options, so that a node that is started with `cluster.toml` uses them too. They replace
    /// those of the last call. They have their own file, because released versions refuse a `cluster.toml` with options
    /// that they do not know.
    ///
    /// # Errors
    ///
    /// If the file cannot be written.
    pub fn store_options(&self) -> anyhow::Result<()> {
        let mut text =
            String::from("# The options that `paxos cluster` was last started with. Each start replaces this file.\n");
        for option in &self.options {
            let (name, value) = option.split_once('=').map_or((&**option, "true".into()), |(name, value)| {
                (name, format!("{value:?}")) // addresses and numbers need no other escapes in TOML
            });
            _ = writeln!(text, "{} = {value}", name.trim_start_matches('-'));
        }
        let file = self.directory.join(OPTIONS);
        fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))
    }

    /// Checks that the nodes have written their data with the first members, quorums, protocol and name in
    /// `cluster.toml`. All of these must stay the same. Addresses can change.
    ///
    /// # Errors
    ///
    /// If one of these is different in `cluster.toml`.
    pub fn check_data(&self) -> anyhow::Result<()> {
        let quorums = self.quorums()?;
        let file = self.description();
        for &id in self.members.keys() {
            let expected = self.identity(id, &quorums);
            let Some(found) = Identity::of_log(self.data(id)).filter(|found| *found != expected) else { continue };
            let members = if self.protocol.has_leader() {
                format!("\nhelp: to add or remove nodes, start the cluster and use `{} members`", called())
            } else {
                String::new()
            };
            let [new, old] = if found.node != expected.node {
                [&expected, &found].map(|it| format!("the node ID {}", it.node.0))
            } else if found.protocol != expected.protocol {
                [&expected, &found].map(|it| format!("the protocol {:?}", it.protocol))
            } else if found.cluster != expected.cluster {
                [&expected, &found].map(|it| format!("the cluster name {:?}", it.cluster))
            } else {
                [&expected, &found].map(|it| format!("the members and quorums {:?}", it.membership))
            };
            bail!(
                "{file} was changed: it specifies {new}, but the data in {data} was written with {old}\n\
                 help: restore the old values in {file}. A cluster's name, protocol, initial members and quorums \
                 never change{members}",
                file = file.display(),
                data = self.data(id).display(),
            );
        }
        Ok(())
    }

    /// The last message in the log file of a node, with its `help:` and `note:` lines. A process that has ended before
    /// can have written it.
    pub fn last_words(&self, id: NodeId) -> String {
        let last = self.last_entry(id).unwrap_or_else(|error| format!("cannot read its log: {error}"));
        let line: Value = serde_json::from_str(&last).unwrap_or_default();
        line["message"].as_str().unwrap_or(&last).to_owned()
    }

    /// The cause in the same line as the [last words](Self::last_words).
    pub fn cause(&self, id: NodeId) -> Cause {
        let line = self.last_entry(id).ok().and_then(|last| serde_json::from_str(&last).ok());
        Cause::in_line(&line.unwrap_or_default())
    }

    fn last_entry(&self, id: NodeId) -> io::Result<String> {
        let bytes = match fs::read(self.log(id)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read?,
        };
        // An error that `main` returns is not JSON, so its advice has lines of its own.
        let text = String::from_utf8_lossy(&bytes);
        let is_advice = |line: &&str| line.starts_with("help: ") || line.starts_with("note: ");
        let advice = text.lines().rev().take_while(is_advice).count();
        let mut lines: Vec<_> = text.lines().rev().take(1 + advice).collect();
        lines.reverse();
        Ok(if lines.is_empty() { "its log is empty".into() } else { lines.join("\n") })
    }

    /// The identity of a node, as it is stored with its data.
    pub(super) fn identity(&self, id: NodeId, quorums: &Quorums) -> Identity {
        crate::identity(&crate::protocol_id(self.protocol, self.machine.as_deref()), id, &self.name, quorums)
    }

    /// The quorums of the first members.
    ///
    /// # Errors
    ///
    /// If the rule does not fit the members.
    pub fn quorums(&self) -> anyhow::Result<Quorums> {
        let first = self.members_file.as_ref().map(|file| file.initial_quorums.members());
        Ok(self.rule.of(first.unwrap_or_else(|| self.members.keys().copied().collect()))?)
    }

    /// The data directory of a node.
    pub fn data(&self, id: NodeId) -> PathBuf {
        self.directory.join(id.to_string())
    }

    /// The log file of a node.
    pub fn log(&self, id: NodeId) -> PathBuf {
        self.directory.join(format!("{id}.log"))
    }

    /// The files with the recorded runs of all nodes. The list is empty if the nodes do not record their runs.
    pub fn runs(&self) -> Vec<PathBuf> {
        let run = |directory: &PathBuf| self.members.keys().map(|id| directory.join(format!("{id}.run"))).collect();
        self.record.as_ref().map_or_else(Vec::new, run)
    }

    /// The configuration for clients of this cluster.
    pub fn config(&self) -> Config {
        Config { key: self.key.clone(), ..Config::new(self.members.clone(), self.name.clone()) }
    }

    /// The file that describes the cluster, `cluster.toml`.
    pub fn description(&self) -> PathBuf {
        self.directory.join(DESCRIPTION)
    }
}

/// Each node is a process of `paxos node`. Its log is appended to its log file.
impl Nodes for LocalCluster {
    fn prepare(&self, node: NodeId, command: &mut Command) -> anyhow::Result<()> {
        let path = self.log(node);
        let log = private_file().create(true).append(true).open(&path); // with RUST_LOG=trace, it contains values
        let log = log.with_context(|| format!("cannot write {}", path.display()))?;
        command
            .args(["node", "--log-format", "json", "--stop-with-stdin", "--id", &node.0.to_string(), "--config"])
            .arg(self.description())
            .args(&self.options)
            .stdout(Stdio::piped())
            .stderr(log);
        if let Some(directory) = &self.record {
            command.arg("--record").arg(directory.join(format!("{node}.run")));
        }
        Ok(())
    }
}

/// Reads `cluster.toml`. Also returns the path of this file, for error messages.
fn read(directory: &Path) -> anyhow::Result<(PathBuf, Description)> {
    let file = directory.join(DESCRIPTION);
    let text = match read_file(&file, MAX_TEXT) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            bail!(
                "there is no cluster in {0}, because {DESCRIPTION} is missing\n\
                 help: if your cluster is in another directory, specify that directory\n\
                 help: to create one, run `{1} cluster --cluster {0}`",
                directory.display(),
                called()
            )
        }
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", file.display())),
    };
    paxos_kv::client::file::check_peers(&text).map_err(|why| anyhow::anyhow!("{}: {why}", file.display()))?;
    let description =
        toml::from_str(&text).with_context(|| format!("{} is not a valid cluster configuration", file.display()))?;
    Ok((file, description))
}

/// The description of a cluster. `path` is this file, which can have any name, or the directory with `cluster.toml`.
pub(crate) fn description_at(path: &Path) -> PathBuf {
    if path.is_file() { path.into() } else { path.join(DESCRIPTION) }
}

fn wrong(file: &Path, error: impl Display) -> anyhow::Error {
    anyhow!("{}: {error}", file.display())
}

pub(crate) const DESCRIPTION: &str = "cluster.toml";
pub(crate) const OPTIONS: &str = "options.toml";
pub(super) const NEW_DESCRIPTION: &str = "cluster.toml.new";
pub(super) const KEY: &str = "key";
