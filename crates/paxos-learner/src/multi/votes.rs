//! How a learner works out which values are chosen from proposals, votes and the leader's *mark*, which is its report
//! that all slots below a given one are chosen.

use core::ops::Range;

use paxos_messages::{
    Ballot, Slot, Vote,
    multi::{Effects, Entry, Proposals, Record},
};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;

use super::Learner;

impl<V: Value> Learner<V> {
    /// Adds a proposal, unless its slot is already learned. `has_voted` is true if the acceptor on this node has
    /// already recorded the value in its vote.
    pub fn on_proposal(&mut self, slot: Slot, ballot: Ballot, value: Entry<V>, has_voted: bool) {
        if self.is_open(slot) {
            self.requests.on_proposal(ballot.node, slot, self.goal);

            let mut is_needed = false;
            self.open.add_proposals(slot..slot.next(), ballot, has_voted, &self.quorums, |_| is_needed = true);
            if is_needed {
                self.proposed.insert(slot, Vote { ballot, value });
            }
            self.check_invariants();
        }
    }

    /// Adds a batch of proposals for consecutive slots, as [`on_proposal`](Self::on_proposal) does for one.
    pub fn on_proposals(&mut self, proposals: &Proposals<V>, has_voted: bool) {
        let slots = self.trim_learned(proposals.slots());
        self.requests.on_proposal(proposals.ballot().node, slots.start, self.goal.min(slots.end));

        // Store only the values that the tallies still need.
        let values = &mut self.proposed;
        self.open.add_proposals(slots, proposals.ballot(), has_voted, &self.quorums, |slots| {
            values.insert_part(slots, proposals.slots().start, proposals.votes());
        });
        self.check_invariants();
    }

    /// Counts an acceptor's vote for the proposal in this slot and ballot.
    pub fn on_vote(&mut self, voter: NodeId, slot: Slot, ballot: Ballot, out: &mut Effects<V>) {
        if self.is_open(slot) {
            self.on_votes(voter, slot..slot.next(), ballot, out);
        }
    }

    /// Counts an acceptor's votes in this ballot, one for each of `slots`.
    pub fn on_votes(&mut self, voter: NodeId, slots: Range<Slot>, ballot: Ballot, out: &mut Effects<V>) {
        let slots = self.trim_learned(slots);
        let values = &mut self.proposed;
        self.open.count_votes(voter, slots, ballot, &self.quorums, |slots| values.forget(slots));
        self.advance(out);
    }

    /// Counts votes against these quorums from now on. After this call, pass only votes for slots that have these
    /// voters.
    pub const fn set_voters(&mut self, quorums: Quorums) {
        self.quorums = quorums;
    }

    /// The acceptors that are known to have voted in this slot and ballot.
    #[must_use]
    pub fn voters(&self, slot: Slot, ballot: Option<Ballot>) -> NodeSet {
        self.open.voters(slot, ballot)
    }

    /// Handles a mark: a report from the leader of `ballot` that all slots below `upto` are chosen. Learns the values
    /// that the mark confirms, and records it as far as they reach.
    pub fn learn_chosen_below(&mut self, ballot: Ballot, upto: Slot, out: &mut Effects<V>) {
        self.goal = self.goal.max(upto);
        self.open.mark(ballot, upto);
        self.advance(out);

        // No message waits for this record. If a crash loses it, the node only has to receive the report again.
        let known = upto.min(self.learned());
        if known > self.recorded {
            self.recorded = known;
            out.persist(Record::Chosen(ballot, known));
        }
        self.check_invariants();
    }

    /// Trims the slots that have already been learned from the range.
    fn trim_learned(&self, slots: Range<Slot>) -> Range<Slot> {
        slots.start.max(self.learned())..slots.end
    }
}
