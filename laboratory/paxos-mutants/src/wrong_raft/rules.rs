//! All mistakes that a mutant of Raft can make. In each `match`, the last arm is the correct rule, which changes
//! nothing.

use std::collections::BTreeMap;

use paxos_messages::{
    Slot,
    multi::{Output, Request},
};
use paxos_process::{NodeId, NodeSet, Process, Value};
use paxos_raft::{Effects, Event, Message, Record, Replica, Term};

use super::WrongRaft;
use crate::{Mutant, Rules};

/// State that only the wrong rules use.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Notes {
    /// This node treats all slots below this one as chosen.
    chosen: Slot,
    /// This node has delivered all slots below this one to its application.
    delivered: Slot,
    /// A term in which this node leads, and a slot for each node that has answered in this term. Below this slot, the
    /// log of the other node is the same as the log of this node.
    matched: (Term, BTreeMap<NodeId, Slot>),
    /// A term in which this node is a candidate, and the nodes that have voted for it.
    votes: (Term, NodeSet),
    /// A term, and the slot after the entries that this node has taken from its leader. They may not be stable.
    taken: (Term, Slot),
}

impl Notes {
    pub(super) const fn new() -> Self {
        Self {
            chosen: Slot(0),
            delivered: Slot(0),
            matched: (Term(0), BTreeMap::new()),
            votes: (Term(0), NodeSet::EMPTY),
            taken: (Term(0), Slot(0)),
        }
    }

    /// Notes an answer in `term`. Returns the nodes that have all slots below `matched`.
    pub(super) fn having(&mut self, from: NodeId, term: Term, matched: Slot) -> NodeSet {
        if self.matched.0 != term {
            self.matched = (term, BTreeMap::new());
        }
        let end = self.matched.1.entry(from).or_insert(matched);
        *end = matched.max(*end);
        self.matched.1.iter().filter(|(_, end)| matched <= **end).map(|(id, _)| *id).collect()
    }

    /// Notes a vote in `term`. Returns all nodes that have voted in it.
    pub(super) fn voters(&mut self, from: NodeId, term: Term) -> NodeSet {
        self.votes = (term, if self.votes.0 == term { self.votes.1 } else { NodeSet::EMPTY }.with(from));
        self.votes.1
    }
}

impl<V: Value> Rules<Replica<V>> for WrongRaft<V> {
    type Request = Request<V>;

    fn hears(&mut self, mut event: Event<V>, out: &mut Effects<V>) -> Vec<Event<V>> {
        match (self.wrong, &mut event) {
            (Some(_), Event::Receive { message, .. }) if self.would_stop(message) => return Vec::new(),
            (Some(Mutant::J2 | Mutant::J3), Event::Receive { from, message }) => {
                let invented = self.invents(*from, message);
                return [vec![event], invented].concat();
            }
            (Some(wrong), Event::Receive { from, message }) => self.receives(wrong, *from, message, out),
            (Some(Mutant::R7), Event::Request(Request::Read(read))) if self.replica.serves() => {
                out.emit(Output::Readable(*read)); // without asking a quorum whether it still leads
                return Vec::new();
            }
            (Some(Mutant::R8), Event::Request(Request::Read(read))) if self.replica.leads().is_some() => {
                out.emit(Output::Readable(*read)); // before an entry of its own term is chosen
                return Vec::new();
            }
            _ => {}
        }
        vec![event]
    }

    fn says(&mut self, out: &mut Effects<V>) {
        match self.wrong {
            Some(Mutant::R3 | Mutant::R6) => self.deliver_chosen(out),
            Some(Mutant::R9) => self.claim_unsynced(out),
            Some(Mutant::J1) => self.ends_joint_phase(out),
            _ => {}
        }
    }

    /// The part of `record` that the node finds on its disk after a crash.
    fn finds(&self, record: Record<V>) -> Option<Record<V>> {
        match (self.wrong, record) {
            // The term is on disk, but the vote in this term is not.
            (Some(Mutant::R1), Record::Voted(term, _)) => (self.replica.term() < term).then_some(Record::Term(term)),
            (_, record) => Some(record),
        }
    }
}

