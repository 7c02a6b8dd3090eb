//! `paxos backup` and `paxos restore`. The work is done by `paxos_server::backup`.

mod input;
mod output;

use std::{
    mem,
    path::{Path, PathBuf},
    process::{self, ExitCode},
};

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
    backup::{Backup, BackupError},
    cluster::{LocalCluster, MAX_NODES},
    operator::{
        overview::readiness,
        readiness::{last_write, roughly},
    },
    options::{
        args::{self, Member, called, quoted},
        identity::COORDINATION,
        tls::ClientFlags,
    },
    os::lines::on_stderr,
};

/// Back up a store from a running cluster or a single node, or verify a backup file
///
/// This works for the key-value store, your own state machines and the coordination service. A backup of a running
/// cluster contains every write that was acknowledged before the backup started. If too few nodes remain to form a
/// majority, use --node or --data. The backup then contains only what that node knows, and the command reports what may
/// be missing.
#[derive(clap::Args)]
#[command(after_help = format!("{}.\n\n{SAVE}", needs_leader("Backups require a leader-based log")))]
pub struct Save {
    /// Backup file or pipe. An existing file is never overwritten. With -, the backup goes to standard output and the
    /// report to standard error, and --check reads from standard input
    file: PathBuf,
    #[arg(skip)]
    input: Input,
    /// Back up what this running node knows, without requiring a quorum
    #[arg(long, value_name = "ID", value_parser = args::node_id, conflicts_with_all = ["data", "check"])]
    node: Option<NodeId>,
    /// Back up a stopped node from this data directory, without contacting the cluster. The directory is not modified
    #[arg(long, value_name = "DIR", conflicts_with = "check")]
    data: Option<PathBuf>,
    /// Only verify and describe the file, without contacting a cluster
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    pub target: Target,
}

pub(crate) const SAVE: &str = "Examples:
  cargo paxos backup shop.backup                           from a running cluster
  cargo paxos backup copy.backup --to 10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001 --key key
  cargo paxos backup node.backup --node 3                  from a node without a quorum
  cargo paxos backup disk.backup --data paxos-cluster/n3   from a stopped node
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
#[command(after_help = RESTORE, group = clap::ArgGroup::new("into").args(["cluster", "data"]).required(true))]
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

const RESTORE: &str = "Examples:
  cargo paxos restore shop.backup --cluster new  three nodes on this machine. To start them:
  cargo paxos cluster --cluster new
  On the first of three machines:
    PEERS=1=10.0.0.1:7001,2=10.0.0.2:7001,3=10.0.0.3:7001
    cargo paxos restore shop.backup --data n1 --id 1 --peers $PEERS --name shop-2
    cargo paxos node --data n1 --id 1 --peers $PEERS --name shop-2 --key key

Exit code: 0 restored; 2 invalid arguments; 4 the command failed.";

impl Save {
    /// Whether only `paxos-etcd` can run this command.
    pub fn needs_etcd(&self) -> bool {
        self.check && self.input.is_for_coordination(&self.file)
    }

    /// What [`needs_etcd`](Self::needs_etcd) has taken out of a pipe.
    pub fn consumed(&mut self) -> Option<Vec<u8>> {
        self.input.consumed(&self.file)
    }

    pub fn run(mut self, open: Open) -> anyhow::Result<ExitCode> {
        let checked = self.check.then(|| self.input.take(&self.file).and_then(open));
        let refused = |error| self.refused(&error);
        let stream = if self.check { None } else { Stream::open(&self.file).map_err(refused)? };
        let opened = match (checked, &self.data, self.node) {
            (Some(checked), ..) => checked,
            (None, Some(directory), _) => Backup::of_directory(directory).and_then(described),
            (None, None, Some(node)) => Backup::of_node(&self.target.config()?, node).and_then(described),
            (None, None, None) => Backup::of_cluster(&self.target.config()?).and_then(described),
        };
        let (backup, Description { mut fields, mut text, .. }) = opened.map_err(refused)?;
        if let Some((knows, age)) = self.age() {
            (fields["knows"], text) = (knows, format!("{text}\n{age}"));
        }
        let verdict = if self.check {
            format!("{} is valid", input::name(&self.file).display())
        } else if let Some(stream) = stream {
            stream.write(&backup).map_err(refused)?;
            format!("The backup was written to {}", stream.name.display())
        } else {
            finish_despite_ctrl_c()?;
            backup.save(&self.file).map_err(refused)?;
            format!("The backup was saved to {}", self.file.display())
        };
        tell(self.target.json(), &fields, format_args!("{verdict}.\n{text}"));
        Ok(ExitCode::SUCCESS)
    }

