//! Fast Paxos, which saves one message delay over Basic Paxos as long as only one value is proposed at a time.
//!
//! In Basic Paxos, a value travels to an elected proposer and from there to the acceptors. In Fast Paxos, any node can
//! send its value directly to all acceptors. This crate implements the single-decree protocol from Lamport's *Fast
//! Paxos* (MSR-TR-2005-112; Distributed Computing, 2006), including its recovery.
//!
//! It uses the same ballots as Basic Paxos, written `bROUND.NODE`, and adds one that is lower than all of them: the
//! *fast* ballot, `b0.0`. A node can propose in this ballot without being elected.
//!
//! | phase | in the fast ballot | in other ballots |
//! |---|---|---|
//! | elect | Not needed, because there is no lower ballot. | The same as in Basic Paxos. |
//! | propose | Any node can send `Accept` with its own value to all acceptors. | The proposer sends the one safe value. |
//! | decide | Each acceptor votes for the first value it receives, and tells the proposer and the coordinator. | The votes go to the proposer. |
//! | learn | The proposer and the coordinator each need a *fast* quorum: 3 of 3, 4 of 5, or 6 of 7. | A majority is enough. |
//!
//! To select the safe value, a proposer must consider *all* the reported votes in the highest ballot, whereas in Basic
//! Paxos any one of them is enough. It must keep a value if the acceptors that voted for it, together with those that
//! haven't replied, form a fast quorum.
//!
//! If two nodes propose different values concurrently, it is possible that neither reaches a fast quorum. This is
//! called a *collision*. The coordinator, by default the lowest-numbered member, detects the collision from the votes
//! and recovers in the next ballot, `b0.1`. Each vote it has received also counts as a promise for that ballot, so it
//! can propose immediately. If the coordinator doesn't respond, a waiting node starts its own ballot, as in Basic
//! Paxos.
//!
//! # How to use it
//!
//! A [`Replica`] is one node. It is a [`Process`](paxos_process::Process), a state machine that leaves all I/O to its
//! *driver*. The driver must write the `records` to disk and sync them (`fsync`) before it sends the messages in
//! `sends_after_sync`.
//!
//! After a restart, create a new replica and call `replay` for each record on disk.
//!
//! Never restart a node that has lost its records, because it would break its promises. A missing or empty file doesn't
//! prove that a node is new, so create the file only when the user says that this is the first start.
//!
//! # Files
//!
//! - `replica.rs` dispatches each message to the role that handles it.
//! - `safe_value.rs` implements the rule for selecting a safe value.
//! - `proposer.rs` proposes values and runs the recovery.
//!
//! The acceptor and the learner are the same as in Basic Paxos. The fast ballot only requires an acceptor to keep its
//! first vote in a ballot, which the Basic Paxos acceptor already does.
//!
//! # Example
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-fast = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
//!
//! This example runs a one-node cluster. A node's messages to itself follow the same rules as those to other nodes:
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
//!     let mut now = std::mem::take(&mut out.sends); // these messages can be sent immediately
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
//! - It makes only one decision, and it doesn't support membership changes.
//! - Acceptors send their votes only to the proposer and the coordinator, whereas the paper lets them send votes to
//!   every node. The other nodes learn the value from the proposer or the coordinator, one message delay later. This
//!   saves messages in clusters of five or more nodes.
//! - It doesn't implement *uncoordinated* recovery, in which the acceptors select a value themselves from everyone's
//!   votes (§3.2). That would save another message delay after a collision, but every acceptor would have to send its
//!   vote to all the others.
//! - With a quorum system that has no fast quorums, such as [`Quorums::majority`](paxos_quorums::Quorums::majority),
//!   the protocol is safe but not useful, because every decision has to wait for a retry.
#![no_std]

extern crate alloc;

mod replica;

mod proposer;
mod safe_value;

mod observed;

pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use proposer::Proposer;
pub use replica::Replica;
pub use safe_value::Reports;

#[cfg(test)]
mod tests;
