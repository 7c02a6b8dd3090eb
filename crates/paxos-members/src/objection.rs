//! The reasons for rejecting a membership change, and their error messages.
//!
//! A few of them are detected by the *driver*, the code that runs a node's network and disk.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::fmt;

use paxos_process::{NodeId, NodeSet};

/// The reason why a membership change was rejected, either permanently or for the time being.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Objection {
    /// The protocol is leaderless, or the replica was created with a fixed membership.
    Fixed,
    /// The change doesn't carry the next number, because the membership has changed since it was planned.
    Outdated,
    /// The previous change hasn't been settled yet, so its old voters are still needed.
    InProgress,
    /// This ID belonged to a node that has been removed.
    Used(NodeId),
    /// The change specifies a different window (α, the number of slots after which a change takes effect) from the
    /// log's, which is given here.
    Window(u64),
    /// This node isn't a member and never has been.
    Unknown(NodeId),
    /// The request conflicts with this member, which already has this address.
    Address(NodeId, String),
    /// This string isn't a valid address.
    InvalidAddress(String),
    /// The change would remove this node, which is the last voter.
    LastVoter(NodeId),
    /// The quorum system doesn't fit the new voters. The string gives the reason.
    Quorums(String),
    /// This node would become a voter, but it hasn't caught up yet.
    Behind(NodeId),
    /// The new voters would have no quorum without these nodes, which aren't replying to the leader or are far behind.
    NoQuorum(NodeSet),
    /// The leader can't confirm that these nodes run a version that supports membership changes. No supported release
    /// sends this, but removing it would change the encoding of the later variants.
    Version(NodeSet),
    /// The old voters can choose values, but they can't elect a leader without these nodes, which aren't replying.
    NoElection(NodeSet),
    /// One member can't connect to another. The driver detects this.
    Unreachable {
        /// The node that tried to connect.
        from: NodeId,
        /// The node that couldn't be reached.
        to: NodeId,
        /// The address that the change gives for `to`.
        address: String,
        /// What went wrong when connecting to that address.
        why: String,
        /// A different address at which `to` does respond, if one is known.
        found: Option<String>,
    },
    /// `new` was meant to replace `old`, but another change has already removed `old`.
    Replaced {
        /// The node that was meant to leave.
        old: NodeId,
        /// The node that was meant to take its place.
        new: NodeId,
    },
    /// Every ID belongs to a current or former member.
    NoIdLeft,
    /// After the change, none of the addresses in this node's options would match the log, so the node would conclude
    /// that it is a copy of the real member. It must first be restarted with the address given here. The driver detects
    /// this.
    NotStartedAt(NodeId, String),
    /// This node was meant to stay a learner, but it is a voter or was added by another request to become one.
    Votes(NodeId),
}

impl Objection {
    /// Whether the rejection may be temporary. It can then go away without any action by the operator, so the request
    /// is worth retrying for a while.
    #[must_use]
    pub const fn is_transient(&self) -> bool {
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

// Logs and other error messages quote these messages, so each must be a single line.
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
            Self::Quorums(reason) => write!(f, "the quorum system would not fit the voters ({reason})"),
            Self::Behind(node) => {
                write!(f, "{node} has not caught up. Check that it is running, and give it more time")
            }
            Self::NoQuorum(nodes) => write!(
                f,
                "the cluster would have no quorum afterwards without {} (not responding or far behind). First start \
                 or replace any node that is down, and wait for any that is catching up",
                format_nodes(*nodes)
            ),
            Self::NoElection(nodes) => write!(
                f,
                "the change requires an election, and with these quorums no leader can be elected without {}. Start \
                 these nodes first",
                format_nodes(*nodes)
            ),
            Self::Unreachable { from, to, address, why: reason, found: working_address } => {
                write!(f, "{from} cannot reach {to} at {address}: {reason}. ")?;
                match working_address {
                    Some(working_address) => write!(
                        f,
                        "{to} responds at {working_address}, so run `paxos members move {}={working_address}`",
                        to.0
                    ),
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
                format_nodes(*nodes)
            ),
        }
    }
}

/// Formats `nodes` as a list such as `n1, n2 and n3`.
fn format_nodes(nodes: NodeSet) -> String {
    let names: Vec<_> = nodes.iter().map(|node| node.to_string()).collect();
    match &names[..] {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        names => names.concat(),
    }
}

impl core::error::Error for Objection {}
