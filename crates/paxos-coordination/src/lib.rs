//! A coordination service on Multi-Paxos: keys with revisions, transactions, client leases and watches. It has the data
//! model and the messages of etcd. `paxos-etcd` adds the gRPC server, so that the clients of etcd can use it.
//!
//! This crate is pure: it has no clock, no random numbers and no input or output. So the simulator and the model checker
//! run the same code as a real node.
//!
//! # Files, in reading order
//!
//! - `api` has the messages of etcd, `call` the requests to a node, and `error` the reasons for a refusal.
//!   `envelope` explains how they travel inside the types of `paxos-kv`.
//! - `store` is the replicated state. `range` reads it, `txn` runs transactions, `history` keeps the old versions, and
//!   `saving` turns the state into bytes. `keys` is the index of the history, and `changes` searches it for a watch. `restoring` loads a backup.
//! - `halves` divides a long write, as soon as `updates` says that all members can read it.
//! - `clerk` and `deadlines` measure the time of client leases. `state` puts the store and the clerk on the service of `paxos-kv`, which
//!   has the batches, sessions, confirmed reads and snapshots.
//! - `member` is a whole node. With `relay`, it lets the leader order the requests of its clients, and `watches` sends
//!   them the changes. `cost` says which calls are long, and which are too long.
//!
//! # Example
//!
//! The store without a cluster:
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
mod saving;
mod store;
mod txn;
mod updates;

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
