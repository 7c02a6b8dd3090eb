//! How a node becomes the leader, what a leader does besides proposing, and how it stops leading.

use paxos_learner::multi::Learner;
use paxos_messages::{
    Ballot, Phase, Slot,
    multi::{Effects, Event, Message, Output, Record},
};
use paxos_process::{NodeId, NodeSet, Process, Value};

use crate::{Recovery, Replica, progress::ProgressTracker};

impl<V: Value> Replica<V> {
    /// Starts the node, also after a restart. The application gets the stored snapshot and all chosen values after it.
    /// If the node has lost its disk, it starts to recover.
    pub(crate) fn start(&mut self, out: &mut Effects<V>) {
        self.learner.tell(out);
        self.detector.start(out);
        let others = self.others();
        if let Some(recall) = &mut self.recall {
            // Each start needs a new number, because the node may have opened a ballot before the crash and lost its
            // record.
            *recall = Recovery::new(recall.life().wrapping_add(1));
            out.persist(Record::Forgotten(recall.life()));
            recall.ask(others, out);
        }
    }

    pub(crate) fn others(&self) -> NodeSet {
        self.proposer.nodes().without(self.id)
    }

    /// Opens a ballot, unless this node already leads, has lost its disk, or may not vote yet because another leader
    /// may have a lease. A node that has lost its disk opens its ballot in `recollect`, after all other nodes have
    /// answered.
    pub(crate) fn campaign(&mut self, out: &mut Effects<V>) {
        if self.recall.is_none() && self.proposer.leads().is_none() && self.may_lead() && self.may_open() {
            self.proposer.heard_of(self.acceptor.promised());
            self.open(NodeSet::EMPTY, out);
        }
    }

    fn open(&mut self, needed: NodeSet, out: &mut Effects<V>) {
        self.progress = ProgressTracker::new();
        self.proposer.open(needed, out);
    }

    // ANCHOR: elected
    /// Handles a promise. When a quorum has promised, this node becomes the leader.
    pub(crate) fn promised(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        chosen: Slot,
        event: Event<V>,
        out: &mut Effects<V>,
    ) {
        let led = self.proposer.leads();
        if self.proposer.opened() == Some(ballot) {
            self.progress.learned(from, chosen);
        }
        self.proposer.step(event, out);
        let (Some(ballot), None) = (self.proposer.leads(), led) else { return };
        let serves_from = self.proposer.serves_from().unwrap_or(Slot(0));
        if let Some(recall) = &mut self.recall {
            recall.promised(ballot, serves_from);
        }
        self.detector.elected(out);
        self.learner.note_commit_index(self.proposer.known_chosen());
        let whom = self.whom_to_ask();
        self.learner.fetch(whom, out);
        self.say_heartbeat(out);
        self.learned(self.learner.learned(), out);
    }
    // ANCHOR_END: elected

    /// Selects the node that this leader asks for missing values: one that has learned more slots than this leader, or,
    /// if there is none, one that has elected it. The next call selects another node, because the selected one may have
    /// stopped.
    pub(crate) fn whom_to_ask(&mut self) -> NodeSet {
        let ahead = self.progress.ahead(self.learner.learned());
        let whom = if ahead.is_empty() { self.proposer.promised_by() } else { ahead };
        self.progress.next_of(whom.without(self.id))
    }

    /// Runs a step of the learner. If it learns new slots, the other parts of this node are informed.
    pub(crate) fn learn(&mut self, out: &mut Effects<V>, step: impl FnOnce(&mut Learner<V>, &mut Effects<V>)) {
        let before = self.learner.learned();
        step(&mut self.learner, out);
        if before < self.learner.learned() {
            self.learned(before, out);
        }
    }

    /// This node has learned the slots from `before` on.
    pub(crate) fn learned(&mut self, before: Slot, out: &mut Effects<V>) {
        let learned = self.learner.learned();
        if self.members.is_some() {
            self.close_slots_with_changes(before, out);
        } else {
            self.close_slots(before, out);
        }
        if let Some(ballot) = self.recall.as_ref().and_then(|recall| recall.outcome(learned)) {
            self.acceptor.recall(Some(ballot), learned, out);
            self.recall = None;
        }
        self.recollect(out);
        // A new leader accepts requests only when it knows the chosen value of every slot that may have been decided in
        // a lower ballot. (Mutant M15 of `paxos-mutants` does not wait.)
        if let (false, Some(ballot), Some(from)) = (self.serves, self.proposer.leads(), self.proposer.serves_from())
            && from <= learned
            && self.proposer.may_propose()
        {
            self.serves = true;
            out.emit(Output::Leads { ballot });
        }
        self.complete_change(out);
    }

