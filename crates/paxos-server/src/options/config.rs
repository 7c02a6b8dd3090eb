//! A node's configuration. An embedding program builds it in code, and `flags.rs` builds it from the command line.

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

/// A node's configuration, which [`Replicated::start`](crate::Replicated::start) validates.
///
/// Each option has the same name and default as a `paxos node` flag, and log messages refer to options by their flag
/// names.
///
/// ```
/// use paxos_server::{Config, Key, NodeId, Protocol, Start};
///
/// # fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let peers = [(NodeId(1), "n1.example:7001"), (NodeId(2), "n2.example:7001"), (NodeId(3), "n3.example:7001")];
/// let key = Key::read("key")?;
/// let config = Config::new(NodeId(1), "data", peers).key(key).start(Start::NewCluster).protocol(Protocol::Raft);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Config {
    // The fields down to `deadline` are documented at the methods that set them.
    pub(crate) id: NodeId,
    pub(crate) data: PathBuf,
    pub(crate) peers: Vec<(NodeId, String)>,
    pub(crate) start: Start,
    pub(crate) expect_data: bool,
    pub(crate) cluster: String,
    pub(crate) key: Option<Key>,
    pub(crate) allow_unauthenticated: bool,
    pub(crate) protocol: Protocol,
    pub(crate) quorums: Option<Rule>,
    pub(crate) listen: Option<SocketAddr>,
    pub(crate) metrics: Option<SocketAddr>,
    pub(crate) heartbeat: Duration,
    pub(crate) election: RangeInclusive<Duration>,
    pub(crate) leases: bool,
    pub(crate) thrifty: bool,
    pub(crate) checkpoint_threshold: u64,
    pub(crate) deadline: Duration,
    /// The `--config` file, which may list members that were added later. This field and the ones below it are set only
    /// from the command line.
    pub(crate) file: Option<PathBuf>,
    /// The `--key` file, for the commands that the node suggests in its advice.
    pub(crate) key_file: Option<PathBuf>,
    /// The maximum number of batches in flight, if it overrides the default.
    pub(crate) pipeline: Option<u8>,
    /// The file to record the node's run in.
    pub(crate) record: Option<PathBuf>,
    /// An artificial delay for each message to another node, which simulates a slow network.
    pub(crate) delay: Duration,
    /// The disk faults to inject for testing.
    pub(crate) disk_faults: Option<DiskFaults>,
    /// Whether this is a `paxos node basic` node, which has no store and ignores `protocol`.
    pub(crate) is_single_decree: bool,
}

/// How a node starts when its data directory is empty. A node that finds existing data resumes from it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Start {
    /// The node is an existing member, so an empty directory means that it has lost its disk. With Multi-Paxos, it
    /// resumes voting once all other nodes have reported what it may have promised. With any other protocol, it refuses
    /// to start and must be replaced.
    #[default]
    Member,
    /// The node is an initial member of a new cluster (`--new-cluster`). Use this only for the first start.
    NewCluster,
    /// The node waits to be added to a running cluster (`--join`). Its peers must include at least one member. You can
    /// leave this set after the first start, because a later loss of data is still detected.
    Join,
    /// The node is an initial member of a new cluster that is restored from this [backup](crate::backup). All initial
    /// members need the same file and a cluster [name](Config::cluster) that no earlier cluster has used. Restarting
    /// the node keeps its data. As with `NewCluster`, use this only until every node has run.
    FromBackup(PathBuf),
}

impl Config {
    /// Creates a configuration for node `id`, which needs a `data` directory of its own.
    ///
    /// `peers` lists the cluster's *initial* members and this node, each with its `HOST:PORT`. The node keeps track of
    /// later members itself. IDs must be below 64.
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
            allow_unauthenticated: false,
            protocol: Protocol::default(),
            quorums: None,
            listen: None,
            metrics: None,
            heartbeat,
            election,
            leases: false,
            thrifty: false,
            checkpoint_threshold: 64 << 20, // 64 MiB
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

    /// Creates the configurations for a new test cluster whose nodes listen on free ports of 127.0.0.1. The nodes keep
    /// their data in the subdirectories `n1`, `n2`, … of `directory`.
    ///
    /// # Errors
    ///
    /// Fails if there aren't enough free ports.
    ///
    /// # Panics
    ///
    /// Panics if `nodes` is 64 or more.
    pub fn on_loopback(directory: impl AsRef<Path>, nodes: u8) -> io::Result<Vec<Self>> {
        let peers = free_addresses(NodeSet::first(nodes))?;
        let config_for = |id: &NodeId| Self::new(*id, directory.as_ref().join(id.to_string()), peers.clone());
        Ok(peers.keys().map(|id| config_for(id).start(Start::NewCluster)).collect())
    }

    /// Sets how the node starts when its data directory is empty. The default is [`Start::Member`].
    pub fn start(self, start: Start) -> Self {
        Self { start, ..self }
    }

