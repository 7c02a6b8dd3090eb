//! The inputs to a node's startup decisions: its options, its files, and the responses that it has collected.

use alloc::{format, string::String, vec::Vec};

use paxos_members::{Configuration, Report};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{QuorumError, Quorums, Rule};

use crate::{
    origin::Origin,
    start::data::{Beginning, Records},
};

/// The options that affect how a node starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The node's ID, from `--id`.
    pub node: NodeId,
    /// The node's own address in the list of peers.
    pub address: String,
    /// Whether `--peers` or a members file lists any other node.
    pub knows_peers: bool,
    /// The result of [`assumed_initial_members`].
    pub initial_members: Quorums,
    /// How to interpret an empty data directory.
    pub intent: Intent,
    /// Whether `--expect-data` is set.
    pub expects_data: bool,
    /// The names of the protocol and the state machine, in the form in which peers report them.
    pub protocol: String,
    /// Whether the protocol has a leader. Only such protocols support membership changes.
    pub has_leader: bool,
    /// Whether the protocol can recover a node that has lost its votes.
    pub can_recover: bool,
}

impl Options {
    /// Selects the responses that come from other nodes running the same protocol.
    pub(super) fn compatible_peers<'a>(&self, statuses: &'a [PeerStatus]) -> impl Iterator<Item = &'a PeerStatus> {
        statuses.iter().filter(|peer| peer.node != self.node && peer.protocol == self.protocol)
    }
}

/// What the operator intends a node without data to do. This can be out of date, because options remain in a service
/// file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// No flag is set, which means that the cluster has run before.
    Member,
    /// `--new-cluster`: create a new cluster.
    NewCluster,
    /// `--join`: join a running cluster.
    Join,
    /// Create a new cluster from a backup.
    FromBackup,
}

/// Chooses the quorum rule to pass to [`assumed_initial_members`]. A joining node ignores the `configured` rule from
/// `--quorums`, because it may not fit the few nodes in its `--peers`, and the leader will supply the real one.
pub fn quorum_rule(intent: Intent, configured: Option<Rule>, default: Rule) -> Rule {
    if intent == Intent::Join { default } else { configured.unwrap_or(default) }
}

/// The initial members that a node assumes until it has queried a peer. `listed_nodes` are the nodes in `--peers`.
///
/// # Errors
///
/// Fails if no file records the initial members and `rule` doesn't fit `listed_nodes`.
pub fn assumed_initial_members(
    rule: Rule,
    listed_nodes: NodeSet,
    stored: Option<StoredMembers>,
) -> Result<Quorums, QuorumError> {
    stored.map_or_else(|| rule.of(listed_nodes), |stored| Ok(stored.initial_members))
}

/// Formats the initial members as they appear in a node's identity, which it stores in its log and sends to its peers.
pub fn membership_text(quorums: &Quorums) -> String {
    format!("{} {quorums}", quorums.members())
}

/// What a node finds in its files before it writes anything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskState {
    /// Whether the data directory contains no files at all.
    pub is_empty: bool,
    /// What the start of the log shows.
    pub log: LogState,
    /// Whether there is a log without records, but no `known-nodes` file. A node writes that file before it connects to
    /// any peer.
    pub is_first_start_unfinished: bool,
    /// `None` unless the data directory or the configuration file shows that the membership has changed.
    pub members: Option<StoredMembers>,
    /// The text of the marker file that a run leaves behind if the nodes disagree about a chosen value.
    pub disagreement: Option<String>,
    /// The text of the marker file written for [`NextAction::MarkSecondCluster`](super::NextAction::MarkSecondCluster).
    pub second_cluster: Option<String>,
}

/// What a node can tell about its log without opening it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogState {
    /// There is no log.
    Absent,
    /// The log's identity can't be read. Opening the log will report why.
    Unreadable,
    /// The log exists, and its identity contains this [`membership_text`].
    Present(String),
}

/// The membership information that a node stores once its cluster's membership has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredMembers {
    /// The initial members and their quorums.
    pub initial_members: Quorums,
    /// The removed nodes that the cluster no longer needs.
    pub removed: NodeSet,
}

impl StoredMembers {
    /// Whether `node` has been removed and must never run again.
    pub const fn has_removed(&self, node: NodeId) -> bool {
        self.removed.contains(node)
    }
}

