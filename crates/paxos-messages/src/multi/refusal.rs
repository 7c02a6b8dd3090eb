//! Why a node of a log refuses a request of its application.

use paxos_process::NodeId;

/// Why a node refuses a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Refusal {
    /// This node is not the leader, or it was elected a moment ago and cannot answer reads yet. The field contains the
    /// leader, if it is another node and is known.
    NotLeader(Option<NodeId>),
    /// Too many commands are in progress, or the leader was elected a moment ago and is not ready. Try again after
    /// the next chosen value, or in a moment. `Options::window` of `paxos-multi` and `paxos-raft` is the number of commands that can be in progress.
    Busy,
}
