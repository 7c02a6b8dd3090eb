//! A replicated key-value store that executes each command once.
//!
//! A replicated log delivers the same commands to every node in the same order. This crate executes them, so that every
//! node ends up with the same keys and values. This technique is called *state machine replication* (Schneider,
//! *Implementing Fault-Tolerant Services Using the State Machine Approach*, 1990).
//!
//! # Which types to use
//!
//! For a complete store node, either standalone or embedded in your program, use `paxos-server`.
//!
//! - [`Service`] is one node of the store. It is a [`Process`](paxos_process::Process), a protocol state machine
//!   without I/O, that wraps a log replica such as `paxos_multi::Replica`. Its snapshots are byte-for-byte identical on
//!   all nodes, so call `with_equal_snapshots(true)` on the replica.
//! - The `client` module, behind the feature of the same name, sends commands to these nodes over the network.
//! - The `history` module, behind the feature of the same name, converts the operations in a client history for the
//!   linearizability checker, `paxos-judge`.
//! - [`Command`] is a command in the log. It either opens a session or executes one operation: get, put, delete,
//!   compare-and-swap, append or range.
//! - [`Machine`] is the store on its own, without a cluster. It applies the commands from a log.
//! - `StateMachine`, behind the `custom` feature, lets you replicate your own state instead of keys and values.
//!
//! Everything except the client is pure: it doesn't read a clock, generate random numbers or perform I/O. The client
//! lives in this crate because it must number commands in the same way as the store. Without the `client` feature, no
//! async runtime is compiled.
//!
//! # Files, in reading order
//!
//! - `command` defines the commands, and `one_key` executes those that involve a single key.
//! - `batch` combines many commands into one log value, which is encoded only once.
//! - `machine` applies the commands, `session` deduplicates retried ones, and `snapshot` serialises the whole state.
//! - `state` is the interface to the state beneath the session layer. `store` keeps the keys and values in the sorted
//!   map from `map`, and `custom` supports your own state machine.
//! - `request` defines client requests and responses, and `status` describes a node's state. `comparable` lets a
//!   program compare the states of its nodes, and `witness` lets it observe every executed operation.
//! - `service` is the node. `queue` batches commands, `reads` confirms reads, and `part` covers the node-local work
//!   that the state needs outside the log.
//!
//! # Example
//!
//! This example doesn't need any features. Enable `client` to connect to a running store, or `custom` to use your own
//! state machine.
//!
//! ```toml
//! [dependencies]
//! paxos-kv = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! Here the log contains the same command twice, but the store executes it only once:
//!
//! ```
//! use paxos_kv::{
//!     Batch, Command, Machine, Operation, Outcome, SessionId, Written,
//!     messages::{Slot, multi::Entry},
//! };
//!
//! let append = Command::Do {
//!     session: SessionId(1),
//!     sequence: 0,
//!     acknowledged: 0,
//!     operation: Operation::Append { key: b"k"[..].into(), suffix: b"x"[..].into() },
//! };
//! let mut machine = Machine::new();
//! let mut outcomes = Vec::new();
//! for (slot, command) in (0..).map(Slot).zip([Command::Open { nonce: 7 }, append.clone(), append]) {
//!     machine.apply(slot, &Entry::Command(Batch::of(&[command])), |outcome| outcomes.push(outcome));
//! }
//! let once = Outcome::Wrote(Written::Appended { length: 1 });
//! assert_eq!(outcomes, [Outcome::Opened(SessionId(1)), once.clone(), once]);
//! assert_eq!(Machine::restore(&machine.snapshot()), Ok(machine));
//! ```
//!
//! # What it does not do
//!
//! - A write doesn't return the value it replaces. The store keeps each response until the client has received it, so
//!   responses must be small.
//! - The store has no notion of time, so keys and sessions never time out.
//! - A transaction can involve only one key.
//! - The store keeps its latest snapshot in memory. Values that haven't changed since then share memory with the
//!   snapshot, so they aren't held twice.
//! - Followers don't serve reads of the current state. They serve only reads that allow a stale result.
#![no_std]

extern crate alloc;
#[cfg(feature = "custom")]
extern crate std;

mod command;
mod one_key;

mod batch;

mod machine;

mod session;
mod state;
mod store;

pub mod map;

mod snapshot;

mod comparable;
mod request;
mod status;
mod witness;

mod text;

mod options;
mod part;
mod service;

mod queue;
mod reads;

mod observed;

#[cfg(feature = "client")]
pub mod client;
#[cfg(feature = "custom")]
mod custom;
#[cfg(feature = "history")]
pub mod history;

mod hash;
#[cfg(any(feature = "client", feature = "custom"))]
mod phrases;
mod wire;

pub use batch::{Batch, Commands, MAX_COMMAND};
pub use command::{
    Command, Failure, Found, MAX_KEY, MAX_PAGE, MAX_PAGE_BYTES, MAX_STORE, MAX_VALUE, Operation, Outcome, Page, Query,
    SessionId, Written,
};
pub use comparable::{AfterSlot, Comparable};
#[cfg(feature = "custom")]
pub use custom::{
    Custom, NodePart, Outdated, PartEffects, Program, StateMachine, Survey, Upgrade, catch_panic, is_panic_caught,
    round_trip_error,
};
pub use hash::DigestHasher;
pub use machine::Machine;
pub use map::Map;
pub use one_key::Next;
pub use options::Options;
pub use part::{Actions, Timer};
pub use paxos_members as members;
pub use paxos_messages::{self as messages, Tunable, Tuning};
pub use paxos_process as process;
pub use request::{Ask, Output, Reply, Request};
pub use service::{Log, Service};
pub use session::{MAX_SESSIONS, WINDOW};
pub use snapshot::RestoreError;
pub use state::State;
pub use status::{Inspection, PeerConnection, Status};
pub use store::Store;
pub use witness::{Execution, Witness};
