//! The state of a simulated node: its command line ([`Flags`]), its data directory ([`Disk`]) and, while it is running,
//! its [`Server`] and [`Memory`].

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    fmt,
    rc::{Rc, Weak},
    time::Duration,
};

use paxos_host::{
    change_gate::ChangeGate,
    membership::MembershipTracker,
    peers::{InMemoryDirectory, KnownIds, PastTracker},
    reachability::MisaddressedNodes,
    readiness::{LinkStats, ReadinessMeter},
    routes::Roster,
    start::{Intent, PeerStatus, Refusal, StoredMembers},
    trust::ClusterClaim,
};
use paxos_kv::{Ask, Reply};
use paxos_members::{Configuration, Members};
use paxos_process::{NodeId, NodeSet, Past};
use paxos_quorums::{Quorums, Rule};

use crate::{
    checker::Cluster,
    clock::{Mailbox, TaskId},
    replica::{Log, Packet, Replica},
};

/// The address of each node. An address is the name of a machine, such as `m3`.
pub(crate) type Addresses = BTreeMap<NodeId, String>;

/// A node, whether or not it is running.
pub(crate) struct Node {
    pub(crate) cluster: Cluster,
    pub(crate) id: NodeId,
    pub(crate) disk: RefCell<Disk>,
    /// The task that runs the node, from its launch until it exits or is killed.
    pub(crate) task: Cell<Option<TaskId>>,
    /// Why the node last exited, if it did so by itself.
    pub(crate) exit_reason: RefCell<Option<ExitReason>>,
}

/// A node's command-line options.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Flags {
    /// Whether the node is started with `--new-cluster`, `--join` or neither.
    pub(crate) intent: Intent,
    /// The addresses in `--peers`, including the node's own.
    pub(crate) peers: Addresses,
    pub(crate) quorum_rule: Rule,
    /// Whether the node is started with `--expect-data`, which forbids starting without a log.
    pub(crate) expects_data: bool,
}

/// A node's data directory.
#[derive(Clone, Default)]
pub(crate) struct Disk {
    /// The initial members for which the log was created, as text. `None` if there is no log.
    pub(crate) log_identity: Option<String>,
    pub(crate) log: Log,
    pub(crate) has_founding_marker: bool,
    /// The contents of the `second-cluster` file, which says that the node has wrongly created a cluster on its own.
    pub(crate) second_cluster_marker: Option<String>,
    pub(crate) members_file: Option<MembersFile>,
    /// The files with the data IDs, the cluster ID and the old-copy marker. While the node is running, their latest
    /// contents are in [`Memory::known_ids`].
    pub(crate) id_files: InMemoryDirectory,
    pub(crate) history: DiskHistory,
}

/// The contents of `members.toml`.
#[derive(Clone)]
pub(crate) struct MembersFile {
    pub(crate) stored: StoredMembers,
    /// The number of the latest membership change that the file reflects.
    pub(crate) change_number: u64,
    pub(crate) peers: Addresses,
}

/// What the checks and the operator know about a data directory. The node itself never uses this information.
#[derive(Clone, Copy, Default)]
pub(crate) struct DiskHistory {
    /// The peers that the node has connected to while using this directory.
    pub(crate) peers_met: NodeSet,
    /// Whether the directory was created for an initial member of a new cluster.
    pub(crate) is_founder: bool,
    /// Whether the directory replaces a lost one, and the node hasn't finished recovering yet.
    pub(crate) replaces_lost_disk: bool,
    /// If the directory is an old copy, the node's past (what it had stored) when the copy was taken.
    pub(crate) old_copy_past: Option<Past>,
}

/// Why a node exits by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ExitReason {
    Refused(Box<Refusal>),
    InvalidOptions,
    AddressInUse,
    LogOfOtherMembers,
    OldCopy,
}

