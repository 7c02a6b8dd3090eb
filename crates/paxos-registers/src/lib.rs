//! The key-value store without a log, in which each key is a CASPaxos *register*: a replicated value that is updated in
//! place, by applying a *change* function to it.
//!
//! [`Registers`] is one node. It uses the same `paxos-kv` commands and responses as the log-based
//! [`Service`](paxos_kv::Service), so the same clients, benchmarks and checkers work with both stores and you can
//! compare them:
//!
//! | | with a log | with registers |
//! |---|---|---|
//! | which node responds | the leader | any node |
//! | when a node stops | if it was the leader, no node responds until a new one is elected | the others continue |
//! | what a command waits for | all earlier commands | earlier changes to the same key |
//! | a read | asks a quorum to confirm the leadership | is a change that leaves the value as it is |
//! | a range of keys | is read at a single point in time | is rejected, because registers share no common order |
//! | responses to retried requests | are stored in one place | are stored in each register and sent along with it |
//!
//! `Registers` is a [`Process`](paxos_process::Process), a state machine that leaves all I/O to its *driver*. The
//! driver must write the `records` to disk and sync them (`fsync`) before it sends the messages in `sends_after_sync`.
//! After a restart, create a new node and call `replay` for each record on disk.
//!
//! [`Egalitarian`] is the same store built on Egalitarian Paxos. It keeps the same state for each key, but its nodes
//! know which commands have been executed. It can therefore also read ranges, and serve stale reads without a quorum.
//! The other limitations below apply to it too.
//!
//! To read the source, start with `registers`, which is the node. `state` defines a register's contents and how they
//! change, `deduplication` keeps a retried write from being executed twice, and `pending` groups the operations on a
//! key. `observed` defines what checkers can observe, and `egalitarian` is the Egalitarian Paxos node.
//!
//! # Example
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-registers = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! This example runs a one-node cluster:
//!
//! ```
//! use paxos_registers::{
//!     Registers,
//!     kv::{Ask, Command, Operation, Outcome, Output, Reply, Request, SessionId, Written},
//!     process::{Effects, Event, NodeId, NodeSet, Process},
//!     quorums::Quorums,
//! };
//!
//! let quorums = Quorums::majority(NodeSet::first(1))?;
//! let (mut node, mut out) = (Registers::new(NodeId(1), quorums), Effects::new());
//! let append = Command::Do {
//!     session: SessionId(1),
//!     sequence: 0,
//!     acknowledged: 0,
//!     operation: Operation::Append { key: b"k"[..].into(), suffix: b"x"[..].into() },
//! };
//! for command in [Command::Open { nonce: 7 }, append.clone(), append] {
//!     node.step(Event::Request(Request::client(0, Ask::Execute(command))), &mut out);
//!     while !(out.sends.is_empty() && out.sends_after_sync.is_empty()) {
//!         let mut now = std::mem::take(&mut out.sends);
//!         out.records.clear(); // a real driver writes and syncs the records here
//!         now.append(&mut out.sends_after_sync);
//!         for sent in now {
//!             node.step(Event::Receive { from: NodeId(1), message: sent.message }, &mut out);
//!         }
//!     }
//! }
//! let once = Outcome::Wrote(Written::Appended { length: 1 });
//! let outcomes = [Outcome::Opened(SessionId(1)), once.clone(), once];
//! assert_eq!(out.outputs, outcomes.map(|outcome| Output::Answer { token: 0, reply: Reply::Done(outcome) }));
//! # Ok::<(), paxos_registers::quorums::QuorumError>(())
//! ```
//!
//! # What it does not do
//!
//! - **No range reads.** A client that requests a range gets [`NoRanges`](paxos_kv::Failure::NoRanges).
//! - **No cheap reads.** A read needs a quorum even if a stale value would do, because no single node knows which value
//!   is chosen.
//! - **Keys are never removed completely.** A deleted key keeps the responses to its clients, because a delayed
//!   duplicate of a request would otherwise be executed again. Even for a key that was only read, the nodes keep their
//!   promises stored. The total size of all keys isn't limited either, because no node knows that size.
//! - **Each register holds at most 1,024 responses.** These are responses to writes that the clients may not have
//!   received. Beyond that limit, the oldest session expires in that register. Its client then gets
//!   [`SessionExpired`](paxos_kv::Failure::SessionExpired) and opens a new session. If the client was retrying a write
//!   at the time, the outcome of that write remains unknown.
//! - A node that has lost its disk must not rejoin.
#![no_std]

extern crate alloc;

mod registers;

mod state;

mod deduplication;
mod pending;

mod egalitarian;

mod observed;

pub use deduplication::Answers;
pub use egalitarian::{Egalitarian, Operations};
pub use paxos_kv as kv;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use registers::{Register, Registers};
pub use state::{Key, RegisterBatch, RegisterOp, State};

#[cfg(test)]
mod tests;
