//! The service's interface. A client sends an [`Ask`] (its request) and receives a [`Reply`]. The application that runs
//! the node passes each one to the service in a [`Request`], and gets responses and notifications back as [`Output`]s.

use alloc::{boxed::Box, string::String};
use core::fmt;

use paxos_members::{Members, Objection, Report};
use paxos_messages::{Ballot, Bytes, Slot, multi::Entry, multi::Refusal};
use paxos_process::NodeId;

use crate::{Batch, Command, Failure, Found, Inspection, Outcome, Query, Status};

/// A request that a client sends to a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Ask {
    /// Executes a command and returns its outcome.
    Execute(Command),
    /// Reads the current state, which reflects every write that completed before this request. In a store with a log,
    /// only the leader can respond, and only after confirming that it is still the leader.
    Read(Query),
    /// Reads this node's local state, which may be stale, without contacting any other node. A store without a log
    /// treats this request like `Read`.
    ReadStale(Query),
    /// Returns this node's status.
    Status,
    /// Returns this node's status along with statistics about its disk and connections.
    Inspect,
    /// Transfers leadership: this node steps down so that the given node can campaign. There is no response, so inspect
    /// the nodes to see the result.
    Transfer(NodeId),
    /// Returns whether this node is recovering from data loss and cannot vote yet.
    Recovery,
    /// Returns how much of an incoming snapshot this node has received.
    Progress,
    /// Returns this node's view of the log's membership.
    Members,
    /// Proposes a membership change to the given members. Once the change is chosen, the client gets the same response
    /// as for [`Members`](Self::Members), which shows whether the change took effect. The request is safe to retry.
    Change(Box<Members>),
    /// Returns the log's initial members and its protocol, which a joining node must know before it reads the log.
    Founding,
}

/// A node's response to a client's request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Reply {
    /// The command was chosen and had this outcome.
    Done(Outcome),
    /// The result of a read.
    Found(Found),
    /// The node's status.
    Status(Status),
    /// The request was not executed, because this node isn't the leader or has only just been elected and cannot serve
    /// reads yet. Send the request to the leader, if one is known.
    NotLeader {
        /// The leader, as far as this node knows.
        leader: Option<NodeId>,
    },
    /// The request was not executed, because this node has too many pending requests or has only just been elected and
    /// isn't ready. Retry shortly.
    Busy,
    /// This node may have proposed the command but doesn't know its outcome, for example because it has lost
    /// leadership. The command may have been chosen, or may still be chosen. Retry it with the same sequence number,
    /// which ensures that it is executed only once.
    Unknown,
    /// The request is invalid for this store and was not executed.
    Failed(Failure),
    /// The response to [`Ask::Inspect`].
    Inspected(Box<Inspection>),
    /// The response to [`Ask::Recovery`].
    Recovery {
        /// Whether the node is still recovering from data loss. A recovering node doesn't vote.
        goes_on: bool,
    },
    /// The response to [`Ask::Progress`]. Both numbers are 0 if the node isn't receiving a snapshot.
    Progress {
        /// The number of snapshot bytes received so far.
        received: u64,
        /// The size of the snapshot in bytes.
        total: u64,
    },
    /// The response to [`Ask::Members`] and [`Ask::Change`].
    Members(Box<Report>),
    /// The membership change was rejected, either as invalid or because it isn't possible yet. Nothing was proposed.
    Objection(Objection),
    /// The response to [`Ask::Founding`].
    Founding {
        /// The log's initial members.
        members: Box<Members>,
        /// The protocol name that is part of every node's identity, such as `paxos-log/1`.
        protocol: String,
    },
}

/// A request from the application to the service running on the same node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Request {
    /// A client's request. The service emits one [`Output::Answer`] with the same token, either immediately or later.
    /// [`Ask::Transfer`] has no response, and other requests may go unanswered if the node stops.
    Client {
        /// Identifies the request. It must be unique among the pending requests.
        token: u64,
        /// The request.
        ask: Ask,
    },
    /// Tries to make this node the leader.
    Campaign,
    /// Transfers leadership: this node steps down so that the given node can campaign.
    Transfer(NodeId),
    /// Takes a snapshot soon, so that the log can be compacted. A store without a log ignores this request.
    Snapshot,
    /// Reports that this node's state may have diverged. Until [`Resume`](Self::Resume), the node-local part is treated
    /// like a follower's, so none of its decisions reach the log. A store without a log ignores this request.
    Suspend,
    /// Ends the effect of [`Suspend`](Self::Suspend).
    Resume,
    /// Passes on an encoded `Survey`, a report on the program versions that the members run. There is no response. A
    /// store without a log ignores this request.
    Survey(Bytes),
}

/// A response or notification from the service to the application running on the same node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output {
    /// The response to a client's request.
    Answer {
        /// The token of the corresponding request.
        token: u64,
        /// The response.
        reply: Reply,
    },
    /// An entry was chosen and has been applied.
    Applied {
        /// The entry's slot.
        slot: Slot,
        /// The chosen entry.
        entry: Entry<Batch>,
    },
    /// The state was replaced by a snapshot that covers all slots below `upto`.
    Restored {
        /// The first slot that the snapshot doesn't cover.
        upto: Slot,
    },
    /// This node accepts commands, either because it is the leader or because the log is leaderless.
    Leads {
        /// The ballot in which this node leads.
        ballot: Ballot,
    },
    /// This node is a follower and doesn't accept commands.
    Follows {
        /// The leader, as far as this node knows.
        leader: Option<NodeId>,
    },
}

impl Request {
    /// Creates a client request that is identified by `token`.
    #[must_use]
    pub const fn client(token: u64, ask: Ask) -> Self {
        Self::Client { token, ask }
    }
}

impl Output {
    /// Returns the token and the response if this output is a response to a client.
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
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::NotLeader(leader) => Self::NotLeader { leader },
            Refusal::Busy => Self::Busy,
        }
    }
}

/// The reserved token for requests that come from this node itself rather than from a client.
pub(crate) const INTERNAL_TOKEN: u64 = u64::MAX;
