//! What a step of a handshake returns: why it has failed, and what to log.

use alloc::string::String;

use paxos_process::{MissingPast, NodeId};

/// Why a handshake fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unmet {
    /// The peer is refused for this reason.
    Refused(String),
    /// This node does not know its cluster yet. The caller must try again.
    TooEarly,
}

/// What the operator should learn from a handshake with this peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The caller waits until this new node has reached a peer.
    CallerWaits(NodeId),
    /// The caller knows earlier data of this new node. The new cluster may be in use, so only its operator can decide.
    MayBeSecondCluster(NodeId),
    /// The peer has a new data ID.
    PeerHasLostData(NodeId),
    /// The peer lacks this. It is not refused: it needs the rest of the handshake to find out the same, and then stops.
    PeerHasOldCopy(NodeId, MissingPast),
}
