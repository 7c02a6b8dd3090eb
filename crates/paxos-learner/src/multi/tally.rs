//! The rule of the learner in one slot: a value is chosen when a quorum has voted for it in one ballot (*Paxos Made
//! Simple*, §2.3).
//!
//! A vote in a log names only its slot and ballot. So the learner also needs the proposal, which has the value, and the
//! two can arrive in any order. `open_slots.rs` finds the tally of a slot.

use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

/// What this node knows about one slot, or about neighbouring slots whose proposals and votes travel together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(super) struct Tally {
    /// The slot after the last one. The rule does not depend on it.
    pub(super) end: Slot,
    /// The highest ballot with a proposal or a vote.
    pub(super) ballot: Ballot,
    /// Whether this node knows the values that were proposed in this ballot, or that another node has reported as chosen.
    pub(super) known: bool,
    /// The acceptors that have voted in this ballot.
    pub(super) voters: NodeSet,
    /// Whether the values are chosen.
    pub(super) chosen: bool,
    /// Whether this node has records with the values, such as the votes of its acceptor.
    pub(super) recorded: bool,
}

impl Tally {
    pub(super) const fn of(ballot: Ballot, end: Slot) -> Self {
        Self { end, ballot, known: false, voters: NodeSet::EMPTY, chosen: false, recorded: false }
    }

    /// Votes in different ballots are never added up, so a higher ballot begins a new count. A chosen value stays chosen.
    #[inline]
    pub(super) fn raise_to(&mut self, ballot: Ballot) {
        if self.ballot < ballot && !self.chosen {
            *self = Self::of(ballot, self.end);
        }
    }

    /// The leader of `ballot` has proposed a value. Returns whether the learner must keep this value.
    #[inline]
    pub(super) fn on_accept(&mut self, ballot: Ballot, recorded: bool, quorums: &Quorums) -> bool {
        let is_needed = !self.chosen && self.ballot == ballot;
        if is_needed {
            (self.known, self.recorded) = (true, recorded);
            self.count(quorums);
        }
        is_needed
    }

    /// An acceptor has voted in `ballot`. The voters are a set, so a repeated vote counts once.
    #[inline]
    pub(super) fn on_accepted(&mut self, from: NodeId, ballot: Ballot, quorums: &Quorums) {
        if self.ballot == ballot {
            self.voters.insert(from);
            self.count(quorums);
        }
    }

    /// Another node reports the chosen value. Returns whether the learner must keep this value.
    pub(super) const fn on_learn(&mut self) -> bool {
        let is_needed = !self.chosen;
        if is_needed {
            (self.known, self.chosen, self.recorded) = (true, true, false);
        }
        is_needed
    }

    fn count(&mut self, quorums: &Quorums) {
        self.chosen |= self.known && !self.voters.is_empty() && quorums.is_phase2(self.voters);
    }
}
