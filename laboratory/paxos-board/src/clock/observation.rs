//! The input that the timeline receives after each script command: what the command did, and the resulting state of the
//! cluster.

use paxos_messages::Ballot;
use paxos_process::{NodeId, NodeSet};

use crate::{Moved, Timing, application::ClientState, connectivity::Connectivity};

/// A script command, its effects, and the state of the cluster afterwards.
pub(crate) struct Observation<'a> {
    pub(crate) time: u32,
    /// The command's position in the script, counting from 1.
    pub(crate) position: usize,
    pub(crate) timing: Timing,
    pub(crate) command: &'a str,
    pub(crate) effects: &'a [String],
    /// The sentences in which the narrator (see `narrator.rs`) explains what the command caused.
    pub(crate) reasons: &'a [String],
    /// The messages that the command delivered or dropped.
    pub(crate) moved_messages: &'a [Moved],
    /// The ballots for which a node requested promises during this command, each with that node.
    pub(crate) opened_ballots: Vec<(NodeId, String)>,
    /// The protocol's word for a ballot.
    pub(crate) ballot_noun: &'static str,
    pub(crate) is_leader_based: bool,
    /// Whether simulated clients send commands to the cluster.
    pub(crate) has_client: bool,
    /// Whether all the protocol's rules are known to be correct.
    pub(crate) is_correct: bool,
    /// The nodes that are missing more chosen slots than a follower normally does.
    pub(crate) lagging_nodes: NodeSet,
    /// Whether a leader keeps doubling its retransmission timeout for a node that it can't reach. Raft does so without
    /// receipts, and may then wait for 64 heartbeats after the network has healed.
    pub(crate) backs_off_while_unreachable: bool,
    pub(crate) state: ClusterState,
}

/// The network, leaders and clients at one point in a run.
#[derive(Clone, Default)]
pub(crate) struct ClusterState {
    pub(crate) connectivity: Connectivity,
    /// The running nodes that have won an election, lowest ballot first. Some may not know yet that they have been
    /// replaced.
    pub(crate) leaders: Vec<Leader>,
    pub(crate) clients: Vec<ClientState>,
}

/// A node that has won an election.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Leader {
    pub(crate) node: NodeId,
    pub(crate) ballot: Ballot,
    /// The ballot as it appears in the protocol's messages.
    pub(crate) ballot_text: String,
    /// Whether the leader has finished taking over the log, and so accepts requests from clients.
    pub(crate) is_serving: bool,
}

impl ClusterState {
    /// Returns the leaders that are serving clients, lowest ballot first.
    pub(super) fn serving_leaders(&self) -> impl DoubleEndedIterator<Item = &Leader> {
        self.leaders.iter().filter(|leader| leader.is_serving)
    }

    /// Returns the serving leader with the highest ballot on `side`.
    pub(crate) fn leader_of(&self, side: NodeSet) -> Option<NodeId> {
        self.serving_leaders().map(|leader| leader.node).rfind(|node| side.contains(*node))
    }

    /// Whether the node called `name` is a leader, even if it is still taking over.
    pub(super) fn is_leader(&self, name: &str) -> bool {
        self.leaders.iter().any(|leader| leader.node.to_string() == name)
    }
}
