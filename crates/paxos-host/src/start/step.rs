//! The results of a start: what the node does next, and why it waits or refuses to run.

use alloc::string::String;
use core::time::Duration;

use paxos_members::{Configuration, Report};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use crate::{
    origin::Origin,
    start::{Sighting, data::Beginning},
};

/// What a node that starts does next. The results go into its [`Answers`](super::Answers).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Run as a first member of a new cluster.
    Found(Run),
    /// Run with the records in the log.
    Resume(Run),
    /// Run as a new learner.
    Join(Run),
    /// Run with the recovery rule of the protocol: do not vote before all other nodes have answered.
    Recover(Run),
    /// Do not run.
    Refuse(Refusal),
    /// Pause for [`RETRY_PAUSE`](super::RETRY_PAUSE), and clear `leader`.
    Wait(Wait),
    /// Restore the backup, unless an earlier start has done so. Call `note_restore`, and then read the disk again.
    Restore,
    /// Ask all known addresses once, also that of this node, with this time limit. Add the next answers to `peers`.
    /// When no more can come, set `has_all_peers`.
    AskPeers(Duration),
    /// Ask the leader as a client of the other known nodes and of the guide. Add the result to `leader`.
    AskLeader(Question, Option<Guide>),
    /// Open the log as [`data`](super::data) describes, and set `opened`. A log with another identity does not open,
    /// and the start fails.
    Open(Plan),
}

/// A node and its address. It has shown which cluster expects this node, and counts like an entry of `--peers`.
pub type Guide = (NodeId, String);

/// A question to the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// Ask for its report.
    Members,
    /// Let it get any command chosen. The result of the command does not matter.
    Command,
    /// Ask for the first members and the protocol.
    Founding,
}

/// How a node opens its data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The first members, for the identity of the node.
    pub first: Quorums,
    /// What it means if the log is empty.
    pub beginning: Beginning,
    /// A further peer.
    pub guide: Option<Guide>,
    /// The report of the leader, if it is not stored yet. Store its members and `first` before the log is created.
    pub report: Option<Report>,
}

/// How a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Run {
    /// The first members, for the process.
    pub first: Quorums,
    /// The origin with which the file of known nodes is opened.
    pub origin: Origin,
    /// Whether this run creates a cluster without other members. It calls no peer, so a caller can show that it has
    /// lost data.
    pub founds_alone: bool,
    /// Whether the options create a cluster of this node alone, and no file names later members. This is also true
    /// after a restart. Such a node accepts writes without a peer, so its log is never cleared.
    pub(super) is_sole_founder: bool,
    /// Whether the node has no promise, no vote and no file of members, so that it can still take other first members.
    pub(super) is_unused: bool,
}

/// Why a node without data cannot start yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wait {
    /// The operator has not added it.
    NotAMember,
    /// No leader has answered, for this reason.
    NoLeader(String),
    /// This node has answered, but does not lead any more.
    FormerLeader(NodeId),
}

/// Why a node does not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It was removed from its cluster.
    Removed,
    /// An earlier run has found that the nodes disagree, with this message.
    Disagreement(String),
    /// It has created a cluster alone, and a caller knows earlier data of it, with this explanation.
    SecondCluster(String),
    /// It has no log, but `--expect-data`.
    DataExpected,
    /// It has no data, is not known to be new, and its protocol has no recovery rule.
    NoData,
    /// It has run as a new node, but a peer knows earlier data, with this explanation. Its protocol has no recovery
    /// rule.
    NotNew(String),
    /// It is a voter of these members, has no data, and its protocol has no recovery rule.
    LostVoter(Configuration),
    /// It is a learner of these members, and has lost slots that the leader counts on.
    LostLearner(Configuration),
    /// It should join, but the members have never changed.
    FirstMember,
    /// It should join, but has no address of another node.
    NoPeers,
    /// It should join, but the members of the cluster cannot change.
    FixedMembers,
    /// It should join, but the cluster uses this other protocol.
    OtherProtocol(String),
    /// It has no data, and this peer runs a cluster with other first members, which does not expect it.
    OtherFirstMembers(Sighting, Remedy),
    /// It has promised or voted with other first members than those of this peer.
    UsedLog(Sighting),
}

/// How a node without data can become a part of a cluster with other first members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// It is one of them, and needs their `--peers` and `--quorums`.
    SameOptions,
    /// It cannot return as a voter, and must join with an unused ID.
    NewId,
    /// It needs `--join`.
    Join,
}
