//! Whose promises count, which nodes get the proposals, and in which slots a leader may propose. This changes only if the members
//! of the log do.

use paxos_messages::Slot;
use paxos_process::{NodeSet, Value};
use paxos_quorums::{Joint, Quorums};

use super::{Proposer, Stage, lead::Terms};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(super) struct Voters {
    /// The voters of the slots that are not known to be chosen.
    pub(super) quorums: Joint,
    /// If there are two sets of voters, the first slot of the second one.
    pub(super) switch: Option<Slot>,
    /// The nodes that get the proposals.
    nodes: NodeSet,
    /// False if the members can change, and this node does not vote in the first slot that is not known to be chosen.
    may_propose: bool,
}

impl Voters {
    pub(super) const fn new(quorums: Quorums) -> Self {
        Self { quorums: Joint::only(quorums), switch: None, nodes: quorums.members(), may_propose: true }
    }
}

impl<V: Value> Proposer<V> {
    /// Sends each proposal to `learners` too. They do not vote, and the proposer ignores their messages.
    ///
    /// A vote does not contain its value, so a learner needs the proposal. If the node of this proposer has a learner and no
    /// acceptor, name this node too. [`set_voters`](Self::set_voters) replaces all receivers.
    #[must_use]
    pub const fn with_learners(mut self, learners: NodeSet) -> Self {
        self.voters.nodes = self.voters.nodes.union(learners);
        self
    }

    /// Call this when the members change. `quorums` are the voters of the first slot that is not known to be chosen, and
    /// `next` those from a later slot on. `nodes` get the proposals.
    ///
    /// An election needs a quorum of both sets, and the leader fills the slots of the first set. It proposes only in
    /// slots of the first set, and only if it belongs to this set and a quorum of this set has elected it. So after a
    /// change, call [`open`](Self::open), and call this method again when the slots of the first set are chosen.
    pub fn set_voters(&mut self, quorums: Quorums, next: Option<(Slot, Quorums)>, nodes: NodeSet) {
        if let (true, Stage::Leading(lead)) = (quorums != self.voters.quorums.first, &mut self.stage) {
            lead.spared = NodeSet::EMPTY;
        }
        self.voters.quorums = Joint { first: quorums, next: next.map(|(_, next)| next) };
        (self.voters.switch, self.voters.nodes) = (next.map(|(slot, _)| slot), nodes);
        self.voters.may_propose = quorums.members().contains(self.id);
    }

    /// The voters of the slots that are not known to be chosen.
    #[must_use]
    pub const fn voters(&self) -> Joint {
        self.voters.quorums
    }

    /// The first set of [`voters`](Self::voters) is known to vote in all slots below this one.
    #[must_use]
    pub fn known_voters(&self) -> Slot {
        Slot(self.chosen.0.saturating_add(self.window)).min(self.voters.switch.unwrap_or(Slot::END))
    }

    /// The nodes that get the proposals.
    #[must_use]
    pub const fn nodes(&self) -> NodeSet {
        self.voters.nodes
    }

    /// Whether this proposer may propose when it is elected: see [`set_voters`](Self::set_voters).
    #[must_use]
    pub const fn may_propose(&self) -> bool {
        self.voters.may_propose
    }

    /// What all proposals have in common. `None` if no ballot was ever opened.
    pub(super) fn terms(&self) -> Option<Terms> {
        let is_elected = self.voters.may_propose && self.voters.quorums.first.is_phase1(self.promised_by());
        let end = if is_elected { self.known_voters() } else { Slot(0) };
        self.opened.map(|ballot| Terms { ballot, chosen: self.chosen, end, to: self.voters.nodes })
    }
}
