//! A replicated key-value store that executes each command once.
//!
//! A replicated log gives every node the same commands in the same order. This crate executes them, so every node has
//! the same keys and values (Schneider, *Implementing Fault-Tolerant Services Using the State Machine Approach*, 1990).
//!
//! # Which types to use
//!
//! - [`Service`] is one node of the store. It is a [`Process`](paxos_process::Process) around the replica of a log,
//!   such as `paxos_multi::Replica`. On a real network, call [`tuned(Tuning::SHIPPED)`](Tunable::tuned) on the service.
//!   Its snapshots have the same bytes on all nodes, so call `with_equal_snapshots(true)` on the replica.
//! - `client`, with the feature of the same name, sends commands to these nodes over the network.
//! - `history`, with the feature of the same name, translates the operations of a client history for `paxos-judge`.
//! - [`Command`] is a command in the log. It opens a session, or executes one operation: get, put, delete,
//!   compare-and-swap, append or range.
//! - [`Machine`] is the store without a cluster. It applies the commands of a log.
//! - `StateMachine`, with the feature `custom`, is for a state of your own instead of keys and values.
//!
//! All parts except the client are pure: they have no clock, no random numbers and no input or output. The client is in
//! this crate because client and store must number the commands in the same way. Without the feature `client`, no async
//! runtime is compiled.
//!
//! # Files, in reading order
//!
//! - `command` has the commands, and `one_key` executes those that concern one key.
//! - `batch` combines many commands into one value of the log, which is encoded once.
//! - `machine` applies the commands. `session` makes sure that a repeated command is executed once. `snapshot` turns the
//!   whole state into bytes.
//! - `state` is the interface to the state below the sessions. `store` has the keys and values, in the sorted map of
//!   `map`. `custom` has a state machine of your own.
//! - `ask` has the requests of clients and the answers, and `status` the state of a node. `comparable` lets a
//!   program compare the states of its nodes, and `witness` shows it each executed operation.
//! - `service` is the node. `queue` makes batches of commands, `reads` confirms reads, and `part` has what the state needs
//!   on one node besides the log.
//!
//! # Example
//!
//! The example needs no feature. A client of a running store needs `client`, and your own state machine needs `custom`.
//!
//! ```toml
//! [dependencies]
//! paxos-kv = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The log of this store contains the same command twice. The store executes it once:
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
//! - A write does not return the value that it replaces. The store keeps each answer until the client has received it,
//!   so an answer must be small.
//! - The store does not know the time, so keys and sessions do not expire after a time.
//! - A transaction covers only one key.
//! - The store does not free the memory of its last snapshot. Values that have not changed since then share this
//!   memory, so they are in memory only once.
//! - Followers do not answer reads of the current state. They only answer reads whose result may be old.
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

mod ask;
mod comparable;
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
mod wire;

pub use ask::{Ask, Output, Reply, Request};
pub use batch::{Batch, Commands, MAX_COMMAND};
pub use command::{
    Command, Failure, Found, MAX_KEY, MAX_PAGE, MAX_PAGE_BYTES, MAX_STORE, MAX_VALUE, Operation, Outcome, Page, Query,
    SessionId, Written,
};
pub use comparable::{AfterSlot, Comparable};
#[cfg(feature = "custom")]
pub use custom::{
    Custom, NodePart, Outdated, PartEffects, Program, StateMachine, Survey, Upgrade, catch_panic, encoding_mistake,
    is_panic_caught,
};
pub use hash::Fold;
pub use machine::Machine;
pub use map::Map;
pub use one_key::Next;
pub use options::Options;
pub use part::{Actions, Timer};
pub use paxos_members as members;
pub use paxos_messages::{self as messages, Tunable, Tuning};
pub use paxos_process as process;
pub use service::{Log, Service};
pub use session::{MAX_SESSIONS, WINDOW};
pub use snapshot::RestoreError;
pub use state::State;
pub use status::{Inspection, PeerConnection, Status};
pub use store::Store;
pub use witness::{Execution, Witness};
