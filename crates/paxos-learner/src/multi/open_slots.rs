//! The *open* slots, which haven't been learned yet, with their votes and the leader's *mark*: its report that all
//! slots below a given one are chosen.
//!
//! A *tally* counts the votes in a slot, by the rule in `tally.rs`. Consecutive slots share a tally as long as their
//! messages are batched together, and this module splits the tally when a message concerns only some of them.

use core::ops::Range;

use paxos_messages::{Ballot, Slot, Slots};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use super::tally::Tally;

/// The tallies of the slots that haven't been learned yet, keyed by their first slot, and the leader's mark.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(super) struct OpenSlots {
    tallies: Slots<Tally>,
    /// The mark from the highest ballot, whose leader has reported that all slots below this one are chosen.
    mark: Option<(Ballot, Slot)>,
}

impl OpenSlots {
    pub(super) const fn new() -> Self {
        Self { tallies: Slots::new(), mark: None }
    }

    /// Handles a report from the leader of `ballot` that all slots below `upto` are chosen. If that leader proposed a
    /// value in one of these slots, it must be the chosen value, because the leader would otherwise have stepped down.
    ///
    /// The mark doesn't confirm values from other ballots. A lower ballot may have proposed a different value, and so
    /// may a higher one: the leader also marks slots whose values it learned from other nodes, and such a value may
    /// have been chosen in a ballot that is higher still.
    pub(super) fn mark(&mut self, ballot: Ballot, upto: Slot) {
        match &mut self.mark {
            Some((mark_ballot, mark_end)) if *mark_ballot == ballot => *mark_end = upto.max(*mark_end),
            Some((mark_ballot, _)) if ballot < *mark_ballot => {} // the leader of a higher ballot has the newer report
            // A mark at slot 0 confirms nothing.
            Some(_) | None if upto == Slot(0) => {}
            Some(_) | None => {
                self.confirm(); // the new mark replaces the old one
                self.mark = Some((ballot, upto));
            }
        }
    }

    /// Returns the slot below which the mark confirms this tally's values, or slot 0 if it confirms none of them.
    fn marked(mark: Option<(Ballot, Slot)>, tally: &Tally) -> Slot {
        match mark {
            Some((leader, upto)) if leader == tally.ballot && tally.known => upto,
            Some(_) | None => Slot(0),
        }
    }

    /// Marks every tally that the mark confirms as chosen.
    fn confirm(&mut self) {
        let Some((_, upto)) = self.mark else { return };
        self.cut(upto);
        for (first, tally) in self.tallies.range_mut(Slot(0)..upto) {
            tally.chosen |= first < Self::marked(self.mark, tally);
        }
    }

    /// Adds proposals, and calls `store_values` for the slots whose values this node needs. `is_recorded` is true if
    /// the local acceptor has already recorded them.
    pub(super) fn add_proposals(
        &mut self,
        slots: Range<Slot>,
        ballot: Ballot,
        is_recorded: bool,
        quorums: &Quorums,
        mut store_values: impl FnMut(Range<Slot>),
    ) {
        self.change(slots, ballot, |first, tally| {
            if tally.on_accept(ballot, is_recorded, quorums) {
                store_values(first..tally.end);
            }
        });
    }

    /// Counts an acceptor's votes for the values proposed in this ballot. Calls `forget_values` for slots where no such
    /// value is known, because they may still hold a value from a lower ballot.
    pub(super) fn count_votes(
        &mut self,
        voter: NodeId,
        slots: Range<Slot>,
        ballot: Ballot,
        quorums: &Quorums,
        mut forget_values: impl FnMut(Range<Slot>),
    ) {
        self.change(slots, ballot, |first, tally| {
            if !tally.known {
                forget_values(first..tally.end);
            }
            tally.on_accepted(voter, ballot, quorums);
        });
    }

    /// The acceptors that have voted in this slot and ballot.
    pub(super) fn voters(&self, slot: Slot, ballot: Option<Ballot>) -> NodeSet {
        let tally =
            self.tallies.at_or_before(slot).filter(|(_, tally)| slot < tally.end && Some(tally.ballot) == ballot);
        tally.map_or(NodeSet::EMPTY, |(_, tally)| tally.voters)
    }

    /// Notes that another node has learned this slot's value. Returns whether this node needs the value.
    pub(super) fn note_chosen(&mut self, slot: Slot) -> bool {
        let mut is_needed = false;
        self.change(slot..slot.next(), NO_BALLOT, |_, tally| is_needed |= tally.on_learn());
        is_needed
    }