    /// The acceptor and the proposer no longer need the learned slots from `before` on.
    #[inline(always)]
    fn close_slots(&mut self, before: Slot, out: &mut Effects<V>) {
        let learned = self.learner.learned();
        self.acceptor.forget_below(learned);
        if self.proposer.leads().is_some_and(|ballot| self.learner.is_chosen_in(ballot, before)) {
            self.proposer.learned_own(learned, out);
        } else {
            self.proposer.learned(learned, |slot| self.learner.chosen(slot), out);
        }
        self.follow(out);
    }

    /// The same, if these slots can contain changes of members.
    fn close_slots_with_changes(&mut self, before: Slot, out: &mut Effects<V>) {
        let (others, voters) = (self.others(), self.proposer.voters());
        let has_new_voters = self.apply_changes(before);
        self.record_overwritten(before, out);
        self.close_slots(before, out);
        // The next step of a change waits until other nodes know about this one. Removed nodes get a last heartbeat.
        if (others, voters) != (self.others(), self.proposer.voters()) {
            self.send_heartbeat(others.union(self.others()), out);
        }
        if has_new_voters {
            self.voters_changed(out);
        }
    }

    /// Sends a heartbeat to all other nodes. It reports how far the log is chosen, and its answers confirm the waiting
    /// reads.
    pub(crate) fn say_heartbeat(&mut self, out: &mut Effects<V>) {
        self.send_heartbeat(self.others(), out);
    }

    /// If this node leads: a heartbeat that its application can send at any time. A follower learns that a slot is chosen
    /// from the next `Accept` or heartbeat. If a client waits at the follower, this can take too long.
    #[must_use]
    pub fn early_heartbeat(&self) -> Option<Message<V>> {
        let (ballot, round, chosen) = (self.proposer.leads()?, self.reads.round(), self.learner.learned());
        Some(Message::Heartbeat { ballot, round, chosen, everywhere: Slot(0) })
    }

    fn send_heartbeat(&mut self, others: NodeSet, out: &mut Effects<V>) {
        let Some(ballot) = self.proposer.leads() else { return };
        let (round, chosen) = (self.reads.round(), self.learner.learned());
        let everywhere = self.progress.learned_by_all(others, chosen);
        self.learner.learned_by_all(everywhere);
        if !others.is_empty() {
            out.send(others, Message::Heartbeat { ballot, round, chosen, everywhere });
        }
    }

    /// Asks all nodes whether they have promised a higher ballot, to confirm the waiting reads. This node answers at
    /// once.
    pub(crate) fn question(&mut self, out: &mut Effects<V>) {
        loop {
            self.say_heartbeat(out);
            let (round, leads) = (self.reads.round(), self.proposer.leads());
            let own = !self.acceptor.is_recovering() && self.acceptor.promised() <= leads;
            if !own || !self.reads.confirm(self.id, round, &self.proposer.voters(), out) {
                return;
            }
        }
    }

    /// Another node has answered a heartbeat of this leader, or tells this recovering node how much it has missed.
    pub(crate) fn alive(&mut self, from: NodeId, ballot: Ballot, round: u64, learned: Slot, out: &mut Effects<V>) {
        if self.recall.is_some() {
            self.learner.note_commit_index(learned);
        }
        if self.proposer.leads() == Some(ballot) {
            self.detector.alive(from);
            self.progress.learned(from, learned);
            // A node does not vote in slots that it has learned. So a leader that is behind must fetch these values.
            // Otherwise it would wait permanently for votes.
            self.learner.note_commit_index(learned);
            if self.learner.learned() < learned && !self.learner.is_fetching() {
                self.learner.fetch(NodeSet::only(from), out);
            }
            if self.reads.confirm(from, round, &self.proposer.voters(), out) {
                self.question(out);
            }
            self.complete_change(out);
        }
    }