    /// Treats an empty data directory as an error, which guards against starting while the disk isn't mounted.
    pub fn expect_data(self, expect_data: bool) -> Self {
        Self { expect_data, ..self }
    }

    /// Sets the cluster name, which defaults to `paxos`. Nodes and clients that use a different name are rejected.
    pub fn cluster(self, name: impl Into<String>) -> Self {
        Self { cluster: name.into(), ..self }
    }

    /// Sets the cluster key, which encrypts the node's traffic. Nodes and clients without it are rejected. A node that
    /// has neither a key nor [TLS](Self::tls) refuses to listen on any address other than loopback.
    pub fn key(self, key: Key) -> Self {
        // A `Key` also carries the TLS settings, so keep the existing ones unless the new key has its own.
        let tls = key.tls().or(self.key.as_ref().and_then(Key::tls)).cloned();
        Self { key: Key::combine(Some(key), tls), ..self }
    }

    /// Encrypts all connections made by the node and its handle, and rejects nodes and clients that lack a trusted
    /// certificate. Requires the `tls` feature.
    pub fn tls(self, tls: Tls) -> Self {
        Self { key: Key::combine(self.key, Some(tls)), ..self }
    }

    /// Lets the node listen on an address other than loopback without a [key](Self::key) or [TLS](Self::tls). Allow
    /// this only if you trust every program on the network, because any of them can then read and change the data.
    pub fn allow_unauthenticated(self, allow_unauthenticated: bool) -> Self {
        Self { allow_unauthenticated, ..self }
    }

    /// Sets the replication protocol, which defaults to Multi-Paxos. It must be the same on all nodes and can never be
    /// changed.
    pub fn protocol(self, protocol: Protocol) -> Self {
        Self { protocol, ..self }
    }

    /// Sets the quorum system for the initial members, which must be the same on all nodes. The default depends on the
    /// protocol and is usually a majority.
    pub fn quorums(self, rule: Rule) -> Self {
        Self { quorums: Some(rule), ..self }
    }

    /// Listens on this address instead of the node's own address in the list of peers.
    pub fn listen(self, address: SocketAddr) -> Self {
        Self { listen: Some(address), ..self }
    }

    /// Serves `/metrics` and `/ready` over HTTP at this address, without authentication. Port 0 selects a free port.
    pub fn metrics(self, address: SocketAddr) -> Self {
        Self { metrics: Some(address), ..self }
    }

    /// Sets the interval between the leader's heartbeats. The default is 40 ms.
    pub fn heartbeat(self, heartbeat: Duration) -> Self {
        Self { heartbeat, ..self }
    }

    /// Sets the election timeout: how long the node waits to hear from a leader before trying to become leader. The
    /// timeout is picked at random from this range, which defaults to 200 to 400 ms.
    pub fn election(self, election: RangeInclusive<Duration>) -> Self {
        Self { election, ..self }
    }

    /// Enables leader leases, which let the leader confirm most reads without contacting other nodes. Reads are then
    /// correct only if no clock runs more than 25% faster than another and no machine is suspended.
    pub fn leases(self, leases: bool) -> Self {
        Self { leases, ..self }
    }

    /// Makes a Multi-Paxos leader request votes from only as many nodes as it needs.
    pub fn thrifty(self, thrifty: bool) -> Self {
        Self { thrifty, ..self }
    }

    /// Compacts the on-disk log when it exceeds this many bytes. The default is 64 MiB.
    pub fn checkpoint_threshold(self, bytes: u64) -> Self {
        Self { checkpoint_threshold: bytes, ..self }
    }

    /// Sets the timeout for commands and reads made through the node's handle. It defaults to 10 s and is capped at one
    /// year. This option has no corresponding flag.
    pub fn deadline(self, deadline: Duration) -> Self {
        Self { deadline: deadline.min(MAX_DEADLINE), ..self }
    }

    /// Returns the node's ID.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// Returns the node's data directory.
    #[must_use]
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Returns the node IDs and addresses that were passed to [`new`](Self::new).
    pub fn peers(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.peers.iter().map(|(id, address)| (*id, address.as_str()))
    }
}

/// The maximum value of [`Config::deadline`], which is one year. Without a cap, adding `Duration::MAX` to the current
/// time would overflow.
const MAX_DEADLINE: Duration = Duration::from_secs(365 * 24 * 3600);

/// A fragment of an error message that lists where `paxos node` can read `--expect-data` from. An embedded node has no
/// such sources, so it removes or replaces this fragment and the next one.
pub(crate) const EXPECT_DATA_SOURCES_HELP: &str = " (or PAXOS_EXPECT_DATA, or `expect-data` in the --config file)";
/// The equivalent fragment for `--data`.
pub(crate) const DATA_SOURCES_HELP: &str = "--data, PAXOS_DATA, or `data` in the --config file";
