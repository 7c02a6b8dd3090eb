//! Multi-Paxos: a replicated log with a leader, built from the same three roles as Basic Paxos.
//!
//! Every node delivers the same commands to its application in the same order. This holds when messages are lost,
//! repeated or reordered, and when nodes crash and restart. The log makes progress as long as a quorum of nodes can
//! communicate. The protocol is the multi-decree parliament of Lamport's *The Part-Time Parliament* (1998), as
//! described in *Paxos Made Simple* (2001), §3.
//!
//! | phase | how often | what happens |
//! |---|---|---|
//! | elect | once for each leader | The node sends `Prepare` for *all* slots. Each `Promise` reports earlier votes. |
//! | propose | for each slot | The leader sends `Accept`. |
//! | decide | for each slot | The acceptors vote, and answer `Accepted`. |
//! | learn | no extra message | The next `Accept` or `Heartbeat` reports up to which slot the log is chosen. |
//!
//! So with a stable leader, each slot costs 2(N-1) messages and one disk sync on each node. The nodes sync at the same
//! time. Commands that arrive together share these messages and this sync, if the driver calls `step_all`.
//!
//! # How to use it
//!
//! [`Replica`] is one node. It is a [`Process`](paxos_process::Process), so write and sync its `records` first, and
//! send `sends_after_sync` only then. After a restart, create a new replica and call `replay` for each record on disk.
//! `paxos-node` does this for you.
//!
//! A node that has lost its disk must not start as a new node. Use [`Replica::without_memory`], which follows the
//! recovery rule of [`Recovery`].
//!
//! # Files
//!
//! The first two files are enough to follow a command and a change of leader. Read the others when you need their topic.
//!
//! | file | content |
//! |---|---|
//! | `replica.rs` | the node, and one line for each message |
//! | `phases.rs` | the paper: elect, propose, decide, learn |
//! | `leading.rs` | probes, heartbeats, stepping down and handing over, with the failure detector of `paxos-leader` |
//! | `catch_up.rs`, `progress.rs` | missed values and snapshots, and which node has them: [`ProgressTracker`] |
//! | `restart.rs` | replay of the records, and checkpoints |
//! | `extensions.rs` | where the paper meets the extensions below |
//! | `tuning.rs` | which of them a real node turns on: [`Tuning`] |
//! | `reads.rs`, `replica/leases.rs` | reads that take no slot, [`Replica::with_overlapping_reads`], and reads without messages: [`Replica::leased`] |
//! | `joined.rs` | one message and one record for commands that arrive together |
//! | `replica/near.rs` | which nodes can become the leader at request: [`Replica::measured`] |
//! | `replica/repeats.rs` | no copies of values that still wait for a full link: [`Replica::with_receipts`] |
//! | `replica/thrifty.rs` | proposals to a quorum instead of all nodes: [`Replica::thrifty`] |
//! | `replica/change.rs` | changes of members: [`Replica::changeable`] |
//! | `replica/recovery.rs` | a node that has lost its disk: [`Recovery`] |
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-multi = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! This cluster has one node. The node also sends messages to itself, by the same rules as to other nodes:
//!
//! ```
//! use paxos_multi::{
//!     Options, Replica,
//!     messages::{Slot, multi::{Effects, Entry, Event, Output, Request, Timer}},
//!     process::{NodeId, NodeSet, Process},
//!     quorums::Quorums,
//! };
//!
//! let quorums = Quorums::majority(NodeSet::first(1))?;
//! let (mut replica, mut out) = (Replica::new(NodeId(1), quorums, Options::default()), Effects::new());
//!
//! let mut told = Vec::new();
//! for event in [Event::Start, Event::Timeout(Timer::Election), Event::Request(Request::Propose("blue"))] {
//!     replica.step(event, &mut out);
//!     while !(out.sends.is_empty() && out.sends_after_sync.is_empty()) {
//!         let mut now = std::mem::take(&mut out.sends); // these messages may leave at once
//!         out.records.clear(); // a real driver writes and syncs the records here ...
//!         now.append(&mut out.sends_after_sync); // ... and only then sends the votes
//!         for sent in now {
//!             replica.step(Event::Receive { from: NodeId(1), message: sent.message }, &mut out);
//!         }
//!     }
//!     told.append(&mut out.outputs);
//! }
//! let blue = Output::Chosen { slot: Slot(0), value: Entry::Command("blue") };
//! assert!(matches!(told[..], [Output::Leads { .. }, ref chosen] if *chosen == blue));
//! # Ok::<(), paxos_multi::quorums::QuorumError>(())
//! ```
//!
//! # What it does not do
//!
//! - It does not execute commands, manage clients, or put several commands into one slot. A command can be any value,
//!   also a batch of commands. `paxos-kv` does all three.
//! - It does not report the result of a command to the client. The node that proposed the command sees it in the log
//!   when it is chosen. A command that is proposed twice can be chosen twice.
//! - A node that has missed much of the log can be elected. It accepts commands only after it has caught up.
//! - A node catches up only if clients use at most about four fifths of its link. While it is behind, its acceptor keeps
//!   all its votes, so the node needs more and more memory.
#![no_std]

extern crate alloc;

mod replica;

mod phases;

mod catch_up;
mod leading;
mod progress;
mod restart;

mod extensions;

mod joined;
mod reads;
mod tuning;

mod observed;

pub use paxos_leader::Options;
pub use paxos_members as members;
pub use paxos_messages::{self as messages, Tunable, Tuning};
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use progress::ProgressTracker;
#[allow(deprecated)]
pub use progress::Standing;
pub use replica::Replica;
#[allow(deprecated)]
pub use replica::recovery::Recall;
pub use replica::recovery::Recovery;

#[cfg(test)]
mod tests;
