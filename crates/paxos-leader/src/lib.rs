//! Failure detection and reads for any leader-based replicated log.
//!
//! Multi-Paxos and Raft share these components:
//!
//! - [`Detector`] reports which node is the leader and when to start an election. A wrong report costs time, but it
//!   never corrupts the log.
//! - [`Reads`] handles reads that bypass the log. A leader may serve them once a quorum has confirmed that it still
//!   leads. With leases, one confirmation remains valid for a limited time.
//! - [`Receipts`] distinguish a lost message from one that is still queued on a saturated link.
//! - [`LeadershipTransfer`] tracks a leadership transfer, so that the leader can keep serving until its successor has
//!   caught up.
//! - [`step_batched`] batches the commands that a leader can propose in a single message.
//! - [`Options`] holds a log's settings.
//!
//! These types set timers and produce outputs, but they don't send messages or write records. The protocol queries the
//! other nodes with its own messages and passes the replies in. The protocol also decides which nodes can be elected
//! and what an election must find out: see `paxos-multi` and `paxos-raft`.
//!
//! These components have no durable state, so there is nothing to replay after a restart: just create new ones.
//!
//! A replica is a state machine that leaves all I/O to a *driver*. The [`Driver`] in this crate runs a complete replica
//! of either protocol on your own disk and network. It also runs single-decree nodes, such as `paxos_basic::Replica`.
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-leader = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
//!
//! ```
//! use paxos_leader::{
//!     Detector,
//!     messages::multi::Effects,
//!     process::{NodeId, NodeSet},
//!     quorums::Quorums,
//! };
//!
//! let quorums = Quorums::majority(NodeSet::first(3))?;
//! let (mut detector, mut out) = (Detector::new(NodeId(1), quorums), Effects::<u64>::new());
//! assert!(!detector.on_election_timeout(&mut out), "one node of three is not enough, so it must ask the others");
//! assert!(detector.on_willing(NodeId(2), detector.round()), "two nodes are enough");
//! # Ok::<(), paxos_leader::quorums::QuorumError>(())
//! ```
#![no_std]

extern crate alloc;

mod backoff;
mod batching;
mod detector;
mod driver;
mod lease;
mod overlap;
mod reads;
mod receipts;
mod transfer;

pub use batching::step_batched;
pub use detector::Detector;
pub use driver::{Driver, Io};
pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use reads::Reads;
pub use receipts::Receipts;
pub use transfer::LeadershipTransfer;

/// A log's settings. The nodes of a cluster may use different values, except that they must agree on `window` if the
/// membership can change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Options {
    /// The maximum number of slots that a leader works on concurrently. It rejects further commands as busy. In
    /// Multi-Paxos, this is also the number of slots after which a membership change takes effect.
    pub window: u64,
    /// The maximum number of slots to keep for lagging members even though a snapshot covers them.
    pub retain: u64,
}

impl Default for Options {
    /// Returns a window of 64 slots, with up to 65,536 slots retained for lagging members. The retained slots take
    /// little memory: see [`Snapshots`](paxos_messages::multi::Snapshots).
    fn default() -> Self {
        Self { window: 64, retain: 1 << 16 }
    }
}

#[cfg(test)]
mod tests;
