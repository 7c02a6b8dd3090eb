//! Stable storage: a write-ahead log whose records survive a crash.
//!
//! An acceptor may send a promise or a vote only once it is on disk. If even one such record were silently lost, the
//! acceptor would break a promise, and two different values could be chosen. This crate therefore gives one durability
//! guarantee: **once a record has been synced (`fsync`), every later attempt to open the log either returns that record
//! or fails.**
//!
//! # How to use it
//!
//! 1. At a node's first start, create the log with [`Wal::create`]. At every later start, call [`Wal::open`] and replay
//!    the records that it returns. Let the operator say which start is the first, for example with a command-line flag.
//!    Never fall back to `create` when `open` fails: a node whose disk is lost or not mounted would forget its votes.
//! 2. Append new records and call [`Wal::sync`].
//! 3. Only then send the promises and votes that depend on those records.
//! 4. When the log has grown long, replace it by calling [`Wal::checkpoint`].
//!
//! ```toml
//! [dependencies]
//! paxos-wal = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_wal::Wal;
//!
//! let dir = std::env::temp_dir().join(format!("log-of-n1-{}", std::process::id()));
//! assert!(Wal::open(&dir).is_err()); // missing data is an error
//! let mut wal = Wal::create(&dir).unwrap(); // the first start
//! wal.append(b"promised b1.1").unwrap(); // each step appends its records
//! wal.append(b"accepted b1.1 x").unwrap();
//! wal.sync().unwrap(); // one write and one sync for all of them; now send the votes
//! wal.append(b"never synced, never answered").unwrap(); // no message may depend on this record
//! drop(wal);
//!
//! let (mut wal, recovered) = Wal::open(&dir).unwrap(); // a restart
//! assert_eq!(recovered.records, [&b"promised b1.1"[..], b"accepted b1.1 x"]);
//! wal.checkpoint([&b"accepted b1.1 x"[..]]).unwrap(); // fewer records that give the same state
//! # drop(wal);
//! # assert_eq!(Wal::open(&dir).unwrap().1.records, [b"accepted b1.1 x"]);
//! # std::fs::remove_dir_all(dir).unwrap();
//! ```
//!
//! Records are plain bytes. You can use `paxos-codec` to serialise your values.
//!
//! # File format
//!
//! The directory contains up to three files:
//!
//! - `lock` is locked while a [`Wal`] is open. It also holds the *length note*, which records the minimum length the
//!   log must have.
//! - `wal` is the log.
//! - `wal.new` is the replacement log, which exists while a checkpoint is being written.
//!
//! All numbers are little-endian, and every checksum is a CRC-32:
//!
//! ```text
//! wal:     "PAXOSWAL" │ version u32 │ first sequence number u64 │ CRC of these   then records without gaps:
//! record:  length u32 │ sequence number u64 │ payload CRC u32 │ CRC of these │ payload
//! ```
//!
//! The payload checksum also covers the sequence number, so a stale block in place of a new one is detected even if it
//! has the right length. For the same reason, no two synced records in a directory ever share a sequence number. A
//! checkpoint doesn't restart the numbering at 1. Instead, the new file's header holds a number that no record has
//! used, and the first record takes that number.
//!
//! # Files, in reading order
//!
//! - `wal.rs` implements the write operations: append, sync and replace.
//! - `log_file.rs` opens the file and writes its replacement alongside it.
//! - `recovery.rs` decides which records are valid when the log is opened, and explains why.
//! - `format.rs` implements the file format.
//! - `read_only.rs` reads a log without modifying it.
//! - `image.rs` is an in-memory log for simulations.
//! - `directory.rs` locks the directory.
//! - `files.rs` creates private directories and files, and makes their directory entries durable.
//! - `note.rs` implements the length note.
//!
//! # What it does not do
//!
//! - It doesn't repair a corrupt log, which fails to open instead (see [`WalError::Corrupt`]). A correct repair needs
//!   help from the *other* nodes, as described by Alagappan et al. in *Protocol-Aware Recovery for Consensus-Based
//!   Storage* (FAST 2018), and is a protocol in its own right.
//! - It cannot detect that the whole directory was replaced with an older copy. If only the *log* was truncated or
//!   replaced with an older copy, the note in `lock` reveals this. The note covers every synced record once the [`Wal`]
//!   has been dropped. After a crash, it can miss the last records, which amount to about a megabyte at most.
//! - It doesn't guess when the damage is ambiguous. All records appended since the last sync are written as one
//!   *group*. If the power fails during that write, the end of the group may be missing, in which case the log detects
//!   and removes the incomplete final record. But the group may also have a hole, where later blocks reached the disk
//!   and earlier ones didn't. That is indistinguishable from a corrupt synced record, so the log fails to open. No
//!   synced record has been lost, but the node stays down until an operator decides what to do.
//! - It cannot detect a disk that acknowledges a sync without performing it.
//! - It doesn't preallocate space. On ext4, preallocation would cut the time of a sync by a third to a half (0.11 ms
//!   instead of 0.21 ms for a 64 KiB group). However, the log relies on the file's length to tell a truncated group
//!   from a corrupt one. With preallocated space, every ordinary power failure would look like corruption.
//! - It uses a single file and reads all of it on opening. Use [`Wal::checkpoint`] to keep the file short.

mod wal;

mod log_file;

mod recovery;

mod format;

mod read_only;

mod image;

mod directory;

mod files;

mod note;

mod error;

pub use error::{Damage, WalError};
pub use files::{create_directory, dangling_link, private_file, replace_file, sync_directory};
pub use image::Image;
pub use log_file::{LEFT_FREE, NewLog};
pub use recovery::{Recovered, TornTail};
pub use wal::Wal;

/// The maximum length of a record: 16 MiB. A log file that contains a longer record is rejected as corrupt.
pub const MAX_RECORD: usize = 16 << 20;

#[cfg(test)]
mod tests;
