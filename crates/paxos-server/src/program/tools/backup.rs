//! The `paxos backup` and `paxos restore` commands. `paxos_server::backup` does the actual work.

mod input;
mod output;

use std::{
    mem,
    path::{Path, PathBuf},
    process::{self, ExitCode},
};

use paxos_host::readiness::format_duration;
use paxos_kv::State;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
use serde_json::{Value, json};

pub use self::input::PASSED_ON;
use self::{input::Input, output::Stream};
use super::{
    command_line::{any_case, cluster_directory, needs_leader, program_of, protocols},
    knowledge,
    output::{FAILED, Reported, failed, grouped, invalid, tell},
    target::{Purpose, Target},
};
use crate::{
    Protocol,
    backup::{Backup, BackupError, Draft, Scope},
    cluster::{LocalCluster, MAX_NODES},
    operator::{overview::readiness, readiness::last_write},
    options::{
        args::{self, Member, called, quoted},
        identity::COORDINATION_MACHINE,
        tls::ClientFlags,
    },
    os::lines::on_stderr,
};

/// Back up a store from a running cluster or from some of its nodes, or verify a backup file
///
/// This works for the key-value store, your own state machines and the coordination service. A backup of a running
/// cluster holds its current state, with every write that was acknowledged before the backup started and without
/// deleted or overwritten values. If too few nodes remain to form a majority, stop them and pass each one's directory
/// with --data. The backup then contains what those nodes know, and the command reports what may be missing.
#[derive(clap::Args)]
#[command(after_help = format!("{}.\n\n{SAVE_HELP}", needs_leader("Backups require a leader-based log")))]
pub struct Save {
    /// Backup file or pipe. An existing file is never overwritten. With -, the backup goes to standard output and the
    /// report to standard error, and --check reads from standard input
    file: PathBuf,
    #[arg(skip)]
    input: Input,
    /// Back up what this running node knows, without requiring a quorum
    #[arg(long, value_name = "ID", value_parser = args::node_id, conflicts_with_all = ["data", "check"])]
    node: Option<NodeId>,
    /// Back up a stopped node from this data directory, without contacting the cluster. Repeat this to combine what
    /// several nodes know. The directories are not modified
    #[arg(long, value_name = "DIR", conflicts_with = "check")]
    data: Vec<PathBuf>,
    /// Save the node's snapshot and log, with their deleted and overwritten values, instead of the current state. For
    /// your own state machine, --data requires this
    #[arg(long, conflicts_with = "check")]
    include_log: bool,
    /// Only verify and describe the file, without contacting a cluster
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    pub target: Target,
}

/// The text that `paxos backup --help` prints after the options.
pub(crate) const SAVE_HELP: &str = "Examples:
  cargo paxos backup shop.backup                           from a running cluster
  cargo paxos backup copy.backup --to 10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001 --key key
  cargo paxos backup node.backup --node 3                  from a node without a quorum
  cargo paxos backup disk.backup --data paxos-cluster/n3   from a stopped node
  cargo paxos backup rescue.backup --data paxos-cluster/n1 --data paxos-cluster/n2
  cargo paxos backup shop.backup --check
  cargo paxos backup - | gzip > shop.backup.gz

Exit code: 0 the backup was saved or is valid; 1 with --check, the file is damaged or is not a backup; 2 invalid \
arguments; 4 the command failed.";

