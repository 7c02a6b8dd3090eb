//! Why a log cannot be opened or written.

use std::{
    error::Error,
    fmt, io,
    path::{Path, PathBuf},
};

use crate::MAX_RECORD;

/// Why a log cannot be opened or written.
#[derive(Debug)]
#[non_exhaustive]
pub enum WalError {
    /// The directory is already open as a [`Wal`](crate::Wal), in this process or in another one.
    InUse {
        /// The directory.
        directory: PathBuf,
    },
    /// The log is damaged: a record that was synced may be unreadable or missing. The log was not opened and not
    /// changed.
    Corrupt {
        /// The log.
        file: PathBuf,
        /// The position of the damage, in bytes from the beginning of the file. All records before it are valid.
        offset: u64,
        /// The kind of damage.
        damage: Damage,
    },
    /// The directory contained a log, but the log is missing.
    Missing {
        /// The expected path of the log.
        file: PathBuf,
    },
    /// The log was written by another version of this crate.
    Version {
        /// The log.
        file: PathBuf,
        /// The version that wrote the log.
        found: u32,
    },
    /// A record is longer than [`MAX_RECORD`]. It was not written, and you can continue to use the log.
    RecordTooLong {
        /// The length of the record in bytes.
        length: usize,
    },
    /// An earlier write or sync has failed. So it is unknown which records are on disk, until the log is opened again.
    ///
    /// Do not repeat the failed call. After a failed `fsync`, the operating system marks the pages as clean. The next
    /// `fsync` then reports success for data that never reached the disk (Rebello et al., *Can Applications Recover
    /// from fsync Failures?*, USENIX ATC 2020). End the process: after a restart, the log contains the records that are
    /// on disk.
    Poisoned {
        /// The log.
        file: PathBuf,
    },
    /// The operating system reported an error.
    Io {
        /// The action that failed, as a verb.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error.
        error: io::Error,
    },
}

/// The kind of damage in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Damage {
    /// The file does not start like a log.
    NotALog,
    /// The header of the file is incomplete, or does not match its checksum.
    FileHeader,
    /// The header of the file is complete, but its first sequence number is higher than any log can reach.
    FirstNumber {
        /// The number in the header.
        found: u64,
    },
    /// The header of a record does not match its checksum.
    RecordHeader,
    /// A record does not have the next sequence number, so it does not belong at this position.
    Sequence {
        /// The expected sequence number.
        expected: u64,
        /// The sequence number of the record.
        found: u64,
    },
    /// The content of a record does not match its checksum.
    Payload,
    /// Records are missing at the end. They were on disk when the note in the directory was written.
    CutShort {
        /// According to the note, the log contained at least all records before this one.
        expected: u64,
        /// The sequence number of the first missing record.
        found: u64,
    },
}

impl fmt::Display for WalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InUse { directory } => write!(f, "{} is in use by another process", directory.display()),
            Self::Corrupt { file, offset, damage } => {
                write!(f, "{} is corrupt at byte {offset}: {damage}. {WARNING}", file.display())
            }
            Self::Missing { file } => {
                write!(f, "{} is missing, although its directory used to contain a log. {WARNING}", file.display())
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

pub(crate) fn io_error(action: &'static str, path: &Path, error: io::Error) -> WalError {
    WalError::Io { action, path: PathBuf::from(path), error }
}

/// The programs of a protocol add what its operator can do, because this differs between the protocols.
const WARNING: &str =
    "This node may have lost a vote, so it must not run with a damaged, older or shorter copy of its log.";
