//! Multi-Paxos in one file: a small replicated log that is written to be read.
//!
//! `replica.rs` has all rules of the log in Lamport's *Paxos Made Simple* (2001), §3: one promise for all slots, a
//! takeover with no-ops, and delivery in order. Each rule is a function. Three layers add what most applications need,
//! and the log knows none of them:
//!
//! | file | type | what it adds |
//! |---|---|---|
//! | `once.rs` | [`Once`] | a command that a client has sent twice is executed once |
//! | `reads.rs` | [`Reads`] | a read never returns an old value |
//! | `members.rs` | [`Changing`] | commands change the members |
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
//! This cluster has one node, which sends its messages to itself:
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
//! - Its memory, its disk and its promises grow without a limit. It ignores `Request::Compact` and `Request::Transfer`.
//! - A node that has lost its disk, or has an old copy of it, must not start. The log does not detect either.
//! - One node with a broken link can replace the leader again and again.
//! - It reports `Output::Leads` at its election, before it has learned the earlier slots. A follower names no leader.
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