    /// Calls `update` on the tallies for exactly these slots. A tally with a ballot lower than `ballot` is first
    /// replaced by a new one, unless its values are chosen.
    fn change(&mut self, slots: Range<Slot>, ballot: Ballot, mut update: impl FnMut(Slot, &mut Tally)) {
        if slots.is_empty() {
            return;
        }

        // Fast path: nearly always, there is either a tally for exactly these slots or none at all.
        match self.tallies.last_mut() {
            Some((first, tally)) if first == slots.start && tally.end == slots.end && tally.ballot == ballot => {
                return update(first, tally);
            }
            Some((_, tally)) if slots.start < tally.end => {}
            Some(_) | None => {
                self.tallies.push(slots.start, Tally::new(ballot, slots.end));
                return self.tallies.last_mut().map_or((), |(first, tally)| update(first, tally));
            }
        }

        // Slow path: align the tallies with the range, and apply the mark before a higher ballot can reset them.
        self.divide(slots.clone(), ballot);
        let mark = self.mark;
        for (first, tally) in self.tallies.range_mut(slots) {
            tally.chosen |= first < Self::marked(mark, tally);
            tally.raise_ballot(ballot);
            update(first, tally);
        }
    }

    /// Splits tallies and adds new ones until there are tallies that cover exactly these slots.
    fn divide(&mut self, slots: Range<Slot>, ballot: Ballot) {
        // If the mark falls inside the range, it applies only to the first part.
        let mark = self.mark.map_or(Slot(0), |(_, upto)| upto);
        [slots.start, slots.end, mark].into_iter().for_each(|slot| self.cut(slot));

        // Fill the gaps between the existing tallies with new ones.
        let mut gap = slots.start;
        while gap < slots.end {
            let next_tally = self.tallies.iter_from(gap).next().filter(|(first, _)| *first < slots.end);
            let (first, end) = next_tally.map_or((slots.end, slots.end), |(first, tally)| (first, tally.end));
            if gap < first {
                self.tallies.insert(gap, Tally::new(ballot, first));
            }
            gap = end;
        }
    }

    /// Splits a tally if necessary, so that none contains both `slot` and the slot before it.
    fn cut(&mut self, slot: Slot) {
        if let Some((first, tally)) = self.tallies.at_or_before_mut(slot)
            && first < slot
            && slot < tally.end
        {
            let rest = *tally;
            tally.end = slot;
            self.tallies.insert(slot, rest);
        }
    }

    /// Removes the tally for the first open slots if their values are chosen. Returns the slot after them, and whether
    /// their values are already recorded. `learned` is the first slot that hasn't been learned.
    pub(super) fn pop_chosen(&mut self, learned: Slot) -> Option<(Slot, bool)> {
        let (_, tally) = self.tallies.first_mut().filter(|(first, _)| *first == learned)?;
        let upto = Self::marked(self.mark, tally);

        if !tally.chosen && upto < tally.end {
            if upto <= learned {
                return None;
            }
            // The mark confirms only the first slots of this tally, so split off the others.
            let unconfirmed = core::mem::replace(tally, Tally { end: upto, ..*tally });
            self.tallies.insert(upto, unconfirmed);
        }

        self.tallies.pop_first().map(|(_, tally)| (tally.end, tally.recorded))
    }

    /// The first slot with a proposal, a vote or a chosen value.
    pub(super) fn first(&self) -> Option<Slot> {
        self.tallies.first().map(|(slot, _)| slot)
    }

    /// The first slot whose value is known to be chosen.
    pub(super) fn first_chosen(&self) -> Option<Slot> {
        let is_chosen = |(first, tally): &(Slot, &Tally)| tally.chosen || *first < Self::marked(self.mark, tally);
        self.tallies.iter().find(is_chosen).map(|(slot, _)| slot)
    }

    /// Whether the value of `slot` is known to be chosen.
    pub(super) fn is_chosen(&self, slot: Slot) -> bool {
        let Some((_, tally)) = self.tallies.at_or_before(slot) else { return false };
        slot < tally.end && (tally.chosen || slot < Self::marked(self.mark, tally))
    }

    /// Removes all slots below `slot`, after the node has received a snapshot that covers them.
    pub(super) fn forget_below(&mut self, slot: Slot) {
        self.cut(slot);
        self.tallies.forget_below(slot);
    }
}

/// A ballot lower than any proposer's. It is a placeholder for values that other nodes report as chosen, whose ballot
/// doesn't matter.
pub(super) const NO_BALLOT: Ballot = Ballot { round: 0, node: NodeId(0) };
