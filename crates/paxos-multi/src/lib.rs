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
//! The rules of Basic Paxos hold in each slot, so a new leader first proposes the reported value with the highest ballot
//! there. A follower learns from its own vote only if that vote is in the ballot of the leader that reports the slot as
//! chosen.
//!
//! With a stable leader, each slot costs 2(N-1) messages and one disk sync on each node. The nodes sync at the same
//! time. Commands that arrive together share these messages and this sync, if the driver calls `step_all`.
//!
//! # How to use it
//!
//! [`Replica::shipped`] creates one node. A [`Driver`] runs it on your own disk and network, and `paxos-node` runs it on ours. If you
//! write a driver yourself, follow the rules of [`Process`](paxos_process::Process).
//!
//! A node that has lost its disk must not start as a new node. Use [`Replica::without_memory`], which follows the
//! recovery rule of [`Recovery`], and call [`tuned`](Tunable::tuned) on it.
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
//! | `replica/long_election.rs` | an election survives lost pages of a long promise: [`Tuning::asks_again`] |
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
//! This cluster has one node, which keeps its records in memory. `docs/src/bare-replica.md` in the repository leads through three nodes
//! with files, a restart and a snapshot.
//!
//! ```
//! use std::{convert::Infallible, time::Duration};
//!
//! use paxos_multi::{
//!     Driver, Io, Replica,
//!     messages::{Slot, multi::{Entry, Message, Output, Record, Request}},
//!     process::{NodeId, NodeSet},
//!     quorums::Quorums,
//! };
//!
//! struct Memory(Vec<Record<u64>>);
//!
//! impl Io<Replica<u64>> for Memory {
//!     type Error = Infallible;
//!
//!     fn send(&mut self, _to: NodeId, _message: &Message<u64>) {} // there is no other node
//!     fn append(&mut self, record: &Record<u64>) -> Result<(), Infallible> {
//!         self.0.push(record.clone());
//!         Ok(())
//!     }
//!     fn sync(&mut self) -> Result<(), Infallible> {
//!         Ok(())
//!     }
//! }
//!
//! let (id, mut io) = (NodeId(1), Memory(Vec::new()));
//! let replica = Replica::shipped(id, Quorums::majority(NodeSet::first(1))?).probing_at_start(true);
//! let mut driver = Driver::new(id, replica, []); // after a restart, pass the stored records
//! driver.request(Request::Propose(7));
//! let Ok(outputs) = driver.tick(Duration::ZERO, &mut io);
//! assert_eq!(outputs.last(), Some(&Output::Chosen { slot: Slot(0), value: Entry::Command(7) }));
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

pub use paxos_leader::{Driver, Io, Options};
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
