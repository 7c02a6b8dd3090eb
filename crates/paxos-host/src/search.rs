//! Decides which node a client asks next when it looks for the leader.
//!
//! A node that is cut off can keep naming a dead leader. If the client only followed hints and took the next node after
//! a failure, it could go back and forth between these two. So it searches in rounds, and each round reaches every
//! node.

use paxos_process::{NodeId, NodeSet};

/// The search of one client.
#[derive(Clone, Copy, Debug)]
pub struct Search {
    next: NodeId,
    /// The nodes that have failed in this round.
    tried: NodeSet,
}

impl Search {
    /// A search that begins at this node.
    pub const fn at(node: NodeId) -> Self {
        Self { next: node, tried: NodeSet::EMPTY }
    }

    /// The node that gets the next request.
    pub const fn node(&self) -> NodeId {
        self.next
    }

    /// A leader has answered.
    pub const fn on_success(&mut self) {
        self.tried = NodeSet::EMPTY;
    }

    /// `node` has not answered as the leader, but may have named one. `nodes` are all that the client knows.
    pub fn on_failure(&mut self, node: NodeId, hint: Option<NodeId>, nodes: NodeSet) {
        if node != self.next {
            return; // another caller of this client has already moved on
        }
        let is_first_time = self.tried.insert(node);
        if nodes.is_subset(self.tried) {
            self.tried = NodeSet::EMPTY;
        }
        let untried = nodes.difference(self.tried);
        let in_order = untried.iter().find(|next| node < *next).or(untried.iter().next());
        self.next = hint.filter(|leader| is_first_time && nodes.contains(*leader)).or(in_order).unwrap_or(node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_hints_keep_a_client_from_any_node() {
        let nodes = NodeSet::first(4);
        // Each digit in base 5 is the hint of one node. The client does not know n0.
        for hints in 0..5_u32.pow(4) {
            let mut search = Search::at(NodeId(1));
            let mut asked = NodeSet::EMPTY;
            for _ in 0..2 * nodes.len() {
                let node = search.node();
                asked.insert(node);
                search.on_failure(node, Some(NodeId((hints / 5_u32.pow(u32::from(node.0) - 1) % 5) as u8)), nodes);
            }
            assert_eq!(asked, nodes, "{hints}");
        }
    }

    #[test]
    fn a_hint_can_lead_back_to_a_node_that_was_elected_since() {
        let mut search = Search::at(NodeId(1));
        search.on_failure(NodeId(1), None, NodeSet::first(3));
        search.on_failure(NodeId(2), Some(NodeId(1)), NodeSet::first(3));
        assert_eq!(search.node(), NodeId(1));
    }
}
