//! The state of a node, as it reports it to clients and operators.

use alloc::vec::Vec;
use core::time::Duration;

use paxos_messages::{Ballot, Slot};
use paxos_process::NodeId;

/// The status of a node.
///
/// A store without a log has no leader and no slots, and its `digest` is 0. On Egalitarian Paxos, `applied` is the
/// number of executed commands, and the digest is 0 until all nodes have executed the same ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Status {
    /// Whether this store works without a leader: it has no log, and every node answers.
    pub leaderless: bool,
    /// The leader, as far as this node knows.
    pub leader: Option<NodeId>,
    /// Whether this node is the leader and accepts requests.
    pub leads: bool,
    /// The ballot in which this node leads, or the highest ballot in which it has received a heartbeat, whichever is
    /// higher.
    pub ballot: Option<Ballot>,
    /// The first slot that this node does not know to be chosen. This node may still lack the values of earlier slots.
    pub chosen: Slot,
    /// The first slot that this node has not applied.
    pub applied: Slot,
    /// The digest of the state after all slots below `applied`.
    pub digest: u64,
    /// The number of keys with a value.
    pub keys: u64,
    /// The size of all keys and values in bytes.
    pub bytes: u64,
    /// The number of open sessions. A store without a log never closes a session, so there it is the number of all
    /// sessions.
    pub sessions: u64,
    /// The number of batches that this node has proposed and does not know to be chosen. In a store without a log, the
    /// number of keys with a change in progress.
    pub under_way: u64,
    /// The number of commands that wait to be proposed.
    pub queued: u64,
    /// The number of reads that wait for an answer.
    pub reads: u64,
}

/// The state of a node: its store, its disk and its connections. The counters start at 0 when the node starts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Inspection {
    /// The status of the store.
    pub status: Status,
    /// Number of records that were written.
    pub records: u64,
    /// Number of bytes in these records.
    pub bytes_appended: u64,
    /// Length of the log, in bytes.
    pub log_bytes: u64,
    /// Number of syncs of the log, without those of checkpoints.
    pub syncs: u64,
    /// Total time of these syncs.
    pub sync_time: Duration,
    /// Time of the longest of these syncs.
    pub longest_sync: Duration,
    /// Number of times that the log was compacted.
    pub checkpoints: u64,
    /// Total time of all compactions.
    pub checkpoint_time: Duration,
    /// Number of messages that were dropped because a queue was full.
    pub dropped: u64,
    /// Number of clients that are connected now.
    pub clients: u64,
    /// Number of connections that were refused before their handshake was finished.
    pub strangers_refused: u64,
    /// The connections to the other nodes.
    pub peers: Vec<PeerConnection>,
}

/// The connection to another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct PeerConnection {
    /// The other node.
    pub node: NodeId,
    /// Whether this node has a connection to the other node now.
    pub connected: bool,
    /// Number of bytes that wait to be sent.
    pub queued_bytes: u64,
    /// Number of messages sent.
    pub sent: u64,
    /// Number of bytes sent.
    pub bytes_sent: u64,
    /// Number of messages received.
    pub received: u64,
    /// Number of bytes received.
    pub bytes_received: u64,
}
