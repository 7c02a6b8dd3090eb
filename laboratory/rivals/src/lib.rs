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
//!   ones the leader has to announce this separately ([`Node::close`]).

pub mod durable;
pub mod memory;
pub mod options;
pub mod rows;

mod command;
mod counters;
mod disk;
mod libraries;
mod load;
mod node;

use std::path::Path;

use bytes::Bytes;

use libraries::{bare::Bare, omni_paxos::Omni, ours::Ours};
#[cfg(feature = "rafts")]
use libraries::{raft_io::RaftIo, raft_rs::RaftRs};

pub use command::Application;
pub use counters::{Counts, MESSAGES, WORK};
pub use disk::Disk;
#[cfg(feature = "comparison")]
pub use libraries::omni_paxos::compared::OMNI;
pub use load::{Cell, Load, Outcome, ways};
pub use node::{Net, Node};

/// A library that is compared, and the functions that run it.
pub struct Library {
    /// Its name.
    pub name: &'static str,
    /// Runs a load in memory. `None` if the library is measured only with disks.
    pub in_memory: Option<fn(Load) -> Outcome>,
    /// Runs a load with disks and sockets. The logs are in this directory, and they are not removed. `None` if the
    /// library is measured only in memory.
    pub durable: Option<fn(Load, &Path) -> Outcome>,
}

/// All libraries, and two rows without a library, with which the others are compared.
pub static LIBRARIES: &[Library] = &[
    Library {
        name: OURS,
        in_memory: Some(memory::run::<Ours<paxos_multi::Replica<Bytes>>>),
        durable: Some(durable::run::<Ours<paxos_multi::Replica<Bytes>>>),
    },
    #[cfg(feature = "rafts")]
    Library { name: RAFT, in_memory: Some(memory::run::<Ours<paxos_raft::Replica<Bytes>>>), durable: None },
    Library { name: OMNIPAXOS, in_memory: Some(memory::run::<Omni>), durable: Some(durable::run::<Omni>) },
    #[cfg(feature = "rafts")]
    Library { name: "raft", in_memory: Some(memory::run::<RaftRs>), durable: Some(durable::run::<RaftRs>) },
    #[cfg(feature = "rafts")]
    Library { name: "raft-io", in_memory: Some(memory::run::<RaftIo>), durable: None },
    #[cfg(feature = "rafts")]
    Library { name: "openraft", in_memory: Some(memory::open_raft), durable: None },
    Library { name: NONE, in_memory: Some(memory::run::<Bare>), durable: Some(durable::run::<Bare>) },
    Library { name: IDEAL, in_memory: None, durable: Some(durable::ideal) },
];

/// The name of our library.
pub const OURS: &str = "paxos-multi";
/// The name of our Raft. Our log is not compared with it.
pub const RAFT: &str = "paxos-raft";
/// The name of the library with which the long checks compare our log.
pub const OMNIPAXOS: &str = "omnipaxos";
/// The name of the row without a library. This row shows the costs that all rows have.
pub const NONE: &str = "(none)";
/// The name of the row for a program that only sends two messages and syncs once for each group of commands.
pub const IDEAL: &str = "(ideal)";

#[cfg(test)]
mod tests;
