//! The protocol of Figure 2 of the paper, in the same phases as `phases.rs` of `paxos-multi`.
//!
//! ```text
//!           the candidate, then leader                          the other nodes
//! elect     campaign       ── RequestVote ────────────────────▶ on_request_vote
//!           on_vote        ◀─────────────────────────── Vote ──
//! propose   on_propose     ── AppendEntries ──────────────────▶
//! decide    on_appended    ◀─────────────────────── Appended ── on_append_entries
//! learn     learn          ── `chosen` in next AppendEntries ─▶ learn
//! ```
//!
//! A few calls go to extensions, and you need not follow them. Without extensions, the answer to each `may_…` is
//! yes, each `notify_…` does nothing, the `voters` are all nodes, and only the leader receives an answer.

use paxos_messages::{
    Phase, Slot,
    multi::{Entry, Output, Refusal},
};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::{Joint, Quorums};

use crate::{Effects, Leading, Message, Position, Record, Replica, Term, replica::Role};

/// Elect: at most one leader in each term (§5.2).
impl<V: Value> Replica<V> {
    /// The messages of a leader restart this timer on its followers. So if it fires there, the leader may have failed.
    pub(crate) fn on_election_timeout(&mut self, out: &mut Effects<V>) {
        if self.leads().is_some() {
            self.step_down_if_stuck(out);
        } else {
            self.role = Role::Follower; // an earlier election of this node has taken too long
            self.ask_for_pre_votes(out); // leads to `campaign` if a quorum answers that it has no leader either
        }
    }

    /// Starts a new term, and votes for this node in it. The vote is on disk before any other node receives the term.
    /// So this node never asks for votes twice in the same term, with two different logs.
    pub(crate) fn campaign(&mut self, out: &mut Effects<V>) {
        let Some(term) = self.term.0.checked_add(1).map(Term) else { return };
        if self.leads().is_some() || !self.may_campaign() {
            return;
        }
        (self.term, self.voted, self.role) = (term, Some(self.id), Role::Candidate(NodeSet::EMPTY));
        out.persist(Record::Voted(term, self.id));
        if !self.other_voters().is_empty() {
            out.send_after_sync(self.other_voters(), Message::RequestVote { term, last: self.log.last() });
        }
        out.send_after_sync(NodeSet::only(self.id), Message::Vote { term });
        self.detector.election_goes_on(out);
    }

    /// A candidate asks for a vote in this term. This node votes for the first candidate whose log is at least as
    /// up-to-date as the log of this node (§5.4.1). Every chosen entry is in the logs of a quorum, and every leader
    /// needs the vote of at least one of these nodes. So a leader has all chosen entries, and votes need not report
    /// any.
    pub(crate) fn on_request_vote(&mut self, from: NodeId, last: Position, out: &mut Effects<V>) {
        if self.voted.is_none() && self.log.last() <= last {
            self.voted = Some(from);
            out.persist(Record::Voted(self.term, from));
            // A node that has voted for another candidate does not start an election until its timer fires again.
            self.detector.election_goes_on(out);
        }
        if self.voted == Some(from) && from != self.id {
            out.send_after_sync(NodeSet::only(from), Message::Vote { term: self.term });
        }
    }

    /// Counts a vote. If there are enough votes, this node becomes the leader.
    ///
    /// A ballot of Paxos contains the ID of its proposer, but a term does not. So there must be no second leader in the
    /// same term. The votes of a quorum are enough only if the nodes that have not voted for this one are not a quorum.
    /// With majorities this is always true. With other quorums, two phase-1 quorums may have no common node. Then more
    /// votes can be necessary. If there are two sets of voters, this must hold in both.
    pub(crate) fn on_vote(&mut self, from: NodeId, out: &mut Effects<V>) {
        let Role::Candidate(votes) = &mut self.role else { return };
        votes.insert(from);
        let (votes, Joint { first, next }) = (*votes, self.voters());
        let elects = |set: Quorums| set.is_phase1(votes) && !set.is_phase1(set.members().difference(votes));
        if elects(first) && next.is_none_or(elects) {
            self.role = Role::Leader(Leading::new(votes, self.others(), self.log.end()));
            self.detector.elected(out);
            self.begin_to_lead(out);
        }
    }

