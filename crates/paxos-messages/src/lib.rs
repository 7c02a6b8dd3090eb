//! Ballots, phases, messages and records: the data types shared by all the Paxos crates in this workspace.
//!
//! Three terms are easy to confuse, and every proof depends on the difference:
//!
//! - *Accepted*: one acceptor has voted for the value.
//! - *Chosen*: a quorum has voted for the value in the same ballot. This is a fact about the system as a whole, and it
//!   can be true before any node knows it.
//! - *Learned*: a node knows that the value is chosen.
//!
//! Every message belongs to a [`Phase`]. Traces, diagrams and counters use the following names for the phases:
//!
//! | [`Phase`] | meaning | Lamport, *Paxos Made Simple* (2001), §2.2-2.3 | [`single::Message`] |
//! |---|---|---|---|
//! | [`Elect`](Phase::Elect) | election | phase 1: a prepare request and its response | `Prepare` → `Promise` or `Refused` |
//! | [`Propose`](Phase::Propose) | proposal | phase 2a, the accept request | `Accept` |
//! | [`Decide`](Phase::Decide) | decision by vote | phase 2b, acceptance | `Accepted` or `Refused` |
//! | [`Learn`](Phase::Learn) | confirmation | §2.3, learning a chosen value | `Learn` |
//!
//! Use [`single`] for single-decree Paxos, which decides one value, and [`multi`] for a replicated log. Each decision
//! in a log has a number, called its [`Slot`]. In text form, `n1` is node 1, `s0` is slot 0, and `b1.2` is the ballot
//! with round 1 that belongs to node 2.
//!
//! Besides the data types and small containers for them, this crate holds the policies that several protocols share:
//! loss detection ([`multi::Outstanding`]), retry backoff ([`multi::RetryBackoff`]) and snapshot retention
//! ([`multi::Snapshots`]). It also defines [`Tuning`], which includes the options of Raft, EPaxos and the key-value
//! store. The rules of Paxos are implemented in `paxos-proposer`, `paxos-acceptor` and `paxos-learner`, and the binary
//! encoding in `paxos-codec`.
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver (the code that runs the
//! protocol) serialises messages and records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-messages = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because it uses `Arc`.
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
