//! Basic Paxos: the nodes of a cluster choose one value.
//!
//! Only *one* value is chosen, and this never changes. This holds when messages are lost, repeated or reordered, and
//! when nodes crash and restart. The protocol is the single-decree synod of Lamport's *The Part-Time Parliament*
//! (1998), as described in *Paxos Made Simple* (2001).
//!
//! | phase | what happens | role |
//! |---|---|---|
//! | elect | The proposer sends `Prepare` to all acceptors. They answer `Promise` or `Refused`. | proposer, acceptors |
//! | propose | With a quorum of promises, the proposer sends all acceptors `Accept` with the safe value. | proposer |
//! | decide | Each acceptor votes and answers `Accepted`, or it answers `Refused`. | acceptors |
//! | learn | After a quorum of votes in one ballot, the learner sends `Learn` to the other learners. | learners |
//!
//! No ballot is used twice, and only promises for the current ballot count. An acceptor refuses ballots below its
//! promise, and a vote is also a promise. The safe value is that of the reported vote with the highest ballot, or the
//! proposer's own if no vote is reported.
//!
//! # How to use it
//!
//! [`Replica`] is one node: a proposer, an acceptor and a learner. It is a [`Process`](paxos_process::Process), so
//! write and sync its `records` first, and send `sends_after_sync` only then.
//!
//! After a restart, create a new replica and call `replay` for each record on disk. The replica then knows its promises
//! and votes, but not the chosen value. To find out the value, use [`Request::Learn`].
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-basic = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! This cluster has one node. The node also sends messages to itself, by the same rules as to other nodes:
//!
//! ```
//! use paxos_basic::{
//!     Replica,
//!     messages::single::{Effects, Event, Output, Request},
//!     process::{NodeId, NodeSet, Process},
//!     quorums::Quorums,
//! };
//!
//! let quorums = Quorums::majority(NodeSet::first(1))?;
//! let (mut replica, mut out) = (Replica::new(NodeId(1), quorums), Effects::new());
//! replica.step(Event::Request(Request::Propose("blue")), &mut out);
//!
//! while !(out.sends.is_empty() && out.sends_after_sync.is_empty()) {
//!     let mut now = std::mem::take(&mut out.sends); // these messages may leave at once
//!     out.records.clear(); // a real driver writes and syncs the records here ...
//!     now.append(&mut out.sends_after_sync); // ... and only then sends the votes
//!     for sent in now {
//!         replica.step(Event::Receive { from: NodeId(1), message: sent.message }, &mut out);
//!     }
//! }
//! assert_eq!(out.outputs, [Output::Learned("blue")]);
//! # Ok::<(), paxos_basic::quorums::QuorumError>(())
//! ```
//!
//! # What it does not do
//!
//! It makes only one decision: for a log, use `paxos-multi`. It does not change its members, and it has no stable
//! leader.
//!
//! [`Request::Learn`]: paxos_messages::single::Request::Learn
#![no_std]

extern crate alloc;

mod observed;
mod replica;

pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use replica::Replica;

#[cfg(test)]
mod tests;