    // ANCHOR: heartbeat
    /// Handles a heartbeat. This node follows the sender, unless it has promised a higher ballot or leads in one.
    pub(crate) fn heartbeat(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        round: u64,
        message: Message<V>,
        out: &mut Effects<V>,
    ) {
        let highest = self.acceptor.promised().max(self.proposer.leads());
        if let Some(promised) = highest.filter(|promised| ballot < *promised) {
            return out.send(NodeSet::only(from), Message::Refused { ballot, promised, phase: Phase::Learn });
        }
        self.unanswered = None;
        self.answers_heartbeat(ballot);
        self.proposer.heard_of(Some(ballot));
        if self.proposer.opened() < Some(ballot) {
            self.proposer.stop();
            self.follow(out);
        }
        let is_new = self.detector.heard(from, out);
        if is_new {
            out.emit(Output::Follows { leader: Some(from) });
        }
        self.learn(out, |learner, out| learner.receive(from, message, out));
        if is_new {
            self.learner.fetch(NodeSet::only(from), out); // the node that was asked before may have stopped
        } else {
            self.learner.fetch_again(NodeSet::only(from), out);
        }
        if self.recall.is_none() {
            let learned = self.learner.learned();
            out.send(NodeSet::only(from), Message::Alive { ballot, round, learned });
        }
        self.ask_for_memory(out);
    }
    // ANCHOR_END: heartbeat

    /// Steps down if this node has promised a higher ballot than the one in which it leads. Otherwise its own acceptor
    /// would refuse its proposals, and would not confirm its reads.
    pub(crate) fn yield_to(&mut self, promised: Option<Ballot>, out: &mut Effects<V>) {
        if self.proposer.leads().is_some_and(|led| Some(led) < promised) {
            self.step_down(out);
        }
    }

    /// Stops leading, and sends no more heartbeats. A leader calls this in four cases: no quorum answers it, it waits
    /// for values that no running node knows, it has promised a higher ballot, or it hands over to another node.
    pub(crate) fn step_down(&mut self, out: &mut Effects<V>) {
        self.proposer.stop();
        self.follow(out);
    }

    /// If the proposer no longer leads, this node also stops its heartbeats, gives up its waiting reads, and informs
    /// its application.
    #[inline(always)]
    pub(crate) fn follow(&mut self, out: &mut Effects<V>) {
        if self.proposer.leads().is_none() && self.detector.leader() == Some(self.id) {
            self.detector.deposed(out);
            self.serves = false;
            self.reads.give_up(None, out);
            out.emit(Output::Follows { leader: None });
        }
    }

    // ANCHOR: transfer
    /// Asks `node` to become the leader, if it is running and can get its missing slots from the log. This leader stops
    /// proposing at the same time, because the new leader could replace the later proposals of this one.
    pub(crate) fn transfer(&mut self, node: NodeId, out: &mut Effects<V>) {
        let is_voter = self.proposer.voters().first.members().contains(node);
        let lacks = self.learner.learned().0.saturating_sub(self.progress.of(node).0);
        let near = lacks <= self.options.window.max(self.options.retain.min(NEAR));
        if self.proposer.leads().is_some() && is_voter && self.detector.is_alive(node) && near {
            out.send(NodeSet::only(node), Message::Campaign);
            self.step_down(out);
        }
    }
    // ANCHOR_END: transfer

    /// If this node has lost its disk, it repeats its messages until all other nodes have answered. Messages can be
    /// lost, and the heartbeats of a leader keep the election timer from firing. So this method is called after each
    /// received heartbeat too.
    pub(crate) fn ask_for_memory(&mut self, out: &mut Effects<V>) {
        let Some(recall) = &self.recall else { return };
        if self.proposer.is_electing() {
            self.proposer.ask_again(out);
        } else {
            recall.ask(self.others(), out);
            self.recollect(out);
        }
    }

    /// If this node has lost its disk and all other nodes have answered, it opens a ballot above all ballots that it
    /// may have promised. This replaces the leader, and the new leader accepts requests only when it knows all chosen
    /// values. So the node first learns from the current leader. It also waits while the open slots have two sets of
    /// voters, because the rule of [`Recovery`](crate::Recovery) is about one set.
    pub(crate) fn recollect(&mut self, out: &mut Effects<V>) {
        let Some(recall) = &mut self.recall else { return };
        let voters = self.proposer.voters();
        if !self.proposer.is_electing()
            && voters.next.is_none()
            && !self.learner.is_behind()
            && let Some(highest) = recall.highest(self.id, &voters.first)
        {
            self.proposer.heard_of(highest);
            self.open(voters.members().without(self.id), out);
            self.begin_long_election(out);
        }
    }
}

/// A node that lacks more slots than this does not become the leader at request, because clients would wait until it has
/// them. The last report of the node may be old, so a few slots do not matter.
const NEAR: u64 = 1_024;
