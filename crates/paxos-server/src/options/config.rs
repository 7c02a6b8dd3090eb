//! The options of a node, as a value. A program writes it in code, or `flags.rs` fills it from a command line.

use std::{
    fmt::Display,
    io,
    net::SocketAddr,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    time::Duration,
};

use paxos_messages::Timeouts;
use paxos_node::{DiskFaults, Key, Tls, free_addresses};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;

use crate::Protocol;

/// The options of a node. [`Replicated::start`](crate::Replicated::start) checks them.
///
/// Each option has the name and the default of a flag of `paxos node`, and the log uses the names of these flags.
///
/// ```
/// use paxos_server::{Config, NodeId, Protocol, Start};
///
/// let peers = [(NodeId(1), "n1.example:7001"), (NodeId(2), "n2.example:7001"), (NodeId(3), "n3.example:7001")];
/// let config = Config::new(NodeId(1), "data", peers).start(Start::NewCluster).protocol(Protocol::Raft);
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Config {
    pub(crate) id: NodeId,
    pub(crate) data: PathBuf,
    pub(crate) peers: Vec<(NodeId, String)>,
    pub(crate) start: Start,
    pub(crate) expect_data: bool,
    pub(crate) cluster: String,
    pub(crate) key: Option<Key>,
    pub(crate) protocol: Protocol,
    pub(crate) quorums: Option<Rule>,
    pub(crate) listen: Option<SocketAddr>,
    pub(crate) metrics: Option<SocketAddr>,
    pub(crate) heartbeat: Duration,
    pub(crate) election: RangeInclusive<Duration>,
    pub(crate) leases: bool,
    pub(crate) thrifty: bool,
    pub(crate) checkpoint_past: u64,
    pub(crate) deadline: Duration,
    /// The file of --config, which can name later members. Only flags set this option and the following ones.
    pub(crate) file: Option<PathBuf>,
    /// The file of --key, for the commands that the node advises.
    pub(crate) key_file: Option<PathBuf>,
    pub(crate) pipeline: Option<u8>,
    pub(crate) record: Option<PathBuf>,
    pub(crate) delay: Duration,
    pub(crate) disk_faults: Option<DiskFaults>,
    /// Whether this is `paxos node basic`. It has no store, so `protocol` does not apply.
    pub(crate) is_single_decree: bool,
}

/// What an empty data directory means. A node that finds its data continues with it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Start {
    /// The cluster has run before, so the node has lost its disk. With Multi-Paxos, it votes again after all other
    /// nodes have reported what it may have promised. With another protocol, it does not start, and must be replaced.
    #[default]
    Member,
    /// The node is one of the first members of a new cluster (`--new-cluster`). Use this only for the first start.
    NewCluster,
    /// The node waits until it is added to a running cluster (`--join`). Its peers must include one member. This value
    /// can stay after the first start: a node that loses its disk later is recognised.
    Join,
    /// The node is one of the first members of a new cluster that begins with this [backup](crate::backup). All of them
    /// need the same file, and a [name](Config::cluster) that no earlier cluster has had. A restart keeps the data.
    /// Like `NewCluster`, use this only until all nodes have run.
    FromBackup(PathBuf),
}

impl Config {
    /// The options of the node `id`, with its own directory `data`. `peers` are the *first* members of the cluster and
    /// this node, each with its `HOST:PORT`. The node stores later members itself. IDs are below 64.
    pub fn new(id: NodeId, data: impl Into<PathBuf>, peers: impl IntoIterator<Item = (NodeId, impl Display)>) -> Self {
        let Timeouts { heartbeat, election, .. } = Timeouts::default();
        Self {
            id,
            data: data.into(),
            peers: peers.into_iter().map(|(id, address)| (id, address.to_string())).collect(),
            start: Start::Member,
            expect_data: false,
            cluster: "paxos".into(),
            key: None,
            protocol: Protocol::default(),
            quorums: None,
            listen: None,
            metrics: None,
            heartbeat,
            election,
            leases: false,
            thrifty: false,
            checkpoint_past: 64 << 20,
            deadline: Duration::from_secs(10),
            file: None,
            key_file: None,
            pipeline: None,
            record: None,
            delay: Duration::ZERO,
            disk_faults: None,
            is_single_decree: false,
        }
    }

