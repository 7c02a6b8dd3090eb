//! The Raft bugs, apart from those in membership changes, which are in `members.rs`. Each is a *mutant* that breaks one
//! rule and has a code such as R3. The last arm of each `match` is the correct rule, which changes nothing.

use std::collections::BTreeMap;

use paxos_messages::{
    Slot,
    multi::{Output, Request},
};
use paxos_process::{NodeId, NodeSet, Process, Value};
use paxos_raft::{Effects, Event, Message, Record, Replica, Term};

use super::WrongRaft;
use crate::{Mutant, Rules};

/// State that only the broken rules use.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BugState {
    /// This node treats all slots below this one as chosen.
    chosen: Slot,
    /// This node has delivered all slots below this one to its application.
    delivered: Slot,
    /// A term in which this node leads, and a slot for each node that has replied in that term. The other node's log
    /// matches this node's log below that slot.
    matched: (Term, BTreeMap<NodeId, Slot>),
    /// A term in which this node is a candidate, and the nodes that have voted for it.
    votes: (Term, NodeSet),
    /// A term, and the slot after the last entry that this node has accepted from that term's leader. The entries may
    /// not be durable yet.
    appended: (Term, Slot),
}

impl BugState {
    pub(super) const fn new() -> Self {
        Self {
            chosen: Slot(0),
            delivered: Slot(0),
            matched: (Term(0), BTreeMap::new()),
            votes: (Term(0), NodeSet::EMPTY),
            appended: (Term(0), Slot(0)),
        }
    }

    /// Records that `from`'s log matches this node's below `matched`, in `term`. Returns all nodes that have these
    /// slots.
    pub(super) fn record_match(&mut self, from: NodeId, term: Term, matched: Slot) -> NodeSet {
        let (recorded_term, matched_ends) = &mut self.matched;
        if *recorded_term != term {
            *recorded_term = term;
            matched_ends.clear();
        }

        let end = matched_ends.entry(from).or_insert(matched);
        *end = matched.max(*end);
        matched_ends.iter().filter(|(_, end)| **end >= matched).map(|(id, _)| *id).collect()
    }

    /// Records a vote in `term`, and returns all nodes that have voted in that term.
    pub(super) fn record_vote(&mut self, from: NodeId, term: Term) -> NodeSet {
        let (recorded_term, voters) = &mut self.votes;
        if *recorded_term != term {
            *recorded_term = term;
            *voters = NodeSet::EMPTY;
        }

        voters.insert(from);
        *voters
    }
}

impl<V: Value> Rules<Replica<V>> for WrongRaft<V> {
    type Request = Request<V>;

    fn alter_event(&mut self, mut event: Event<V>, out: &mut Effects<V>) -> Vec<Event<V>> {
        match (self.bug, &mut event) {
            (Some(_), Event::Receive { message, .. }) if self.would_panic(message) => return Vec::new(),
            (Some(Mutant::J2 | Mutant::J3), Event::Receive { from, message }) => {
                let forged_replies = self.forge_replies(*from, message);
                return [vec![event], forged_replies].concat();
            }
            (Some(bug), Event::Receive { from, message }) => self.alter_message(bug, *from, message, out),
            (Some(Mutant::R7), Event::Request(Request::Read(read_id))) if self.replica.serves() => {
                out.emit(Output::Readable(*read_id)); // without checking with a quorum that it still leads
                return Vec::new();
            }
            (Some(Mutant::R8), Event::Request(Request::Read(read_id))) if self.replica.leads().is_some() => {
                out.emit(Output::Readable(*read_id)); // before an entry from its own term is committed
                return Vec::new();
            }
            _ => {}
        }
        vec![event]
    }

    fn alter_effects(&mut self, out: &mut Effects<V>) {
        match self.bug {
            Some(Mutant::R3 | Mutant::R6) => self.deliver_chosen(out),
            Some(Mutant::R9) => self.acknowledge_unsynced(out),
            Some(Mutant::J1) => self.end_joint_phase_early(out),
            _ => {}
        }
    }

    fn alter_record(&self, record: Record<V>) -> Option<Record<V>> {
        match (self.bug, record) {
            // The term is on disk, but the vote in this term is not.
            (Some(Mutant::R1), Record::Voted(term, _)) => (term > self.replica.term()).then_some(Record::Term(term)),
            (_, record) => Some(record),
        }
    }
}