/// Create a new cluster's data from a backup, before starting its nodes
///
/// With --cluster, this creates a whole cluster on this machine, with a new name and a new key. For a cluster on
/// several machines, run the command on each machine with its own --id and --data, and with the same file, --peers
/// and --name. The new cluster rejects the old cluster's nodes and clients. If the command is interrupted, run it
/// again.
#[derive(clap::Args)]
#[command(after_help = RESTORE_HELP, group = clap::ArgGroup::new("into").args(["cluster", "data"]).required(true))]
#[group(skip)] // the variant that contains these options has a group with the same name
pub struct Restore {
    /// File written by `cargo paxos backup`, or by `etcdctl snapshot save` from the coordination service; - reads from
    /// standard input
    file: PathBuf,
    #[arg(skip)]
    input: Input,
    /// New or empty directory for the cluster. For the coordination service, see --new-cluster
    #[arg(long, value_name = "DIR", value_parser = cluster_directory(), conflicts_with_all = ["id", "peers", "name"])]
    cluster: Option<PathBuf>,
    /// Create a cluster (coordination service only). Without this option, --cluster must refer to a running cluster
    /// that no client has written to, and the command loads the keys into it. The TLS options are needed only in that
    /// case
    #[arg(long)]
    new_cluster: bool,
    /// With --id: new or empty data directory for this node
    #[arg(long, value_name = "DIR")] // without --id, it is another spelling of --cluster
    data: Option<PathBuf>,
    /// Number of nodes on this machine [default: 3]
    #[arg(long, conflicts_with = "id")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_NODES)))]
    nodes: Option<u8>,
    /// Port of the first node. The other nodes use the following ports [default: free ports]
    #[arg(long, conflicts_with = "id", value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Restore only the node with this ID
    #[arg(long, value_parser = args::node_id, requires_all = ["peers", "name"])]
    id: Option<NodeId>,
    /// With --id: all nodes of the new cluster, ID=HOST:PORT,ID=HOST:PORT,...
    #[arg(long, value_delimiter = ',', value_name = "ID=ADDR", requires = "id")]
    peers: Vec<Member>,
    /// With --id: name of the new cluster. Choose one that no earlier cluster has used
    #[arg(long, requires = "id")]
    name: Option<String>,
    #[arg(help = format!("Protocol of the new cluster: {} [default: same as the backup]", protocols(Protocol::has_leader)))]
    #[arg(long, value_enum, hide_possible_values = true)]
    protocol: Option<Protocol>,
    /// Quorum system for the new cluster: majority, flexible:P1,P2, grid:COLUMNS or weighted:P1,P2:W,W,...
    #[arg(long, default_value = "majority", value_name = "RULE", value_parser = any_case::<Rule>)]
    quorums: Rule,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub tls: ClientFlags,
}

const RESTORE_HELP: &str = "Examples:
  cargo paxos restore shop.backup --cluster new  three nodes on this machine. To start them:
  cargo paxos cluster --cluster new
  On the first of three machines:
    PEERS=1=10.0.0.1:7001,2=10.0.0.2:7001,3=10.0.0.3:7001
    cargo paxos restore shop.backup --data n1 --id 1 --peers $PEERS --name shop-2
    cargo paxos node --data n1 --id 1 --peers $PEERS --name shop-2 --key key

Exit code: 0 restored; 2 invalid arguments; 4 the command failed.";

impl Save {
    /// Whether this command has to be run by `paxos-etcd`, because it checks a backup of the coordination service or
    /// executes the log of one of its stopped nodes.
    pub fn needs_etcd(&self) -> bool {
        match self.data.first() {
            Some(directory) => !self.include_log && Backup::is_coordination_directory(directory),
            None => self.check && self.input.is_for_coordination(&self.file),
        }
    }

    /// Takes any bytes that [`needs_etcd`](Self::needs_etcd) has read from a pipe, so that they can be passed on.
    pub fn consumed(&mut self) -> Option<Vec<u8>> {
        self.input.take_if_piped(&self.file)
    }

    /// Takes a backup and saves it, or with `--check` verifies an existing one by decoding it with `decode`.
    pub fn run(self, decode: Open) -> anyhow::Result<ExitCode> {
        self.run_with(decode, Draft::finish)
    }

    /// Like [`run`](Self::run), for a program that has `S`, the state of the coordination service.
    pub fn run_for_etcd<S: State>(self, decode: Open) -> anyhow::Result<ExitCode> {
        self.run_with(decode, |mut draft| {
            if draft.summary.machine.as_deref() == Some(COORDINATION_MACHINE) {
                draft.execute_log::<S>()?;
            }
            draft.finish()
        })
    }

