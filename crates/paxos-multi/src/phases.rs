//! The protocol of *Paxos Made Simple* (Lamport, 2001): one election for all slots, then three phases for each command.
//!
//! ```text
//!           the candidate, then leader                   every node, also the leader
//! elect     campaign       ── Prepare ─────────────────▶ on_prepare
//!           on_promise     ◀───────────────── Promise ──
//! propose   on_propose     ── Accept ──────────────────▶
//! decide    on_accepted    ◀──────────────── Accepted ── on_accept
//! learn     learn          ── `chosen` in next Accept ─▶ learn
//! ```
//!
//! The roles have the rules, and put their messages, records and outputs into `out`. This file connects the roles. The
//! code of each role begins in `src/multi.rs` of its crate. In a message, `chosen` is a slot: all slots below it are chosen.
//!
//! A few calls go to extensions, and you need not follow them. In the protocol of the paper, the answer to each `may_…`
//! is yes, no node `abstains`, and each `notify_…` does nothing.

use paxos_learner::multi::Learner;
use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Entry, Event, Message, Output, Refusal, Request},
};
use paxos_process::{NodeId, NodeSet, Process, Value};

use crate::{ProgressTracker, Replica};

/// Elect: phase 1, once for all slots (§3).
impl<V: Value> Replica<V> {
    /// The heartbeats of a leader restart this timer on its followers. So if it fires there, the leader may have failed.
    pub(crate) fn on_election_timeout(&mut self, out: &mut Effects<V>) {
        if self.proposer.leads().is_some() {
            self.step_down_if_stuck(out);
        } else if self.abstains() {
            self.retry_rejoining(out);
        } else {
            self.proposer.stop(); // an earlier election of this node has taken too long
            self.probe(out); // leads to `campaign` if a quorum answers that it has no leader either
        }
    }

    /// This node tries to become the leader.
    pub(crate) fn campaign(&mut self, out: &mut Effects<V>) {
        if self.proposer.leads().is_none() && self.may_campaign() {
            self.open_ballot(self.acceptor.promised(), NodeSet::EMPTY, out);
        }
    }

    /// Phase 1a (§2.2). The proposer records a new ballot that is higher than `above`. It sends one `Prepare` for all
    /// slots that this node has not learned, and waits for a quorum that contains the nodes in `needed`. In the paper,
    /// no particular node is needed.
    pub(crate) fn open_ballot(&mut self, above: Option<Ballot>, needed: NodeSet, out: &mut Effects<V>) {
        self.progress = ProgressTracker::new();
        self.long_election.reset();
        self.proposer.heard_of(above);
        self.proposer.open(needed, out);
    }

    /// Phase 1b (§2.2). The acceptor answers `Refused` if it has promised a higher ballot. Otherwise it records its
    /// promise, and answers with a `Promise` that reports its votes from slot `first` on.
    pub(crate) fn on_prepare(&mut self, from: NodeId, ballot: Ballot, first: Slot, out: &mut Effects<V>) {
        if !self.may_promise(from, ballot) {
            return self.promise_later(from, ballot, first);
        }
        let asks_for_next_page = from != self.id && self.acceptor.promised() == Some(ballot);
        self.acceptor.step(Event::Receive { from, message: Message::Prepare { ballot, from: first } }, out);
        self.step_down_if_outbid(out);
        if asks_for_next_page {
            self.detector.election_goes_on(out);
        }
    }

    // ANCHOR: elected
    /// With the promises of a quorum, the proposer leads, and completes the work of earlier leaders (§3). In each open
    /// slot, it sends `Accept` with the reported value of the highest ballot, because this value may be chosen. It fills
    /// the gaps between these slots with no-ops.
    pub(crate) fn on_promise(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let Message::Promise { ballot, from: slot, until, chosen, .. } = message else { return };
        if self.proposer.opened() == Some(ballot) {
            self.progress.learned(from, chosen);
        }
        let was_leader = self.proposer.leads().is_some();
        self.proposer.step(Event::Receive { from, message }, out);
        if !was_leader && self.proposer.leads().is_some() {
            self.begin_to_lead(ballot, out);
        }
        // A long promise has several pages. A new election would request all of them again, so this one gets more time.
        if self.proposer.is_electing() {
            self.extend_election(from, ballot, slot, until, out);
        }
    }

    /// This node has just been elected. Its first heartbeat makes the other nodes follow it.
    fn begin_to_lead(&mut self, ballot: Ballot, out: &mut Effects<V>) {
        self.notify_elected(ballot);
        self.long_election.reset();
        self.detector.elected(out);
        // A promise reports no votes for the slots that its sender has learned, so the leader fetches these values.
        self.learner.note_chosen_below(self.proposer.known_chosen());
        let whom = self.whom_to_ask();
        self.learner.fetch(whom, out);
        self.send_heartbeat(self.others(), out);
        self.close_slots(self.learner.learned(), out); // if no slot is open, the leader serves at once
    }
    // ANCHOR_END: elected

    /// Another acceptor has promised a higher ballot. A leader finds out in this way that it is replaced, and its
    /// proposer stops.
    pub(crate) fn on_refused(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        self.proposer.step(Event::Receive { from, message }, out);
        self.follow_if_stopped(out);
    }

