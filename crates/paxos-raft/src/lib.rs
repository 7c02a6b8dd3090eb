//! Raft: a replicated log with a leader, for comparison with Multi-Paxos.
//!
//! The protocol is that of *In Search of an Understandable Consensus Algorithm* (Ongaro and Ousterhout, 2014; section
//! numbers here refer to its extended version). Pre-vote, leadership transfer and reads come from Ongaro's dissertation
//! (2014). This crate has the same interface as `paxos-multi`, and runs under the same store, simulators and checker.
//! Compare the two phase by phase:
//!
//! | phase | Multi-Paxos | Raft |
//! |---|---|---|
//! | elect | any node can win | only a node with an up-to-date log can win |
//! | | promises report votes, and the leader proposes the value of the highest vote | votes report no values |
//! | propose | `Accept`, slot by slot, and holes are allowed | `AppendEntries`, always after the previous entry |
//! | decide | votes in one slot and one ballot | a quorum has stored the log up to an entry of the current term |
//! | learn | the leader reports how far the log is chosen | the same (`chosen`, the *commit index* of Raft) |
//!
//! With a stable leader, both cost the same for each entry: 2(N-1) messages, and one disk sync on each node. Commands that
//! arrive together share them, if the driver calls `step_all`. The protocols differ in the cost of an election, in the nodes that can win it, and in what must be on disk.
//!
//! # What each operation must do
//!
//! Some articles show Raft as a small program with these operations, and leave out most of the rules:
//!
//! - **Append entries** (`on_append_entries`): refuse an entry if the entry before it is missing or different. If an entry
//!   differs from that of the leader, delete it and all entries after it, but no others. Answer only when the new entry
//!   is on disk.
//! - **Request votes** (`campaign`): report the last entry of the candidate's log. Use a term that is higher than all
//!   terms that this node has ever seen, also before a restart.
//! - **Vote** (`on_request_vote`): vote for only one candidate in a term, and only if its log is at least as up-to-date as
//!   the log of this node. Write the vote to disk before sending it.
//! - **Commit** (`count`): commit entries when a quorum has stored them and the last of them is from the current
//!   term. A follower commits only entries that it knows to match the leader's.
//! - **Start an election** (`on_election_timeout`): start when no heartbeats arrive. Ask the other nodes first whether they
//!   receive heartbeats, so that the election does not replace a leader that works.
//!
//! # How to use it
//!
//! [`Replica`] is one node. It is a [`Process`](paxos_process::Process), so write and sync its `records` first, and
//! send `sends_after_sync` only then. After a restart, create a new replica and call `replay` for each record on disk.
//!
//! # Files
//!
//! The first two files are enough to follow a command and a change of leader. A file with the same name in `paxos-multi`
//! has the same topic.
//!
//! | file | content |
//! |---|---|
//! | `replica.rs` | the node, and one line for each message |
//! | `phases.rs` | the paper: elect, propose, decide, learn, with all operations above |
//! | `log.rs` | the entries and the snapshot of one node |
//! | `leading.rs` | pre-votes, heartbeats and stepping down |
//! | `progress.rs`, `catch_up.rs` | what the leader sends next to each follower, and snapshots |
//! | `restart.rs`, `past.rs` | replay and checkpoints, and the numbers by which nodes notice an old copy of their data |
//! | `extensions.rs` | where the paper meets the extensions below |
//! | `tuning.rs` | which of them a real node turns on: [`Tuning`] |
//! | `reads.rs`, `replica/leases.rs` | reads that add no entry, [`Replica::with_overlapping_reads`], and reads without messages: [`Replica::leased`] |
//! | `replica/bookmark.rs` | the chosen entries after a restart without a leader: [`Replica::with_bookmark`] |
//! | `replica/repeats.rs` | no copies of entries that still wait for a full link: [`Replica::with_receipts`] |
//! | `replica/origin.rs` | no mixture of two snapshots: [`Replica::with_equal_snapshots`] |
//! | `replica/early.rs` | answers to heartbeats while the disk syncs: [`Replica::with_early_answers`] |
//! | `joined.rs` | one message and one record for commands that arrive together |
//! | `transfer.rs` | handing over to another leader |
//! | `replica/change.rs` | changes of members: [`Replica::changeable`] |
//!
//! The failure detector and the reads come from `paxos-leader`, and the transfer of snapshots from `paxos-messages`, as
//! in `paxos-multi`.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-raft = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! This cluster has one node, which keeps its records in memory. `docs/src/bare-replica.md` in the repository leads through three nodes
//! with files, a restart and a snapshot.
//!
//! ```
//! use std::{convert::Infallible, time::Duration};
//!
//! use paxos_raft::{
//!     Driver, Io, Message, Record, Replica,
//!     messages::{Slot, multi::{Entry, Output, Request}},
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
//! assert_eq!(outputs.last(), Some(&Output::Chosen { slot: Slot(1), value: Entry::Command(7) })); // after a no-op
//! # Ok::<(), paxos_raft::quorums::QuorumError>(())
//! ```
//!
//! # What it does not do
//!
//! - A node that has lost its disk must not return, because its votes are lost. Raft has only one rule for this case:
//!   replace the node by a new member with a new ID.
//! - If a node needs more time to receive a snapshot than the leader needs to make the next one, it never gets a
//!   complete snapshot. So make the next snapshot only when the log is much longer.
#![no_std]

extern crate alloc;

mod message;

mod replica;

mod phases;

mod catch_up;
mod leading;
mod log;
mod past;
mod progress;
mod restart;

mod extensions;

mod joined;
mod reads;
mod transfer;
mod tuning;

mod observed;

pub use log::Log;
pub use message::{Effects, Event, Message, Position, Record, Term};
pub use paxos_leader::{Driver, Io, Options};
pub use paxos_members as members;
pub use paxos_messages::{self as messages, Tunable, Tuning};
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use replica::Replica;

use progress::Leading;

#[cfg(test)]
mod tests;
