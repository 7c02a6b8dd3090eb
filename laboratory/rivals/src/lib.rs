//! Benchmarks that compare our replicated log with other libraries, both in memory (`memory.rs`) and with disks and
//! network connections (`durable.rs`). `options.rs` parses the command line for both, and `rows.rs` formats their
//! output.
//!
//! To run them, use `cargo bench -p benches --bench log_memory` or `--bench log_durable` in the project root.
//!
//! With the `comparison` feature enabled, the `omnipaxos` program runs that library through the `paxos bench`
//! scenarios.
//!
//! A [`Node`] represents one library running on one node. Each library has one implementation in `libraries`, which
//! also explains how the library is configured. The same loop drives all of them, so that the library is the only thing
//! that varies. The exception is `openraft`, which runs its own tasks (see `memory/open_raft.rs`).
//!
//! - All libraries receive the same commands as [`Bytes`], whose clones share the same memory.
//! - The application can also batch all pending commands into a single log entry. Each library is measured both with
//!   this batching and with one entry per command, so the results show how much of the performance comes from the
//!   library and how much from batching.
//! - On each node, the application checks every command that it receives, in order. The run is invalid if a command is
//!   missing, altered, duplicated or out of order, or if a node hasn't applied all commands by the end.
//! - Log compaction is disabled, so every library keeps its entire log in memory. Election and heartbeat timers are off
//!   too. Some leaders announce which commands are decided only when they send the next commands, so after the last
//!   ones the leader has to announce this separately ([`Node::announce_decided`]).

pub mod durable;
pub mod memory;
pub mod options;
pub mod rows;

mod command;
mod counters;
mod disk;
mod libraries;
mod node;
mod settings;

use std::path::Path;

use bytes::Bytes;

use libraries::{bare::BareNode, omni_paxos::OmniPaxosNode, ours::OurNode};
#[cfg(feature = "rafts")]
use libraries::{raft_io::RaftIoNode, raft_rs::RaftRsNode};

pub use command::Application;
pub use counters::{MESSAGES, WORK_KINDS, WorkCounts};
pub use disk::Disk;
#[cfg(feature = "comparison")]
pub use libraries::omni_paxos::compared::OMNI;
pub use node::{Network, Node};
pub use settings::{Outcome, RunSettings, Workload, batching_modes};

/// A library in the comparison, and the functions that benchmark it.
pub struct Library {
    /// The name used in the results and on the command line.
    pub name: &'static str,
    /// Runs the in-memory benchmark. `None` if the library is measured only with disks.
    pub in_memory: Option<fn(RunSettings) -> Outcome>,
    /// Runs the benchmark with disks and sockets, leaving the logs in the given directory. `None` if the library is
    /// measured only in memory.
    pub durable: Option<fn(RunSettings, &Path) -> Outcome>,
}

/// All the libraries, followed by two baselines that use no library.
pub static LIBRARIES: &[Library] = &[
    Library {
        name: OURS,
        in_memory: Some(memory::run::<OurNode<paxos_multi::Replica<Bytes>>>),
        durable: Some(durable::run::<OurNode<paxos_multi::Replica<Bytes>>>),
    },
    #[cfg(feature = "rafts")]
    Library { name: OUR_RAFT, in_memory: Some(memory::run::<OurNode<paxos_raft::Replica<Bytes>>>), durable: None },
    Library {
        name: OMNIPAXOS,
        in_memory: Some(memory::run::<OmniPaxosNode>),
        durable: Some(durable::run::<OmniPaxosNode>),
    },
    #[cfg(feature = "rafts")]
    Library { name: "raft", in_memory: Some(memory::run::<RaftRsNode>), durable: Some(durable::run::<RaftRsNode>) },
    #[cfg(feature = "rafts")]
    Library { name: "raft-io", in_memory: Some(memory::run::<RaftIoNode>), durable: None },
    #[cfg(feature = "rafts")]
    Library { name: "openraft", in_memory: Some(memory::run_open_raft), durable: None },
    Library { name: NO_LIBRARY, in_memory: Some(memory::run::<BareNode>), durable: Some(durable::run::<BareNode>) },
    Library { name: IDEAL, in_memory: None, durable: Some(durable::run_ideal) },
];

/// The name of our Multi-Paxos library.
pub const OURS: &str = "paxos-multi";
/// The name of our Raft library. It is measured too, but doesn't count as a rival.
pub const OUR_RAFT: &str = "paxos-raft";
/// The name of the library that the `log_ratio` benchmark compares ours with.
pub const OMNIPAXOS: &str = "omnipaxos";
/// The name of the baseline without a library, which shows the overhead that every library's result includes.
pub const NO_LIBRARY: &str = "(none)";
/// The name of the baseline that only sends two messages and syncs once for each group of commands.
pub const IDEAL: &str = "(ideal)";

#[cfg(test)]
mod tests;
