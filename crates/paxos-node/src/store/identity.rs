//! The owner of a log, and the types of its entries.

use std::{fmt, fs::File, io::Read as _, path::Path};

use paxos_codec::decode;
use paxos_host::peers;
use paxos_process::NodeId;
use paxos_wal::Image;
use serde::{Deserialize, Serialize};

/// The owner of a log: a node, with its cluster and protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The ID of the node.
    pub node: NodeId,
    /// The name of its cluster.
    pub cluster: String,
    /// The first members of the cluster and their quorums, such as `{n1,n2,n3} 2 of 3`. Any text is possible, if it is
    /// the same on all nodes and differs for other members or quorums. If a node used other quorums than before, or
    /// than its peers, two values could be chosen. Addresses are not included, because nodes can move.
    pub membership: String,
    /// The protocol and its version, such as `paxos-log/1`. Any text is possible, if it changes when the meaning of
    /// records or messages changes. The records of one protocol can often be decoded as those of another one, with a
    /// different meaning.
    pub protocol: String,
}

/// Shown as `n1 of cluster "paxos" with members {n1,n2,n3} 2 of 3 and protocol "paxos-log/1"`.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, cluster, membership, protocol } = self;
        write!(f, "{node} of cluster {cluster:?} with members {membership} and protocol {protocol:?}")
    }
}

impl Identity {
    /// Reads the owner of the log in `directory`. Unlike [`Store::open`](crate::Store::open), this neither locks nor
    /// changes the log, and reads only its beginning. Returns `None` if there is no log, or if its identity cannot be
    /// read. To find out why, open the log.
    #[must_use]
    pub fn of_log(directory: impl AsRef<Path>) -> Option<Self> {
        let mut beginning = Vec::new();
        File::open(directory.as_ref().join("wal")).ok()?.take(BEGINNING).read_to_end(&mut beginning).ok()?;
        let first = Image::recover(beginning).ok()?.records.into_iter().next()?;
        match decode(&first) {
            Ok(Entry::<Self, ()>::Identity(owner)) => Some(owner),
            _ => None,
        }
    }

    pub(crate) fn borrowed(&self) -> peers::Identity<'_> {
        let Self { node, cluster, membership, protocol } = self;
        peers::Identity { node: *node, cluster, membership, protocol }
    }
}

/// An entry of the log.
#[derive(Serialize, Deserialize)]
pub(super) enum Entry<I, R> {
    /// The first entry of every log. No other entry is an identity.
    Identity(I),
    /// A record of the process.
    Record(R),
    /// The members have changed. An earlier version would count the votes of the first members. It cannot decode this
    /// entry, so it refuses the log.
    Changed,
}

/// The identity in the log of an old version. It does not contain the protocol, so the log could belong to any
/// protocol.
#[derive(Deserialize)]
#[expect(dead_code, reason = "only used to recognize old logs")]
pub(super) struct Nameless {
    node: NodeId,
    cluster: String,
    membership: String,
}

/// The number of bytes of a log that are read to find its identity, which is the first record.
pub(super) const BEGINNING: u64 = 4096;