impl<V: Value> WrongRaft<V> {
    /// Whether the real replica would stop at an assertion when it receives this message. The message shows that
    /// another node leads in the same term, or it would overwrite a chosen entry. Few other implementations have such
    /// an assertion. So the mutant ignores the message and continues, and the run shows the effect of its mistake.
    fn would_stop(&self, message: &Message<V>) -> bool {
        let (log, own) = (self.replica.log(), self.replica.term());
        let is_rival = |term: Term| own == term && self.replica.leads().is_some();
        match message {
            Message::AppendEntries { term, before, entry, .. } => {
                let differs = |of: Term| log.entry(before.end).is_some_and(|(had, _)| *had != of);
                let overwrites =
                    before.end < self.replica.chosen() && entry.as_ref().is_some_and(|(of, _)| differs(*of));
                is_rival(*term) || own <= *term && overwrites
            }
            Message::InstallSnapshot { term, .. } => is_rival(*term),
            _ => false,
        }
    }

    fn receives(&mut self, wrong: Mutant, from: NodeId, message: &mut Message<V>, out: &mut Effects<V>) {
        let log = self.replica.log();
        match (wrong, message) {
            (Mutant::R2, Message::RequestVote { last, .. } | Message::PreVote { last, .. }) => {
                *last = log.last().max(*last); // the candidate's log never seems too old
            }
            (Mutant::R3, Message::Appended { term, matched, .. }) => self.counts(from, *term, *matched),
            (Mutant::R4, Message::AppendEntries { before, .. }) => {
                *before = log.position(before.end).unwrap_or(*before); // the entry before may have any term
            }
            (Mutant::R5, Message::AppendEntries { term, before, entry: Some((of, entry)), .. }) => {
                let is_there = log.entry(before.end).is_some_and(|(had, _)| had == of);
                if is_there && *term == self.replica.term() && self.replica.chosen() <= before.end {
                    // The entry is written again, and all later entries are deleted.
                    let record = Record::Appended(before.end, *of, entry.clone());
                    out.persist(record.clone());
                    self.replica.replay(record);
                }
            }
            (Mutant::R6, Message::AppendEntries { term, chosen, .. }) if self.replica.term() <= *term => {
                self.notes.chosen = self.notes.chosen.max(*chosen); // even if its own entries differ
            }
            _ => {}
        }
    }

    /// R9: an answer that does not wait for the disk claims as much as the last one that does.
    fn claim_unsynced(&mut self, out: &mut Effects<V>) {
        for sent in &out.sends_after_sync {
            if let Message::Appended { term, matched, .. } = sent.message {
                self.notes.taken = self.notes.taken.max((term, matched));
            }
        }
        for sent in &mut out.sends {
            if let Message::Appended { term, matched, .. } = &mut sent.message
                && *term == self.notes.taken.0
            {
                *matched = self.notes.taken.1;
            }
        }
    }

    /// R3: an entry that a quorum has is chosen, whatever its term.
    fn counts(&mut self, from: NodeId, term: Term, matched: Slot) {
        if self.replica.leads().is_none() || term != self.replica.term() {
            return;
        }
        self.notes.having(from, term, matched);
        let ends = &self.notes.matched.1;
        let having = |slot: Slot| ends.iter().filter(|(_, end)| slot <= **end).map(|(id, _)| *id).collect::<NodeSet>();
        let chosen = ends.values().copied().filter(|end| self.quorums.is_phase2(having(*end))).max();
        self.notes.chosen = self.notes.chosen.max(chosen.unwrap_or(Slot(0)));
    }

    /// R3 and R6: delivers every entry that this node takes for chosen to the application, but only once. Also reports
    /// to the other nodes how far the log is chosen.
    fn deliver_chosen(&mut self, out: &mut Effects<V>) {
        let notes = &mut self.notes;
        out.outputs.retain(|output| match output {
            Output::Chosen { slot, .. } if *slot < notes.delivered => false,
            Output::Chosen { slot, .. } => {
                notes.delivered = slot.next();
                true
            }
            Output::Installed { upto, .. } => {
                notes.delivered = *upto;
                true
            }
            _ => true,
        });
        while notes.delivered < notes.chosen
            && let Some((_, value)) = self.replica.log().entry(notes.delivered)
        {
            out.emit(Output::Chosen { slot: notes.delivered, value: value.clone() });
            notes.delivered = notes.delivered.next();
        }
        for sent in &mut out.sends {
            if let Message::AppendEntries { chosen, .. } = &mut sent.message {
                *chosen = notes.delivered.max(*chosen);
            }
        }
    }
}
