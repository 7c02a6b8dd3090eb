//! Decides which node a client tries next while it looks for the leader.
//!
//! A partitioned node can keep pointing to a dead leader. If the client only followed such hints, and moved on to the
//! next node after a failure, it could bounce between those two nodes forever. Instead, it searches in rounds, and
//! every round visits every node.

use paxos_process::{NodeId, NodeSet};

/// One client's search for the leader.
#[derive(Clone, Copy, Debug)]
pub struct LeaderSearch {
    next: NodeId,
    /// The nodes that have failed in this round.
    failed: NodeSet,
}

impl LeaderSearch {
    /// Creates a search that starts at `node`.
    pub const fn starting_at(node: NodeId) -> Self {
        Self { next: node, failed: NodeSet::EMPTY }
    }

    /// The node to send the next request to.
    pub const fn next_node(&self) -> NodeId {
        self.next
    }

    /// Records that a leader has responded, which ends the round.
    pub const fn on_success(&mut self) {
        self.failed = NodeSet::EMPTY;
    }

    /// Records that `node` didn't respond as the leader, and picks the next node. `hint` is the leader that it pointed
    /// to, if any, and `nodes` are all the nodes that the client knows.
    pub fn on_failure(&mut self, node: NodeId, hint: Option<NodeId>, nodes: NodeSet) {
        if node != self.next {
            return; // another request of the same client has already moved the search on
        }

        let is_first_failure = self.failed.insert(node);
        // Start a new round once every node has failed.
        if nodes.is_subset(self.failed) {
            self.failed = NodeSet::EMPTY;
        }

        // Follow a node's hint only once per round. Otherwise, take the next untried node in order of ID, wrapping
        // around at the end.
        let untried = nodes.difference(self.failed);
        let next_in_order = untried.iter().find(|next| *next > node).or(untried.iter().next());
        let usable_hint = hint.filter(|leader| is_first_failure && nodes.contains(*leader));
        self.next = usable_hint.or(next_in_order).unwrap_or(node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_tries_every_node_whatever_the_hints() {
        let nodes = NodeSet::first(4);
        // Each base-5 digit of `hints` is one node's hint. The client doesn't know n0.
        for hints in 0..5_u32.pow(4) {
            let mut search = LeaderSearch::starting_at(NodeId(1));
            let mut visited = NodeSet::EMPTY;
            for _ in 0..2 * nodes.len() {
                let node = search.next_node();
                visited.insert(node);
                let hint = NodeId((hints / 5_u32.pow(u32::from(node.0) - 1) % 5) as u8);
                search.on_failure(node, Some(hint), nodes);
            }

            assert_eq!(visited, nodes, "{hints}");
        }
    }

    #[test]
    fn a_hint_can_lead_back_to_a_node_that_has_since_been_elected() {
        let mut search = LeaderSearch::starting_at(NodeId(1));
        search.on_failure(NodeId(1), None, NodeSet::first(3));
        search.on_failure(NodeId(2), Some(NodeId(1)), NodeSet::first(3));
        assert_eq!(search.next_node(), NodeId(1));
    }
}
