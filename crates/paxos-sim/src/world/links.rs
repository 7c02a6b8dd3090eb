//! Network partitions, which are modelled by cutting links in one or both directions.
//!
//! Cut links add no new behaviour, because every run that uses them is also possible with delayed and lost messages
//! alone. They only make such runs easier to produce: one line of a script replaces many, and a simulation reaches
//! interesting states more often than it would by dropping messages one at a time.
//!
//! Messages sent on a cut link are lost immediately, just as they would be with a broken TCP connection. Messages that
//! were already in flight stay there until they are dropped, or delivered after the link heals.

use std::hash::Hash;

use paxos_messages::Observed;
use paxos_process::NodeId;

use super::World;
use crate::{Choice, ChoiceOf, Happening, Packet, Watch, bounds::BoundsOf};

impl<P: Observed + Clone + Hash> World<P> {
    /// Returns the cut links as `(sender, receiver)` pairs.
    #[must_use]
    pub fn cut_links(&self) -> Vec<(NodeId, NodeId)> {
        self.nodes.iter().flat_map(|node| node.unreachable_from.iter().map(move |from| (from, node.id))).collect()
    }

    /// Cuts and heals links so that each link works exactly if `is_connected(from, to)` returns true.
    pub fn set_links(&mut self, is_connected: impl Fn(NodeId, NodeId) -> bool) {
        let members = self.setting.quorums.members();
        for (from, to) in members.iter().flat_map(|from| members.iter().map(move |to| (from, to))) {
            let choice = if is_connected(from, to) { Choice::Heal(from, to) } else { Choice::Cut(from, to) };
            // A link that is already in the desired state rejects the choice, and so does a node's link to itself.
            _ = self.try_apply(&choice, &mut ());
        }
    }

    pub(crate) fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.nodes.iter().any(|node| node.id == to && node.unreachable_from.contains(from))
    }

    /// Whether `packet` can be delivered now, which requires a running receiver and a working link.
    pub(crate) fn can_deliver(&self, packet: &Packet<P::Message>) -> bool {
        self.nodes.iter().any(|node| node.id == packet.to && node.is_up && !node.unreachable_from.contains(packet.from))
    }

    /// Returns the reason why `choice` can't cut or heal the link between `from` and `to`, if there is one.
    pub(super) fn link_obstacle(&self, choice: &ChoiceOf<P>, from: NodeId, to: NodeId) -> Option<String> {
        let members = self.setting.quorums.members();
        if let Some(unknown_node) = [from, to].into_iter().find(|id| !members.contains(*id)) {
            return Some(format!("there is no node {unknown_node}"));
        }

        match (choice, self.is_cut(from, to)) {
            _ if from == to => Some(format!("{from} has no link to itself")),
            (Choice::Cut(..), true) => Some(format!("the link {from} → {to} is already cut")),
            (Choice::Heal(..), false) => Some(format!("the link {from} → {to} is not cut")),
            _ => None,
        }
    }

    /// Cuts the link from `from` to `to`. The cut is stored at the receiver.
    pub(super) fn cut_link(&mut self, from: NodeId, to: NodeId, watch: &mut dyn Watch<P>) {
        self.spent.cuts = self.spent.cuts.saturating_add(1);
        self.node_mut(self.expect_position(to)).unreachable_from.insert(from);
        watch.see(Happening::Cut(from, to));
    }

    pub(super) fn heal_link(&mut self, from: NodeId, to: NodeId, watch: &mut dyn Watch<P>) {
        let node = self.node_mut(self.expect_position(to));
        node.unreachable_from = node.unreachable_from.without(from);
        watch.see(Happening::Healed(from, to));
    }

    /// Appends a choice for each link that may be cut or healed next within `bounds`.
    pub(super) fn append_link_choices(&self, bounds: &BoundsOf<P>, choices: &mut Vec<ChoiceOf<P>>) {
        // Healing is offered only once this run has cut a link, so links that were cut before a search started stay cut
        // until then.
        if self.spent.cuts > 0 {
            choices.extend(self.cut_links().into_iter().map(|(from, to)| Choice::Heal(from, to)));
        }

        if self.spent.cuts >= bounds.cuts {
            return;
        }

        for from in self.setting.quorums.members() {
            let peers = self.setting.quorums.members().without(from);
            let connected_peers = peers.iter().filter(|to| !self.is_cut(from, *to));
            choices.extend(connected_peers.map(|to| Choice::Cut(from, to)));
        }
    }
}
