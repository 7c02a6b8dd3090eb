//! Fast Paxos: one message delay less than Basic Paxos, if only one value is proposed at a time.
//!
//! In Basic Paxos, a value goes to an elected proposer, and from there to the acceptors. In Fast Paxos, each node can
//! send its value to all acceptors at once. This crate implements the protocol of Lamport's *Fast Paxos*
//! (MSR-TR-2005-112; Distributed Computing, 2006) for one decision, with its recovery.
//!
//! The ballots are those of Basic Paxos, and one more below all of them: the *fast* ballot, `b0.0`. No node has to be
//! elected in it.
//!
//! | phase | in the fast ballot | in other ballots |
//! |---|---|---|
//! | elect | not needed: there is no lower ballot | the same as in Basic Paxos |
//! | propose | each node can send `Accept` with its value to all | the proposer sends the one safe value |
//! | decide | acceptors vote for the first value; proposer and coordinator get the votes | the proposer gets them |
//! | learn | proposer and coordinator each need a *fast* quorum: 3 of 3, 4 of 5, 6 of 7 | a majority is enough |
//!
//! The safe value is selected from *all* reported votes in the highest ballot: a value must be kept if its voters and
//! the acceptors that have not answered form a fast quorum. In Basic Paxos, one of these votes is enough.
//!
//! If two nodes propose different values at the same time, it is possible that neither gets a fast quorum. This is a
//! *collision*. The coordinator, by default the member with the lowest number, sees it in the votes. It uses the next
//! ballot, `b0.1`. Each vote that it has received also counts as a promise for this ballot, so it proposes at once. If
//! the coordinator does not answer, a waiting node opens its own ballot, as in Basic Paxos.
//!
//! # How to use it
//!
//! [`Replica`] is one node. It is a [`Process`](paxos_process::Process), so write and sync its `records` first, and
//! send `sends_after_sync` only then. After a restart, create a new replica and call `replay` for each record on disk.
//!
//! # Files
//!
//! - `replica.rs` passes each message to the role that needs it.
//! - `choosing.rs` has the rule that selects a safe value.
//! - `proposer.rs` proposes and recovers.
//!
//! The acceptor and the learner are those of Basic Paxos. A fast ballot only requires that an acceptor keeps its first
//! vote in a ballot, and the acceptor does this anyway.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-fast = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! This cluster has one node. The node also sends messages to itself, by the same rules as to other nodes:
//!
//! ```
//! use paxos_fast::{
//!     Replica,
//!     messages::single::{Effects, Event, Output, Request},
//!     process::{NodeId, NodeSet, Process},
//!     quorums::Quorums,
//! };
//!
//! let quorums = Quorums::fast(NodeSet::first(1))?;
//! let (mut replica, mut out) = (Replica::new(NodeId(1), quorums), Effects::new());
//! replica.step(Event::Request(Request::Propose("blue")), &mut out);
//!
//! let mut asked = 0;
//! while !(out.sends.is_empty() && out.sends_after_sync.is_empty()) {
//!     asked += 1;
//!     let mut now = std::mem::take(&mut out.sends); // these messages may leave at once
//!     out.records.clear(); // a real driver writes and syncs the records here ...
//!     now.append(&mut out.sends_after_sync); // ... and only then sends the votes
//!     for sent in now {
//!         replica.step(Event::Receive { from: NodeId(1), message: sent.message }, &mut out);
//!     }
//! }
//! assert_eq!(out.outputs, [Output::Learned("blue")]);
//! assert_eq!(asked, 2, "Accept and Accepted: no election was needed");
//! # Ok::<(), paxos_fast::quorums::QuorumError>(())
//! ```
//!
//! # What it does not do
//!
//! - It makes only one decision, and the members of a cluster cannot change.
//! - Acceptors send their votes only to the proposer and the coordinator. In the paper, they can send them to all
//!   nodes. Here the other nodes learn the value from the proposer or the coordinator, one message delay later. This
//!   saves messages in clusters of five and more.
//! - It has no *uncoordinated* recovery, in which the acceptors themselves select a value from the votes of all (§3.2).
//!   This would save one more delay after a collision, but each acceptor would have to send its vote to all others.
//! - With quorums that have no fast quorums, such as [`Quorums::majority`](paxos_quorums::Quorums::majority), the
//!   protocol is safe but not useful: each decision waits for a retry.
#![no_std]

extern crate alloc;

mod replica;

mod choosing;
mod proposer;

mod observed;

pub use choosing::Reports;
pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use proposer::Proposer;
pub use replica::Replica;

#[cfg(test)]
mod tests;
