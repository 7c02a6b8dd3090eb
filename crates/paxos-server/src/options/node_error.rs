//! The error type for a node that fails to start or has stopped.

use std::{error::Error, fmt, io, net::SocketAddr, path::Path};

use paxos_node::{OldCopy, StoreError, WalError};

use crate::os::cause::CANNOT_LISTEN_ERROR;

/// The reason why a node failed to start or has stopped. Match on the variant in your program, and show the message to
/// the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeError {
    /// The node was shut down.
    Stopped,
    /// The node was removed from its cluster. Its data is no longer needed.
    Removed,
    /// The options are invalid, or are incompatible with the cluster that the node is trying to join.
    Config(String),
    /// The node would serve an address other than loopback without authenticating its callers. It needs a
    /// [key](crate::Config::key) or [TLS](crate::Config::tls).
    Unauthenticated(String),
    /// The node can't listen on its own port or on its metrics port.
    Listen(io::ErrorKind, String),
    /// Another node is using the data directory.
    Locked(String),
    /// The data belongs to another node, cluster, protocol, state machine or version.
    ForeignData(String),
    /// The data is damaged.
    DamagedData(String),
    /// The node has no data, and is unable or not allowed to recover it from its peers.
    LostData(String),
    /// The data directory is an outdated copy: peers know that the node has stored more than the directory contains.
    OldCopy(String),
    /// The disk has failed or is full.
    Disk(String),
    /// The state machine panicked, or the node detected an invariant violation. The text starts with the panic message.
    /// If the nodes disagree about what was chosen, the text also explains how to save the data, and every later start
    /// fails with this error.
    Panicked(String),
    /// Some other request to the operating system failed, such as spawning a thread.
    System(String),
}

impl NodeError {
    /// Creates the error for a node that can't listen on `address`.
    pub(crate) fn listen(address: SocketAddr, error: &io::Error) -> Self {
        Self::Listen(error.kind(), format!("{CANNOT_LISTEN_ERROR} {address}: {error}"))
    }

    /// Converts the error from starting an auxiliary server, such as the metrics server.
    pub(crate) fn from_server(error: anyhow::Error) -> Self {
        Self::Listen(error.downcast_ref().map_or(io::ErrorKind::Other, io::Error::kind), format!("{error:#}"))
    }

    pub(crate) fn from_thread_spawn(error: io::Error) -> Self {
        Self::System(format!("cannot start one of the node's threads: {error}"))
    }

    pub(crate) fn disk(error: anyhow::Error) -> Self {
        Self::Disk(format!("{error:#}"))
    }

    /// Classifies an error from reading one of the small files in the data directory.
    pub(crate) fn from_read(file: &Path, error: &io::Error) -> Self {
        let variant = if error.kind() == io::ErrorKind::InvalidData { Self::DamagedData } else { Self::Disk };
        variant(format!("cannot read {}: {error}", file.display()))
    }

    /// Classifies an error from opening the node's log.
    pub(crate) fn from_store(error: &StoreError) -> Self {
        let variant = match error {
            StoreError::Wal(WalError::InUse { .. }) => Self::Locked,
            StoreError::Wal(WalError::Corrupt { .. } | WalError::Missing { .. }) => Self::DamagedData,
            StoreError::Wal(WalError::Version { .. })
            | StoreError::Foreign { .. }
            | StoreError::MissingProtocol { .. }
            | StoreError::Unreadable { .. } => Self::ForeignData,
            StoreError::Wal(_) | StoreError::Unwritable(_) => Self::Disk,
        };
        variant(error.to_string())
    }

    /// Converts an error from [`paxos_node::known_nodes`], which opens the file that identifies the data of this node
    /// and its peers.
    pub(crate) fn from_known_nodes(error: io::Error) -> Self {
        let is_old_copy = error.get_ref().is_some_and(|cause| cause.is::<OldCopy>());
        if is_old_copy { Self::OldCopy(error.to_string()) } else { Self::DamagedData(error.to_string()) }
    }

    /// Converts the error that ended the *driver*, the node's event loop.
    pub(crate) fn from_driver(error: paxos_node::NodeError) -> Self {
        match error {
            paxos_node::NodeError::Panicked(message) => Self::Panicked(message),
            paxos_node::NodeError::Disk(cause) if cause.is::<OldCopy>() => Self::OldCopy(cause.to_string()),
            paxos_node::NodeError::Disk(_) => Self::Disk(error.to_string()),
        }
    }
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopped => f.write_str("the node was shut down"),
            Self::Removed => f.write_str("the node was removed from the cluster. Its data is no longer needed"),
            Self::Panicked(message) => paxos_node::NodeError::Panicked(message.clone()).fmt(f),
            Self::Config(text)
            | Self::Unauthenticated(text)
            | Self::Listen(_, text)
            | Self::Locked(text)
            | Self::ForeignData(text)
            | Self::DamagedData(text)
            | Self::LostData(text)
            | Self::OldCopy(text)
            | Self::Disk(text)
            | Self::System(text) => f.write_str(text),
        }
    }
}

impl Error for NodeError {}
