//! Ballots, phases, messages and records: the data types that all Paxos crates of this workspace share.
//!
//! Three terms are easy to confuse, and every proof depends on the difference:
//!
//! - *Accepted*: one acceptor has voted for the value.
//! - *Chosen*: a quorum has voted for the value in the same ballot. This is a fact about the whole system. It can be
//!   true before any node knows it.
//! - *Learned*: a node knows that the value is chosen.
//!
//! Every message belongs to a [`Phase`]. Traces, diagrams and counters use these names:
//!
//! | [`Phase`] | meaning | Lamport, *Paxos Made Simple* (2001), §2.2-2.3 | [`single::Message`] |
//! |---|---|---|---|
//! | [`Elect`](Phase::Elect) | election | phase 1: a prepare request and its response | `Prepare` → `Promise` or `Refused` |
//! | [`Propose`](Phase::Propose) | proposal | phase 2a, the accept request | `Accept` |
//! | [`Decide`](Phase::Decide) | decision by vote | phase 2b, acceptance | `Accepted` or `Refused` |
//! | [`Learn`](Phase::Learn) | confirmation | §2.3, learning a chosen value | `Learn` |
//!
//! Use [`single`] for one decision, and [`multi`] for a log of decisions. Each decision of a log has a number, its
//! [`Slot`].
//!
//! This crate contains only data. The rules are in `paxos-proposer`, `paxos-acceptor` and `paxos-learner`. The byte
//! format is in `paxos-codec`.
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-messages = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_messages::{Ballot, Phase, process::NodeId, single::Message};
//!
//! let first = Ballot { round: 1, node: NodeId(1) };
//! let rival = Ballot { round: 1, node: NodeId(2) };
//! assert!(first < rival, "the node breaks the tie between equal rounds, so two proposers never share a ballot");
//!
//! let accept = Message::Accept { ballot: rival, value: "blue" };
//! assert_eq!(accept.phase(), Phase::Propose);
//! assert_eq!(accept.to_string(), "Accept b1.2 blue");
//! ```
#![no_std]

extern crate alloc;

mod ballot;
mod bytes;
mod command_id;
mod fact;
mod past;
mod phase;
mod shared_slots;
pub mod single;
mod slots;
mod timeouts;
mod tuning;

pub mod multi;

pub use ballot::{Ballot, Slot, Vote};
pub use bytes::Bytes;
pub use command_id::CommandId;
pub use fact::{Fact, Memory, Observed, Wrapper};
pub use paxos_process as process;
pub use phase::Phase;
pub use shared_slots::SharedSlots;
pub use slots::Slots;
pub use timeouts::{Timed, Timeouts};
pub use tuning::{Tunable, Tuning};