    /// How old the data of a single node may be, as JSON and as text.
    fn age(&self) -> Option<(Value, String)> {
        if let Some(directory) = &self.data {
            let age = last_write(directory)?.elapsed().ok()?;
            let text =
                format!("The node last wrote to its log {} ago, so the backup has no later writes.", roughly(age));
            return Some((
                json!({ "current": false, "age_seconds": null, "last_write_seconds": age.as_secs_f64() }),
                text,
            ));
        }
        let node = self.node?;
        let config = self.target.find().ok()?.config;
        let knows = config.nodes.contains_key(&node).then(|| readiness(&config, node, self.target.deadline()))?.ok()?;
        Some((knowledge::to_json(&knows), knows.to_string()))
    }

    fn refused(&self, error: &BackupError) -> Reported {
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
                self.target.failed(error, false);
                Reported(ExitCode::FAILURE)
            }
            _ => self.target.failed(error, false),
        }
    }
}

impl Restore {
    /// The running cluster of the coordination service that gets the keys. `None` if the command creates a cluster. The
    /// options decide this, and not the directory: a mistyped name must not create a cluster.
    pub fn running(&self) -> Result<Option<PathBuf>, Reported> {
        let Some(directory) = self.cluster.as_deref().filter(|_| !self.new_cluster) else { return Ok(None) };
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

    /// Whether only `paxos-etcd` can run this command.
    pub fn needs_etcd(&self) -> bool {
        self.input.is_for_coordination(&self.file)
    }

    /// What [`needs_etcd`](Self::needs_etcd) has taken out of a pipe.
    pub fn consumed(&mut self) -> Option<Vec<u8>> {
        self.input.consumed(&self.file)
    }

    /// The bytes of the backup. Call this only once.
    pub fn bytes(&mut self) -> Result<Vec<u8>, BackupError> {
        self.input.take(&self.file)
    }

    /// How messages name the backup.
    pub fn source(&self) -> &Path {
        input::name(&self.file)
    }

    pub fn run(mut self, open: Open) -> anyhow::Result<ExitCode> {
        let path = self.cluster.as_ref().or(self.data.as_ref()).ok_or_else(|| invalid("--cluster is required"))?;
        let nodes = self.nodes.unwrap_or(3);
        let refused = |error| match error {
            BackupError::SameName(_) | BackupError::NoMember(_) => invalid(error),
            BackupError::Protocol => {
                invalid(format!("`restore` works only with --protocol {}", protocols(Protocol::has_leader)))
            }
            error => failed(error, false, self.json),
        };
        let rule = self.quorums;
        let peers = self.peers.iter().map(|peer| peer.id).collect::<NodeSet>();
        if peers.len() < self.peers.len() {
            return Err(invalid("--peers lists a node twice").into());
        }
        let members = if self.id.is_some() { peers } else { NodeSet::first(nodes) };
        let quorums = rule.of(members).map_err(|problem| invalid(format_args!("--quorums {rule}: {problem}")))?;
        let (backup, Description { fields, text, .. }) = self.input.take(&self.file).and_then(open).map_err(refused)?;
        let protocol = self.protocol.unwrap_or(backup.summary().protocol);
        protocol.entry().allows(rule).map_err(invalid)?;
        let machine = backup.summary().machine.as_deref();
        if machine == Some(COORDINATION) && (protocol != Protocol::Multi || members.contains(NodeId(0))) {
            return Err(
                invalid("the coordination service requires --protocol multi and node IDs of 1 or higher").into()
            );
        }
        finish_despite_ctrl_c()?;
        let directory = path.display().to_string();
        let data = quoted(&directory);
        let program = program_of(machine);
        let (name, start) = if let Some((id, name)) = self.id.zip(self.name.clone()) {
            backup.restore(path, id, &name, protocol, &quorums).map_err(refused)?;
            let peers: Vec<_> = self.peers.iter().map(|peer| format!("{}={}", peer.id.0, peer.address)).collect();
            let others = if peers.len() == 1 { "" } else { "Restore the other nodes from the same file. " };
            let start = format!(
                "{others}Start this node with this command, adding your --key and certificate options:\n  {program} \
                 node --data {data} --id {} --peers {} --name {} --protocol {} --quorums {rule}",
                id.0,
                quoted(&peers.join(",")),
                quoted(&name),
                protocol.name()
            );
            (name, start)
        } else {
            let cluster = backup.restore_local(path, protocol, rule, nodes, self.port).map_err(refused)?;
            let each = format!("Start each node with: {program} node --config {data}/cluster.toml --id ID");
            let start = match machine {
                None => format!("Start it with: {program} cluster --cluster {data}"),
                Some(COORDINATION) => format!("{each}\nOr start them all with: {} etcd --cluster {data}", called()),
                Some(_) => each,
            };
            (cluster.name, start)
        };
        let own = machine.filter(|name| *name != COORDINATION);
        let start = start
            + &own.map(|name| format!("\nReplace {program} with the program that runs {name}.")).unwrap_or_default();
        let fields = json!({ "directory": directory, "cluster": name, "protocol": protocol.name(), "backup": fields });
        tell(
            self.json,
            &fields,
            format_args!("{text}\nRestored the backup into {directory}, for the new cluster {name:?}.\n{start}"),
        );
        Ok(ExitCode::SUCCESS)
    }
}

/// How a program decodes the bytes of a backup.
pub type Open = fn(Vec<u8>) -> Result<Opened, BackupError>;
/// A backup that can be restored, and the description of its file.
pub type Opened = (Backup, Description);

/// Decodes a backup that is restored without changes.
pub fn open(bytes: Vec<u8>) -> Result<Opened, BackupError> {
    Backup::from_bytes(bytes).and_then(described)
}

fn described(backup: Backup) -> Result<Opened, BackupError> {
    Description::of(&backup).map(|description| (backup, description))
}

/// What a file contains, as JSON and as text.
pub struct Description {
    pub fields: Value,
    text: String,
    pub checksum: String,
}

impl Description {
    pub fn of(backup: &Backup) -> Result<Self, BackupError> {
        let summary = backup.summary();
        let keys = backup.keys()?;
        let checksum = backup.checksum();
        let fields = json!({
            "cluster": summary.cluster, "node": summary.node.to_string(), "protocol": summary.protocol.name(),
            "machine": summary.machine, "time": summary.time, "slots": summary.slots, "keys": keys, "checksum": checksum,
            "complete": summary.is_complete, "unconfirmed": summary.unconfirmed, "left_out": summary.left_out,
            "behind": summary.is_behind,
        });
        let keys = keys.map(|keys| format!("Keys: {}. ", grouped(keys))).unwrap_or_default();
        Ok(Self { fields, text: format!("{summary}\n{keys}Checksum: {checksum}"), checksum })
    }

