//! A log without a leader: each slot is its own instance of Paxos.
//!
//! "We implement a sequence of separate instances of the Paxos consensus algorithm, the value chosen by the i-th
//! instance being the i-th state machine command in the sequence" (Lamport, *Paxos Made Simple*, 2001, §3). The paper
//! then elects one leader for all instances: that is `paxos-multi`. This crate is the log without that step. Any node
//! can propose, in the first slot after all slots for which it has received messages. So you can compare a log with and
//! without a leader.
//!
//! The protocol of a slot is a parameter, a [`Decision`]: `paxos_basic::Replica` or `paxos_fast::Replica`, for example.
//! Both are used unchanged. Each of their messages is sent together with its slot.
//!
//! | | log with a leader | this log |
//! |---|---|---|
//! | accepts commands | the leader | every node |
//! | cost of a command | phase 2 | both phases of a decision, or one fast ballot |
//! | two nodes want the same slot | cannot happen | one gets it, and the other proposes again in a later slot |
//! | a node stops | if it led, the others elect another leader | the others wait for the slots that it has started |
//!
//! With Fast Paxos, a stopped node can be missing in the fast quorum, or be the coordinator of a slot. When a proposer has
//! noticed this, it uses both phases in such slots, until the node answers again.
//!
//! If a command loses its slot, the node proposes it again in a later slot. It does this only after it knows which
//! value was chosen in the earlier slot. Otherwise the command could be chosen twice.
//!
//! # How to use it
//!
//! A value of type [`OfBasic`] or [`OfFast`] is one node. It is a [`Process`](paxos_process::Process), so write and
//! sync its `records` first, and send `sends_after_sync` only then. After a restart, create a new node and call
//! `replay` for each record on disk.
//!
//! # The output `Leads`
//!
//! Applications of a log send their commands to the node that reports [`Leads`](paxos_messages::multi::Output::Leads).
//! In this log, the output means: *this node accepts commands*. Each node reports it when it starts.
//!
//! A snapshot can replace a slot in which the node has proposed a command. Then it is unknown whether that command was
//! chosen. To inform the application, the node reports that it follows no leader, and immediately `Leads` again.
//!
//! # Reads
//!
//! There is no leader that knows how far the log is chosen. So the node asks a quorum: "For which slots have you
//! received messages?" A value that was chosen before the read has the votes of a quorum, and any two quorums share a
//! node. The read is answered when the node has learned all these slots (the quorum reads of Charapko, Ailijiang and
//! Demirbas, *Linearizable Quorum Reads in Paxos*, 2019). Reads write nothing to disk and do not delay proposers.
//!
//! # Files
//!
//! - `replica.rs` passes each message to the part that needs it.
//! - `instance.rs` is one slot that is not learned yet.
//! - `proposing.rs` selects the slot for a command, and fills slots that no node finishes.
//! - `absent.rs` notices nodes that do not answer.
//! - `learning.rs` has the chosen values and their records.
//! - `reads.rs` has the reads.
//! - `past.rs` has the numbers by which nodes notice an old copy of their data.
//!
//! The learner is that of `paxos-multi`, with its snapshots and its transfer of missing slots.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-instances = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! This cluster has one node. The node also sends messages to itself, by the same rules as to other nodes:
//!
//! ```
//! use paxos_instances::{
//!     Effects, Event, OfBasic, Options,
//!     messages::{Slot, multi::{Entry, Output, Request}},
//!     process::{NodeId, NodeSet, Process},
//!     quorums::Quorums,
//! };
//!
//! let quorums = Quorums::majority(NodeSet::first(1))?;
//! let (mut replica, mut out) = (OfBasic::new(NodeId(1), quorums, Options::default()), Effects::new());
//!
//! for event in [Event::Start, Event::Request(Request::Propose("red")), Event::Request(Request::Propose("green"))] {
//!     replica.step(event, &mut out);
//!     while !(out.sends.is_empty() && out.sends_after_sync.is_empty()) {
//!         let mut now = std::mem::take(&mut out.sends); // these messages may leave at once
//!         out.records.clear(); // a real driver writes and syncs the records here ...
//!         now.append(&mut out.sends_after_sync); // ... and only then sends the votes
//!         for sent in now {
//!             replica.step(Event::Receive { from: NodeId(1), message: sent.message }, &mut out);
//!         }
//!     }
//! }
//! let chosen = |slot, value| Output::Chosen { slot: Slot(slot), value: Entry::Command(value) };
//! assert!(matches!(
//!     &out.outputs[..],
//!     [Output::Leads { .. }, red, green] if *red == chosen(0, "red") && *green == chosen(1, "green")
//! ));
//! # Ok::<(), paxos_instances::quorums::QuorumError>(())
//! ```
//!
//! # What it does not do
//!
//! - It does not distinguish two equal commands that meet in one slot: they count as one. So the commands of different
//!   clients must differ, for example by the session of a store.
//! - A node that stops can leave unfinished slots. All later slots wait until another node fills the unfinished ones,
//!   after one or two timeouts. With Fast Paxos it can take up to four, because the node first tries the fast ballot,
//!   in which other nodes may already have voted.
//! - With Fast Paxos, each proposer needs up to two timeouts to notice that a node has stopped. If no fast quorum is left,
//!   its slots wait until then.
//! - Nodes that always want the same slots delay each other, and there is no fairness between them.
//! - The members of a cluster cannot change, and a node that has lost its disk must not return.
#![no_std]

extern crate alloc;

mod message;

mod replica;

mod absent;
mod instance;
mod proposing;

mod learning;
mod past;
mod reads;

mod observed;

pub use instance::Decision;
pub use message::{Effects, Event, Message, Record};
pub use paxos_leader::Options;
pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use replica::{OfBasic, OfFast, Replica};

#[cfg(test)]
mod tests;
