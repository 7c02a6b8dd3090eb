//! How long a client waits for one node.
//!
//! A short limit lets the client leave a dead node soon, but it would end every attempt in a slow cluster. So the
//! limits grow when they were too short, and a quick answer resets them. Connecting has its own limit, because a node
//! with a slow quorum still connects quickly, and a dead one does not.

use std::{collections::BTreeMap, time::Duration};

use paxos_process::{NodeId, NodeSet};

/// The time limits for each node.
pub(super) struct Patience {
    usual: Duration,
    /// The limits for connecting that have grown.
    connecting: BTreeMap<NodeId, Duration>,
    /// The nodes that get the longest time for an answer.
    slow: NodeSet,
}

impl Patience {
    pub(super) const fn new(usual: Duration) -> Self {
        Self { usual, connecting: BTreeMap::new(), slow: NodeSet::EMPTY }
    }

    pub(super) fn to_connect(&self, node: NodeId) -> Duration {
        self.connecting.get(&node).copied().unwrap_or(self.usual)
    }

    pub(super) const fn to_answer(&self, node: NodeId) -> Duration {
        if self.slow.contains(node) { self.longest() } else { self.usual }
    }

    pub(super) const fn longest(&self) -> Duration {
        self.usual.saturating_mul(5)
    }

    /// `node` has not connected within `limit`.
    pub(super) fn missed_connection(&mut self, node: NodeId, limit: Duration) {
        self.connecting.insert(node, limit.saturating_mul(3).min(self.longest()));
        self.slow.insert(node);
    }

    /// `nodes` need more time for an answer.
    pub(super) const fn missed_answer(&mut self, nodes: NodeSet) {
        self.slow = self.slow.union(nodes);
    }

    /// An attempt has given a final reply after this time.
    pub(super) fn answered(&mut self, time: Duration) {
        if time < self.usual / 2 {
            *self = Self::new(self.usual);
        }
    }
}