    /// Runs the command. `finish` turns the data that was fetched from a node into a backup.
    fn run_with(mut self, decode: Open, finish: fn(Draft) -> Result<Backup, BackupError>) -> anyhow::Result<ExitCode> {
        let verified_backup = self.check.then(|| self.input.take(&self.file).and_then(decode));
        let report_error = |error| self.report_error(&error);
        let stream = if self.check { None } else { Stream::open(&self.file).map_err(report_error)? };

        // Get the backup from the file that is being checked, stopped nodes, a running node or the whole cluster.
        let scope = if self.include_log { Scope::Log } else { Scope::State };
        let open_draft = |draft| finish(draft).and_then(with_description);
        let opened = match (verified_backup, self.data.as_slice(), self.node) {
            (Some(verified_backup), ..) => verified_backup,
            (None, directories @ [_, ..], _) => Draft::of_directories(directories, scope).and_then(open_draft),
            (None, [], Some(node)) => Draft::of_node(&self.target.config()?, node, scope).and_then(open_draft),
            (None, [], None) => Draft::of_cluster(&self.target.config()?, scope).and_then(open_draft),
        };
        let (backup, Description { mut fields, mut text, .. }) = opened.map_err(report_error)?;
        if let Some((staleness_json, staleness_text)) = self.describe_staleness() {
            fields["knows"] = staleness_json;
            text = format!("{text}\n{staleness_text}");
        }

        if self.data.len() > fields["nodes"].as_array().map_or(1, Vec::len) {
            text += "\nSome of the directories belong to the same node. Check that you haven't left another node out.";
        }

        let headline = if self.check {
            text += note_on_stored_nodes(&fields);
            format!("{} is valid", input::display_name(&self.file).display())
        } else if let Some(stream) = stream {
            stream.write(&backup).map_err(report_error)?;
            format!("The backup was written to {}", stream.name.display())
        } else {
            ignore_first_ctrl_c()?;
            backup.save(&self.file).map_err(report_error)?;
            format!("The backup was saved to {}", self.file.display())
        };
        tell(self.target.json(), &fields, format_args!("{headline}.\n{text}"));
        Ok(ExitCode::SUCCESS)
    }

    /// Describes how out of date a backup without a quorum may be, as JSON and as text. Returns `None` for any other
    /// backup, or if its age can't be determined.
    fn describe_staleness(&self) -> Option<(Value, String)> {
        if !self.data.is_empty() {
            let last_writes: Option<Vec<_>> = self.data.iter().map(|directory| last_write(directory)).collect();
            let age = last_writes?.into_iter().max()?.elapsed().ok()?;
            let subject = if self.data.len() == 1 {
                "The node last wrote to its log"
            } else {
                "The nodes last wrote to their logs"
            };
            let text = format!("{subject} {} ago, so the backup has no later writes.", format_duration(age));
            return Some((
                json!({ "current": false, "age_seconds": null, "last_write_seconds": age.as_secs_f64() }),
                text,
            ));
        }

        let node = self.node?;
        let config = self.target.find().ok()?.config;
        if !config.nodes.contains_key(&node) {
            return None;
        }
        let node_state = readiness(&config, node, self.target.deadline()).ok()?;
        Some((knowledge::to_json(&node_state), node_state.to_string()))
    }

    /// Prints `error` and picks the exit code. A file that fails `--check` gets exit code 1.
    fn report_error(&self, error: &BackupError) -> Reported {
        let purpose = Purpose::Backup(self.node);
        match error {
            BackupError::NoLeader(_) | BackupError::NoMember(_) => self.target.unavailable(purpose, error, None),
            BackupError::Unanswered(_, cause) => self.target.unavailable(purpose, error, cause.mismatch()),
            BackupError::Damaged
            | BackupError::Format
            | BackupError::Compressed(_)
            | BackupError::NoBytes(_)
            | BackupError::Foreign
            | BackupError::Unfinished
                if self.check =>
            {
                self.target.failed(error, /* is_outcome_unknown */ false);
                Reported(ExitCode::FAILURE)
            }
            _ => self.target.failed(error, /* is_outcome_unknown */ false),
        }
    }
}

impl Restore {
    /// Returns the directory of the running coordination service cluster to load the keys into, or `None` if the
    /// command creates a new cluster. This depends on the options rather than on the directory's contents, so that a
    /// mistyped directory name can't create a cluster.
    pub fn running(&self) -> Result<Option<PathBuf>, Reported> {
        let Some(directory) = self.cluster.as_deref().filter(|_| !self.new_cluster) else { return Ok(None) };

        // These options describe a new cluster, so they must have their default values.
        if (self.nodes, self.port, self.protocol, self.quorums) != (None, None, None, Rule::Majority) {
            return Err(invalid("--nodes, --port, --protocol and --quorums require --new-cluster"));
        }
        if !LocalCluster::exists(directory) {
            return Err(invalid(format_args!(
                "there is no cluster.toml in {}\n\
                 help: specify the directory of a running cluster, or add --new-cluster to create one",
                directory.display()
            )));
        }

        Ok(Some(directory.to_owned()))
    }