/// A node that is listening at its address. A server lasts until the node exits or goes through start-up again.
pub(crate) struct Server {
    pub(crate) node: Rc<Node>,
    pub(crate) address: String,
    /// The initial members, as the node describes them in a handshake.
    pub(crate) membership_text: String,
    pub(crate) started_at: Duration,
    pub(crate) inbox: Rc<Mailbox<Input>>,
    pub(crate) memory: RefCell<Memory>,
    /// The background tasks, which are cancelled when the server stops.
    pub(crate) tasks: RefCell<Vec<TaskId>>,
    pub(crate) has_stopped: Cell<bool>,
}

/// An input to a node's event loop.
pub(crate) enum Input {
    Message(NodeId, Packet),
    Request(Ask, ResponseMailbox),
    /// Another task has changed the node's [`Memory`], so the loop must check whether to stop.
    StateChanged,
}

/// The mailbox in which a client waits for its response. It receives `None` if the connection is closed.
pub(crate) type ResponseMailbox = Rc<Mailbox<Option<Reply>>>;

/// A running node's in-memory state, which is lost when the node stops.
pub(crate) struct Memory {
    pub(crate) replica: Box<dyn Replica>,
    pub(crate) known_ids: KnownIds<InMemoryDirectory>,
    /// The node's peers and their addresses.
    pub(crate) roster: Roster<String>,
    /// Tracks what each node is known to have stored (its *past*), to detect old copies.
    pub(crate) past_tracker: PastTracker,
    pub(crate) membership_tracker: MembershipTracker,
    pub(crate) readiness_meter: ReadinessMeter,
    /// Holds membership changes back until the leader knows which nodes are up to date.
    pub(crate) change_gate: ChangeGate,
    /// The most recently requested membership change. Only the deliberate bug in `mutant.rs` uses it.
    pub(crate) last_requested_change: Option<Members>,
    pub(crate) misaddressed_nodes: MisaddressedNodes,
    /// A peer whose status contradicts this node's initial members, if the watchdog has found one.
    pub(crate) contradiction: Option<PeerStatus>,
    pub(crate) connections: Connections,
    /// For each removed node, the time at which its connections are closed.
    pub(crate) removal_deadlines: BTreeMap<NodeId, Duration>,
    /// The client requests that are waiting for a reply, by token.
    pub(crate) pending_requests: BTreeMap<u64, ResponseMailbox>,
    pub(crate) last_token: u64,
    pub(crate) observations: Observations,
}

/// What the checks have observed about a running node. The node itself never uses this information.
#[derive(Default)]
pub(crate) struct Observations {
    /// The addresses with which the node was started.
    pub(crate) configured_peers: Addresses,
    /// The past that each peer reported in its last heartbeat.
    pub(crate) peer_pasts: BTreeMap<NodeId, Past>,
    /// When the last message from each peer arrived.
    pub(crate) last_received_at: BTreeMap<NodeId, Duration>,
    /// When each membership change was first requested.
    pub(crate) first_requested_at: BTreeMap<Members, Duration>,
}

/// A node's outgoing connections, on which it sends its messages.
#[derive(Default)]
pub(crate) struct Connections {
    pub(crate) by_peer: BTreeMap<NodeId, Connection>,
}

pub(crate) struct Connection {
    /// A random number that distinguishes this connection from earlier ones to the same peer.
    pub(crate) id: u64,
    pub(crate) peer_server: Weak<Server>,
    /// The arrival time of the last message sent. Later messages can't overtake it.
    pub(crate) last_arrival: Duration,
}

impl Connections {
    pub(crate) fn peers(&self) -> NodeSet {
        self.by_peer.keys().copied().collect()
    }

    pub(crate) fn link_stats(&self) -> LinkStats {
        let connection_ids = self.by_peer.iter().map(|(peer, connection)| (*peer, connection.id)).collect();
        LinkStats { connections: connection_ids, ..LinkStats::default() }
    }
}

