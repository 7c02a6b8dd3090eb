//! The chosen values: how this node learns them, records them, and sends them to other nodes.
//!
//! The learner is the same as in a log with a leader. It gets the decision of each instance, keeps the values in slot
//! order, and removes those that a snapshot covers. An instance is removed as soon as its slot is learned. Then only
//! its value is left.

use paxos_learner::multi::Learner;
use paxos_messages::{
    Slot,
    multi::{self, Entry, Output},
    single,
};
use paxos_process::{NodeId, NodeSet, Process, Value};

use crate::{Decision, Effects, Message, Record, Replica};

impl<V> Record<V> {
    /// Converts a record of the learner into one of this log. Returns `None` for records of other roles.
    pub(crate) fn of_learner(record: multi::Record<V>) -> Option<Self> {
        match record {
            multi::Record::Learned(slot, value) => Some(Self::Learned(slot, value)),
            multi::Record::Snapshot(part) => Some(Self::Snapshot(part)),
            _ => None,
        }
    }
}

impl<V: Value, D: Decision<Entry<V>>> Replica<D, V> {
    /// Lets the learner take a step. If it has learned new slots, the other parts of this node are informed.
    pub(crate) fn learn(&mut self, out: &mut Effects<V>, step: impl FnOnce(&mut Learner<V>, &mut multi::Effects<V>)) {
        let (before, mut effects) = (self.learned(), multi::Effects::new());
        step(&mut self.learner, &mut effects);
        out.outputs.append(&mut effects.outputs);
        for sent in effects.sends {
            if let Some(message) = Message::of_learner(sent.message) {
                out.send(sent.to, message);
            }
        }
        for record in effects.records {
            match record {
                // This node's vote for the value already has a record. The decision is recorded later, together with
                // the next record.
                multi::Record::Learned(slot, value) if self.voted(slot) == Some(value.clone()) => {}
                multi::Record::Learned(slot, value) => {
                    self.record(slot, out);
                    out.persist(Record::Learned(slot, value));
                    self.recorded = slot.next();
                }
                _ => {
                    self.record(before, out);
                    Record::of_learner(record).into_iter().for_each(|record| out.persist(record));
                }
            }
        }
        if before < self.learned() {
            self.settle(out);
        }
    }

    /// The value of this node's last vote in a slot.
    fn voted(&self, slot: Slot) -> Option<Entry<V>> {
        let instance = self.instances.get(slot)?;
        instance.decision.memory().votes.pop().map(|(_, vote)| vote.value)
    }

    /// Records that all slots below `upto` are chosen, unless this is already recorded.
    pub(crate) fn record(&mut self, upto: Slot, out: &mut Effects<V>) {
        if self.recorded < upto {
            self.recorded = upto;
            out.persist(Record::Chosen(upto));
        }
    }

    /// New slots are learned, so their instances are no longer needed.
    fn settle(&mut self, out: &mut Effects<V>) {
        let learned = self.learned();
        self.instances.forget_below(learned);
        self.free = self.free.max(learned);
        self.reads.answer(learned, &self.quorums, out);
        // If a command of this node is still in `proposed` although its slot is learned, a snapshot has replaced the
        // slot. Then the outcome of the command is unknown, and the outputs `Follows` and `Leads` inform the
        // application.
        let later = self.proposed.split_off(&learned);
        if !core::mem::replace(&mut self.proposed, later).is_empty() {
            out.emit(Output::Follows { leader: None });
            self.lead(out);
        }
    }

    /// Another node has sent a message for a slot that is already learned here. If it asks for a promise or a vote, it
    /// gets the chosen value. If this node no longer stores this value, it sends `Learned` instead. The other node can
    /// then fetch a snapshot.
    pub(crate) fn remind(&self, from: NodeId, slot: Slot, message: &single::Message<Entry<V>>, out: &mut Effects<V>) {
        let asks = matches!(message, single::Message::Prepare { .. } | single::Message::Accept { .. });
        if asks && from != self.id {
            let chosen = self.learner.chosen(slot).cloned().map(|value| single::Message::Learn { value });
            let answer =
                chosen.map_or(Message::Learned { upto: self.learned() }, |message| Message::Instance(slot, message));
            out.send(NodeSet::only(from), answer);
        }
    }

    /// Another node has learned all slots below `upto`. If an earlier report already included slots that this node
    /// still has not learned, it has missed their messages. Then it fetches the values. Otherwise the messages may
    /// still arrive. It asks only one node, unless that node has probably stopped: two would send the same values.
    pub(crate) fn catch_up(&mut self, from: NodeId, upto: Slot, out: &mut Effects<V>) {
        let missed = self.learned() < self.known.min(upto);
        self.known = self.known.max(upto);
        self.free = self.free.max(upto);
        self.learner.note_chosen_below(self.known);
        if missed && (self.source == Some(from) || !self.learner.is_fetching() || SILENT <= self.silent) {
            self.source = Some(from);
            self.learn(out, |learner, out| learner.fetch_again(NodeSet::only(from), out));
        }
    }

    pub(crate) fn replay_instance(&mut self, slot: Slot, record: single::Record<Entry<V>>) {
        assert!(self.learned() <= slot, "the log contains a record for {slot} after its value was learned");
        self.instance(slot, 0).decision.replay(record);
    }

    pub(crate) fn replay_chosen(&mut self, upto: Slot) {
        while self.learned() < upto {
            let slot = self.learned();
            let value = self.voted(slot).unwrap_or_else(|| panic!("{slot} is recorded as chosen, but has no value"));
            self.replay_log(multi::Record::Learned(slot, value));
        }
    }

    pub(crate) fn replay_log(&mut self, record: multi::Record<V>) {
        self.learner.replay(record);
        let learned = self.learned();
        self.instances.forget_below(learned);
        (self.free, self.recorded) = (self.free.max(learned), learned);
    }
}

/// After this many timeouts without progress, another node is asked for the missing values.
const SILENT: u8 = 2;