    /// A leader also stops when its own acceptor has promised a higher ballot, and would refuse its proposals.
    fn step_down_if_outbid(&mut self, out: &mut Effects<V>) {
        if self.proposer.leads().is_some_and(|ballot| Some(ballot) < self.acceptor.promised()) {
            self.step_down(out);
        }
    }
}

/// Propose: the leader gives each command a slot.
impl<V: Value> Replica<V> {
    /// Phase 2a (§2.2), for the command of a client. The proposer takes the next free slot, and sends `Accept`. It
    /// refuses the command as busy while slots of earlier leaders are open, or too many of its own.
    #[inline(always)]
    pub(crate) fn on_propose(&mut self, value: V, out: &mut Effects<V>) {
        if self.proposer.leads().is_none() {
            out.emit(Output::Refused { value, why: Refusal::NotLeader(self.detector.other_leader()) });
        } else if self.may_propose(&value) {
            self.proposer.step(Event::Request(Request::Propose(value)), out);
        } else {
            out.emit(Output::Refused { value, why: Refusal::Busy });
        }
    }
}

/// Decide: the acceptors vote, and the leader counts the votes.
impl<V: Value> Replica<V> {
    /// Phase 2b (§2.2). The acceptor answers `Refused` if it has promised a higher ballot. Otherwise it records its vote,
    /// and answers `Accepted` when the record is on disk. The learner keeps the value until it is known to be chosen.
    #[inline(always)]
    pub(crate) fn on_accept(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
        value: Entry<V>,
        chosen: Slot,
        out: &mut Effects<V>,
    ) {
        if self.may_vote_for([&value], out) {
            let voted = self.acceptor.accept(from, slot, ballot, &value, out);
            self.after_vote(from, ballot, voted, chosen, out, |learner| learner.proposal(slot, ballot, value, voted));
        }
    }

    /// The acceptor has handled a proposal. If it has refused, the learner ignores the proposal too, because the leader
    /// of the higher ballot will report the chosen value. Otherwise `keep` gives the proposal to the learner.
    #[inline(always)]
    pub(crate) fn after_vote(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        voted: bool,
        chosen: Slot,
        out: &mut Effects<V>,
        keep: impl FnOnce(&mut Learner<V>),
    ) {
        self.step_down_if_outbid(out);
        if voted {
            self.detector.voted_for(from, out);
        }
        if voted || self.abstains() {
            keep(&mut self.learner);
            // A follower learns here: the leader reports that its proposals in all slots below `chosen` are chosen. If no
            // further command arrives, the next heartbeat carries this report.
            self.learn(out, |learner, out| learner.mark_chosen_below(ballot, chosen, out));
        }
    }

    /// A value is chosen when a quorum has voted for it in one ballot. Only the leader receives the votes, so it learns
    /// first: it is the distinguished learner of §2.3.
    #[inline(always)]
    pub(crate) fn on_accepted(&mut self, from: NodeId, ballot: Ballot, slot: Slot, out: &mut Effects<V>) {
        if self.may_count(slot) {
            self.notify_vote(from, ballot, slot);
            self.learn(out, |learner, out| learner.vote(from, slot, ballot, out));
        }
    }
}

/// Learn: every node delivers the chosen values in slot order.
impl<V: Value> Replica<V> {
    /// Runs a step of the learner. The learner delivers each chosen value to the application as `Output::Chosen`, as
    /// soon as it has delivered all slots before it (§3).
    #[inline(always)]
    pub(crate) fn learn(&mut self, out: &mut Effects<V>, step: impl FnOnce(&mut Learner<V>, &mut Effects<V>)) {
        let first = self.learner.learned();
        step(&mut self.learner, out);
        if first < self.learner.learned() {
            self.close_slots(first, out);
        }
    }

    /// The learner has just delivered the slots from `first` on. The acceptor drops its votes in them: its promises
    /// now report these slots as chosen, so no leader proposes there. The proposer gets room for more commands.
    pub(crate) fn close_slots(&mut self, first: Slot, out: &mut Effects<V>) {
        let learned = self.learner.learned();
        let pending = self.notify_learned(first, out);
        self.acceptor.forget_below(learned);
        if self.proposer.leads().is_some_and(|ballot| self.learner.is_chosen_in(ballot, first)) {
            self.proposer.learned_own(learned, out); // all these slots have the values of this leader
        } else {
            // If another value was chosen than this node has proposed, there is a newer leader, and the proposer stops.
            self.proposer.learned(learned, |slot| self.learner.chosen(slot), out);
        }
        self.follow_if_stopped(out);
        self.notify_closed(pending, out);
        self.serve_if_ready(out);
    }

    /// The last step of a change of leader. A new leader accepts requests only when it has learned every slot that may
    /// have been decided in a lower ballot. (Mutant M15 of `paxos-mutants` does not wait.)
    #[inline(always)]
    fn serve_if_ready(&mut self, out: &mut Effects<V>) {
        if !self.serves
            && let Some(ballot) = self.proposer.leads()
            && self.proposer.serves_from().is_some_and(|slot| slot <= self.learner.learned())
            && self.proposer.may_propose()
        {
            self.serves = true;
            out.emit(Output::Leads { ballot });
        }
    }
}
