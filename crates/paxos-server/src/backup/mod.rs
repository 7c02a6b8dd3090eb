//! Backup and restore for the key-value store and for custom state machines, running on Multi-Paxos or Raft.
//!
//! A backup is a snapshot of the current state, without deleted or overwritten values. The snapshot stays encoded, so a
//! program can back up a running node, or check or restore a backup, without knowing the application's types. All
//! functions in this module block the calling thread.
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
//! 1. `content.rs` converts between a node's records and the content of a backup. `stored_log.rs` reads one node's log,
//!    and combines those of several.
//! 2. `file.rs` defines the file format, and `summary.rs` defines the metadata in the file's header.
//!    `unfinished.rs` creates the file.
//! 3. `take.rs` fetches the records from a running node, and `directories.rs` from stopped ones. `receive.rs` is the
//!    client's side of a download, and `downloads.rs` and `node_state.rs` are the node's side.
//! 4. `draft.rs` reduces what was fetched to the current state.
//! 5. `restore.rs` creates the data directories of a new cluster, and `coordination.rs` adds the extra step that the
//!    coordination service (`paxos-etcd`) needs.
//! 6. `state_digest.rs` checks that a program gives a stored log its earlier meaning, before a backup or a start.

mod content;
mod coordination;
mod directories;
pub(crate) mod downloads;
mod draft;
mod error;
mod file;
mod node_state;
mod receive;
mod restore;
pub(crate) mod state_digest;
mod stored_log;
mod summary;
mod take;
mod unfinished;

pub(crate) use content::Content;
pub(crate) use draft::{Draft, Scope};
pub use error::BackupError;
pub use file::Backup;
pub(crate) use stored_log::last_ballot_of;
pub use summary::Summary;
pub(crate) use take::Completeness;
pub(crate) use unfinished::sync_parent;
