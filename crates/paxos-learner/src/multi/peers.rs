//! The nodes whose messages a learner handles: the acceptors, plus any *peers* that have only a proposer or a learner.

use paxos_process::{NodeId, NodeSet, Value};

use super::Learner;

/// The log's proposers and learners, which need not be acceptors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Peers(NodeSet);

impl Peers {
    pub(super) const NONE: Self = Self(NodeSet::EMPTY);
}

impl<V: Value> Learner<V> {
    /// Also handles messages from `peers`, even though they aren't acceptors. The learner then follows them when they
    /// lead and exchanges chosen values with them, but still counts only the votes of acceptors.
    ///
    /// List every node that has a proposer or a learner, including this learner's own node if it has a proposer.
    #[must_use]
    pub const fn with_peers(mut self, peers: NodeSet) -> Self {
        self.peers = Peers(self.peers.0.union(peers));
        self
    }

    /// Whether `step` handles messages from `node`.
    pub(super) const fn listens_to(&self, node: NodeId) -> bool {
        self.quorums.members().contains(node) || self.peers.0.contains(node)
    }
}
