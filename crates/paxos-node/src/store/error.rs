//! Why the log of a node cannot be opened or written.

use std::{
    error::Error,
    fmt,
    path::{Path, PathBuf},
};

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
            Self::Foreign { file, found, expected } => f.write_str(&difference(file, found, expected)),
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

/// Names the part of the identity that differs, and gives the advice for it.
fn difference(file: &Path, found: &Identity, expected: &Identity) -> String {
    let (file, Identity { node, cluster, protocol, .. }) = (file.display(), found);
    let own_directory = "give this node its own directory with --data. It must never start with another node's data";
    if *protocol != expected.protocol {
        return format!(
            "{file} was written with protocol {protocol:?}, but this node uses protocol {:?}\n\
             help: start the node with the protocol that wrote this data, or use another directory",
            expected.protocol
        );
    }
    match (*node == expected.node, *cluster == expected.cluster) {
        (true, true) => format!("{file} belongs to a cluster {}", other_membership(found, expected)),
        (true, false) => format!(
            "{file} belongs to the cluster named {cluster:?}, but this node was started with the name {0:?}\n\
             help: if this is the right directory, set --name to {cluster:?}, because a cluster can't be renamed\n\
             help: if the node belongs in {0:?} and has never run under that name, use a new directory for --data",
            expected.cluster
        ),
        (false, true) => format!(
            "{file} belongs to {node}, but this node was started as {}\n\
             help: if you meant to start {node}, set --id to {}\n\
             help: otherwise, {own_directory}",
            expected.node, node.0
        ),
        (false, false) => format!(
            "{file} belongs to {node} of cluster {cluster:?}, but this node is {} of cluster {:?}\n\
             help: {own_directory}",
            expected.node, expected.cluster
        ),
    }
}

/// Continues the words "a cluster" for two identities that differ only in their members or quorums.
fn other_membership(found: &Identity, expected: &Identity) -> String {
    let (difference, option) = match (parts(&found.membership), parts(&expected.membership)) {
        (Some((old, _)), Some((new, _))) if old != new => {
            (format!("the members {}, but this node was started with {}", listed(old), listed(new)), "nodes in --peers")
        }
        (Some((_, old)), Some((_, new))) => (
            format!("{}, but this node was started with {}", quorums(old), quorums(new)),
            "--quorums setting (the default is a majority)",
        ),
        _ => (
            format!("the members {:?}, but this node was started with {:?}", found.membership, expected.membership),
            "members and quorums",
        ),
    };
    format!(
        "that was created with {difference}\n\
         help: start the node with the original {option}\n\
         note: restarting a node can never change the members or quorums. To reconfigure a running Multi-Paxos or Raft \
         cluster, see `paxos members --help`"
    )
}

/// Splits `{n1,n2,n3} 2 of 3` into the members and the quorums. A library user's text may have another form.
fn parts(membership: &str) -> Option<(&str, &str)> {
    membership.strip_prefix('{')?.split_once("} ")
}

/// Turns `n1,n2,n3` into `n1, n2 and n3`.
fn listed(members: &str) -> String {
    match members.rsplit_once(',') {
        Some((others, last)) => format!("{} and {last}", others.replace(',', ", ")),
        None => members.to_owned(),
    }
}

/// Puts the stored form of majority and flexible quorums into words, and quotes any other form.
fn quorums(stored: &str) -> String {
    let counts = stored.split_once(" of ").filter(|(_, all)| all.parse::<u8>().is_ok());
    let Some((sizes, all)) = counts else { return format!("the quorums {stored:?}") };
    match sizes.strip_prefix("phase 1: ").and_then(|sizes| sizes.split_once(", phase 2: ")) {
        Some((first, second)) => format!("quorums of {first} in phase 1 and {second} in phase 2"),
        None => format!("quorums of {sizes} out of {all}"),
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
