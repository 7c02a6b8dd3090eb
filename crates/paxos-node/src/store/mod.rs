//! The data of a node on disk.
//!
//! - `log` is the log of a node. Its first entry is the `identity` of the owner. `replacement` decides when a shorter
//!   log replaces it. `read_only` reads it for a backup.
//! - `faults` is a disk that fails on purpose.
//! - `known` has the IDs of the data directories of the node and its peers, and the ID of their cluster. `id_files`
//!   reads and writes them.
//! - `old_copy` marks a directory that a peer has shown to be an old copy.

pub(crate) mod cluster_file;
mod error;
mod faults;
mod id_files;
mod identity;
mod known;
mod log;
mod old_copy;
mod read_only;
mod replacement;

pub use error::StoreError;
pub use faults::{DiskFaults, Faulty};
pub use identity::Identity;
pub use known::{KnownNodes, Origin};
pub use log::Store;
pub use old_copy::OldCopy;

pub(crate) use id_files::IdFiles;
