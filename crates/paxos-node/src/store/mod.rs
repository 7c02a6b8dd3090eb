//! Everything that a node stores on disk.
//!
//! - `log` implements the node's log, whose first entry is the owner's `identity`. `compaction` decides when to replace
//!   the log with a shorter one, and `read_only` reads it for backups.
//! - `faults` provides a disk that injects failures.
//! - `known` holds the random IDs of the node's and its peers' data directories, which reveal lost data, and the
//!   cluster ID. `id_files` and `cluster_file` read and write them.
//! - `old_copy` marks a data directory that a peer has proved to be out of date.
//! - `error` defines the log's errors and their messages.

pub(crate) mod cluster_file;
mod compaction;
mod error;
mod faults;
mod id_files;
mod identity;
mod known;
mod log;
mod old_copy;
mod read_only;

pub use error::StoreError;
pub use faults::{DiskFaults, Faulty};
pub use identity::Identity;
pub use known::{KnownNodes, Origin};
pub use log::Store;
pub use old_copy::OldCopy;

pub(crate) use id_files::IdFiles;
