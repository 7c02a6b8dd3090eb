//! The nodes whose messages a learner handles.

use core::hash::{Hash, Hasher};

use paxos_process::{NodeId, NodeSet, Value};

use super::Learner;

/// The proposers and learners of the log that need not be acceptors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Peers(NodeSet);

impl Peers {
    pub(super) const NONE: Self = Self(NodeSet::EMPTY);
}

impl<V: Value> Learner<V> {
    /// Handles the messages of `peers` too, although they are no acceptors. This learner then follows them when they lead, and
    /// exchanges chosen values with them. Only the votes of acceptors count.
    ///
    /// Name all nodes with a proposer or a learner. This includes the node of this learner, if it has a proposer.
    #[must_use]
    pub const fn with_peers(mut self, peers: NodeSet) -> Self {
        self.peers = Peers(self.peers.0.union(peers));
        self
    }

    /// Whether `step` handles the messages of `node`.
    pub(super) const fn listens_to(&self, node: NodeId) -> bool {
        self.quorums.members().contains(node) || self.peers.0.contains(node)
    }
}

/// Adds nothing, because the peers never change, and saved searches contain hashes of learners.
impl Hash for Peers {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