    /// Whether this command has to be run by `paxos-etcd`, because it restores a backup of the coordination service.
    pub fn needs_etcd(&self) -> bool {
        self.input.is_for_coordination(&self.file)
    }

    /// Takes any bytes that [`needs_etcd`](Self::needs_etcd) has read from a pipe, so that they can be passed on.
    pub fn consumed(&mut self) -> Option<Vec<u8>> {
        self.input.take_if_piped(&self.file)
    }

    /// Reads the backup's bytes. Call this only once.
    pub fn bytes(&mut self) -> Result<Vec<u8>, BackupError> {
        self.input.take(&self.file)
    }

    /// Returns the backup's name for use in messages.
    pub fn source(&self) -> &Path {
        input::display_name(&self.file)
    }

    /// Restores the backup as a new node or a new local cluster, and prints how to start it.
    pub fn run(mut self, decode: Open) -> anyhow::Result<ExitCode> {
        let path = self.cluster.as_ref().or(self.data.as_ref()).ok_or_else(|| invalid("--cluster is required"))?;
        let node_count = self.nodes.unwrap_or(3);
        let report_error = |error| match error {
            BackupError::SameName(_) | BackupError::NoMember(_) => invalid(error),
            BackupError::Protocol => {
                invalid(format!("`restore` works only with --protocol {}", protocols(Protocol::has_leader)))
            }
            error => failed(error, /* is_outcome_unknown */ false, self.json),
        };

        // Validate the new cluster's members and quorums.
        let rule = self.quorums;
        let peers = self.peers.iter().map(|peer| peer.id).collect::<NodeSet>();
        if peers.len() < self.peers.len() {
            return Err(invalid("--peers lists a node twice").into());
        }
        let members = if self.id.is_some() { peers } else { NodeSet::first(node_count) };
        let quorums = rule.of(members).map_err(|error| invalid(format_args!("--quorums {rule}: {error}")))?;

        // Read the backup, and check that the options suit its contents.
        let (backup, Description { fields, text, .. }) =
            self.input.take(&self.file).and_then(decode).map_err(report_error)?;
        let protocol = self.protocol.unwrap_or(backup.summary().protocol);
        protocol.entry().allows(rule).map_err(invalid)?;
        let machine = backup.summary().machine.as_deref();
        if machine == Some(COORDINATION_MACHINE) && (protocol != Protocol::Multi || members.contains(NodeId(0))) {
            return Err(
                invalid("the coordination service requires --protocol multi and node IDs of 1 or higher").into()
            );
        }

        // Write the data for one node (with `--id`) or for a whole local cluster.
        ignore_first_ctrl_c()?;
        let directory = path.display().to_string();
        let quoted_dir = quoted(&directory);
        let program = program_of(machine);
        let (cluster_name, instructions) = if let Some((id, cluster_name)) = self.id.zip(self.name.clone()) {
            backup.restore(path, id, &cluster_name, protocol, &quorums).map_err(report_error)?;
            let peers: Vec<_> = self.peers.iter().map(|peer| format!("{}={}", peer.id.0, peer.address)).collect();
            let other_nodes_hint = if peers.len() == 1 { "" } else { "Restore the other nodes from the same file. " };
            let instructions = format!(
                "{other_nodes_hint}Start this node with this command, adding your --key and certificate options:\n  \
                 {program} node --data {quoted_dir} --id {} --peers {} --name {} --protocol {} --quorums {rule}",
                id.0,
                quoted(&peers.join(",")),
                quoted(&cluster_name),
                protocol.name()
            );
            (cluster_name, instructions)
        } else {
            let cluster = backup.restore_local(path, protocol, rule, node_count, self.port).map_err(report_error)?;
            let start_each_node =
                format!("Start each node with: {program} node --config {quoted_dir}/cluster.toml --id ID");
            let instructions = match machine {
                None => format!("Start it with: {program} cluster --cluster {quoted_dir}"),
                Some(COORDINATION_MACHINE) => {
                    format!("{start_each_node}\nOr start them all with: {} etcd --cluster {quoted_dir}", called())
                }
                Some(_) => start_each_node,
            };
            (cluster.name, instructions)
        };

        let custom_machine = machine.filter(|name| *name != COORDINATION_MACHINE);
        let program_hint = custom_machine.map(|name| format!("\nReplace {program} with the program that runs {name}."));
        let instructions = instructions + &program_hint.unwrap_or_default();

        let text = text + note_on_stored_nodes(&fields);
        let fields =
            json!({ "directory": directory, "cluster": cluster_name, "protocol": protocol.name(), "backup": fields });
        tell(
            self.json,
            &fields,
            format_args!(
                "{text}\nRestored the backup into {directory}, for the new cluster {cluster_name:?}.\n{instructions}"
            ),
        );
        Ok(ExitCode::SUCCESS)
    }
}

