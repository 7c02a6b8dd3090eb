//! Works out which nodes can reach each other and which of them form a quorum. The page uses this global view to
//! explain a run, but the nodes themselves never see it.

use std::collections::BTreeSet;

use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};

use crate::{Side, phrases::node_names};

/// A one-way network link, as `(sender, receiver)`.
pub(crate) type Link = (NodeId, NodeId);

/// Which nodes are running, which links are cut, and what counts as a quorum.
#[derive(Clone, Default)]
pub(crate) struct Connectivity {
    pub(crate) nodes: NodeSet,
    pub(crate) running: NodeSet,
    /// The nodes that have lost their disks. They don't count towards a quorum until they have recovered.
    pub(crate) lost_disks: NodeSet,
    pub(crate) cut_links: BTreeSet<Link>,
    /// The current quorums, or `None` if the acceptors are unknown or changing. In that case, the board never claims
    /// that a quorum is missing.
    pub(crate) quorums: Option<Quorums>,
}

impl Connectivity {
    /// Returns the sides of the network partition, ordered by their first nodes. No message can pass between two sides.
    /// A network that isn't partitioned has a single side.
    pub(crate) fn sides(&self) -> Vec<NodeSet> {
        let mut sides: Vec<NodeSet> = Vec::new();
        // Add the nodes one at a time. Each node merges all the sides that it has a working link with.
        for node in self.nodes {
            let is_linked =
                |side: &NodeSet| side.iter().any(|other| self.link_works(node, other) || self.link_works(other, node));
            let merged_side = sides.iter().copied().filter(is_linked).fold(NodeSet::only(node), NodeSet::union);
            sides.retain(|side| !side.is_subset(merged_side));
            sides.push(merged_side);
        }

        sides.sort_by_key(|side| side.iter().next());
        sides
    }

    /// Returns the running nodes that can both receive messages from `node` and reply to it, including `node` itself.
    /// The set is empty if `node` is down.
    pub(crate) fn reachable_from(&self, node: NodeId) -> NodeSet {
        if !self.running.contains(node) {
            return NodeSet::EMPTY;
        }
        self.running.iter().filter(|&peer| self.link_works(node, peer) && self.link_works(peer, node)).collect()
    }

    /// Whether `node` can collect enough votes to get its proposals chosen (phase 2).
    pub(crate) fn can_choose(&self, node: NodeId) -> bool {
        self.quorums.is_none_or(|quorums| quorums.is_phase2(self.reachable_from(node).difference(self.lost_disks)))
    }

    /// Whether `node` is a voter that can collect both the promises and the votes for a new ballot.
    pub(crate) fn can_win(&self, node: NodeId) -> bool {
        self.voters().contains(node) && self.is_quorum(self.reachable_from(node))
    }

    /// Returns the nodes that can win a new ballot.
    pub(crate) fn candidates(&self) -> NodeSet {
        self.running.iter().filter(|node| self.can_win(*node)).collect()
    }

    /// Whether `nodes` form a quorum in both phases, not counting those that have lost their disks.
    pub(crate) fn is_quorum(&self, nodes: NodeSet) -> bool {
        let nodes = nodes.difference(self.lost_disks);
        self.quorums.is_none_or(|quorums| quorums.is_phase1(nodes) && quorums.is_phase2(nodes))
    }

    pub(crate) fn voters(&self) -> NodeSet {
        self.quorums.map_or(self.nodes, |quorums| quorums.members())
    }

    /// Returns the word that the page uses for a quorum of this cluster.
    pub(crate) fn quorum_noun(&self) -> &'static str {
        if self.quorums.is_some_and(|quorums| quorums.rule() == Rule::Majority) { "majority" } else { "quorum" }
    }

    /// Describes how many of `nodes` count towards a quorum, such as `2 of 5 nodes`.
    pub(crate) fn describe_count(&self, nodes: NodeSet) -> String {
        let voters = self.voters();
        let noun = if voters == self.nodes { "nodes" } else { "voters" };
        format!("{} of {} {noun}", nodes.intersection(voters).difference(self.lost_disks).len(), voters.len())
    }

    /// Describes one side of a partition for the page. With flexible quorums, a side that already has a leader may keep
    /// choosing values even though it couldn't elect a new one.
    pub(crate) fn side_view(&self, nodes: NodeSet, leader: Option<NodeId>) -> Side {
        let working_nodes = nodes.intersection(self.running).difference(self.lost_disks);
        let has_working_leader = leader.is_some_and(|leader| self.can_choose(leader));

        let verdict = self.quorums.map(|quorums| {
            let has_phase1_quorum = quorums.is_phase1(working_nodes);
            let has_phase2_quorum = quorums.is_phase2(working_nodes);
            match (has_phase1_quorum, has_phase2_quorum) {
                (true, true) => format!("a {}", self.quorum_noun()),
                (true, false) => "too few to choose".to_owned(),
                (false, true) if has_working_leader => "enough to choose".to_owned(),
                (false, true) => "too few to elect".to_owned(),
                (false, false) => format!("no {}", self.quorum_noun()),
            }
        });

        let qualifier = if working_nodes == nodes { "" } else { " working" };
        Side {
            nodes: node_names(nodes),
            count: self.describe_count(working_nodes) + qualifier,
            has_quorum: self.quorums.is_some() && (has_working_leader || self.is_quorum(working_nodes)),
            verdict,
        }
    }

    /// Whether any node is down or any link is cut.
    pub(crate) fn has_faults(&self) -> bool {
        self.running != self.nodes || !self.cut_links.is_empty()
    }

    pub(crate) fn link_works(&self, from: NodeId, to: NodeId) -> bool {
        !self.cut_links.contains(&(from, to))
    }
}
