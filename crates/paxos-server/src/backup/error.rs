//! The error type for backups, and its messages.

use std::{
    error::Error,
    fmt, io,
    path::{Path, PathBuf},
};

use paxos_node::{ClientError, StoreError, WalError};
use paxos_process::NodeId;

use crate::options::identity::{COORDINATION_MACHINE, program_of};

/// An error from taking, reading or restoring a backup.
#[derive(Debug)]
#[non_exhaustive]
pub enum BackupError {
    /// The file or directory can't be read.
    Read(PathBuf, io::Error),
    /// The file or directory can't be written.
    Write(PathBuf, io::Error),
    /// The file already exists, or the directory isn't empty.
    Exists(PathBuf),
    /// The file isn't a backup, or uses the format of a newer version.
    Format,
    /// The file is damaged or incomplete.
    Damaged,
    /// The protocol is neither Multi-Paxos nor Raft.
    Protocol,
    /// The backup contains the coordination service, which only `paxos-etcd` can restore.
    Coordination,
    /// The directory doesn't contain a log.
    NoLog(PathBuf),
    /// A node is running in the directory.
    InUse(PathBuf),
    /// A log is damaged, or can't be read or written.
    Log(StoreError),
    /// The node has neither a snapshot nor the first log entry, so there is nothing to back up.
    Empty(NodeId),
    /// No node confirmed its leadership in time. The text contains each node's last response.
    NoLeader(String),
    /// The node isn't a member of the cluster.
    NoMember(NodeId),
    /// The node didn't send all of its records. Holds the error from the failed request.
    Unanswered(NodeId, ClientError),
    /// The new cluster has the same name as the cluster that was backed up.
    SameName(String),
    /// The backup is for a different state machine. Holds the name of that state machine, or `None` for the key-value
    /// store.
    Machine(Option<String>),
    /// The file isn't in either of the formats that `paxos-etcd` reads, those of `paxos backup` and
    /// `etcdctl snapshot save`.
    Foreign,
    /// The backup was taken while the coordination service was still loading another backup.
    Unfinished,
    /// The file is compressed. Holds the command that decompresses it to standard output.
    Compressed(&'static str),
    /// The file or pipe is empty.
    NoBytes(PathBuf),
    /// The log of a stopped node can't be executed without the code of its state machine. Holds the name of that state
    /// machine, or `None` for the key-value store.
    NeedsCode(Option<String>),
    /// The current state can't be computed or encoded. Holds the reason.
    State(String),
    /// The state of the node that was to be backed up has diverged, so it may not be the cluster's state.
    Diverged(NodeId),
    /// Two data directories can't be combined into one backup. Holds the directories and the reason.
    Mismatch([PathBuf; 2], String),
}

impl BackupError {
    /// Converts the I/O error from a write that must not overwrite anything at `path`. An occupied path becomes
    /// [`Exists`](Self::Exists), and any other failure becomes [`Write`](Self::Write).
    pub(super) fn from_write_error(path: &Path, error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::AlreadyExists | io::ErrorKind::DirectoryNotEmpty => Self::Exists(path.to_owned()),
            _ => Self::Write(path.to_owned(), error),
        }
    }
}

