//! The requests of clients and of the application to the service, and its answers and reports.

use alloc::{boxed::Box, string::String};
use core::fmt;

use paxos_members::{Members, Objection, Report};
use paxos_messages::{Ballot, Slot, multi::Entry, multi::Refusal};
use paxos_process::NodeId;

use crate::{Batch, Command, Failure, Found, Inspection, Outcome, Query, Status};

/// A request of a client to a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Ask {
    /// Execute this command, and return its outcome.
    Execute(Command),
    /// Read the current state, which includes every write that was answered before this request. If the store has a
    /// log, only the leader can answer, and only after it has made sure that it still leads.
    Read(Query),
    /// Read the state of this node, which can be old. The node asks no other node. A store without a log treats this
    /// request like `Read`.
    ReadStale(Query),
    /// Return the status of this node.
    Status,
    /// Return the status of this node, and the state of its disk and its connections.
    Inspect,
    /// Make this node stop leading, so that the given node can try to lead. There is no answer. To see the result,
    /// inspect the nodes.
    Transfer(NodeId),
    /// Return whether this node has lost its data and does not vote yet. A node that runs an older version of this
    /// program does not know this request, and closes the connection.
    Recovery,
    /// Return how much of a snapshot this node has received. A node that runs an older version of this program does not
    /// know this request, and closes the connection.
    Progress,
    /// Return what this node knows about the members of the log. A node that runs an older version of this program does
    /// not know this request, and closes the connection.
    Members,
    /// Propose these members. When the change is chosen, the answer is the same as to [`Members`](Self::Members). It
    /// shows whether the change has had an effect. Repeating the request is harmless.
    Change(Box<Members>),
    /// Return how the log has begun. A node that joins must know this before it reads the log.
    Founding,
}

/// The answer of a node to a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Reply {
    /// The command was chosen, and this is its outcome.
    Done(Outcome),
    /// The result of a read.
    Found(Found),
    /// The status of this node.
    Status(Status),
    /// This node is not the leader, or it was elected a moment ago and cannot answer reads yet. It has not executed the
    /// request. Ask the leader, if it is known.
    NotLeader {
        /// The leader, as far as this node knows.
        leader: Option<NodeId>,
    },
    /// This node has too many open requests, or it was elected a moment ago and is not ready. It has not executed the
    /// request. Try again in a moment.
    Busy,
    /// This node may have proposed the command, but does not know its outcome, for example because it has lost the
    /// leadership. The command may have been chosen, or may still be chosen. Repeat it with the same number: it is then
    /// executed only once.
    Unknown,
    /// The request is not valid for this store, and was not executed.
    Failed(Failure),
    /// The answer to [`Ask::Inspect`].
    Inspected(Box<Inspection>),
    /// The answer to [`Ask::Recovery`].
    Recovery {
        /// Whether the node has lost its data and has not recovered yet. During the recovery, it does not vote.
        goes_on: bool,
    },
    /// The answer to [`Ask::Progress`]. Both numbers are 0 if the node is not receiving a snapshot.
    Progress {
        /// The number of bytes of the snapshot that the node has received.
        received: u64,
        /// The size of the snapshot in bytes.
        total: u64,
    },
    /// The answer to [`Ask::Members`] and to [`Ask::Change`].
    Members(Box<Report>),
    /// The members cannot change in this way, or not yet. The node has proposed nothing.
    Objection(Objection),
    /// The answer to [`Ask::Founding`].
    Founding {
        /// The first members.
        members: Box<Members>,
        /// The protocol in the identity of each node, such as `paxos-log/1`.
        protocol: String,
    },
}

/// A request of the application to the service on its node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Request {
    /// A request of a client. The service returns one [`Output::Answer`] with the same token, now or later. There is no
    /// answer to [`Ask::Transfer`], and there may be none if the node stops.
    Client {
        /// The number of this request. No other waiting request has the same number.
        token: u64,
        /// The request.
        ask: Ask,
    },
    /// Try to become the leader.
    Campaign,
    /// Stop leading, and let the given node try to become the leader.
    Transfer(NodeId),
    /// Make a snapshot soon, so that the log can be shorter. A store without a log ignores this request.
    Snapshot,
}

/// A report of the service to the application on its node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output {
    /// The answer to the client request with this token.
    Answer {
        /// The token of the request.
        token: u64,
        /// The answer.
        reply: Reply,
    },
    /// This entry is chosen, and has been applied.
    Applied {
        /// The slot of the entry.
        slot: Slot,
        /// The chosen entry.
        entry: Entry<Batch>,
    },
    /// The state was replaced by a snapshot, which contains all slots below `upto`.
    Restored {
        /// The first slot that is not in the snapshot.
        upto: Slot,
    },
    /// This node accepts commands. It is the leader, or the log has no leader.
    Leads {
        /// The ballot in which it leads.
        ballot: Ballot,
    },
    /// This node is not the leader, and accepts no commands.
    Follows {
        /// The leader, as far as this node knows.
        leader: Option<NodeId>,
    },
}

impl Request {
    /// Creates the request of a client. `token` identifies it.
    #[must_use]
    pub const fn client(token: u64, ask: Ask) -> Self {
        Self::Client { token, ask }
    }

    /// The request that carries a `Survey`. This enum is released, so a token that no client has marks the request.
    #[cfg(feature = "custom")]
    pub(crate) const fn survey(query: paxos_messages::Bytes) -> Self {
        Self::client(OWN, Ask::ReadStale(Query::Custom { query }))
    }
}

impl Output {
    /// The token and the answer, if this is the answer to a client.
    #[must_use]
    pub fn answer(self) -> Option<(u64, Reply)> {
        match self {
            Self::Answer { token, reply } => Some((token, reply)),
            Self::Applied { .. } | Self::Restored { .. } | Self::Leads { .. } | Self::Follows { .. } => None,
        }
    }
}

impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Answer { token, reply } => write!(f, "{token}: {reply:?}"),
            Self::Applied { slot, entry } => write!(f, "{slot} is {entry}"),
            Self::Restored { upto } => write!(f, "state to {upto}"),
            Self::Leads { ballot } => write!(f, "leads in {ballot}"),
            Self::Follows { leader: Some(leader) } => write!(f, "follows {leader}"),
            Self::Follows { leader: None } => f.write_str("knows no leader"),
        }
    }
}

impl From<Refusal> for Reply {
    fn from(why: Refusal) -> Self {
        match why {
            Refusal::NotLeader(leader) => Self::NotLeader { leader },
            Refusal::Busy => Self::Busy,
        }
    }
}

/// Instead of the token of a client: the request comes from this node itself.
pub(crate) const OWN: u64 = u64::MAX;
