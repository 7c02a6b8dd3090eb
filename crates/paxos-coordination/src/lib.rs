//! A coordination service built on Multi-Paxos, with versioned keys, transactions, client leases and watches. It uses
//! etcd's data model and messages. `paxos-etcd` adds a gRPC server so that etcd clients can connect to it.
//!
//! This crate is pure: it doesn't read a clock, generate random numbers or perform I/O. The simulator and the model
//! checker can therefore run the same code as a real node.
//!
//! # Files, in reading order
//!
//! - `api` defines etcd's messages, `call` the requests that a node accepts, and `error` the reasons for rejecting one.
//!   `envelope` explains how they are carried inside the `paxos-kv` types.
//! - `store` is the replicated state. `range` reads from it, `txn` runs transactions, `history` keeps old versions, and
//!   `snapshot` serialises the state. `keys` indexes the history, `changes` searches it on behalf of a watch, and
//!   `restoring` loads a backup.
//! - `halves` splits a large write into two commands.
//! - `clerk` holds a node's unreplicated state, such as the leader's timers, and `deadlines` tracks when client leases
//!   expire. `state` plugs the store and the clerk into the `paxos-kv` service, which provides batching, sessions,
//!   linearizable reads and snapshots.
//! - `member` is a complete node. It uses `relay` to have the leader order its clients' requests, and `watches` to
//!   notify those clients of changes. `cost` decides which calls are expensive and which are too expensive to run.
//!   `observed` lets the checkers inspect a member.
//!
//! # Example
//!
//! This example uses the store on its own, without a cluster. It passes `false` to [`Store::apply`] because it doesn't
//! need the responses.
//!
//! ```toml
//! [dependencies]
//! paxos-coordination = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_coordination::{Call, Store, api::{PutRequest, RangeRequest}};
//!
//! let mut store = Store::default();
//! for value in ["blue", "green"] {
//!     store.apply(Call::Put(PutRequest { key: "colour".into(), value: value.into(), ..Default::default() }), false)?;
//! }
//! let earlier = store.range(&RangeRequest { key: "colour".into(), revision: 2, ..Default::default() })?;
//! assert_eq!((store.revision(), &earlier.kvs[0].value[..]), (3, &b"blue"[..]));
//! # Ok::<(), paxos_coordination::Error>(())
//! ```
#![no_std]

extern crate alloc;

pub mod api;
mod call;
mod envelope;
mod error;

mod changes;
mod cost;
mod halves;
mod history;
mod keys;
mod range;
mod restoring;
mod snapshot;
mod store;
mod txn;

mod clerk;
mod deadlines;
mod state;

mod member;
mod observed;
mod relay;
mod watches;

pub use call::{
    Answer, Call, Events, Expire, Free, Lead, Load, MAX_CALL, MAX_OPERATIONS, MAX_REQUEST, Request, Stream,
};
pub use clerk::Clerk;
pub use deadlines::{Deadlines, TICK};
pub use envelope::{Kind, clock_reading, decode, late_answer, withdrawal};
pub use error::Error;
pub use member::{Hosted, Member, Message, NEWS};
pub use prost::{self, bytes::Bytes};
pub use restoring::{Difference, Restore};
pub use store::{Lease, MAX_TTL, MIN_TTL, Store};
pub use watches::WatchCounts;
