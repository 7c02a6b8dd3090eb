//! The errors that can occur when opening or writing a log.

use std::{
    error::Error,
    fmt, io,
    path::{self, Path, PathBuf},
};

use crate::MAX_RECORD;

/// An error that occurred while opening or writing a log.
#[non_exhaustive]
pub enum WalError {
    /// The directory is already open as a [`Wal`](crate::Wal), in this process or another.
    InUse {
        /// The log's directory.
        directory: PathBuf,
    },
    /// [`Wal::open`](crate::Wal::open) found no log, and no sign that the directory has ever contained one. Unless the
    /// node is new, its data is somewhere else or has been lost.
    NotFound {
        /// The directory in which the log was expected.
        directory: PathBuf,
    },
    /// [`Wal::create`](crate::Wal::create) found a log, so this isn't the node's first start. The log is unchanged.
    Exists {
        /// The log's directory.
        directory: PathBuf,
    },
    /// The log is corrupt, so a synced record may be unreadable or missing. The log wasn't opened or modified.
    Corrupt {
        /// The path of the log file.
        file: PathBuf,
        /// The byte offset of the corruption in the file. All records before it are valid.
        offset: u64,
        /// The kind of corruption.
        damage: Damage,
    },
    /// The directory used to contain a log, but the log file is missing.
    Missing {
        /// The expected path of the log.
        file: PathBuf,
    },
    /// The log is in a format that this version of the crate can't read.
    Version {
        /// The path of the log file.
        file: PathBuf,
        /// The format version in the file's header.
        found: u32,
    },
    /// A record is longer than [`MAX_RECORD`]. The record wasn't written, and the log remains usable.
    RecordTooLong {
        /// The length of the record in bytes.
        length: usize,
    },
    /// An earlier write or sync failed. Until the log is reopened, it is unknown which records are on disk.
    ///
    /// Don't retry the failed call. After a failed `fsync`, the operating system marks the pages as clean, and the next
    /// `fsync` reports success for data that never reached the disk (Rebello et al., *Can Applications Recover from
    /// fsync Failures?*, USENIX ATC 2020). Exit the process instead. After a restart, the log contains the records that
    /// are on disk.
    Poisoned {
        /// The path of the log file.
        file: PathBuf,
    },
    /// The operating system reported an error.
    Io {
        /// The operation that failed, as a verb such as `open`.
        action: &'static str,
        /// The file or directory that the operation was applied to.
        path: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
}

/// The kind of corruption that was found in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Damage {
    /// The file doesn't start with a log's magic bytes.
    NotALog,
    /// The file header is incomplete or doesn't match its checksum.
    FileHeader,
    /// The file header is intact, but its first sequence number is higher than any log can reach.
    FirstNumber {
        /// The sequence number in the header.
        found: u64,
    },
    /// A record's header doesn't match its checksum.
    RecordHeader,
    /// A record is out of place: its sequence number isn't the next one.
    Sequence {
        /// The expected sequence number.
        expected: u64,
        /// The record's actual sequence number.
        found: u64,
    },
    /// A record's payload doesn't match its checksum.
    Payload,
    /// The log has been truncated. Its *length note*, a high-water mark kept in the lock file, shows that records are
    /// missing from its end.
    CutShort {
        /// The sequence number in the length note. The log used to contain every record before this one.
        expected: u64,
        /// The sequence number of the first missing record.
        found: u64,
    },
}

impl fmt::Display for WalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InUse { directory } => write!(f, "{} is in use by another process", directory.display()),
            Self::NotFound { directory } => write!(
                f,
                "there is no log in {}\n\
                 help: if this node has run before, check the path and that its disk is mounted. If its data is lost, \
                 it must not start as a new node, because it has forgotten its votes\n\
                 help: if this node has never run, start it as a new node, which calls `create` instead of `open`",
                path::absolute(directory).as_ref().unwrap_or(directory).display()
            ),
            Self::Exists { directory } => write!(
                f,
                "cannot create a log in {}, because it already contains one\n\
                 help: restart a node that has run before with `open` instead of `create`, and give a node that \
                 has never run a directory of its own\n\
                 help: if this log replaces a lost one and `open` finds no records, start the node's recovery again. An \
                 ordinary start would treat the node as new, although it has forgotten its votes",
                directory.display()
            ),
            Self::Corrupt { file, offset, damage } => {
                write!(f, "{} is corrupt at byte {offset}: {damage}. {LOST_VOTE_WARNING}", file.display())
            }
            Self::Missing { file } => {
                write!(
                    f,
                    "{} is missing, although its directory used to contain a log. {LOST_VOTE_WARNING}",
                    file.display()
                )
            }
            Self::Version { file, found } => {
                write!(f, "{} uses log format {found}, which this version of the program cannot read", file.display())
            }
            Self::RecordTooLong { length } => {
                write!(f, "the record is {length} bytes long, but the limit is {MAX_RECORD}")
            }
            Self::Poisoned { file } => {
                write!(
                    f,
                    "an earlier write to {} failed and cannot be retried safely. Restart the process",
                    file.display()
                )
            }
            Self::Io { action, path, error } => write!(f, "cannot {action} {}: {error}", path.display()),
        }
    }
}

/// Shows the same message as `Display`, so that its advice appears when `main` returns the error or it is unwrapped.
impl fmt::Debug for WalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Error for WalError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Io { error, .. } => Some(error),
            _ => None,
        }
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotALog => write!(f, "the file is not a log"),
            Self::FileHeader => write!(f, "the file header is incomplete or does not match its checksum"),
            Self::FirstNumber { found } => {
                write!(f, "the first record's sequence number, {found}, is too high for any log")
            }
            Self::RecordHeader => write!(f, "a record's header does not match its checksum"),
            Self::Sequence { expected, found } => write!(f, "expected record {expected}, but found record {found}"),
            Self::Payload => write!(f, "a record's contents do not match its checksum"),
            Self::CutShort { expected, found } => {
                write!(
                    f,
                    "the log ends before record {found}, but it used to contain every record up to {}",
                    expected - 1
                )
            }
        }
    }
}

/// Wraps an I/O error with the operation that failed and the path that it was applied to.
pub(crate) fn io_error(action: &'static str, path: &Path, error: io::Error) -> WalError {
    WalError::Io { action, path: PathBuf::from(path), error }
}

/// The warning that ends the message for a corrupt or missing log. It gives no advice, because what the operator can do
/// depends on the protocol. Each protocol's programs add their own advice.
const LOST_VOTE_WARNING: &str =
    "This node may have lost a vote, so it must not run with a damaged, older or shorter copy of its log.";
