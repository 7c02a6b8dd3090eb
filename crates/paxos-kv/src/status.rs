//! The status and statistics that a node reports to clients and operators.

use alloc::vec::Vec;
use core::time::Duration;

use paxos_messages::{Ballot, Slot};
use paxos_process::NodeId;

/// A node's role, progress and store size.
///
/// A store without a log has no leader or slots, and its `digest` is 0. With Egalitarian Paxos, `applied` is the number
/// of executed commands, and the digest is 0 until all nodes have executed the same commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Status {
    /// Whether the store is leaderless: it has no log, and every node serves requests.
    pub leaderless: bool,
    /// The leader, as far as this node knows.
    pub leader: Option<NodeId>,
    /// Whether this node is the leader and accepts requests.
    pub leads: bool,
    /// The higher of the ballot in which this node leads and the highest ballot that it has seen in a heartbeat.
    pub ballot: Option<Ballot>,
    /// The first slot that this node doesn't know to be chosen. The node may still be missing the values of earlier
    /// slots.
    pub chosen: Slot,
    /// The first slot that this node has not applied.
    pub applied: Slot,
    /// The digest of the state after applying all slots below `applied`.
    pub digest: u64,
    /// The number of keys in the store.
    pub keys: u64,
    /// The total size of all keys and values in bytes.
    pub bytes: u64,
    /// The number of open sessions. A store without a log never closes a session, so it counts every session ever
    /// opened.
    pub sessions: u64,
    /// The number of batches in flight, which this node has proposed but doesn't know to be chosen. In a store without
    /// a log, this is the number of keys with an update in progress.
    pub under_way: u64,
    /// The number of commands waiting to be proposed.
    pub queued: u64,
    /// The number of reads waiting for a response.
    pub reads: u64,
}

/// A detailed report on a node's store, disk and connections. The counters are reset when the node starts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Inspection {
    /// The store's status.
    pub status: Status,
    /// The number of records written.
    pub records: u64,
    /// The total size of the records written, in bytes.
    pub bytes_appended: u64,
    /// The size of the log in bytes.
    pub log_bytes: u64,
    /// The number of log syncs, excluding those for checkpoints.
    pub syncs: u64,
    /// The total time spent in log syncs.
    pub sync_time: Duration,
    /// The duration of the longest log sync.
    pub longest_sync: Duration,
    /// The number of times that the log has been compacted.
    pub checkpoints: u64,
    /// The total time spent compacting the log.
    pub checkpoint_time: Duration,
    /// The number of messages dropped because a queue was full.
    pub dropped: u64,
    /// The number of clients currently connected.
    pub clients: u64,
    /// The number of connections rejected before they completed their handshake.
    pub strangers_refused: u64,
    /// The connections to the other nodes.
    pub peers: Vec<PeerConnection>,
}

/// Statistics about the connection to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct PeerConnection {
    /// The peer's ID.
    pub node: NodeId,
    /// Whether this node is currently connected to the peer.
    pub connected: bool,
    /// The number of bytes waiting to be sent.
    pub queued_bytes: u64,
    /// The number of messages sent.
    pub sent: u64,
    /// The number of bytes sent.
    pub bytes_sent: u64,
    /// The number of messages received.
    pub received: u64,
    /// The number of bytes received.
    pub bytes_received: u64,
}
