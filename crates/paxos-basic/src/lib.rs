//! Basic Paxos, in which the nodes of a cluster agree on a single value.
//!
//! Only *one* value is ever chosen, and the choice is final, even if messages are lost, duplicated or reordered and
//! nodes crash and restart. The protocol is the single-decree synod from Lamport's *The Part-Time Parliament* (1998),
//! as described in *Paxos Made Simple* (2001).
//!
//! | phase | what happens | role |
//! |---|---|---|
//! | elect | The proposer sends `Prepare` to all acceptors, which reply `Promise` or `Refused`. | proposer, acceptors |
//! | propose | After a quorum promises, the proposer asks all acceptors to `Accept` the safe value. | proposer |
//! | decide | Each acceptor either votes and replies `Accepted`, or replies `Refused`. | acceptors |
//! | learn | Once a quorum has voted in one ballot, the learner sends `Learn` to the other learners. | learners |
//!
//! A proposer never uses a ballot twice, and counts only promises for its current ballot. An acceptor refuses any
//! ballot lower than the one it has promised, and voting in a ballot also counts as promising it. The *safe value* is
//! the value of the highest-ballot vote that the promises report, or the proposer's own value if they report no votes.
//!
//! # How to use it
//!
//! A [`Replica`] is one node, which combines a proposer, an acceptor and a learner. It is a
//! [`Process`](paxos_process::Process), a state machine that leaves all I/O to its *driver*. The driver must write the
//! `records` to disk and sync them (`fsync`) before it sends the messages in `sends_after_sync`.
//!
//! After a restart, create a new replica and call `replay` for each record on disk. This restores the replica's
//! promises and votes, but not its knowledge of the chosen value. Use [`Request::Learn`] to find that out again.
//!
//! Never restart a node that has lost its records, because it would break its promises. A missing or empty file doesn't
//! prove that a node is new, so create the file only when the user says that this is the first start.
//!
//! `paxos_leader::Driver` can run a replica on your own disk and network. A replica with an ID outside the quorums acts
//! as a client: see [`Replica::new`]. Before you add clients or run several decisions side by side, read [Many clients
//! and many decisions](paxos_proposer#many-clients-and-many-decisions).
//!
//! # Example
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-basic = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
//!
//! This example runs a one-node cluster. A node's messages to itself follow the same rules as those to other nodes:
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
//! It makes only one decision; use `paxos-multi` if you need a replicated log. It doesn't support membership changes,
//! and it has no stable leader.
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
