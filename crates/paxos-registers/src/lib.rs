//! The key-value store without a log: each key is a register of CASPaxos.
//!
//! [`Registers`] is one node. It uses the commands and answers of `paxos-kv`, like [`Service`](paxos_kv::Service),
//! which uses a log. So the same clients, benchmarks and checkers work with both stores, and you can compare them:
//!
//! | | on a log | on registers |
//! |---|---|---|
//! | which node answers | the leader | any node |
//! | a node stops | if it was the leader, no node answers until there is a new one | the others continue |
//! | what a command waits for | all earlier commands | earlier changes of the same key |
//! | a read | asks a quorum whether the leader still leads | is a change that keeps the value |
//! | a range of keys | is read at one moment | is refused, because registers have no common order |
//! | answers for repeated requests | are stored in one place | are stored in each register, and sent with it |
//!
//! `Registers` is a [`Process`](paxos_process::Process), so write and sync its `records` first, and send
//! `sends_after_sync` only then. After a restart, create a new value and call `replay` for each record on disk.
//!
//! [`Egalitarian`] is the same store on Egalitarian Paxos. Its keys have the same state, but its nodes know which commands
//! are executed. So it can also read ranges, and old values without a quorum. The other limits below apply to it too.
//!
//! Files, in reading order: `registers` is the node. `state` defines the content of a register and how it changes.
//! `once` makes sure that a repeated write is executed once. `waiting` groups the operations on a key. `observed`
//! defines what checkers can see. `egalitarian` is the other node.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-registers = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! This cluster has one node:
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
//! - **No ranges.** A client that asks for a range gets [`NoRanges`](paxos_kv::Failure::NoRanges).
//! - **No cheap reads.** A read needs a quorum even if an old value is good enough, because no single node knows which
//!   value is chosen.
//! - **No key is removed completely.** A deleted key keeps the answers to its clients. Without them, a late copy of a
//!   request would be executed again. For a key that was only read, the nodes keep their promises. There is also no
//!   limit for the size of all keys together, because no node knows that size.
//! - **At most 1,024 answers for each register.** These are answers to writes that the clients may not have received.
//!   If there are more, the oldest session expires in this register. Its client then gets
//!   [`SessionExpired`](paxos_kv::Failure::SessionExpired) and opens another session. If the client was repeating a
//!   write at that moment, the outcome of this write stays unknown.
//! - A node that has lost its disk must not return.
#![no_std]

extern crate alloc;

mod registers;

mod state;

mod once;
mod waiting;

mod egalitarian;

mod observed;

pub use egalitarian::{Egalitarian, Operations};
pub use once::Answers;
pub use paxos_kv as kv;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use registers::{Register, Registers};
pub use state::{Key, State, Wish, Wishes};

#[cfg(test)]
mod tests;