    /// For tests: the options of all nodes of a new cluster, with free ports of 127.0.0.1. Their data is in `n1`, `n2`,
    /// … below `directory`.
    ///
    /// # Errors
    ///
    /// If too few ports are free.
    ///
    /// # Panics
    ///
    /// If `nodes` is 64 or more.
    pub fn on_loopback(directory: impl AsRef<Path>, nodes: u8) -> io::Result<Vec<Self>> {
        let peers = free_addresses(NodeSet::first(nodes))?;
        let config = |id: &NodeId| Self::new(*id, directory.as_ref().join(id.to_string()), peers.clone());
        Ok(peers.keys().map(|id| config(id).start(Start::NewCluster)).collect())
    }

    /// What an empty data directory means. The default is [`Start::Member`].
    pub fn start(self, start: Start) -> Self {
        Self { start, ..self }
    }

    /// Makes an empty data directory an error, because its disk may not be mounted.
    pub fn expect_data(self, expect_data: bool) -> Self {
        Self { expect_data, ..self }
    }

    /// The name of the cluster, by default `paxos`. Nodes and clients with another name are refused.
    pub fn cluster(self, name: impl Into<String>) -> Self {
        Self { cluster: name.into(), ..self }
    }

    /// Refuses nodes and clients without this key. By default, every program that reaches the port is accepted.
    pub fn key(self, key: Key) -> Self {
        let tls = key.tls().or(self.key.as_ref().and_then(Key::tls)).cloned();
        Self { key: Key::combine(Some(key), tls), ..self }
    }

    /// Encrypts all connections of the node and its handle, and refuses nodes and clients without a trusted
    /// certificate. This needs the feature `tls`.
    pub fn tls(self, tls: Tls) -> Self {
        Self { key: Key::combine(self.key, Some(tls)), ..self }
    }

    /// The protocol of the log, by default Multi-Paxos. It is the same on all nodes, and never changes.
    pub fn protocol(self, protocol: Protocol) -> Self {
        Self { protocol, ..self }
    }

    /// The quorums of the first members, the same on all nodes. The default is that of the protocol, usually a
    /// majority.
    pub fn quorums(self, rule: Rule) -> Self {
        Self { quorums: Some(rule), ..self }
    }

    /// Listens at this address instead of the own address among the peers.
    pub fn listen(self, address: SocketAddr) -> Self {
        Self { listen: Some(address), ..self }
    }

    /// Serves `/metrics` and `/ready` over HTTP at this address. Port 0 selects a free port.
    pub fn metrics(self, address: SocketAddr) -> Self {
        Self { metrics: Some(address), ..self }
    }

    /// The time between two heartbeats of the leader, by default 40 ms.
    pub fn heartbeat(self, heartbeat: Duration) -> Self {
        Self { heartbeat, ..self }
    }

    /// How long the node waits for a leader before it tries to lead: a random time in this range, by default 200 to 400
    /// ms.
    pub fn election(self, election: RangeInclusive<Duration>) -> Self {
        Self { election, ..self }
    }

    /// Lets the leader confirm most reads without asking other nodes. This is only correct if no clock runs more than a
    /// quarter faster than another, and if no machine is suspended.
    pub fn leases(self, leases: bool) -> Self {
        Self { leases, ..self }
    }

    /// Lets a leader of Multi-Paxos ask only as many nodes for votes as it needs.
    pub fn thrifty(self, thrifty: bool) -> Self {
        Self { thrifty, ..self }
    }

    /// Compacts the log on disk when it is longer than this many bytes, by default 64 MiB.
    pub fn checkpoint_past(self, bytes: u64) -> Self {
        Self { checkpoint_past: bytes, ..self }
    }

    /// How long a command or a read of the handle may take, by default 10 s and at most a year. No flag sets this.
    pub fn deadline(self, deadline: Duration) -> Self {
        Self { deadline: deadline.min(YEAR), ..self }
    }

    /// The ID of the node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// Its data directory.
    #[must_use]
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// The nodes and addresses that [`new`](Self::new) has got.
    pub fn peers(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.peers.iter().map(|(id, address)| (*id, address.as_str()))
    }
}

/// `Duration::MAX` cannot be added to the current time.
const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

/// Where else `paxos node` takes these options from. An embedded node has no such sources, so it removes these words.
pub(crate) const EXPECT_DATA_SOURCES: &str = " (or PAXOS_EXPECT_DATA, or `expect-data` in the --config file)";
pub(crate) const DATA_SOURCES: &str = "--data, PAXOS_DATA, or `data` in the --config file";