/// A function that decodes a backup's bytes. Each binary supplies its own.
pub type Open = fn(Vec<u8>) -> Result<Opened, BackupError>;
/// A backup that is ready to restore, together with a description of its file.
pub type Opened = (Backup, Description);

/// Decodes a backup that can be restored as it is.
pub fn open(bytes: Vec<u8>) -> Result<Opened, BackupError> {
    Backup::from_bytes(bytes).and_then(with_description)
}

fn with_description(backup: Backup) -> Result<Opened, BackupError> {
    Description::of(&backup).map(|description| (backup, description))
}

/// A summary of a backup file's contents, as JSON and as text.
pub struct Description {
    /// The summary as JSON.
    pub fields: Value,
    /// The summary as text.
    text: String,
    /// The backup's checksum.
    pub checksum: String,
}

impl Description {
    /// Describes `backup`.
    pub fn of(backup: &Backup) -> Result<Self, BackupError> {
        let summary = backup.summary();
        let keys = backup.keys()?;
        let checksum = backup.checksum();
        let nodes: Vec<_> = summary.combined_nodes.iter().map(|node| node.to_string()).collect();
        let fields = json!({
            "nodes": (!nodes.is_empty()).then_some(nodes), "cluster": summary.cluster, "node": summary.node.to_string(), "protocol": summary.protocol.name(),
            "machine": summary.machine, "time": summary.time, "slots": summary.slots, "keys": keys, "checksum": checksum,
            "complete": summary.is_complete, "unconfirmed": summary.unconfirmed, "left_out": summary.left_out,
            "behind": summary.is_behind, "log": backup.has_log, "last_term": summary.last_term,
            "last_ballot": summary.last_ballot.map(|ballot| (ballot.round, ballot.node.0)),
        });

        let keys_text = keys.map(|count| format!("Keys: {}. ", grouped(count))).unwrap_or_default();
        let log_text = if backup.has_log == Some(true) { LOG_NOTE } else { "" };
        Ok(Self { fields, text: format!("{summary}\n{log_text}{keys_text}Checksum: {checksum}"), checksum })
    }

    /// Describes a file written by `etcdctl snapshot save`, which doesn't record where it came from.
    pub fn of_etcdctl(checksum: String) -> Self {
        let text = format!(
            "The backup contains the coordination service and was taken with `etcdctl snapshot save`.\nWrites may be \
             missing if it was sent by a node of version 0.12.2 or earlier that had no leader.\nChecksum: {checksum}"
        );
        Self { fields: json!({ "machine": COORDINATION_MACHINE, "checksum": checksum }), text, checksum }
    }

    /// Adds the key count, lease count and revision of a coordination service backup.
    #[must_use]
    pub fn with_counts(mut self, keys: usize, leases: usize, revision: i64) -> Self {
        self.fields["keys"] = keys.into();
        self.fields["leases"] = leases.into();
        self.fields["revision"] = revision.into();

        let text =
            format!("{}\nKeys: {}. Leases: {}. Revision: {revision}.", self.text, grouped(keys), grouped(leases));
        Self { text, ..self }
    }
}

/// Returns the line that follows the description of a file, which doesn't show whether it combines several nodes.
fn note_on_stored_nodes(fields: &Value) -> &'static str {
    if fields["complete"] == false {
        "\nIf the backup combines several nodes, the file names only the first, but has what all of them knew."
    } else {
        ""
    }
}

/// The line that describes a backup with a log.
const LOG_NOTE: &str = "The file includes the node's log, which may hold deleted and overwritten values.\n";

/// Makes the program exit only on the second Ctrl-C, so that a single press doesn't leave incomplete files behind.
fn ignore_first_ctrl_c() -> Result<(), ctrlc::Error> {
    let mut was_pressed = false;
    ctrlc::set_handler(move || {
        if mem::replace(&mut was_pressed, true) {
            process::exit(FAILED.into());
        }
        on_stderr("Still writing files. Press Ctrl-C again to stop now and leave them incomplete.");
    })
}
