//! The learner's rule for a single slot: a value is chosen when a quorum has voted for it in one ballot (*Paxos Made
//! Simple*, §2.3).
//!
//! A Multi-Paxos vote specifies only its slot and ballot, so the learner also needs the proposal to know the value. The
//! two can arrive in either order. `open_slots.rs` finds the tally for a given slot.

use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

/// What this node knows about one slot, or about consecutive slots whose proposals and votes are batched together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(super) struct Tally {
    /// The slot after the last one that this tally covers. The counting rule doesn't depend on it.
    pub(super) end: Slot,
    /// The highest ballot with a proposal or a vote.
    pub(super) ballot: Ballot,
    /// Whether this node knows the values, either from this ballot's proposals or because another node reported them as
    /// chosen.
    pub(super) known: bool,
    /// The acceptors that have voted in this ballot.
    pub(super) voters: NodeSet,
    /// Whether the values are chosen.
    pub(super) chosen: bool,
    /// Whether this node has already recorded the values, for example in its acceptor's votes.
    pub(super) recorded: bool,
}

impl Tally {
    /// Creates a tally without a proposal or any votes.
    pub(super) const fn new(ballot: Ballot, end: Slot) -> Self {
        Self { end, ballot, known: false, voters: NodeSet::EMPTY, chosen: false, recorded: false }
    }

    /// Restarts the count if `ballot` is higher, because votes from different ballots are never added together. A
    /// chosen value stays chosen.
    #[inline]
    pub(super) fn raise_ballot(&mut self, ballot: Ballot) {
        if ballot > self.ballot && !self.chosen {
            *self = Self::new(ballot, self.end);
        }
    }

    /// Handles a proposal from the leader of `ballot`. `is_recorded` is true if the value is already on this node's
    /// disk. Returns whether the learner must keep the value.
    #[inline]
    pub(super) fn on_accept(&mut self, ballot: Ballot, is_recorded: bool, quorums: &Quorums) -> bool {
        let is_needed = !self.chosen && self.ballot == ballot;
        if is_needed {
            self.known = true;
            self.recorded = is_recorded;
            self.check_quorum(quorums);
        }
        is_needed
    }

    /// Counts an acceptor's vote in `ballot`. The voters are a set, so a duplicate vote counts only once.
    #[inline]
    pub(super) fn on_accepted(&mut self, voter: NodeId, ballot: Ballot, quorums: &Quorums) {
        if self.ballot == ballot {
            self.voters.insert(voter);
            self.check_quorum(quorums);
        }
    }

    /// Handles another node's report of the chosen value. Returns whether the learner must keep that value.
    pub(super) const fn on_learn(&mut self) -> bool {
        let is_needed = !self.chosen;
        if is_needed {
            self.known = true;
            self.chosen = true;
            self.recorded = false;
        }
        is_needed
    }

    /// Marks the values as chosen if they are known and a phase-2 quorum has voted for them.
    fn check_quorum(&mut self, quorums: &Quorums) {
        self.chosen |= self.known && !self.voters.is_empty() && quorums.is_phase2(self.voters);
    }
}