/// The results of the startup steps so far. The documentation of each [`Step`](super::Step) says which field it fills
/// in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepResults {
    /// Whether the backup has been restored into the data directory.
    pub(super) is_restored: bool,
    /// Whether this start created the log from the backup, in which case none of its records come from an earlier run.
    pub(super) is_log_from_backup: bool,
    /// The responses received from the known addresses.
    pub peers: Vec<PeerStatus>,
    /// Whether every address has responded, failed or timed out.
    pub is_peer_query_done: bool,
    /// The leader's responses since the last [`Step::Wait`](super::Step::Wait), in request order.
    pub leader_responses: Vec<LeaderResponse>,
    /// What the node found when it opened its log.
    pub opened: Option<OpenedData>,
    /// Whether a peer showed during the last run that this node isn't new and has lost its earlier data.
    pub(super) is_loss_proved: bool,
    /// Set if the last run ended because its initial members were wrong.
    pub(super) contradiction: Option<Contradiction>,
}

/// The evidence that a run had the wrong initial members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Contradiction {
    /// A peer whose initial members differ from those of the run.
    pub(super) peer: PeerStatus,
    /// Whether the run's log has been removed.
    pub(super) is_log_removed: bool,
}

impl StepResults {
    /// Completes a [`Step::Restore`](super::Step::Restore). `disk_before` is the state of the disk before that step.
    pub fn note_restore(&mut self, disk_before: &DiskState) {
        self.is_restored = true;
        self.is_log_from_backup = disk_before.log == LogState::Absent;
    }

    /// Prepares for the restart that follows [`NextAction::Recover`](super::NextAction::Recover).
    pub const fn note_loss(&mut self) {
        self.is_loss_proved = true;
        self.opened = None;
    }

    /// Prepares for the restart that follows [`NextAction::RemoveLog`](super::NextAction::RemoveLog), discarding all
    /// earlier results.
    pub fn note_contradiction(&mut self, peer: PeerStatus, is_log_removed: bool) {
        *self = Self { contradiction: Some(Contradiction { peer, is_log_removed }), ..Self::default() };
    }

    /// Chooses how to interpret an empty log. A proved data loss overrides `may_be_new`.
    pub(super) const fn startup_mode(&self, may_be_new: bool) -> Beginning {
        match (self.is_loss_proved, may_be_new) {
            (true, _) => Beginning::Lost,
            (false, true) => Beginning::NewCluster,
            (false, false) => Beginning::Member,
        }
    }
}

/// The status reported by a node that has the same cluster name and key. That node may still belong to another cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerStatus {
    /// The node that responded.
    pub node: NodeId,
    /// The address at which the peer was queried.
    pub address: String,
    /// The peer's [`Options::protocol`].
    pub protocol: String,
    /// The initial members of the peer's cluster.
    pub initial_members: Quorums,
    /// The newest configuration that the peer knows to be chosen.
    pub configuration: Configuration,
    /// Whether the peer's log has a chosen slot. If it doesn't, the peer's initial members may be misconfigured too.
    pub has_chosen_slot: bool,
    /// Whether the peer's cluster ID definitely matches the one in the querying node's data directory.
    pub is_same_cluster: bool,
}

impl PeerStatus {
    pub(super) const fn has_changed_membership(&self) -> bool {
        self.configuration.members.number > 0
    }

    /// Whether the peer's cluster has removed `node` and no longer needs it.
    pub(super) fn has_removed(&self, node: NodeId) -> bool {
        self.configuration.may_stop().contains(node)
    }

    /// Whether this status proves that `node` was removed. A node with data trusts only its own cluster on this,
    /// because the operator of a removed node is told to delete the data.
    pub(super) fn proves_removal(&self, node: NodeId) -> bool {
        self.is_same_cluster && self.has_removed(node)
    }
}

/// The outcome of a [`LeaderRequest`](super::LeaderRequest).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderResponse {
    /// The leader's membership report.
    Members(Report),
    /// The command has been chosen.
    Chosen,
    /// The cluster's initial members and its [`Options::protocol`].
    InitialMembers(Quorums, String),
    /// This cluster doesn't support membership changes.
    FixedMembership,
    /// No leader responded. The string gives the reason.
    Failed(String),
}

/// The state of a node's data after the changes from [`data::open`](super::data::open) have been applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenedData {
    /// Whether the data is new, intact or lost.
    pub origin: Origin,
    /// What the log contains now.
    pub records: Records,
}
