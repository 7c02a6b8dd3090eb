//! Which nodes can reach each other, and which of them are enough for a quorum. No node knows these facts.

use std::collections::BTreeSet;

use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};

use crate::{Side, words::names};

/// A link in one direction: its sender and its receiver.
pub(crate) type Link = (NodeId, NodeId);

/// The nodes that run, and the links that are cut.
#[derive(Clone, Default)]
pub(crate) struct Reach {
    pub(crate) nodes: NodeSet,
    pub(crate) running: NodeSet,
    pub(crate) cut: BTreeSet<Link>,
    /// `None` if the board does not know the acceptors. Then it never claims that a quorum is missing.
    pub(crate) quorums: Option<Quorums>,
}

impl Reach {
    /// The groups of nodes between which no message passes, ordered by their first nodes. A whole network is one side.
    pub(crate) fn sides(&self) -> Vec<NodeSet> {
        let mut sides: Vec<NodeSet> = Vec::new();
        for node in self.nodes {
            let is_linked = |side: &NodeSet| side.iter().any(|it| self.works(node, it) || self.works(it, node));
            let joined = sides.iter().copied().filter(is_linked).fold(NodeSet::only(node), NodeSet::union);
            sides.retain(|side| !side.is_subset(joined));
            sides.push(joined);
        }
        sides.sort_by_key(|side| side.iter().next());
        sides
    }

    /// The running nodes that get the messages of `node` and can answer them, with `node` itself.
    pub(crate) fn answering(&self, node: NodeId) -> NodeSet {
        let answers = |other: &NodeId| self.works(node, *other) && self.works(*other, node);
        self.running.iter().filter(|_| self.running.contains(node)).filter(answers).collect()
    }

    /// Whether enough nodes can vote for the proposals of `node`.
    pub(crate) fn can_choose(&self, node: NodeId) -> bool {
        self.quorums.is_none_or(|quorums| quorums.is_phase2(self.answering(node)))
    }

    /// Whether `node` can get both the promises and the votes for a new ballot.
    pub(crate) fn can_win(&self, node: NodeId) -> bool {
        self.voters().contains(node) && self.is_quorum(self.answering(node))
    }

    /// The nodes that can win a new ballot.
    pub(crate) fn candidates(&self) -> NodeSet {
        self.running.iter().filter(|node| self.can_win(*node)).collect()
    }

    /// Whether these nodes are enough for both phases.
    pub(crate) fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.quorums.is_none_or(|quorums| quorums.is_phase1(nodes) && quorums.is_phase2(nodes))
    }

    pub(crate) fn voters(&self) -> NodeSet {
        self.quorums.map_or(self.nodes, |quorums| quorums.members())
    }

    /// What a student calls a quorum of this cluster.
    pub(crate) fn quorum(&self) -> &'static str {
        if self.quorums.is_some_and(|quorums| quorums.rule() == Rule::Majority) { "majority" } else { "quorum" }
    }

    /// How many of `nodes` count, such as `2 of 5 nodes`.
    pub(crate) fn count(&self, nodes: NodeSet) -> String {
        let voters = self.voters();
        let what = if voters == self.nodes { "nodes" } else { "voters" };
        format!("{} of {} {what}", nodes.intersection(voters).len(), voters.len())
    }

    /// What the page shows of a side.
    pub(crate) fn side(&self, nodes: NodeSet) -> Side {
        let running = nodes.intersection(self.running);
        let verdict = self.quorums.map(|quorums| match (quorums.is_phase1(running), quorums.is_phase2(running)) {
            (true, true) => format!("a {}", self.quorum()),
            (true, false) => "can elect, but not choose".to_owned(),
            (false, true) => "can choose, but not elect".to_owned(),
            (false, false) => format!("no {}", self.quorum()),
        });
        Side {
            nodes: names(nodes),
            count: self.count(running) + if running == nodes { "" } else { " up" },
            has_quorum: self.quorums.is_some() && self.is_quorum(running),
            verdict,
        }
    }

    pub(crate) fn works(&self, from: NodeId, to: NodeId) -> bool {
        !self.cut.contains(&(from, to))
    }
}