    /// Starts the term with an entry of its own (§8). When this entry is chosen, all entries before it are chosen too.
    fn begin_to_lead(&mut self, out: &mut Effects<V>) {
        let before = self.log.last();
        self.add(Entry::Noop, out);
        if !self.others().is_empty() {
            out.send(self.others(), self.entries(before, true));
        }
    }

    /// Another node leads in this term, so this node follows it. If this node has asked for votes in this term, it has
    /// lost.
    ///
    /// # Panics
    ///
    /// If this node also leads in this term. Then two quorums have voted in the same term.
    pub(crate) fn follow(&mut self, leader: NodeId, out: &mut Effects<V>) {
        assert!(self.leads().is_none(), "Election Safety: this node and {leader} both lead in {}", self.term);
        self.role = Role::Follower;
        self.notify_heartbeat();
        if self.detector.heard(leader, out) {
            self.handover.on_new_leader(leader);
            out.emit(Output::Follows { leader: Some(leader) });
        }
    }

    /// There is a higher term (Figure 2, *Rules for Servers*), so this node gives up its role in the lower one.
    pub(crate) fn enter_term(&mut self, term: Term, out: &mut Effects<V>) {
        (self.term, self.voted) = (term, None);
        out.persist(Record::Term(term));
        self.step_down(out);
    }

    /// The message belongs to an earlier term. If it is a request, the sender gets an answer with the current term. An
    /// answer from an earlier term is ignored.
    pub(crate) fn refuse(&self, from: NodeId, message: &Message<V>, out: &mut Effects<V>) {
        let asks = matches!(
            message,
            Message::RequestVote { .. }
                | Message::AppendEntries { .. }
                | Message::AppendAll { .. }
                | Message::InstallSnapshot { .. }
                | Message::InstallSnapshotAndMembers { .. }
        );
        if asks {
            let phase = if message.phase() == Phase::Propose { Phase::Decide } else { message.phase() };
            out.send(NodeSet::only(from), Message::Refused { term: self.term, phase });
        }
    }
}

/// Propose: the leader appends each command to its log (§5.3).
impl<V: Value> Replica<V> {
    /// The command of a client has arrived.
    pub(crate) fn on_propose(&mut self, value: V, out: &mut Effects<V>) {
        if self.leads().is_none() {
            out.emit(Output::Refused { value, why: Refusal::NotLeader(self.detector.other_leader()) });
        } else if 0 < self.room() && self.may_propose(&value) {
            self.append_command(value, out);
        } else {
            out.emit(Output::Refused { value, why: Refusal::Busy });
        }
    }

    /// The number of commands that this node can append now. The window limits the entries that are not chosen yet.
    #[inline]
    pub(crate) fn room(&self) -> u64 {
        let under_way = self.log.end().0 - self.chosen.0;
        if self.leads().is_some() && self.may_append() { self.options.window.saturating_sub(under_way) } else { 0 }
    }

    /// Appends a command, and sends it to the followers that have got all entries before it.
    pub(crate) fn append_command(&mut self, command: V, out: &mut Effects<V>) {
        let before = self.log.last();
        self.add(Entry::Command(command), out);
        let ready = self.ready(before.end, self.most_in_flight());
        if !ready.is_empty() {
            out.send(ready, self.entries(before, true));
        }
        self.notify_proposed(before.end, out);
    }

