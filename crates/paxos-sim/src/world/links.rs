//! Links that are cut. A partition can cut links in both directions, or in one direction only.
//!
//! Every run with cut links is also possible with late and lost messages alone. Cut links only make it easier to choose
//! a run. In a script, one line replaces many lines. A simulation reaches interesting runs more often than if it lost
//! messages one by one.
//!
//! Messages that are sent on a cut link are lost at once, as TCP would lose them with the connection. Messages that
//! were already in flight wait. They can arrive when the link works again, or be dropped.

use std::hash::Hash;

use paxos_messages::Observed;
use paxos_process::NodeId;

use super::World;
use crate::{Choice, ChoiceOf, Happening, Packet, Watch, bounds::BoundsOf};

impl<P: Observed + Clone + Hash> World<P> {
    /// The links that are cut, each from the first node to the second one.
    #[must_use]
    pub fn cut_links(&self) -> Vec<(NodeId, NodeId)> {
        self.nodes.iter().flat_map(|node| node.cut_from.iter().map(move |from| (from, node.id))).collect()
    }

    /// Cuts and heals links, so that a link from one node to another works exactly if `works` returns true.
    pub fn set_links(&mut self, works: impl Fn(NodeId, NodeId) -> bool) {
        let members = self.setting.quorums.members();
        for (from, to) in members.iter().flat_map(|from| members.iter().map(move |to| (from, to))) {
            let choice = if works(from, to) { Choice::Heal(from, to) } else { Choice::Cut(from, to) };
            _ = self.try_apply(&choice, &mut ());
        }
    }

    pub(crate) fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.nodes.iter().any(|node| node.id == to && node.cut_from.contains(from))
    }

    /// Whether a message in flight can arrive now: its receiver is running, and its link works.
    pub(crate) fn arrives(&self, packet: &Packet<P::Message>) -> bool {
        self.nodes.iter().any(|node| node.id == packet.to && node.up && !node.cut_from.contains(packet.from))
    }

    pub(super) fn link_obstacle(&self, choice: &ChoiceOf<P>, from: NodeId, to: NodeId) -> Option<String> {
        let members = self.setting.quorums.members();
        if let Some(unknown) = [from, to].into_iter().find(|id| !members.contains(*id)) {
            return Some(format!("there is no node {unknown}"));
        }
        match (choice, self.is_cut(from, to)) {
            _ if from == to => Some(format!("{from} has no link to itself")),
            (Choice::Cut(..), true) => Some(format!("the link {from} → {to} is already cut")),
            (Choice::Heal(..), false) => Some(format!("the link {from} → {to} is not cut")),
            _ => None,
        }
    }

    pub(super) fn cut(&mut self, from: NodeId, to: NodeId, watch: &mut dyn Watch<P>) {
        self.spent.cuts = self.spent.cuts.saturating_add(1);
        self.node(self.known(to)).cut_from.insert(from);
        watch.see(Happening::Cut(from, to));
    }

    pub(super) fn heal(&mut self, from: NodeId, to: NodeId, watch: &mut dyn Watch<P>) {
        let node = self.node(self.known(to));
        node.cut_from = node.cut_from.without(from);
        watch.see(Happening::Healed(from, to));
    }

    /// The links that may be cut or healed next.
    pub(super) fn link_choices(&self, bounds: &BoundsOf<P>, choices: &mut Vec<ChoiceOf<P>>) {
        if 0 < self.spent.cuts {
            choices.extend(self.cut_links().into_iter().map(|(from, to)| Choice::Heal(from, to)));
        }
        if bounds.cuts <= self.spent.cuts {
            return;
        }
        for from in self.setting.quorums.members() {
            let others = self.setting.quorums.members().without(from);
            let whole = others.iter().filter(|to| !self.is_cut(from, *to));
            choices.extend(whole.map(|to| Choice::Cut(from, to)));
        }
    }
}