impl Server {
    /// Returns the cluster ID that the node sends to a client in the handshake.
    pub(crate) fn cluster_claim(&self) -> ClusterClaim {
        ClusterClaim(self.memory.borrow().known_ids.cluster_id().clone())
    }

    /// Whether `node` has been removed and its grace period is over, so that its connections are closed.
    pub(crate) fn has_left_cluster(&self, node: NodeId, now: Duration) -> bool {
        self.memory.borrow().removal_deadlines.get(&node).is_some_and(|deadline| *deadline <= now)
    }
}

impl Disk {
    pub(crate) fn lose_log(&mut self) {
        self.log_identity = None;
        self.log = Log::default();
        self.history.is_founder = false;
    }

    /// Updates `members.toml`, like `update_members` in `paxos-server`. An older change never overwrites the addresses.
    pub(crate) fn store_members(&mut self, initial_members: Quorums, configuration: &Configuration) {
        let stored = StoredMembers { initial_members, removed: NodeSet::EMPTY };
        let file = self.members_file.get_or_insert(MembersFile { stored, change_number: 0, peers: Addresses::new() });

        if file.change_number < configuration.members.number {
            file.change_number = configuration.members.number;
            file.peers.clone_from(&configuration.members.addresses);
        }

        file.stored.removed = file.stored.removed.union(configuration.may_stop());
        file.peers.retain(|node, _| !file.stored.removed.contains(*node));
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.cluster.index == 0 { self.id.fmt(f) } else { write!(f, "{} of {}", self.id, self.cluster) }
    }
}

impl fmt::Display for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "--peers {}", format_addresses(&self.peers))?;
        if self.quorum_rule != Rule::Majority {
            write!(f, " --quorums '{}'", self.quorum_rule)?;
        }
        if self.expects_data {
            f.write_str(" --expect-data")?;
        }

        f.write_str(match self.intent {
            Intent::NewCluster => " --new-cluster",
            Intent::Join => " --join",
            Intent::Member | Intent::FromBackup => "",
        })
    }
}

/// Describes the reason briefly, leaving out its details.
impl fmt::Display for ExitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::InvalidOptions => "its options are invalid",
            Self::AddressInUse => "its address is already in use",
            Self::LogOfOtherMembers => "its log was created for different initial members",
            Self::OldCopy => "its data is an outdated copy",
            Self::Refused(refusal) => match **refusal {
                Refusal::Removed => "it was removed from the cluster",
                Refusal::Disagreement(_) => "an earlier run found that the nodes disagree",
                Refusal::SecondCluster(_) => "it created a cluster on its own, but a peer knows of its earlier data",
                Refusal::DataExpected => "it was started with --expect-data but has no log",
                Refusal::NoData => "it has no data and isn't known to be new, and its protocol can't recover it",
                Refusal::NotNew(_) => "it ran as a new node, but a peer knows of its earlier data",
                Refusal::LostVoter(_) => "it is a voter that has lost its data, and its protocol can't recover it",
                Refusal::LostLearner(_) => "it is a learner that has lost slots on which the leader relies",
                Refusal::FirstMember => "it was started with --join, but the membership has never changed",
                Refusal::NoPeers => "it was started with --join, but without the address of another node",
                Refusal::FixedMembership => "it was started with --join, but the cluster's membership is fixed",
                Refusal::OtherProtocol(_) => "it was started with --join, but the cluster uses a different protocol",
                Refusal::OtherInitialMembers(..) => {
                    "it has no data, and a peer's cluster has different initial members"
                }
                Refusal::ConflictingLog(_) => "it has promised or voted with initial members that differ from a peer's",
            },
        })
    }
}

/// Formats addresses as they appear on a command line, such as `1=m1,2=m2`.
pub(crate) fn format_addresses(addresses: &Addresses) -> String {
    let entries: Vec<_> = addresses.iter().map(|(NodeId(id), address)| format!("{id}={address}")).collect();
    entries.join(",")
}