    /// Appends an entry to this log. The entry is sent at once, so the other nodes write it to disk at the same time as
    /// this node (dissertation, §10.2.1). This node counts itself only when the entry is on its own disk.
    fn add(&mut self, entry: Entry<V>, out: &mut Effects<V>) {
        let (term, slot, round) = (self.term, self.log.end(), self.reads.round());
        out.persist(Record::Appended(slot, term, entry.clone()));
        self.log.write(slot, term, entry);
        out.send_after_sync(NodeSet::only(self.id), Message::Appended { term, matched: slot.next(), round });
    }

    /// Creates `AppendEntries` for the position `before`. It contains the next entry, if `with` is true and if there is
    /// one. Otherwise the message is a heartbeat.
    pub(crate) fn entries(&self, before: Position, with: bool) -> Message<V> {
        Message::AppendEntries {
            term: self.term,
            before,
            entry: self.log.entry(before.end).filter(|_| with).cloned(),
            chosen: self.chosen,
            everywhere: self.known_everywhere(),
            round: self.reads.round(),
        }
    }
}

/// Decide: the followers store the entries, and the leader counts their answers (§5.3).
impl<V: Value> Replica<V> {
    /// A follower stores the entry and answers, if its log is equal to the leader's log before the entry.
    #[inline(always)]
    pub(crate) fn on_append_entries(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let Message::AppendEntries { before, entry, chosen, everywhere, round, .. } = message else { return };
        let matched = self.append(from, before, round, out, |node, out| node.write(before.end, entry, out));
        self.learn_from_leader(matched, chosen, everywhere, out);
    }

    /// Adds the leader's next entries, if this log is equal to the leader's log before them (§5.3, the consistency
    /// check). `add` adds them, and returns the slot after the last one. Returns the first slot in which the two logs
    /// may differ.
    pub(crate) fn append(
        &mut self,
        from: NodeId,
        before: Position,
        round: u64,
        out: &mut Effects<V>,
        add: impl FnOnce(&mut Self, &mut Effects<V>) -> Slot,
    ) -> Slot {
        self.follow(from, out);
        let term = self.term;
        if !self.agrees(before) {
            let refused = before.end;
            let hint = self.log.position(self.log.meet(before).max(self.chosen)).unwrap_or(Position::ORIGIN);
            let send = if self.may_refuse_before_sync() { Effects::send } else { Effects::send_after_sync };
            send(out, NodeSet::only(from), Message::Behind { term, refused, hint, round });
            return self.chosen;
        }
        let matched = add(self, out).max(self.chosen);
        // In terms of Paxos, this answer is a vote for all slots below `matched`, if the last entry there belongs to
        // this term. So it is sent only after these entries are on disk.
        out.send_after_sync(self.receivers_of_answer(from), Message::Appended { term, matched, round });
        matched
    }

    /// Whether this log is equal to the leader's log up to the position `before`. Chosen entries need no comparison,
    /// because every leader's log contains them (§5.4.3, Leader Completeness).
    fn agrees(&self, before: Position) -> bool {
        before.end <= self.chosen || self.log.position(before.end) == Some(before)
    }

    /// Writes an entry into `slot`, and removes everything after it. If the slot already contains this entry, nothing
    /// changes. Otherwise a delayed message could remove entries that the leader has sent later. Returns the slot after
    /// the entry.
    ///
    /// # Panics
    ///
    /// If a chosen entry would change.
    pub(crate) fn write(&mut self, slot: Slot, entry: Option<(Term, Entry<V>)>, out: &mut Effects<V>) -> Slot {
        let Some((of, entry)) = entry.filter(|(of, _)| *of <= self.term) else { return slot };
        let is_known = match self.log.entry(slot) {
            Some((had, _)) if *had == of => true,
            Some(_) => {
                assert!(self.chosen <= slot, "Agreement: {slot} is chosen, but its entry would be overwritten");
                false
            }
            None => slot < self.chosen, // the snapshot contains it
        };
        if !is_known {
            out.persist(Record::Appended(slot, of, entry.clone()));
            self.log.write(slot, of, entry);
            self.notify_written(slot);
        }
        slot.next()
    }

