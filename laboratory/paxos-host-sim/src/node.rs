//! The state of a node: its options, its data directory, and its memory while it runs.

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
    clock::{Mailbox, Task},
    judge::Cluster,
    replica::{Log, Packet, Replica},
};

/// The address of each node. An address is the name of a machine, such as `m3`.
pub(crate) type Addresses = BTreeMap<NodeId, String>;

/// A node, whether it runs or not.
pub(crate) struct Node {
    pub(crate) cluster: Cluster,
    pub(crate) id: NodeId,
    pub(crate) disk: RefCell<Disk>,
    /// The task of its process, from its start to its exit.
    pub(crate) life: Cell<Option<Task>>,
    /// Why its last process has ended by itself.
    pub(crate) exit: RefCell<Option<Exit>>,
}

/// The command line of a node.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Flags {
    pub(crate) intent: Intent,
    /// Includes the node itself.
    pub(crate) peers: Addresses,
    pub(crate) rule: Rule,
    pub(crate) expects_data: bool,
}

/// A data directory.
#[derive(Clone, Default)]
pub(crate) struct Disk {
    /// The first members in the identity of the log. `None` if there is no log.
    pub(crate) identity: Option<String>,
    pub(crate) log: Log,
    pub(crate) has_founding_mark: bool,
    pub(crate) second_cluster: Option<String>,
    pub(crate) members: Option<MembersFile>,
    /// While the node runs, the newest ones are in [`Memory::known`].
    pub(crate) files: InMemoryDirectory,
    pub(crate) history: History,
}

/// The file `members.toml`.
#[derive(Clone)]
pub(crate) struct MembersFile {
    pub(crate) stored: StoredMembers,
    pub(crate) changes: u64,
    pub(crate) peers: Addresses,
}

/// What the judge and the operator know about a directory. No decision of a node uses this.
#[derive(Clone, Copy, Default)]
pub(crate) struct History {
    /// The peers with which it has had a connection.
    pub(crate) met: NodeSet,
    /// Whether it began as that of a first member of a new cluster.
    pub(crate) has_founded: bool,
    /// Whether it replaces a lost one, and no recovery has ended since.
    pub(crate) replaces_lost: bool,
    /// Its past, if it is an old copy.
    pub(crate) old_past: Option<Past>,
}

/// Why a process ends by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Refused(Box<Refusal>),
    InvalidOptions,
    AddressInUse,
    LogOfOtherMembers,
    OldCopy,
}

/// A node from the moment at which it listens, until it ends or starts again.
pub(crate) struct Server {
    pub(crate) node: Rc<Node>,
    pub(crate) address: String,
    /// The first members, as it names them in a handshake.
    pub(crate) identity: String,
    pub(crate) started: Duration,
    pub(crate) inbox: Rc<Mailbox<Input>>,
    pub(crate) memory: RefCell<Memory>,
    /// The tasks that end with it.
    pub(crate) tasks: RefCell<Vec<Task>>,
    pub(crate) has_ended: Cell<bool>,
}

/// What reaches the thread of the process.
pub(crate) enum Input {
    Message(NodeId, Packet),
    Ask(Ask, Caller),
    /// Another task has changed the memory.
    News,
}

/// Where a client waits for its answer. It gets `None` if the connection is closed.
pub(crate) type Caller = Rc<Mailbox<Option<Reply>>>;

/// What a node loses when it ends.
pub(crate) struct Memory {
    pub(crate) replica: Box<dyn Replica>,
    pub(crate) known: KnownIds<InMemoryDirectory>,
    pub(crate) roster: Roster<String>,
    pub(crate) pasts: PastTracker,
    pub(crate) membership: MembershipTracker,
    pub(crate) meter: ReadinessMeter,
    pub(crate) gate: ChangeGate,
    /// Only for a mutant.
    pub(crate) last_change: Option<Members>,
    pub(crate) strays: MisaddressedNodes,
    pub(crate) contradiction: Option<PeerStatus>,
    pub(crate) connections: Connections,
    /// When the connections with each removed node end.
    pub(crate) farewells: BTreeMap<NodeId, Duration>,
    /// The open requests by their tokens.
    pub(crate) callers: BTreeMap<u64, Caller>,
    pub(crate) next_token: u64,
    pub(crate) evidence: Evidence,
}

/// What the judge knows about a running node. No decision of the node uses this.
#[derive(Default)]
pub(crate) struct Evidence {
    /// Its `--peers`.
    pub(crate) given: Addresses,
    /// The past of each peer in its last heartbeat.
    pub(crate) pasts: BTreeMap<NodeId, Past>,
    /// When the last message of each peer has arrived.
    pub(crate) heard: BTreeMap<NodeId, Duration>,
    /// When each change was first requested.
    pub(crate) requested: BTreeMap<Members, Duration>,
}

/// The connections that a node has opened, and on which it sends.
#[derive(Default)]
pub(crate) struct Connections(pub(crate) BTreeMap<NodeId, Connection>);

pub(crate) struct Connection {
    pub(crate) number: u64,
    pub(crate) to: Weak<Server>,
    /// When the last message arrives. No later one overtakes it.
    pub(crate) arrival: Duration,
}

impl Connections {
    pub(crate) fn peers(&self) -> NodeSet {
        self.0.keys().copied().collect()
    }

    pub(crate) fn links(&self) -> LinkStats {
        LinkStats { connections: self.0.iter().map(|(peer, it)| (*peer, it.number)).collect(), ..LinkStats::default() }
    }
}

impl Server {
    /// The cluster ID in its handshake with a client.
    pub(crate) fn claim(&self) -> ClusterClaim {
        ClusterClaim(Some(self.memory.borrow().known.cluster_id().clone()))
    }

    /// Whether the connections with this removed node have ended.
    pub(crate) fn has_left(&self, node: NodeId, now: Duration) -> bool {
        self.memory.borrow().farewells.get(&node).is_some_and(|end| *end <= now)
    }
}

impl Disk {
    pub(crate) fn lose_log(&mut self) {
        self.identity = None;
        self.log = Log::default();
        self.history.has_founded = false;
    }

    /// Like `update_members` in `paxos-server`: an older change replaces no address.
    pub(crate) fn store_members(&mut self, first: Quorums, now: &Configuration) {
        let stored = StoredMembers { initial_members: first, removed: NodeSet::EMPTY };
        let file = self.members.get_or_insert(MembersFile { stored, changes: 0, peers: Addresses::new() });
        if file.changes < now.members.number {
            file.changes = now.members.number;
            file.peers.clone_from(&now.members.addresses);
        }
        file.stored.removed = file.stored.removed.union(now.may_stop());
        file.peers.retain(|node, _| !file.stored.removed.contains(*node));
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.cluster == Cluster(0) { self.id.fmt(f) } else { write!(f, "{} of {}", self.id, self.cluster) }
    }
}

impl fmt::Display for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "--peers {}", list(&self.peers))?;
        if self.rule != Rule::Majority {
            write!(f, " --quorums '{}'", self.rule)?;
        }
        f.write_str(if self.expects_data { " --expect-data" } else { "" })?;
        f.write_str(match self.intent {
            Intent::NewCluster => " --new-cluster",
            Intent::Join => " --join",
            Intent::Member | Intent::FromBackup => "",
        })
    }
}

/// The reason, without its details.
impl fmt::Display for Exit {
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

/// Addresses as on a command line.
pub(crate) fn list(addresses: &Addresses) -> String {
    Vec::from_iter(addresses.iter().map(|(node, at)| format!("{}={at}", node.0))).join(",")
}
