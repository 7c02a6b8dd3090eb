//! Failure detection and reads, for every log with a leader.
//!
//! Multi-Paxos and Raft use the same parts:
//!
//! - [`Detector`] reports which node is the leader, and when to start an election. A wrong report costs time, but it
//!   never makes the log wrong.
//! - [`Reads`] handles reads that are not in the log. A leader may answer them after a quorum has confirmed that it
//!   still leads. With leases, one confirmation is valid for a limited time.
//! - [`Receipts`] tell a lost message from one that still waits for a full link.
//! - [`Handover`] lets a leader serve until its successor has caught up.
//! - [`step_together`] finds the commands that a leader can propose with one message.
//! - [`Options`] contains the settings of a log.
//!
//! These types set timers and produce outputs, but they send no messages and write no records. The protocol asks the
//! other nodes with its own messages, and passes the answers to these types. The protocol also decides which node can
//! be elected, and what an election must find out: see `paxos-multi` and `paxos-raft`.
//!
//! After a restart there is nothing to replay. Create new values.
//!
//! [`Driver`] runs a whole replica of either log on your own disk and network.
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-leader = { git = "URL", rev = "COMMIT" }
//! ```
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

mod detector;
mod driver;
mod handover;
mod lease;
mod overlap;
mod reads;
mod receipts;
mod renamed;
mod together;

pub use detector::Detector;
pub use driver::{Driver, Io};
pub use handover::Handover;
pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use reads::Reads;
pub use receipts::Receipts;
pub use together::step_together;

/// The settings of a log. They may differ between the nodes of one cluster, except `window` if the members can change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Options {
    /// The maximum number of slots that a leader works on at the same time. Further commands are refused as busy. In
    /// Multi-Paxos, this is also the number of slots after which a change of members takes effect.
    pub window: u64,
    /// The maximum number of slots that are kept for slow members although a snapshot covers them.
    pub retain: u64,
}

impl Default for Options {
    /// 64 slots at the same time, and 65,536 slots for slow members. They take little memory: see
    /// [`Snapshots`](paxos_messages::multi::Snapshots).
    fn default() -> Self {
        Self { window: 64, retain: 1 << 16 }
    }
}

#[cfg(test)]
mod tests;
