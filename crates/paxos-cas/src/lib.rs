//! CASPaxos: registers that are changed in place, without a log and without a leader.
//!
//! The protocol is that of *CASPaxos: Replicated State Machines without logs* (Rystsov, 2018, arXiv 1802.07000; section
//! numbers here refer to it). It is similar to `paxos-basic`, but an acceptor can decide more than once. Phase 1 reads
//! the value that was voted for in the highest ballot. The proposer applies a *change* to this value, and phase 2
//! writes the result. A chosen value can be replaced, but it is never lost: "all future states are its descendants".
//!
//! | phase | what happens | role |
//! |---|---|---|
//! | elect | `Prepare` to all; each answers `Promise` with its highest vote, or `Refused` | proposer, acceptors |
//! | propose | with a quorum of promises: `Accept` with the *changed* value of the highest vote | proposer |
//! | decide | each votes and answers `Accepted`, or `Refused` | acceptors |
//! | learn | with a quorum of votes, the change is made | proposer |
//!
//! With its vote, an acceptor also promises the proposer's next ballot. So the next change of the same proposer starts
//! with phase 2.
//!
//! A change costs 4(N-1) messages and two disk syncs, one after the other. The next change at the same node costs half
//! of that.
//!
//! # How to use it
//!
//! [`Replica`] is one node. It is a [`Process`](paxos_process::Process), so write and sync its `records` first, and
//! send `sends_after_sync` only then. After a restart, create a new replica and call `replay` for each record on disk.
//!
//! # Files
//!
//! - `replica.rs` passes each message to the role that needs it.
//! - `register.rs` defines the content of a register and what a change is. `edit.rs` has changes of a text.
//! - `acceptors.rs` has one acceptor for each register.
//! - `round.rs` is one change at its proposer, and `proposer.rs` has all of them.
//! - `past.rs` has the numbers by which nodes notice an old copy of their data.
//! - `observed.rs` presents a register as the log of its changes, so that the checkers of logs can check it.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-cas = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! This cluster has one node. The node also sends messages to itself, by the same rules as to other nodes:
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
//!         let mut now = std::mem::take(&mut out.sends); // these messages may leave at once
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
//! - **A ballot is on disk before a value is proposed in it**, without an additional write. A proposer needs the
//!   promise of the acceptor on its own node, and that promise is a record. So every proposer is also an acceptor.
//! - **A change is made only once**, although its proposer tries again when it gets no answer. The register contains
//!   the last ballot of each proposer whose change it includes. In the paper, the change itself must ensure this.
//! - **A deleted register can be removed** (§3.1) without a message to every proposer, and without an *age* in every
//!   message. An acceptor that removes registers keeps one ballot for all of them, and refuses lower ballots.
//! - **Acceptors are added or removed one at a time** (§2.3), and each node writes its registers again before the next
//!   acceptor is added or removed. If two sets of members differ by one node, their majorities always share a node. So
//!   a node can use the new set in both phases at once. In the paper, the two phases change one after the other. With
//!   other quorums than majorities, an old and a new quorum may have no node in common, so the acceptors cannot change.
//!
//! # What it does not do
//!
//! - There is no order between registers, and no operation on two registers at once.
//! - A change sends the whole value, not only the difference. Each `Accept` contains it, and so does each `Promise` if
//!   phase 1 is necessary.
//! - A read costs as much as a write, because it is also a change.
//! - Two proposers that always change the same register delay each other.
//! - If a client repeats a request at *another* node, its change can be made twice. To avoid this, use changes that
//!   cannot apply twice, such as `swap`, or store the clients' requests in the register, as `paxos-registers` does.
//! - A node that has lost its disk, or that was not an acceptor for some time, must not return with its old ID.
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
