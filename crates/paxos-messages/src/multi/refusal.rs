//! The reasons why a node of a replicated log may refuse a request from its application.

use paxos_process::NodeId;

/// Why a node refuses a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Refusal {
    /// This node is not the leader, or it has only just been elected and cannot serve reads yet. The field contains the
    /// leader if that is another node and is known.
    NotLeader(Option<NodeId>),
    /// Too many commands are in progress, or the leader has only just been elected and is not ready. Retry after the
    /// next chosen value or after a short delay. `Options::window` in `paxos-multi` and `paxos-raft` sets how many
    /// commands can be in progress.
    Busy,
}
