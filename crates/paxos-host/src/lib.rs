//! The decisions of the *host*: the code that runs a protocol on real machines, with its clients and tools.
//!
//! **This crate is internal, and promises importers nothing.** Use `paxos-node`, `paxos-kv` or `paxos-server`.
//!
//! A decision is a function, or a small state machine. It gets facts, and returns a value that says what to do. Threads,
//! sockets and files only collect the facts and carry out the result. So `paxos-host-sim` and `paxos-sim` run the same decisions as a
//! real node. The time is an argument: a `Duration` since any fixed moment.
//!
//! | question | modules |
//! |---|---|
//! | Is this node new, lost or removed? | [`start`] |
//! | Whose data are these, and may two nodes connect? | [`peers`], [`cluster_id`] |
//! | At which address is a member? | [`routes`], [`membership`] |
//! | When does the disk sync, and when may a vote leave? | [`writer`] |
//! | To which node does a leader hand over? | [`successor`] |
//! | Can a node vote now? | [`readiness`] |
//! | May the members change now? | [`changes`], [`reachability`] |
//! | How does a client change them? | [`course`] |
//! | Which cluster does a client or tool believe? | [`belief`] |
//! | Which node does a client ask next? | [`search`] |
//!
//! For example, a node with `--new-cluster` and an empty log is not new if it has a file of known nodes:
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

pub mod belief;
pub mod changes;
pub mod cluster_id;
pub mod course;
pub mod hex;
pub mod membership;
pub mod origin;
pub mod peers;
pub mod reachability;
pub mod readiness;
pub mod routes;
pub mod search;
pub mod start;
pub mod successor;
pub mod writer;