    /// A file of `etcdctl snapshot save` does not say where it comes from.
    pub fn of_etcdctl(checksum: String) -> Self {
        let text = format!(
            "The backup contains the coordination service and was taken with `etcdctl snapshot save`.\nWrites may be \
             missing if the node that sent it had no leader.\nChecksum: {checksum}"
        );
        Self { fields: json!({ "machine": COORDINATION, "checksum": checksum }), text, checksum }
    }

    /// Adds what a backup of the coordination service has.
    #[must_use]
    pub fn with_counts(mut self, keys: usize, leases: usize, revision: i64) -> Self {
        [self.fields["keys"], self.fields["leases"], self.fields["revision"]] =
            [keys.into(), leases.into(), revision.into()];
        let text =
            format!("{}\nKeys: {}. Leases: {}. Revision: {revision}.", self.text, grouped(keys), grouped(leases));
        Self { text, ..self }
    }
}

/// From now on, only a second Ctrl-C ends the program, so that the first one leaves no unfinished files.
fn finish_despite_ctrl_c() -> Result<(), ctrlc::Error> {
    let mut was_pressed = false;
    ctrlc::set_handler(move || {
        if mem::replace(&mut was_pressed, true) {
            process::exit(FAILED.into());
        }
        on_stderr("Still writing files. Press Ctrl-C again to stop now and leave them incomplete.");
    })
}
