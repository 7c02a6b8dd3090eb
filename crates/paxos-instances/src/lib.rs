//! A leaderless replicated log in which each slot is a separate instance of Paxos.
//!
//! "We implement a sequence of separate instances of the Paxos consensus algorithm, the value chosen by the i-th
//! instance being the i-th state machine command in the sequence" (Lamport, *Paxos Made Simple*, 2001, §3). The paper
//! goes on to elect one leader for all instances, as `paxos-multi` does. This crate leaves out that step, so that you
//! can compare logs with and without a leader. Any node can propose a command, using the slot after the highest one for
//! which it has received a message.
//!
//! The protocol that decides each slot is a type parameter that implements [`Decision`], such as `paxos_basic::Replica`
//! or `paxos_fast::Replica`. Both are used unchanged, and the log tags each of their messages with its slot.
//!
//! | | log with a leader | this log |
//! |---|---|---|
//! | who accepts commands | the leader | every node |
//! | cost per command | phase 2 | both phases, or one fast ballot |
//! | two nodes compete for a slot | cannot happen | one wins, and the other proposes again in a later slot |
//! | a node stops | if it was the leader, the others elect a new one | the others wait for the slots that it started |
//!
//! With Fast Paxos, a stopped node may be needed for the fast quorum, or it may be a slot's *coordinator*, the node
//! that resolves collisions. Once a proposer notices this, it runs both phases in the affected slots until that node
//! responds again.
//!
//! If a command loses its slot to another value, the node proposes it again in a later slot. It first waits to learn
//! which value was chosen in the earlier slot, because the command could otherwise be chosen twice.
//!
//! # How to use it
//!
//! A value of type [`OfBasic`] or [`OfFast`] is one node. It is a [`Process`](paxos_process::Process), a state machine
//! that leaves all I/O to its *driver*. The driver must write the `records` to disk and sync them (`fsync`) before it
//! sends the messages in `sends_after_sync`.
//!
//! After a restart, create a new replica and call `replay` for each record on disk.
//!
//! # The output `Leads`
//!
//! An application sends its commands to the node that reports [`Leads`](paxos_messages::multi::Output::Leads). Since
//! this log has no leader, the output only means that *this node accepts commands*, and every node reports it at
//! startup.
//!
//! A snapshot can replace a slot in which the node has proposed a command, leaving it unknown whether that command was
//! chosen. To signal this to the application, the node reports that it follows no leader and then immediately reports
//! `Leads` again.
//!
//! # Reads
//!
//! Without a leader, there is no single node that knows how much of the log has been chosen. A node that wants to read
//! therefore asks a quorum which slots they have received messages for, and serves the read once it has learned all of
//! those slots. This is safe because any value chosen before the read has votes from a quorum, and any two quorums
//! intersect. The technique comes from Charapko, Ailijiang and Demirbas, *Linearizable Quorum Reads in Paxos* (2019).
//! Reads don't write to disk or delay proposers.
//!
//! A read waits for as long as the node can't reach a quorum, and the node doesn't limit the number of waiting reads.
//! With [`Tuning::cumulative_replies`](paxos_messages::Tuning::cumulative_replies), it retransmits one query for all of
//! them at each timeout. Without that option, it retransmits one query for each read.
//!
//! # Files
//!
//! - `replica.rs` dispatches each message to the component that handles it.
//! - `instance.rs` holds the state of one slot that hasn't been learned yet.
//! - `proposing.rs` picks a slot for each command and fills slots that no node completes.
//! - `failure_detector.rs` detects unresponsive nodes.
//! - `learning.rs` manages the chosen values and their records.
//! - `reads.rs` implements reads.
//! - `past.rs` summarises what a node has stored, so that a node running on an old copy of its data can be detected.
//!
//! The learner is the same as in `paxos-multi`, including its snapshots and its transfer of missing slots.
//!
//! # Example
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-instances = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
//!
//! This example runs a one-node cluster. A node's messages to itself follow the same rules as those to other nodes:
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
//!         let mut now = std::mem::take(&mut out.sends); // these messages can be sent immediately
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
//! - It cannot tell apart two identical commands that are proposed in the same slot, and treats them as one. Commands
//!   from different clients must therefore differ, for example by including a store's session.
//! - A node that stops can leave slots unfinished. All later slots wait until another node fills them, which happens
//!   after one or two timeouts. With Fast Paxos it can take up to four, because that node first tries the fast ballot,
//!   in which other nodes may already have voted.
//! - With Fast Paxos, each proposer takes up to two timeouts to notice that a node has stopped. If the remaining nodes
//!   don't form a fast quorum, the proposer's slots are blocked until then.
//! - On `paxos_leader::Driver`, the default timeouts suit round trips of up to about two seconds. On slower links, a
//!   command can take minutes unless you raise the election timeout, on which this log retries.
//! - Nodes that keep competing for the same slots delay each other, with no guarantee of fairness.
//! - It doesn't support membership changes, and a node that has lost its disk must not rejoin.
#![no_std]

extern crate alloc;

mod message;

mod replica;

mod failure_detector;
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
