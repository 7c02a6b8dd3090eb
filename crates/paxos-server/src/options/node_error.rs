//! Why a node does not start, or has ended.

use std::{error::Error, fmt, io, net::SocketAddr};

use paxos_node::{OldCopy, StoreError, WalError};

use crate::os::cause::CANNOT_LISTEN;

/// Why a node does not start, or has ended. The variant is for your program. Its text is for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeError {
    /// The node was shut down.
    Stopped,
    /// The node was removed from its cluster. Its data is no longer needed.
    Removed,
    /// The options are invalid, or do not fit the cluster that the node should join.
    Config(String),
    /// The node cannot open its port, or that of its metrics.
    Listen(io::ErrorKind, String),
    /// Another node uses the data directory.
    Locked(String),
    /// The data belongs to another node, cluster, protocol, state machine or version.
    ForeignData(String),
    /// The data is damaged.
    DamagedData(String),
    /// The node finds no data, and cannot or may not get it from its peers.
    LostData(String),
    /// The peers know that the node has stored more than its directory contains.
    OldCopy(String),
    /// The disk has failed, or is full.
    Disk(String),
    /// The state machine has panicked, or the node has found a violated invariant. The text begins with the message of
    /// the panic. If the nodes disagree about what is chosen, it says how to save the data, and each later start fails
    /// with it.
    Panicked(String),
    /// The operating system has refused something else, such as a thread.
    System(String),
}

impl NodeError {
    pub(crate) fn listen(address: SocketAddr, error: &io::Error) -> Self {
        Self::Listen(error.kind(), format!("{CANNOT_LISTEN} {address}: {error}"))
    }

    /// The error of a server beside the node, such as that of the metrics.
    pub(crate) fn of_server(error: anyhow::Error) -> Self {
        Self::Listen(error.downcast_ref().map_or(io::ErrorKind::Other, io::Error::kind), format!("{error:#}"))
    }

    pub(crate) fn system(error: io::Error) -> Self {
        Self::System(format!("cannot start one of the node's threads: {error}"))
    }

    pub(crate) fn disk(error: anyhow::Error) -> Self {
        Self::Disk(format!("{error:#}"))
    }

    pub(crate) fn of_store(error: &StoreError) -> Self {
        let variant = match error {
            StoreError::Wal(WalError::InUse { .. }) => Self::Locked,
            StoreError::Wal(WalError::Corrupt { .. } | WalError::Missing { .. }) => Self::DamagedData,
            StoreError::Wal(WalError::Version { .. })
            | StoreError::Foreign { .. }
            | StoreError::Nameless { .. }
            | StoreError::Unreadable { .. } => Self::ForeignData,
            StoreError::Wal(_) | StoreError::Unwritable(_) => Self::Disk,
        };
        variant(error.to_string())
    }

    /// The error of [`paxos_node::known_nodes`].
    pub(crate) fn of_known_nodes(error: io::Error) -> Self {
        let is_old = error.get_ref().is_some_and(|cause| cause.is::<OldCopy>());
        if is_old { Self::OldCopy(error.to_string()) } else { Self::DamagedData(error.to_string()) }
    }

    pub(crate) fn of_driver(error: paxos_node::NodeError) -> Self {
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