    /// A node has stored all slots below `matched`. If it is a follower, the leader sends it the next entries. Then the
    /// leader checks which entries are chosen now.
    pub(crate) fn on_appended(&mut self, from: NodeId, matched: Slot, round: u64, out: &mut Effects<V>) {
        let Role::Leader(leading) = &mut self.role else { return };
        if from == self.id {
            leading.advance_own(matched);
        } else if leading.advance(from, matched, self.log.first()..self.log.end()) {
            self.supply(from, out);
        }
        self.count(out);
        self.notify_counted(out);
        self.notify_answer(from, round, out);
    }

    /// A follower has a different entry before slot `refused`, or none. The leader goes back to the last position where
    /// both logs may be equal. One step skips all entries that the follower does not have, or a whole term.
    pub(crate) fn on_behind(&mut self, from: NodeId, refused: Slot, hint: Position, round: u64, out: &mut Effects<V>) {
        let Role::Leader(leading) = &mut self.role else { return };
        if leading.go_back(from, refused, self.log.meet(hint)) {
            self.supply(from, out);
        }
        self.gaps().on_behind(from, refused, hint);
        self.notify_answer(from, round, out);
    }

    /// The entries that a quorum has stored are chosen, if the last of them belongs to the current term (§5.4.2). An
    /// entry of an earlier term can be on a majority of disks and still be overwritten (Figure 8). Here, n1 leads in
    /// t4:
    ///
    /// ```text
    ///       s0  s1  s2
    /// n1    t1  t2  t4
    /// n2    t1  t2
    /// n3    t1  t2
    /// n4    t1
    /// n5    t1  t3
    /// ```
    ///
    /// Three of five nodes have t2 in s1, but it is not chosen. If n1 stops now, n5 can win an election, because t3 is
    /// higher than t2, and it then overwrites s1. When n2 and n3 also have t4 in s2, n5 can no longer win. So s1 and s2
    /// are chosen together.
    fn count(&mut self, out: &mut Effects<V>) {
        let Role::Leader(leading) = &self.role else { return };
        let of_term = |end: &Slot| self.log.position(*end).is_some_and(|position| position.term == self.term);
        let voters = self.voters();
        let counts = |end: &Slot| voters.is_phase2(leading.having(self.id, *end));
        let chosen = leading.ends_longest_first().into_iter().find(|end| counts(end)).filter(of_term);
        if let Some(chosen) = chosen.filter(|chosen| self.chosen < *chosen) {
            self.learn(chosen, out);
        }
        self.log.learned_by_all(self.known_everywhere());
    }
}

/// Learn: every node delivers the chosen entries in slot order.
impl<V: Value> Replica<V> {
    /// The leader reports that all slots below `chosen` are chosen.
    /// This log has the leader's entries in all slots below `matched`. From there on, it may contain entries of another
    /// leader (§5.3: the smaller of `leaderCommit` and the last new entry).
    #[inline]
    pub(crate) fn learn_from_leader(&mut self, matched: Slot, chosen: Slot, everywhere: Slot, out: &mut Effects<V>) {
        self.log.learned_by_all(everywhere);
        self.learn(chosen.min(matched), out);
    }

    /// All slots below `upto` are chosen, and in this log. Delivers their entries to the application in order. A new
    /// leader also reports that it accepts requests, as soon as an entry of its own term is chosen.
    fn learn(&mut self, upto: Slot, out: &mut Effects<V>) {
        let served = self.serves();
        let upto = upto.min(self.log.end());
        if self.chosen < upto {
            for (first, entries) in self.log.lists(self.chosen..upto) {
                let slots = first.and_later().zip(entries);
                out.outputs.extend(slots.map(|(slot, (_, value))| Output::Chosen { slot, value: value.clone() }));
            }
            self.chosen = upto;
        }
        if let (false, true, Some(ballot)) = (served, self.serves(), self.leads()) {
            out.emit(Output::Leads { ballot });
        }
    }
}
