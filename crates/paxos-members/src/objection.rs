//! The reasons against a change of members.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::fmt;

use paxos_process::{NodeId, NodeSet};

/// Why the members cannot change in the requested way, or not yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Objection {
    /// The protocol has no leader, or the replica was created with fixed members.
    Fixed,
    /// The change does not have the next number, because the members have changed since it was planned.
    Outdated,
    /// The last change is not settled yet.
    InProgress,
    /// This ID has belonged to a node that was removed.
    Used(NodeId),
    /// The change has another α than the log, which has this one.
    Window(u64),
    /// This node is not a member, and has never been one.
    Unknown(NodeId),
    /// This member has this address, which does not fit the request.
    Address(NodeId, String),
    /// The text cannot be the address of a member.
    InvalidAddress(String),
    /// The change would remove this node, which is the last voter.
    LastVoter(NodeId),
    /// The rule for quorums does not fit the new voters, for this reason.
    Quorums(String),
    /// This node would become a voter, but has not caught up.
    Behind(NodeId),
    /// The new voters have no quorum without these nodes, which do not answer the leader or are far behind.
    NoQuorum(NodeSet),
    /// The leader does not know that these nodes run a version that can read changes. The driver finds this out.
    Version(NodeSet),
    /// The old voters can choose values, but cannot elect a leader without these nodes, which do not answer.
    NoElection(NodeSet),
    /// One member does not reach another one. The driver finds this out.
    Unreachable {
        /// The node that calls.
        from: NodeId,
        /// The node that is called.
        to: NodeId,
        /// The address of `to` in the change.
        address: String,
        /// What happens at this address.
        why: String,
        /// Another address, at which `to` answers.
        found: Option<String>,
    },
    /// The node `new` should replace `old`, but another change has removed `old`.
    Replaced {
        /// The node that should leave.
        old: NodeId,
        /// The node that should take its place.
        new: NodeId,
    },
    /// Each ID belongs to a member, or to a removed node.
    NoIdLeft,
    /// The options of this node would have no address of the log any more, so it would take itself for a copy. It must
    /// be started with this address first. The driver finds this out.
    NotStartedAt(NodeId, String),
    /// This node should stay a learner, but it votes, or another call has added it to vote.
    Votes(NodeId),
}

impl Objection {
    /// Whether the objection can end without a step of the operator, so that it is worth asking again for some time.
    #[must_use]
    pub const fn may_pass(&self) -> bool {
        matches!(
            self,
            Self::Outdated
                | Self::InProgress
                | Self::Behind(_)
                | Self::NoQuorum(_)
                | Self::Version(_)
                | Self::NoElection(_)
                | Self::Unreachable { .. }
        )
    }
}

// Logs and other errors quote these texts, so each stays on one line.
impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fixed => f.write_str("membership changes require a leader-based log (Multi-Paxos or Raft)"),
            Self::Outdated => f.write_str("the membership has changed in the meantime. Try again"),
            Self::InProgress => {
                f.write_str("the previous membership change is still in progress. Wait for it to finish")
            }
            Self::Used(node) => write!(f, "{node} was removed, and IDs are never reused. Choose a new ID"),
            Self::Window(window) => write!(f, "the change must specify the same window as the log, which is {window}"),
            Self::Unknown(node) => write!(f, "{node} is not a member. Check its ID"),
            Self::Address(node, address) => {
                write!(f, "{node} is already a member at {address}, and a new node needs its own ID and address")
            }
            Self::InvalidAddress(text) => {
                write!(f, "invalid address {text:?}: expected the HOST:PORT at which other nodes can reach the node")
            }
            Self::LastVoter(node) => write!(f, "{node} is the last voter. Add another one first"),
            Self::Quorums(why) => write!(f, "the quorum system would not fit the voters ({why})"),
            Self::Behind(node) => {
                write!(f, "{node} has not caught up. Check that it is running, and give it more time")
            }
            Self::NoQuorum(nodes) => write!(
                f,
                "the cluster would have no quorum afterwards without {} (not responding or far behind). First start \
                 or replace any node that is down, and wait for any that is catching up",
                list(*nodes)
            ),
            Self::NoElection(nodes) => write!(
                f,
                "the change requires an election, and with these quorums no leader can be elected without {}. Start \
                 these nodes first",
                list(*nodes)
            ),
            Self::Unreachable { from, to, address, why, found } => {
                write!(f, "{from} cannot reach {to} at {address}: {why}. ")?;
                match found {
                    Some(found) => write!(f, "{to} responds at {found}, so run `paxos members move {}={found}`", to.0),
                    None => write!(
                        f,
                        "Check their logs and the network between them. If {to} has a different address, run `paxos \
                         members move {}=HOST:PORT`",
                        to.0
                    ),
                }
            }
            Self::Replaced { old, new } => {
                write!(f, "another change has already replaced or removed {old}, so {new} would be an additional voter")
            }
            Self::NotStartedAt(node, address) => write!(
                f,
                "after this change, {node} would have only outdated addresses in its options, so first restart it with \
                 {}={address} in its --peers. If it must listen on a different address, add --listen",
                node.0
            ),
            Self::Votes(node) => {
                write!(f, "{node} is a voter or was added to become one, and a learner needs its own ID and address")
            }
            Self::NoIdLeft => write!(
                f,
                "all {} node IDs are used up, because IDs are never reused. To get them back, move to a new cluster: \
                 stop the clients, run `paxos backup store.backup`, and then run `paxos restore store.backup --cluster \
                 restored`",
                NodeId::LIMIT
            ),
            Self::Version(nodes) => write!(
                f,
                "{} may be running a version that doesn't support membership changes. Upgrade and start these nodes \
                 first",
                list(*nodes)
            ),
        }
    }
}

/// A text such as `n1, n2 and n3`.
fn list(nodes: NodeSet) -> String {
    match &nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>()[..] {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        names => names.concat(),
    }
}

impl core::error::Error for Objection {}