impl fmt::Display for BackupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read(path, error) => write!(f, "cannot read {}: {error}", path.display()),
            Self::Write(path, error) => write!(f, "cannot write {}: {error}", path.display()),
            Self::Exists(path) => {
                write!(f, "{} already exists and was not overwritten\nhelp: choose another path", path.display())
            }
            Self::Format => {
                f.write_str("the file is not a backup from `paxos backup`, or was written by a newer version")
            }
            Self::Compressed(command) => {
                write!(f, "the file is compressed\nhelp: decompress it with `{command}`, into a file or a pipe")
            }
            Self::NoBytes(path) => {
                write!(f, "{} is empty\nhelp: check the command that should have written the backup", path.display())
            }
            Self::Damaged => f.write_str("the backup is damaged or incomplete\nhelp: use another copy"),
            Self::Protocol => f.write_str(
                "backups work only with Multi-Paxos and Raft\n\
                 help: with other protocols, stop all nodes and copy all their data directories",
            ),
            Self::Coordination => write!(
                f,
                "this is a backup of the coordination service\nhelp: restore it with `{} restore`",
                program_of(Some(COORDINATION_MACHINE))
            ),
            Self::Foreign => f.write_str(
                "the file is not a backup of paxos-etcd\n\
                 help: to copy the keys from a real etcd cluster, use `etcdctl make-mirror`",
            ),
            Self::Unfinished => f.write_str(
                "the backup was taken during a restore, so keys may be missing\n\
                 help: use the backup that was being restored",
            ),
            Self::NoLog(path) => write!(
                f,
                "{} doesn't contain a `wal` file\nhelp: give each node's data directory its own --data",
                path.display()
            ),
            Self::InUse(path) => write!(
                f,
                "a node is running in {}\nhelp: omit --data to back up the running cluster, or stop the node first",
                path.display()
            ),
            Self::Log(StoreError::Wal(WalError::Corrupt { file, offset, damage })) => {
                write!(f, "{} is corrupt at byte {offset}: {damage}\nhelp: back up another node", file.display())
            }
            Self::Log(error) => error.fmt(f),
            Self::Empty(node) => write!(
                f,
                "{node} has nothing to back up, perhaps because it has lost its data\n\
                 help: back up another node, or add another node's directory with --data"
            ),
            Self::NoLeader(responses) => {
                write!(f, "no backup was taken, because a complete backup needs a leader with a quorum ({responses})")
            }
            Self::Diverged(node) => write!(
                f,
                "no backup was taken, because the state of {node} has diverged, and no quorum shares it\n\
                 help: save one node's data, which may be wrong, with `backup FILE --node ID` or \
                 `Replicated::backup_without_quorum`"
            ),
            Self::Mismatch([first, second], reason) => write!(
                f,
                "no backup was taken, because {} and {} cannot be combined: {reason}\n\
                 help: leave out the directory that doesn't belong, but keep it, because it may have newer writes",
                first.display(),
                second.display()
            ),
            Self::NoMember(node) => write!(f, "{node} is not a known member of the cluster\nhelp: check the node ID"),
            Self::Unanswered(node, error) => {
                write!(f, "no backup was taken, because {node} did not send its data: {error}")
            }
            Self::SameName(name) => write!(
                f,
                "the new cluster cannot be called {name:?}, because the backup comes from a cluster with that \
                 name\nhelp: choose another name, so that the new cluster rejects the old one's nodes and clients"
            ),
            Self::NeedsCode(None) => f.write_str(
                "the directory holds the key-value store, and not a custom state machine\n\
                 help: call `Backup::of_directory`",
            ),
            Self::NeedsCode(Some(machine)) if machine == COORDINATION_MACHINE => write!(
                f,
                "the directory holds the coordination service, whose log this program cannot execute\n\
                 help: back it up with `{} backup`",
                program_of(Some(COORDINATION_MACHINE))
            ),
            Self::NeedsCode(Some(machine)) => write!(
                f,
                "no backup was taken, because the log holds deleted and overwritten values, and only the code of \
                 {machine} can compute the current state from it\n\
                 help: a program that has this code can call `Backup::of_directories_with`\n\
                 help: {INCLUDE_LOG_HELP}"
            ),
            Self::State(reason) => {
                write!(f, "no backup was taken, because the state cannot be saved: {reason}\nhelp: {INCLUDE_LOG_HELP}")
            }
            Self::Machine(None) => f.write_str(
                "this is a backup of the key-value store, but this command is for a different service\n\
                 help: restore it with `paxos restore`",
            ),
            Self::Machine(Some(machine)) => write!(
                f,
                "this is a backup of {machine}, but this command is for a different service\n\
                 help: restore it with the program that runs {machine}"
            ),
        }
    }
}

impl Error for BackupError {}

/// Picks out the failures that have their own variant, and wraps all others in [`BackupError::Log`].
impl From<StoreError> for BackupError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Wal(WalError::InUse { directory }) => Self::InUse(directory),
            StoreError::Wal(WalError::Io { path, error, .. }) if error.kind() == io::ErrorKind::DirectoryNotEmpty => {
                Self::Exists(path)
            }
            error => Self::Log(error),
        }
    }
}

const INCLUDE_LOG_HELP: &str =
    "to save the node's log instead, with its deleted and overwritten values, run `paxos backup` with --include-log";
