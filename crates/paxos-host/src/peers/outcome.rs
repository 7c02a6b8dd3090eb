//! The results of a handshake step: errors, and events to log. The *caller* is the node that opened the connection.

use alloc::string::String;

use paxos_process::{MissingPast, NodeId};

/// Why a handshake failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HandshakeError {
    /// The connection is rejected for the given reason.
    Rejected(String),
    /// This node doesn't know which cluster it belongs to yet. The caller must retry.
    TooEarly,
}

/// An event in a handshake that should be logged for the operator. Each variant names the peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The caller has to wait until this new node has reached one of its own peers.
    CallerMustWait(NodeId),
    /// This node was started as new, but the caller remembers its earlier data. The new cluster may already be in use,
    /// so only the operator can decide what to do.
    MayBeSecondCluster(NodeId),
    /// The peer has lost its data and now has a new data ID.
    PeerHasLostData(NodeId),
    /// The peer is running on an old copy of its data. The second field is something that it once stored and the copy
    /// lacks. The peer isn't rejected, because it needs the rest of the handshake to discover the problem itself and
    /// stop.
    PeerHasOldCopy(NodeId, MissingPast),
}
