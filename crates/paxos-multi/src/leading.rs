//! How the nodes keep one leader: probes before an election, heartbeats, stepping down and handing over.
//!
//! *Paxos Made Simple* (§2.4) needs a single leader for progress, and leaves open how the nodes find one.

use paxos_messages::{
    Ballot, Phase, Slot,
    multi::{Effects, Message, Output, Timer},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::Replica;

/// Probes: a node asks before it opens a ballot, so that one broken link does not replace a working leader.
impl<V: Value> Replica<V> {
    /// Gives up the leader that this node has followed, and asks the other nodes whether they have lost it too.
    pub(crate) fn probe(&mut self, out: &mut Effects<V>) {
        let had_leader = self.detector.leader().is_some();
        let (is_quorum_alone, others) = (self.detector.on_election_timeout(out), self.others());
        if !others.is_empty() && self.may_lead() {
            out.send(others, Message::Probe { round: self.detector.round() });
        }
        if is_quorum_alone {
            self.campaign(out);
        } else if had_leader {
            out.emit(Output::Follows { leader: None });
        }
    }

    /// A node that still receives heartbeats does not answer.
    pub(crate) fn on_probe(&self, from: NodeId, round: u64, out: &mut Effects<V>) {
        if !self.abstains() && self.detector.is_willing() {
            out.send(NodeSet::only(from), Message::Willing { round, promised: self.acceptor.promised() });
        }
    }

    /// The election begins when a quorum has answered the probe.
    pub(crate) fn on_willing(&mut self, from: NodeId, round: u64, promised: Option<Ballot>, out: &mut Effects<V>) {
        self.proposer.heard_of(promised);
        if self.detector.on_willing(from, round) {
            self.campaign(out);
        }
    }

    /// The leader has been silent for the shortest election timeout. From now on, this node helps to replace it.
    pub(crate) fn on_suspicion_timeout(&mut self, out: &mut Effects<V>) {
        if self.detector.suspect() {
            self.campaign(out);
        }
        self.answer_waiting_prepare(out);
    }

    /// The other nodes that get the log.
    pub(crate) fn others(&self) -> NodeSet {
        self.proposer.nodes().without(self.id)
    }
}

/// Heartbeats.
impl<V: Value> Replica<V> {
    /// If this node leads: a heartbeat that its application can send at any time. A follower learns that a slot is chosen
    /// from the next `Accept` or heartbeat. If a client waits at the follower, this can take too long.
    #[must_use]
    pub fn early_heartbeat(&self) -> Option<Message<V>> {
        let (ballot, round, chosen) = (self.proposer.leads()?, self.reads.round(), self.learner.learned());
        Some(Message::Heartbeat { ballot, round, chosen, everywhere: Slot(0) })
    }

    /// The leader sends a heartbeat, and repeats the proposals and requests that may have been lost.
    pub(crate) fn on_heartbeat_timeout(&mut self, out: &mut Effects<V>) {
        if self.asks_again() && self.proposer.leads().is_none() {
            return self.keep_long_election_alive(out);
        }
        if self.abstains() && self.proposer.leads().is_none() {
            return self.keep_election_open(out);
        }
        self.repeat_lost_proposals(out);
        self.reads.tick(out);
        self.confirm_leadership(out);
        let whom = self.whom_to_ask();
        self.learner.fetch_again(whom, out);
        out.set_timer(Timer::Heartbeat);
    }

    /// A heartbeat reports how far the log is chosen, and its answers confirm the waiting reads.
    pub(crate) fn send_heartbeat(&mut self, others: NodeSet, out: &mut Effects<V>) {
        let Some(ballot) = self.proposer.leads() else { return };
        let (round, chosen) = (self.reads.round(), self.learner.learned());
        let everywhere = self.progress.learned_by_all(others, chosen);
        self.learner.learned_by_all(everywhere);
        if !others.is_empty() {
            out.send(others, Message::Heartbeat { ballot, round, chosen, everywhere });
        }
    }

    // ANCHOR: heartbeat
    /// A follower answers each regular heartbeat of its leader.
    pub(crate) fn on_heartbeat(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        round: u64,
        message: Message<V>,
        out: &mut Effects<V>,
    ) {
        if !self.follow_heartbeat(from, ballot, message, out) {
            return;
        }
        if !self.abstains() {
            let learned = self.learner.learned();
            out.send(NodeSet::only(from), Message::Alive { ballot, round, learned });
        }
        self.repeat_recovery_requests(out);
    }

    /// This node follows the sender, unless it has promised a higher ballot or leads in one. Returns whether it follows.
    fn follow_heartbeat(&mut self, from: NodeId, ballot: Ballot, message: Message<V>, out: &mut Effects<V>) -> bool {
        let highest = self.acceptor.promised().max(self.proposer.leads());
        if let Some(promised) = highest.filter(|promised| ballot < *promised) {
            out.send(NodeSet::only(from), Message::Refused { ballot, promised, phase: Phase::Learn });
            return false;
        }
        self.notify_heartbeat(ballot);
        self.proposer.heard_of(Some(ballot));
        if self.proposer.opened() < Some(ballot) {
            self.step_down(out);
        }
        let is_new = self.detector.heard(from, out);
        if is_new {
            self.handover.on_new_leader(from);
            out.emit(Output::Follows { leader: Some(from) });
        }
        self.learn(out, |learner, out| learner.receive(from, message, out));
        if is_new {
            self.learner.fetch(NodeSet::only(from), out); // the node that was asked before may have stopped
        } else {
            self.learner.fetch_again(NodeSet::only(from), out);
        }
        true
    }
    // ANCHOR_END: heartbeat

    /// Handles an [`early_heartbeat`](Self::early_heartbeat) like `step`, but sends no `Alive`, because the leader waits
    /// for none. Ignores all other messages.
    pub fn on_early_heartbeat(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let Message::Heartbeat { ballot, .. } = message else { return };
        if self.listens_to(from) && self.follow_heartbeat(from, ballot, message, out) {
            self.repeat_recovery_requests(out);
        }
        self.check_invariants();
    }

    /// Another node has answered a heartbeat of this leader, or tells this recovering node how much it has missed.
    pub(crate) fn on_alive(&mut self, from: NodeId, ballot: Ballot, round: u64, learned: Slot, out: &mut Effects<V>) {
        if self.abstains() {
            self.learner.note_chosen_below(learned);
        }
        if self.proposer.leads() == Some(ballot) {
            self.detector.alive(from);
            self.note_receipt(from, round);
            self.progress.learned(from, learned);
            // A node does not vote in slots that it has learned. So a leader that is behind must fetch these values.
            // Otherwise it would wait permanently for votes.
            self.learner.note_chosen_below(learned);
            if self.learner.learned() < learned && !self.learner.is_fetching() {
                self.learner.fetch(NodeSet::only(from), out);
            }
            self.confirm_reads(from, round, out);
            self.complete_change(out);
            if self.handover.answer(from, learned, self.learner.learned()) {
                self.hand_over(from, out);
            }
        }
    }
}

/// Stepping down and handing over.
impl<V: Value> Replica<V> {
    /// The election timer of the leader has fired. The leader makes room for another one if no quorum answers it, or if
    /// it waits for values that no running node sends.
    pub(crate) fn step_down_if_stuck(&mut self, out: &mut Effects<V>) {
        self.handover.on_election_timeout(self.learner.learned());
        let lacks_values = !self.serves && !self.progress.has_progressed(self.learner.progress());
        if !self.detector.has_quorum(out) || lacks_values {
            self.step_down(out);
        }
    }

    /// Gives up the ballot of this node. Values that were proposed in it can still be chosen.
    pub(crate) fn step_down(&mut self, out: &mut Effects<V>) {
        self.proposer.stop();
        self.follow_if_stopped(out);
    }

    /// If the proposer no longer leads, this node also stops its heartbeats, gives up its waiting reads, and informs
    /// its application.
    #[inline(always)]
    pub(crate) fn follow_if_stopped(&mut self, out: &mut Effects<V>) {
        if self.proposer.leads().is_none() && self.detector.leader() == Some(self.id) {
            self.detector.deposed(out);
            self.handover.cancel();
            self.serves = false;
            self.reads.give_up(None, out);
            out.emit(Output::Follows { leader: None });
        }
    }

    /// The application asks this leader to hand over to `node`. With [`Handover`](paxos_leader::Handover), it waits for the answers
    /// of `node` to its heartbeats. Otherwise it decides at once.
    pub(crate) fn on_transfer(&mut self, node: NodeId, out: &mut Effects<V>) {
        if !self.handover.is_on() {
            if self.seems_near(node) {
                self.hand_over(node, out);
            }
        } else if self.may_hand_over(node)
            && self.handover.request(node, self.progress.of(node), self.learner.learned())
        {
            self.send_heartbeat(self.others(), out);
        }
    }

    /// Asks `node` to become the leader. This leader stops proposing at the same time, because the new leader could replace the
    /// later proposals of this one.
    fn hand_over(&mut self, node: NodeId, out: &mut Effects<V>) {
        if self.may_hand_over(node) {
            out.send(NodeSet::only(node), Message::Campaign);
            self.handover.on_step_down_for(node);
            self.step_down(out);
        }
    }

    /// Whether this node leads, and `node` is another voter.
    fn may_hand_over(&self, node: NodeId) -> bool {
        self.proposer.leads().is_some() && self.proposer.voters().first.members().without(self.id).contains(node)
    }

    /// Only the current leader may hand over its role. The message is useless after another node was elected.
    pub(crate) fn on_campaign(&mut self, from: NodeId, out: &mut Effects<V>) {
        if self.detector.leader() == Some(from) {
            self.campaign(out);
        }
    }
}
