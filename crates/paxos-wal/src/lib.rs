//! Stable storage: a log on disk that keeps its records after a crash.
//!
//! An acceptor may send a promise or a vote only after it is on disk. So this crate gives one guarantee: **a record
//! that was synced is returned each time the log is opened, or the log does not open.** If one record were lost without
//! an error, the acceptor would break a promise, and two values could be chosen.
//!
//! # How to use it
//!
//! 1. Open the log with [`Wal::open`]. It returns the records of earlier runs: replay them.
//! 2. Append the new records, and call [`Wal::sync`].
//! 3. Only then send the promises and votes that depend on them.
//! 4. When the log is long, replace it with [`Wal::checkpoint`].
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
//! let (mut wal, recovered) = Wal::open(&dir).unwrap();
//! assert!(recovered.records.is_empty());
//! wal.append(b"promised b1.1").unwrap(); // each step appends its records
//! wal.append(b"accepted b1.1 x").unwrap();
//! wal.sync().unwrap(); // one write and one sync for all of them; now send the votes
//! wal.append(b"never synced, never answered").unwrap(); // so no message depended on this record
//! drop(wal); // a crash
//!
//! let (mut wal, recovered) = Wal::open(&dir).unwrap();
//! assert_eq!(recovered.records, [&b"promised b1.1"[..], b"accepted b1.1 x"]);
//! wal.checkpoint([&b"accepted b1.1 x"[..]]).unwrap(); // fewer records that give the same state
//! # drop(wal);
//! # assert_eq!(Wal::open(&dir).unwrap().1.records, [b"accepted b1.1 x"]);
//! # std::fs::remove_dir_all(dir).unwrap();
//! ```
//!
//! Records are bytes. `paxos-codec` can convert values to bytes.
//!
//! # File format
//!
//! The directory has up to three files:
//!
//! - `lock` is locked while a [`Wal`] is open. It also contains a note, which shows how long the log must be at least.
//! - `wal` is the log.
//! - `wal.new` is the next log, while a checkpoint is written.
//!
//! All numbers are little-endian, and every checksum is a CRC-32:
//!
//! ```text
//! wal:     "PAXOSWAL" │ version u32 │ first sequence number u64 │ CRC of these   then records without gaps:
//! record:  length u32 │ sequence number u64 │ payload CRC u32 │ CRC of these │ payload
//! ```
//!
//! The checksum of the payload also covers the sequence number. So an old block in the place of a new one is detected,
//! even if it has the right length. For the same reason, two synced records in a directory never have the same sequence
//! number. A checkpoint does not start again at 1: the header of the new file contains a number that no record has
//! used, and the first record gets it.
//!
//! # Files, in reading order
//!
//! - `wal.rs` has the write operations: append, sync and replace.
//! - `log_file.rs` opens the file, and writes a new one beside it.
//! - `recovery.rs` decides which records are valid when the log is opened, and explains why.
//! - `format.rs` is the file format as code.
//! - `image.rs` is a log without a disk, for simulations.
//! - `directory.rs` locks the directory.
//! - `files.rs` creates private directories and files, and makes sure that the file system keeps their names.
//! - `note.rs` has the note about the length of the log.
//!
//! # What it does not do
//!
//! - It does not repair a damaged log: the log does not open (see [`WalError::Corrupt`]). A correct repair needs the
//!   *other* nodes, as in Alagappan et al., *Protocol-Aware Recovery for Consensus-Based Storage* (FAST 2018). That is
//!   a protocol of its own.
//! - It cannot detect that the whole directory was replaced by an older copy, or emptied. An empty directory looks like
//!   a new node, and only the operator can decide whether a node is new. If only the *log* was replaced by an older
//!   copy or cut off, the note in `lock` shows it. But the note does not cover the records that were appended after it,
//!   which are about a megabyte at most.
//! - It does not guess. All records since the last sync are written as one *group*. If the power fails during this
//!   write, the end of the group can be missing. This is detected, and the incomplete record at the end is removed. But
//!   the group can also have a hole: later blocks are on disk, and earlier ones are not. The file then looks the same
//!   as if a synced record were damaged, so the log does not open. No synced record is lost in this case, but the node
//!   stays down until an operator has decided what to do.
//! - It cannot detect a disk that reports a sync that it has not done.
//! - It does not reserve space in advance. On ext4, this would save a third to a half of the time of a sync (0.11 ms
//!   instead of 0.21 ms for a group of 64 KiB). But the length of the file shows whether a group was cut off or
//!   damaged. With reserved space, every ordinary power failure would look like damage.
//! - It uses one file, and reads all of it when it opens. Keep the file short with [`Wal::checkpoint`].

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

/// The maximum length of a record: 16 MiB. A file with a longer record is refused as damaged.
pub const MAX_RECORD: usize = 16 << 20;

#[cfg(test)]
mod tests;
