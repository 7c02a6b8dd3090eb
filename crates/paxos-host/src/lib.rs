//! The decision logic of the *host*, the code that runs a protocol on real machines, including its clients and tools.
//!
//! **This crate is internal and makes no guarantees to programs that import it.** Use `paxos-node`, `paxos-kv` or
//! `paxos-server` instead.
//!
//! Each decision is a function or a small state machine that takes facts as input and returns a value saying what to
//! do. The code that handles threads, sockets and files only gathers those facts and acts on the result. This lets
//! `paxos-host-sim` and `paxos-sim` run the same logic as a real node. The current time is passed in as a `Duration`
//! since an arbitrary fixed moment.
//!
//! | question | modules |
//! |---|---|
//! | Is this node new, has it lost its data, or was it removed? | [`start`], [`origin`] |
//! | Who does this data belong to, and may two nodes connect? | [`peers`], [`cluster_id`] |
//! | What is a member's address? | [`routes`], [`membership`] |
//! | When is the disk synced, and when may a vote be sent? | [`writer`] |
//! | Which node should a leader transfer leadership to? | [`successor`] |
//! | Is a node ready to vote? | [`readiness`] |
//! | May a node whose state differs from a peer's serve clients? | [`divergence`] |
//! | Is a membership change allowed now? | [`change_gate`], [`reachability`] |
//! | How does a client perform a membership change? | [`change_operation`] |
//! | Which cluster should a client or tool trust? | [`trust`] |
//! | Which node should a client try next? | [`leader_search`] |
//!
//! For example, a node started with `--new-cluster` and an empty log doesn't count as new if it already has a
//! `known-nodes` file, in which an earlier run stored the IDs of its own and its peers' data:
//!
//! ```toml
//! [dependencies]
//! paxos-host = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_host::origin::Origin;
//! use paxos_host::start::data::{Beginning, Files, KnownFile, Records, open};
//!
//! let files = Files { records: Records::None, has_mark: false, known: KnownFile::Present };
//! let (_, origin) = open(Beginning::NewCluster, files);
//! assert_eq!(origin, Origin::Lost);
//! ```

#![no_std]

extern crate alloc;

pub mod change_gate;
pub mod change_operation;
pub mod cluster_id;
pub mod divergence;
pub mod leader_search;
pub mod membership;
pub mod origin;
pub mod peers;
pub mod reachability;
pub mod readiness;
pub mod routes;
pub mod start;
pub mod successor;
pub mod trust;
pub mod writer;
