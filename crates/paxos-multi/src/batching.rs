//! Batching: commands that arrive together share one `AcceptAll`, one record and one `AcceptedAll`. Each command still
//! has its own slot.
//!
//! This speeds up a replica that is used on its own, provided that its driver calls `step_all`. The key-value stores
//! pack many commands into one entry instead. These handlers add no rules: compare them with the single-slot handlers
//! in `phases.rs`.

use alloc::vec::Vec;
use core::ops::Range;

use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Proposals},
};
use paxos_process::{NodeId, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    /// Phase 2a: proposes several commands in one message. If this node doesn't lead, or any of them is a membership
    /// change, they go through `on_propose` one by one.
    pub(crate) fn propose_all(&mut self, commands: Vec<V>, out: &mut Effects<V>) {
        if self.proposer.leads().is_some() && !self.members.contains_change(&commands) {
            self.proposer.propose_all(commands, out);
        } else {
            for command in commands {
                self.on_propose(command, out);
            }
        }

        self.check_invariants();
    }

    /// Phase 2b: votes for a batch of proposals in consecutive slots. The leader also reports that all slots below
    /// `chosen` are chosen.
    #[inline(always)]
    pub(crate) fn on_accept_all(&mut self, from: NodeId, proposals: &Proposals<V>, chosen: Slot, out: &mut Effects<V>) {
        if self.may_vote_for(proposals.iter().map(|(_, value)| value), out) {
            let ballot = proposals.ballot();
            let has_voted = self.acceptor.accept_all(from, proposals, out);
            self.after_vote(from, ballot, has_voted, chosen, out, |learner| learner.on_proposals(proposals, has_voted));
        }
    }

    /// Counts a vote from `from` in each of these slots, except where a membership change may have altered the voters.
    #[inline(always)]
    pub(crate) fn on_accepted_all(&mut self, from: NodeId, ballot: Ballot, slots: Range<Slot>, out: &mut Effects<V>) {
        self.notify_vote_received(from, ballot, slots.start);
        let countable_slots = slots.start..slots.end.min(self.first_uncounted_slot());
        self.learn(out, |learner, out| learner.on_votes(from, countable_slots, ballot, out));
    }
}
