//! What a node knows when it starts: its options, its files, and the answers that it has collected.

use alloc::{format, string::String, vec::Vec};

use paxos_members::{Configuration, Report};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{QuorumError, Quorums, Rule};

use crate::{
    origin::Origin,
    start::data::{Beginning, Records},
};

/// The options of a node, as far as they decide about its start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// `--id`.
    pub node: NodeId,
    /// Its address among the peers.
    pub address: String,
    /// Whether `--peers` or a file of members names another node.
    pub knows_peers: bool,
    /// The result of [`first_members`].
    pub first: Quorums,
    /// What an empty data directory means.
    pub intent: Intent,
    /// `--expect-data`.
    pub expects_data: bool,
    /// The name of the protocol and of the state machine, as peers report it.
    pub protocol: String,
    /// Whether the protocol has a leader. Only then can the members change.
    pub has_leader: bool,
    /// Whether the protocol has a recovery rule for a node that has lost its votes.
    pub recovers: bool,
}

impl Options {
    /// The answers of other nodes with the same protocol.
    pub(super) fn peers_among<'a>(&self, all: &'a [Sighting]) -> impl Iterator<Item = &'a Sighting> {
        all.iter().filter(|peer| peer.node != self.node && peer.protocol == self.protocol)
    }
}

/// What the operator says about a node without data. It can be out of date, because options stay in a service file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// No flag: the cluster has run before.
    Member,
    /// `--new-cluster`.
    NewCluster,
    /// `--join`.
    Join,
    /// The cluster is new, and begins with a backup.
    FromBackup,
}

/// The rule for [`first_members`]. A node that joins ignores the `given` one of `--quorums`: it may not fit the few
/// nodes in its `--peers`, and the leader names the real one.
pub fn quorum_rule(intent: Intent, given: Option<Rule>, default: Rule) -> Rule {
    given.filter(|_| intent != Intent::Join).unwrap_or(default)
}

/// What a node takes for the first members before it asks a peer. `named` are the nodes in `--peers`.
///
/// # Errors
///
/// If no file has the first members, and the rule does not fit the named nodes.
pub fn first_members(rule: Rule, named: NodeSet, stored: Option<StoredMembers>) -> Result<Quorums, QuorumError> {
    stored.map_or_else(|| rule.of(named), |stored| Ok(stored.first))
}

/// The first members, as they are written in the identity of a node.
pub fn membership(first: &Quorums) -> String {
    format!("{} {first}", first.members())
}

/// What a node finds in its files before it writes anything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disk {
    /// Whether the data directory has no file at all.
    pub is_empty: bool,
    /// The beginning of the log.
    pub log: Log,
    /// `None` unless the data directory or the file of options says that the members have changed.
    pub members: Option<StoredMembers>,
    /// The text of the mark that a run leaves if the nodes disagree about what is chosen.
    pub disagreement: Option<String>,
    /// The text of the mark of [`Next::MarkSecondCluster`](super::Next::MarkSecondCluster).
    pub second_cluster: Option<String>,
}

/// What a node can see of its log without opening it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Log {
    /// There is no log.
    Absent,
    /// Its identity cannot be read. Opening it will show why.
    Unreadable,
    /// Its identity has this [`membership`].
    Of(String),
}

/// What a file says about a cluster whose members have changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredMembers {
    /// The first members.
    pub first: Quorums,
    /// The removed nodes that may stop.
    pub removed: NodeSet,
}

impl StoredMembers {
    /// Whether `node` must never run again.
    pub const fn excludes(&self, node: NodeId) -> bool {
        self.removed.contains(node)
    }
}

/// The results of the steps so far. Each [`Step`](super::Step) says which field it fills.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answers {
    /// Whether the data directory has the content of the backup.
    pub(super) is_restored: bool,
    /// Whether this start has created the log from the backup, so that no record is from an earlier run.
    pub(super) is_log_from_backup: bool,
    /// The nodes that have answered at the known addresses.
    pub peers: Vec<Sighting>,
    /// Whether all addresses have answered or failed, or their time is over.
    pub has_all_peers: bool,
    /// The answers of the leader since the last pause, in the order of the questions.
    pub leader: Vec<LeaderAnswer>,
    /// What the open log has shown.
    pub opened: Option<Opened>,
    /// Whether a peer has shown in the last run that this node is not new, but has lost earlier data.
    is_loss_proved: bool,
    /// A peer with other first members than the last run, and whether the log of that run is removed.
    pub(super) contradiction: Option<(Sighting, bool)>,
}

impl Answers {
    /// Ends [`Step::Restore`](super::Step::Restore). `before` is the disk as it was before this step.
    pub fn note_restore(&mut self, before: &Disk) {
        self.is_restored = true;
        self.is_log_from_backup = before.log == Log::Absent;
    }

    /// Prepares the start after [`Next::Recover`](super::Next::Recover).
    pub const fn note_loss(&mut self) {
        self.is_loss_proved = true;
        self.opened = None;
    }

    /// Prepares the start after [`Next::RemoveLog`](super::Next::RemoveLog).
    pub fn note_contradiction(&mut self, peer: Sighting, is_log_removed: bool) {
        *self = Self { contradiction: Some((peer, is_log_removed)), ..Self::default() };
    }

    pub(super) const fn beginning(&self, may_be_new: bool) -> Beginning {
        match (self.is_loss_proved, may_be_new) {
            (true, _) => Beginning::Lost,
            (false, true) => Beginning::NewCluster,
            (false, false) => Beginning::Member,
        }
    }
}

/// The answer of a node with the same cluster name and key. It can still belong to another cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sighting {
    /// The node that has answered.
    pub node: NodeId,
    /// The address at which it was asked.
    pub address: String,
    /// Its [`Options::protocol`].
    pub protocol: String,
    /// Its first members.
    pub first: Quorums,
    /// The newest members that it knows to be chosen.
    pub now: Configuration,
    /// Whether its log has a chosen slot. Otherwise, its first members may be a mistake too.
    pub has_begun: bool,
    /// Whether its cluster ID is certainly that in the data directory of the node that asks.
    pub is_same_cluster: bool,
}

impl Sighting {
    pub(super) const fn has_changed(&self) -> bool {
        0 < self.now.members.number
    }

    pub(super) fn has_removed(&self, node: NodeId) -> bool {
        self.now.may_stop().contains(node)
    }

    /// A node with data believes only its own cluster, because a removed node is told to delete them.
    pub(super) fn proves_removal(&self, node: NodeId) -> bool {
        self.is_same_cluster && self.has_removed(node)
    }
}

/// The result of a [`Question`](super::Question).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderAnswer {
    /// The report of the leader.
    Members(Report),
    /// The command is chosen.
    Chosen,
    /// The first members, and the [`Options::protocol`] of the cluster.
    Founding(Quorums, String),
    /// The members of this cluster cannot change.
    Fixed,
    /// No leader has answered, for this reason.
    Failed(String),
}

/// The data of a node after the changes of [`data::open`](super::data::open).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Opened {
    /// Whether the data are new, complete or lost.
    pub origin: Origin,
    /// What the log contains now.
    pub records: Records,
}
