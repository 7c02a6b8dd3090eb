//! Multi-Paxos in one file: a small replicated log, written to be read.
//!
//! `replica.rs` implements all the rules for a replicated log from Lamport's *Paxos Made Simple* (2001), §3: a single
//! promise covers all slots, a new leader takes over the open slots and fills any holes with no-ops, and values are
//! delivered in order. Each rule is one function. Three layers add what most applications need, and the log doesn't
//! depend on any of them:
//!
//! | file | type | what it adds |
//! |---|---|---|
//! | `once.rs` | [`Once`] | deduplication: a command that a client sends twice is executed once |
//! | `reads.rs` | [`Reads`] | reads that never return a stale value |
//! | `members.rs` | [`Changing`] | membership changes, proposed as commands |
//!
//! In scripts and on the command line, the protocol `small` is this log with [`Reads`].
//!
//! # Example
//!
//! ```toml
//! [dependencies]
//! paxos-small = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
//!
//! This example runs a single-node cluster, in which the node sends its messages to itself:
//!
//! ```
//! use paxos_small::{
//!     Effects, Replica,
//!     messages::{Slot, multi::{Entry, Output, Request}},
//!     process::{Event, NodeId, NodeSet, Process},
//!     quorums::Quorums,
//! };
//!
//! let (mut replica, mut out) = (Replica::new(NodeId(1), Quorums::majority(NodeSet::first(1))?), Effects::new());
//! for event in [Event::Start, Event::Request(Request::Campaign), Event::Request(Request::Propose("blue"))] {
//!     replica.step(event, &mut out);
//!     // A real driver syncs `out.records` before it sends `out.sends_after_sync`.
//!     while let Some(sent) = out.sends.pop().or_else(|| out.sends_after_sync.pop()) {
//!         replica.step(Event::Receive { from: NodeId(1), message: sent.message }, &mut out);
//!     }
//! }
//! assert_eq!(out.outputs.pop(), Some(Output::Chosen { slot: Slot(0), value: Entry::Command("blue") }));
//! # Ok::<(), paxos_small::quorums::QuorumError>(())
//! ```
//!
//! # What it does not do
//!
//! Use `paxos-multi` in a real program.
//!
//! - Its memory use, its disk use and its `Promise` messages grow without bound. It ignores `Request::Compact` and
//!   `Request::Transfer`.
//! - You must not start a node that has lost its disk or has an old copy of it. The log doesn't detect either case.
//! - A single node with a broken link can depose the leader over and over.
//! - A leader reports `Output::Leads` as soon as it is elected, before it has learned the earlier slots. Followers
//!   don't report who the leader is.
#![no_std]

extern crate alloc;

mod message;
mod replica;

mod log;
mod members;
mod once;
mod reads;

mod observed;

pub use log::Log;
pub use members::Changing;
pub use message::{Effects, Message, Record, Votes};
pub use once::Once;
pub use paxos_members::Commands;
pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use reads::Reads;
pub use replica::Replica;