impl<V: Value> WrongRaft<V> {
    /// Whether `message` would make the real replica fail an assertion, because it shows that another node leads in the
    /// same term or because it would overwrite a committed entry. Few other implementations have these assertions, so
    /// the mutant ignores the message and lets the run show the bug's effect.
    fn would_panic(&self, message: &Message<V>) -> bool {
        let log = self.replica.log();
        let own_term = self.replica.term();
        let is_rival_leader = |term: Term| own_term == term && self.replica.leads().is_some();

        match message {
            Message::AppendEntries { term, before, entry, .. } => {
                let conflicts =
                    |entry_term: Term| log.entry(before.end).is_some_and(|(stored_term, _)| *stored_term != entry_term);
                let overwrites_committed = before.end < self.replica.chosen()
                    && entry.as_ref().is_some_and(|(entry_term, _)| conflicts(*entry_term));
                is_rival_leader(*term) || (*term >= own_term && overwrites_committed)
            }
            Message::InstallSnapshot { term, .. } => is_rival_leader(*term),
            _ => false,
        }
    }

    fn alter_message(&mut self, bug: Mutant, from: NodeId, message: &mut Message<V>, out: &mut Effects<V>) {
        let log = self.replica.log();
        match (bug, message) {
            (Mutant::R2, Message::RequestVote { last, .. } | Message::PreVote { last, .. }) => {
                *last = log.last().max(*last); // the candidate's log never seems too old
            }
            (Mutant::R3, Message::Appended { term, matched, .. }) => {
                self.commit_entries_of_any_term(from, *term, *matched);
            }
            (Mutant::R4, Message::AppendEntries { before, .. }) => {
                *before = log.position(before.end).unwrap_or(*before); // the previous entry may have any term
            }
            (Mutant::R5, Message::AppendEntries { term, before, entry: Some((entry_term, entry)), .. }) => {
                let is_duplicate = log.entry(before.end).is_some_and(|(stored_term, _)| stored_term == entry_term);
                if is_duplicate && *term == self.replica.term() && before.end >= self.replica.chosen() {
                    // Writing the entry again deletes all later entries.
                    let record = Record::Appended(before.end, *entry_term, entry.clone());
                    out.persist(record.clone());
                    self.replica.replay(record);
                }
            }
            (Mutant::R6, Message::AppendEntries { term, chosen, .. }) if *term >= self.replica.term() => {
                self.bug_state.chosen = self.bug_state.chosen.max(*chosen); // even if its own entries differ
            }
            _ => {}
        }
    }

    /// R9: a reply that doesn't wait for the disk acknowledges as many entries as the last reply that does.
    fn acknowledge_unsynced(&mut self, out: &mut Effects<V>) {
        for sent in &out.sends_after_sync {
            if let Message::Appended { term, matched, .. } = sent.message {
                self.bug_state.appended = self.bug_state.appended.max((term, matched));
            }
        }

        let (appended_term, appended_end) = self.bug_state.appended;
        for sent in &mut out.sends {
            if let Message::Appended { term, matched, .. } = &mut sent.message
                && *term == appended_term
            {
                *matched = appended_end;
            }
        }
    }

    /// R3: an entry is committed as soon as a quorum has stored it, whatever its term.
    fn commit_entries_of_any_term(&mut self, from: NodeId, term: Term, matched: Slot) {
        if self.replica.leads().is_none() || term != self.replica.term() {
            return;
        }

        self.bug_state.record_match(from, term, matched);
        let (_, matched_ends) = &self.bug_state.matched;
        let nodes_matching =
            |slot: Slot| matched_ends.iter().filter(|(_, end)| **end >= slot).map(|(id, _)| *id).collect::<NodeSet>();

        let chosen = matched_ends.values().copied().filter(|end| self.quorums.is_phase2(nodes_matching(*end))).max();
        self.bug_state.chosen = self.bug_state.chosen.max(chosen.unwrap_or(Slot(0)));
    }

    /// R3 and R6: delivers every entry that this node considers committed to the application, exactly once. Also
    /// reports these entries to the other nodes as committed.
    fn deliver_chosen(&mut self, out: &mut Effects<V>) {
        let state = &mut self.bug_state;
        // Drop the replica's outputs for slots that have already been delivered.
        out.outputs.retain(|output| match output {
            Output::Chosen { slot, .. } if *slot < state.delivered => false,
            Output::Chosen { slot, .. } => {
                state.delivered = slot.next();
                true
            }
            Output::Installed { upto, .. } => {
                state.delivered = *upto;
                true
            }
            _ => true,
        });

        while state.delivered < state.chosen
            && let Some((_, value)) = self.replica.log().entry(state.delivered)
        {
            out.emit(Output::Chosen { slot: state.delivered, value: value.clone() });
            state.delivered = state.delivered.next();
        }

        for sent in &mut out.sends {
            if let Message::AppendEntries { chosen, .. } = &mut sent.message {
                *chosen = state.delivered.max(*chosen);
            }
        }
    }
}
