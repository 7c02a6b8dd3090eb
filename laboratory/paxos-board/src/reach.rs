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
    /// The nodes that have lost their disk. They are no part of a quorum until they have recovered.
    pub(crate) lost_disks: NodeSet,
    pub(crate) cut: BTreeSet<Link>,
    /// `None` if the board does not know the acceptors, or while they change. Then it never claims that a quorum is
    /// missing.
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

    /// Whether `node` can get enough votes back for its proposals.
    pub(crate) fn can_choose(&self, node: NodeId) -> bool {
        self.quorums.is_none_or(|quorums| quorums.is_phase2(self.answering(node).difference(self.lost_disks)))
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
        let nodes = nodes.difference(self.lost_disks);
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
        format!("{} of {} {what}", nodes.intersection(voters).difference(self.lost_disks).len(), voters.len())
    }

    /// What the page shows of a side. With flexible quorums, a side with a leader may go on although it could not elect
    /// one.
    pub(crate) fn side(&self, nodes: NodeSet, leader: Option<NodeId>) -> Side {
        let able = nodes.intersection(self.running).difference(self.lost_disks);
        let goes_on = leader.is_some_and(|leader| self.can_choose(leader));
        let verdict = self.quorums.map(|quorums| match (quorums.is_phase1(able), quorums.is_phase2(able)) {
            (true, true) => format!("a {}", self.quorum()),
            (true, false) => "too few to choose".to_owned(),
            (false, true) if goes_on => "enough to choose".to_owned(),
            (false, true) => "too few to elect".to_owned(),
            (false, false) => format!("no {}", self.quorum()),
        });
        Side {
            nodes: names(nodes),
            count: self.count(able) + if able == nodes { "" } else { " working" },
            has_quorum: self.quorums.is_some() && (goes_on || self.is_quorum(able)),
            verdict,
        }
    }

    /// Whether any node is down, or any link is cut.
    pub(crate) fn has_faults(&self) -> bool {
        self.running != self.nodes || !self.cut.is_empty()
    }

    pub(crate) fn works(&self, from: NodeId, to: NodeId) -> bool {
        !self.cut.contains(&(from, to))
    }
}
