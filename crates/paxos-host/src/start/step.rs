//! The outputs of a node's startup decisions: what it does next, and why it waits or refuses to run.

use alloc::string::String;
use core::time::Duration;

use paxos_members::{Configuration, Report};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use crate::{
    origin::Origin,
    start::{PeerStatus, data::Beginning},
};

/// The next action of a starting node. The code that starts the node performs it and adds any result to the
/// [`StepResults`](super::StepResults), whose fields and methods the variants refer to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Run as an initial member of a new cluster.
    FoundCluster(RunPlan),
    /// Run with the existing records in the log.
    Resume(RunPlan),
    /// Run as a new learner (a non-voting member).
    Join(RunPlan),
    /// Run the protocol's recovery procedure, in which the node doesn't vote until all other nodes have replied.
    Recover(RunPlan),
    /// Exit without running.
    Refuse(Refusal),
    /// Sleep for [`RETRY_DELAY`](super::RETRY_DELAY), then clear `leader_responses`.
    Wait(WaitReason),
    /// Restore the backup, unless an earlier start has already done so. Call `note_restore`, and then read the disk
    /// again.
    Restore,
    /// Query every known address once, including this node's own, with this timeout. Add responses to `peers` as they
    /// arrive, and set `is_peer_query_done` when no more can follow.
    QueryPeers(Duration),
    /// Send a request to the leader, acting as a client of the other known nodes and of the discovered peer. Add the
    /// result to `leader_responses`.
    QueryLeader(LeaderRequest, Option<DiscoveredPeer>),
    /// Open the log as described in [`data`](super::data), and set `opened`. If the log has a different identity, it
    /// can't be opened and the start fails.
    Open(OpenPlan),
}

/// The ID and address of a peer that has revealed which cluster expects this node. It is treated like an entry in
/// `--peers`.
pub type DiscoveredPeer = (NodeId, String);

/// A request that a node without data sends to the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderRequest {
    /// Fetch the leader's membership report.
    Members,
    /// Have the leader get a command chosen. Any command will do, and its result is ignored.
    AnyCommand,
    /// Fetch the cluster's initial members and protocol.
    InitialMembers,
}

/// The parameters for opening a node's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenPlan {
    /// The initial members, which become part of the node's identity.
    pub initial_members: Quorums,
    /// How to interpret an empty log.
    pub startup_mode: Beginning,
    /// A peer to use in addition to those in `--peers`.
    pub discovered_peer: Option<DiscoveredPeer>,
    /// The leader's report, if it hasn't been stored yet. Store its membership and `initial_members` before creating
    /// the log.
    pub report: Option<Report>,
}

/// The parameters for one run of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunPlan {
    /// The initial members to create the process with.
    pub initial_members: Quorums,
    /// The origin with which to open the `known-nodes` file, which stores the IDs of this node's and its peers' data.
    pub origin: Origin,
    /// Whether this run creates a single-node cluster. The node has no peers to connect to, so evidence from an
    /// incoming connection is enough to show that it has lost its data.
    pub founds_alone: bool,
    /// Whether the options describe a new cluster of only this node, and no file lists later members. Unlike
    /// `founds_alone`, this remains true after a restart. Such a node accepts writes without any peer, so its log is
    /// never cleared.
    pub(super) is_sole_founder: bool,
    /// Whether the node has no promises, no votes and no members file, so that it can still adopt different initial
    /// members.
    pub(super) is_unused: bool,
}

/// Why a node without data can't start yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// The operator hasn't added the node to the cluster.
    NotAMember,
    /// No leader responded. The string gives the reason.
    NoLeader(String),
    /// The given node responded, but is no longer the leader.
    FormerLeader(NodeId),
}

/// Why a node refuses to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The node was removed from its cluster.
    Removed,
    /// An earlier run found that the nodes disagree about a chosen value, and left this message.
    Disagreement(String),
    /// The node created a single-node cluster, but a node that connected to it remembers its earlier data. The string
    /// gives the details.
    SecondCluster(String),
    /// The node was started with `--expect-data` but has no log.
    DataExpected,
    /// The node has no data and isn't known to be new, and its protocol can't recover it.
    NoData,
    /// The node ran as a new member, but a peer remembers its earlier data, and its protocol can't recover it. The
    /// string gives the details.
    NotNew(String),
    /// The node is a voter in this configuration but has no data, and its protocol can't recover it.
    LostVoter(Configuration),
    /// The node is a learner in this configuration and has lost slots that the leader relies on.
    LostLearner(Configuration),
    /// The node is trying to join, but the membership has never changed, so it must be an initial member.
    FirstMember,
    /// The node is trying to join, but doesn't know any other node's address.
    NoPeers,
    /// The node is trying to join, but the cluster doesn't support membership changes.
    FixedMembership,
    /// The node is trying to join, but the cluster uses a different protocol, which the string names.
    OtherProtocol(String),
    /// The node has no data, and this peer belongs to a cluster that has different initial members and doesn't expect
    /// the node.
    OtherInitialMembers(PeerStatus, Remedy),
    /// The node has already promised or voted with initial members that differ from this peer's.
    ConflictingLog(PeerStatus),
}

/// What the operator must do to bring a node without data into a cluster that has different initial members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// The node is one of the initial members, and needs the same `--peers` and `--quorums` as the others.
    UseSameOptions,
    /// The node can't return as a voter, and must join with an unused ID.
    UseNewId,
    /// The node must be started with `--join`.
    Join,
}
