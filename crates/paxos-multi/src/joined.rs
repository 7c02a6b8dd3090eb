//! Commands that arrive together share one `AcceptAll`, one record and one `AcceptedAll`. Each still has its own slot.
//!
//! This makes a bare replica fast, if its driver calls `step_all`. The stores put many commands into one entry instead.
//! The handlers have no rules of their own: compare them with those for one slot in `phases.rs`.

use alloc::vec::Vec;
use core::ops::Range;

use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Proposals},
};
use paxos_process::{NodeId, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    /// Phase 2a, for several commands. If one of them is a change of members, `on_propose` checks each of them.
    pub(crate) fn propose_all(&mut self, commands: Vec<V>, out: &mut Effects<V>) {
        if self.proposer.leads().is_some() && !self.members.has_change(&commands) {
            self.proposer.propose_all(commands, out);
        } else {
            commands.into_iter().for_each(|command| self.on_propose(command, out));
        }
        self.check_invariants();
    }

    /// Phase 2b, for neighbouring slots.
    #[inline(always)]
    pub(crate) fn on_accept_all(&mut self, from: NodeId, proposals: &Proposals<V>, chosen: Slot, out: &mut Effects<V>) {
        if self.may_vote_for(proposals.iter().map(|(_, value)| value), out) {
            let (ballot, voted) = (proposals.ballot(), self.acceptor.accept_all(from, proposals, out));
            self.after_vote(from, ballot, voted, chosen, out, |learner| learner.proposals(proposals, voted));
        }
    }

    /// Counts a vote in each of these slots.
    #[inline(always)]
    pub(crate) fn on_accepted_all(&mut self, from: NodeId, ballot: Ballot, slots: Range<Slot>, out: &mut Effects<V>) {
        self.notify_vote(from, ballot, slots.start);
        let slots = slots.start..slots.end.min(self.counts_below());
        self.learn(out, |learner, out| learner.votes(from, slots, ballot, out));
    }
}
