//! CASPaxos: replicated registers that are updated in place, without a log or a leader.
//!
//! This crate implements the protocol from *CASPaxos: Replicated State Machines without logs* (Rystsov, 2018,
//! arXiv 1802.07000), and section numbers refer to that paper. It resembles `paxos-basic`, except that the acceptors
//! can decide more than once. Phase 1 reads the value of the highest-ballot vote. The proposer applies a *change* to
//! that value, and phase 2 writes the result. A chosen value can therefore be replaced, but it is never lost: "all
//! future states are its descendants".
//!
//! | phase | what happens | role |
//! |---|---|---|
//! | elect | The proposer sends `Prepare` to all acceptors. Each replies `Promise` with its highest vote, or `Refused`. | proposer, acceptors |
//! | propose | After a quorum promises, the proposer sends `Accept` with the *changed* value of the highest vote. | proposer |
//! | decide | Each acceptor either votes and replies `Accepted`, or replies `Refused`. | acceptors |
//! | learn | Once a quorum has voted, the change has taken effect. | proposer |
//!
//! When an acceptor votes, it also promises the proposer's next ballot, so that the same proposer can skip phase 1 for
//! its next change.
//!
//! In a cluster of N nodes, a change costs 4(N-1) messages and two sequential disk syncs. The next change at the same
//! node costs half as much.
//!
//! # How to use it
//!
//! A [`Replica`] is one node. It is a [`Process`](paxos_process::Process), a state machine that leaves all I/O to its
//! *driver*. The driver must write the `records` to disk and sync them (`fsync`) before it sends the messages in
//! `sends_after_sync`.
//!
//! After a restart, create a new replica and call `replay` for each record on disk.
//!
//! # Files
//!
//! - `replica.rs` dispatches each message to the role that handles it.
//! - `register.rs` defines a register's contents and what a change is. `edit.rs` implements changes to a string.
//! - `acceptors.rs` keeps one acceptor per register.
//! - `round.rs` tracks a single change at its proposer, and `proposer.rs` manages all of these rounds.
//! - `past.rs` summarises what a node has stored, so that a node running on an old copy of its data can be detected.
//! - `observed.rs` presents a register as a log of its changes, so that checkers written for logs can check it too.
//!
//! # Example
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-cas = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
//!
//! This example runs a one-node cluster. A node's messages to itself follow the same rules as those to other nodes:
//!
//! ```
//! use paxos_cas::{
//!     Edit, Effects, Event, Output, Replica, Request,
//!     process::{NodeId, NodeSet, Process},
//!     quorums::Quorums,
//! };
//!
//! let quorums = Quorums::majority(NodeSet::first(1))?;
//! let (mut replica, mut out) = (Replica::<&str, Edit>::new(NodeId(1), quorums), Effects::new());
//!
//! for change in [Edit::Put("red".into()), Edit::Append("dish".into())] {
//!     replica.step(Event::Request(Request::Change("colour", change)), &mut out);
//!     while !(out.sends.is_empty() && out.sends_after_sync.is_empty()) {
//!         let mut now = std::mem::take(&mut out.sends); // these messages can be sent immediately
//!         out.records.clear(); // a real driver writes and syncs the records here ...
//!         now.append(&mut out.sends_after_sync); // ... and only then sends the votes
//!         for sent in now {
//!             replica.step(Event::Receive { from: NodeId(1), message: sent.message }, &mut out);
//!         }
//!     }
//! }
//! let Output::Changed { before, register, .. } = &out.outputs[1] else { panic!("the change is made") };
//! assert_eq!((before.as_deref(), register.value.as_deref()), (Some("red"), Some("reddish")));
//! # Ok::<(), paxos_cas::quorums::QuorumError>(())
//! ```
//!
//! # Differences from the paper
//!
//! - **A ballot is durable before any value is proposed in it**, at no extra cost in writes. The proposer waits for the
//!   promise of the acceptor on its own node, and that promise is already recorded on disk. Every proposer must
//!   therefore also be an acceptor.
//! - **A change is applied only once**, even though its proposer retries when it gets no reply. The register stores the
//!   ballot of each proposer's latest change, so a proposer can tell whether an earlier attempt succeeded. The paper
//!   leaves it to the change itself to avoid being applied twice.
//! - **A deleted register can be removed** (§3.1) without notifying every proposer and without adding an *age* to every
//!   message. An acceptor keeps a single ballot for all the registers it has removed, and refuses lower ballots.
//! - **Acceptors are added or removed one at a time** (§2.3), and every node rewrites its registers before the next
//!   membership change. If two sets of members differ by one node, their majorities always intersect, so a node can
//!   switch both phases to the new set at once. The paper switches one phase after the other. With quorums other than
//!   majorities, an old and a new quorum might not intersect, so the set of acceptors cannot change.
//!
//! # What it does not do
//!
//! - Changes to different registers are not ordered, and no operation can span two registers.
//! - A change sends the whole value instead of a delta. Every `Accept` carries the value, and so does every `Promise`
//!   if phase 1 is needed.
//! - A read costs as much as a write, because it is also a change.
//! - A node queues changes without limit and never reports that it is busy. While it can't reach a quorum, its memory
//!   grows with every request, and its retries grow with the number of registers that are waiting. Limit the number of
//!   unanswered requests yourself, as `paxos-registers` does.
//! - Two proposers that keep changing the same register delay each other.
//! - If a client retries a request at *another* node, the change can be applied twice. To avoid this, use changes that
//!   cannot apply twice, such as `swap`, or record the clients' requests in the register, as `paxos-registers` does.
//! - A node that has lost its disk, or that stopped being an acceptor for a while, must not rejoin under its old ID.
#![no_std]

extern crate alloc;

mod register;

mod edit;
mod message;

mod replica;

mod acceptors;
mod past;
mod proposer;
mod round;

mod observed;

pub use acceptors::Acceptors;
pub use edit::Edit;
pub use message::{Effects, Event, Message, Output, Record, RegisterOf, Request, Timer};
pub use observed::JUDGED;
pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use register::{Change, Lineage, Listed, Recent, Register};
pub use replica::Replica;

#[cfg(test)]
mod tests;
