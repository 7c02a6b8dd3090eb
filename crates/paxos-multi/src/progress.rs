//! Tracks, on the leader, how much of the log each of the other nodes has learned. The leader uses this to decide which
//! slots all nodes have, and which node to ask for values that it is missing.

use alloc::collections::BTreeMap;

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

/// What a leader knows about the other nodes' logs, based on their messages since its election began.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[doc(hidden)]
pub struct ProgressTracker {
    /// The first unlearned slot that each node has reported.
    learned: BTreeMap<NodeId, Slot>,
    /// The node that was last asked for missing values.
    asked: Option<NodeId>,
    /// This node's progress at the last call to `check_progress`: its first unlearned slot, and how many bytes of a new
    /// snapshot it had received.
    progress: Option<(Slot, u64)>,
}

impl ProgressTracker {
    /// Creates a tracker that has no reports from other nodes yet.
    #[must_use]
    pub const fn new() -> Self {
        Self { learned: BTreeMap::new(), asked: None, progress: None }
    }

    /// Records that `node` has learned all slots below `slot`. A late report with a lower slot has no effect.
    pub fn record(&mut self, node: NodeId, slot: Slot) {
        let highest_reported = self.learned.entry(node).or_insert(slot);
        *highest_reported = slot.max(*highest_reported);
    }

    /// The first slot that `node` has not learned, as far as this leader knows. Returns slot 0 if it hasn't reported
    /// yet.
    #[must_use]
    pub fn learned_by(&self, node: NodeId) -> Slot {
        self.learned.get(&node).copied().unwrap_or(Slot(0))
    }

    /// The slot below which this node and all of `others` have learned everything, as far as this leader knows.
    /// `own_learned` is this node's first unlearned slot.
    #[must_use]
    pub(crate) fn learned_by_all(&self, others: NodeSet, own_learned: Slot) -> Slot {
        others.iter().map(|node| self.learned_by(node)).fold(own_learned, Slot::min)
    }

    /// The nodes that have learned more than this node. `own_learned` is this node's first unlearned slot.
    #[must_use]
    pub fn nodes_ahead(&self, own_learned: Slot) -> NodeSet {
        self.learned.iter().filter(|(_, learned)| **learned > own_learned).map(|(node, _)| *node).collect()
    }

    /// Whether this node has learned any slots or received part of a snapshot since the last call. If not, a new leader
    /// that is still waiting for values steps down. `progress` is its first unlearned slot and the number of snapshot
    /// bytes that it has received.
    ///
    /// Such a leader is waiting for values that other nodes reported as chosen. Those nodes may have stopped since
    /// then, or they may have restarted and forgotten which of their latest votes were for chosen values. Stepping down
    /// lets another leader get the same values chosen again.
    pub fn check_progress(&mut self, progress: (Slot, u64)) -> bool {
        let previous_progress = self.progress.replace(progress);
        previous_progress != Some(progress)
    }

    /// Selects one of `nodes` in round-robin order of ID, starting after the node that was asked last. The result
    /// contains only that node, or is empty if `nodes` is.
    pub fn next_round_robin(&mut self, nodes: NodeSet) -> NodeSet {
        let next = nodes.iter().find(|node| Some(*node) > self.asked);
        self.asked = next.or_else(|| nodes.iter().next());
        self.asked.map_or(NodeSet::EMPTY, NodeSet::only)
    }
}
