//! What the timeline learns from each command.

use paxos_messages::Ballot;
use paxos_process::{NodeId, NodeSet};

use crate::{Moved, Timing, application::Sender, reach::Reach};

/// A command, and the cluster after it.
pub(crate) struct Observation<'a> {
    pub(crate) at: u32,
    pub(crate) step: usize,
    pub(crate) timing: Timing,
    pub(crate) command: &'a str,
    pub(crate) effects: &'a [String],
    pub(crate) reasons: &'a [String],
    pub(crate) moved: &'a [Moved],
    /// The nodes that have sent the first request of a ballot in this command.
    pub(crate) opened: Vec<(NodeId, String)>,
    pub(crate) has_leaders: bool,
    pub(crate) has_client: bool,
    /// Whether all rules are known to be correct.
    pub(crate) is_correct: bool,
    /// The nodes that lack more chosen slots than a follower usually does.
    pub(crate) behind: NodeSet,
    pub(crate) now: Situation,
}

/// The network, the leaders and the clients at one moment.
#[derive(Clone, Default)]
pub(crate) struct Situation {
    pub(crate) reach: Reach,
    /// The running nodes that serve clients, lowest ballot first. Some of them may not know yet that they are replaced.
    pub(crate) leaders: Vec<Leader>,
    pub(crate) senders: Vec<Sender>,
}

/// A node that has won an election.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Leader {
    pub(crate) node: NodeId,
    pub(crate) ballot: Ballot,
    /// The ballot as the messages show it.
    pub(crate) shown: String,
}

impl Situation {
    /// The leader with the highest ballot on this side.
    pub(crate) fn leader_of(&self, side: NodeSet) -> Option<NodeId> {
        self.leaders.iter().map(|leader| leader.node).rfind(|node| side.contains(*node))
    }

    /// Whether the node with this name serves clients.
    pub(super) fn leads(&self, name: &str) -> bool {
        self.leaders.iter().any(|leader| leader.node.to_string() == name)
    }
}
