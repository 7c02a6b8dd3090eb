//! Backup and restore for the key-value store and for custom state machines, running on Multi-Paxos or Raft.
//!
//! A backup consists of one node's latest snapshot and the log entries that follow it. Both stay encoded, so a program
//! can take, check or restore a backup without knowing the application's types. All functions in this module block the
//! calling thread.
//!
//! ```no_run
//! use paxos_server::backup::Backup;
//!
//! let backup = Backup::of_directory("here/n3")?;
//! println!("{}", backup.summary()); // explains what may be missing
//! backup.save("shop.backup")?;
//! # Ok::<(), paxos_server::backup::BackupError>(())
//! ```
//!
//! Read the source files in this order:
//!
//! 1. `content.rs` converts between a node's records and the content of a backup.
//! 2. `file.rs` defines the file format, and `summary.rs` defines the metadata in the file's header.
//! 3. `take.rs` fetches the records from a data directory or a running node. `receive.rs` is the client's side of a
//!    download, and `downloads.rs` is the node's side.
//! 4. `restore.rs` creates the data directories of a new cluster, and `coordination.rs` adds the extra step that the
//!    coordination service (`paxos-etcd`) needs.

mod content;
mod coordination;
pub(crate) mod downloads;
mod error;
mod file;
mod receive;
mod restore;
mod summary;
mod take;

pub use error::BackupError;
pub use file::Backup;
pub use summary::Summary;
pub(crate) use take::Completeness;
