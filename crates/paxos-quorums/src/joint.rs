//! Joint quorums, which a log uses during a membership change so that both the old and the new voters take part.

use crate::{NodeSet, Quorums};

/// One or two sets of voters. A quorum must contain a quorum of each set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Joint {
    /// The current voters.
    pub first: Quorums,
    /// The new voters, if a membership change is in progress.
    pub next: Option<Quorums>,
}

impl Joint {
    /// Creates quorums with a single set of voters.
    #[must_use]
    pub const fn only(quorums: Quorums) -> Self {
        Self { first: quorums, next: None }
    }

    /// The voters of both sets.
    #[must_use]
    pub fn members(&self) -> NodeSet {
        self.next.map_or(NodeSet::EMPTY, |next| next.members()).union(self.first.members())
    }

    /// Whether `nodes` contain a phase-1 quorum of each set.
    #[must_use]
    pub fn is_phase1(&self, nodes: NodeSet) -> bool {
        self.first.is_phase1(nodes) && self.next.is_none_or(|next| next.is_phase1(nodes))
    }

    /// Whether `nodes` contain a phase-2 quorum of each set.
    #[must_use]
    pub fn is_phase2(&self, nodes: NodeSet) -> bool {
        self.first.is_phase2(nodes) && self.next.is_none_or(|next| next.is_phase2(nodes))
    }
}
