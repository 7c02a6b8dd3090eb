//! Why the log of a node cannot be opened or written.

use std::{error::Error, fmt, path::PathBuf};

use paxos_codec::{DecodeError, EncodeError};
use paxos_wal::WalError;

use super::identity::Identity;

/// Why a store cannot be opened or written.
#[derive(Debug)]
pub enum StoreError {
    /// An error of the log file.
    Wal(WalError),
    /// The log belongs to another node, cluster or protocol, or this node had other members or quorums when it wrote
    /// the log.
    Foreign {
        /// The log file.
        file: PathBuf,
        /// The owner of the log.
        found: Box<Identity>,
        /// The identity of this node.
        expected: Box<Identity>,
    },
    /// The log was created by an old version that did not store the name of the protocol. So it is unknown whether its
    /// records belong to this protocol.
    Nameless {
        /// The log file.
        file: PathBuf,
    },
    /// A record of the log is undamaged but cannot be decoded. Another program or version has written it.
    Unreadable {
        /// The log file.
        file: PathBuf,
        /// The number of the record, from 0.
        position: usize,
        /// The reason.
        error: DecodeError,
    },
    /// A record cannot be encoded.
    Unwritable(EncodeError),
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Wal(error) => error.fmt(f),
            Self::Foreign { file, found, expected } => {
                write!(f, "{} belongs to {found}, but this node is {expected}. ", file.display())?;
                f.write_str(if found.protocol != expected.protocol {
                    "Each protocol has its own data format, so start the node with the protocol that wrote this data, \
                     or use another directory"
                } else if found.node == expected.node && found.cluster == expected.cluster {
                    "A cluster's initial members and quorums never change, so start the node with the same ones as \
                     before. To change the membership of a running Multi-Paxos or Raft cluster, see `paxos members \
                     --help`"
                } else {
                    "A node must never start with another node's data, so give each node its own directory"
                })
            }
            Self::Nameless { file } => write!(
                f,
                "{} was written by an older version that didn't record its protocol, and only that version can use it. \
                 The file is unchanged",
                file.display()
            ),
            Self::Unreadable { file, position, error } => {
                write!(f, "record {position} of {} was written by another program or version: {error}", file.display())
            }
            Self::Unwritable(error) => write!(f, "cannot encode a record: {error}"),
        }
    }
}

impl Error for StoreError {}

impl From<WalError> for StoreError {
    fn from(error: WalError) -> Self {
        Self::Wal(error)
    }
}

impl From<EncodeError> for StoreError {
    fn from(error: EncodeError) -> Self {
        Self::Unwritable(error)
    }
}
