//! Backups of the key-value store and of your own state machines, with Multi-Paxos and Raft.
//!
//! A backup is the last snapshot of one node, and the entries of its log after it. Both stay encoded, so a program
//! needs no types of the application to take, check or restore one. All functions here block their thread.
//!
//! ```no_run
//! use paxos_server::backup::Backup;
//!
//! let backup = Backup::of_directory("here/n3")?;
//! println!("{}", backup.summary()); // says what may be missing
//! backup.save("shop.backup")?;
//! # Ok::<(), paxos_server::backup::BackupError>(())
//! ```
//!
//! To read the source, take the files in this order:
//!
//! 1. `content.rs` turns the records of a node into the content of a backup, and back.
//! 2. `file.rs` has the format of the file, and `summary.rs` what it says about itself.
//! 3. `take.rs` gets the records from a directory or a running node. `receive.rs` and `downloads.rs` are the two sides
//!    of such a download.
//! 4. `restore.rs` creates the data of a new cluster, and `coordination.rs` has what the coordination service needs for
//!    that.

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
pub(crate) use take::Claim;
