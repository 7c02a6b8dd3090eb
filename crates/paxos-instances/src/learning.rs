//! Learning chosen values, recording them on disk and sending them to other nodes.
//!
//! This log uses the same learner as a leader-based log. Each slot has its own *instance* of the consensus protocol.
//! The learner receives each instance's decision, keeps the values in slot order and discards those that a snapshot
//! covers. An instance is removed as soon as its slot is learned, leaving only its value.

use paxos_learner::multi::Learner;
use paxos_messages::{
    Slot,
    multi::{self, Entry, Output},
    single,
};
use paxos_process::{NodeId, NodeSet, Process, Value};

use crate::{Decision, Effects, Message, Record, Replica};

impl<V> Record<V> {
    /// Converts one of the learner's records into a record of this log. Returns `None` for the records of other roles.
    pub(crate) fn from_learner(record: multi::Record<V>) -> Option<Self> {
        match record {
            multi::Record::Learned(slot, value) => Some(Self::Learned(slot, value)),
            multi::Record::Snapshot(part) => Some(Self::Snapshot(part)),
            _ => None,
        }
    }
}

impl<V: Value, D: Decision<Entry<V>>> Replica<D, V> {
    /// Runs `action` on the learner and translates its effects. If new slots were learned, also updates the rest of the
    /// node.
    pub(crate) fn with_learner(
        &mut self,
        out: &mut Effects<V>,
        action: impl FnOnce(&mut Learner<V>, &mut multi::Effects<V>),
    ) {
        let first_unlearned_before = self.learned();
        let mut effects = multi::Effects::new();
        action(&mut self.learner, &mut effects);

        out.outputs.append(&mut effects.outputs);
        for sent in effects.sends {
            if let Some(message) = Message::from_learner(sent.message) {
                out.send(sent.to, message);
            }
        }

        for record in effects.records {
            match record {
                // The value is already on disk in this node's vote. A `Chosen` record will follow later, together with
                // the next record.
                multi::Record::Learned(slot, value) if self.voted_value(slot) == Some(value.clone()) => {}
                multi::Record::Learned(slot, value) => {
                    self.record_chosen_below(slot, out);
                    out.persist(Record::Learned(slot, value));
                    self.recorded_upto = slot.next();
                }
                // Any other record is a snapshot chunk. Record the slots that were learned before it first.
                _ => {
                    self.record_chosen_below(first_unlearned_before, out);
                    if let Some(record) = Record::from_learner(record) {
                        out.persist(record);
                    }
                }
            }
        }

        if self.learned() > first_unlearned_before {
            self.on_slots_learned(out);
        }
    }

    /// Returns the value of this node's latest vote in `slot`.
    fn voted_value(&self, slot: Slot) -> Option<Entry<V>> {
        let instance = self.instances.get(slot)?;
        instance.protocol.memory().votes.pop().map(|(_, vote)| vote.value)
    }

    /// Records that all slots below `upto` are chosen, unless an earlier record already says so.
    pub(crate) fn record_chosen_below(&mut self, upto: Slot, out: &mut Effects<V>) {
        if upto > self.recorded_upto {
            self.recorded_upto = upto;
            out.persist(Record::Chosen(upto));
        }
    }

    /// Drops the instances of newly learned slots, and completes the reads that were waiting for those slots.
    fn on_slots_learned(&mut self, out: &mut Effects<V>) {
        let first_unlearned = self.learned();
        self.instances.forget_below(first_unlearned);
        self.next_free_slot = self.next_free_slot.max(first_unlearned);
        self.reads.complete_ready(first_unlearned, &self.quorums, out);

        // If one of this node's commands is still pending in a learned slot, a snapshot has replaced that slot and the
        // command's outcome is unknown. The node signals this to the application with `Follows` and then `Leads`.
        let still_pending = self.pending_commands.split_off(&first_unlearned);
        let unknown_outcomes = core::mem::replace(&mut self.pending_commands, still_pending);
        if !unknown_outcomes.is_empty() {
            out.emit(Output::Follows { leader: None });
            self.report_leads(out);
        }
    }

    /// Handles a message for a slot that this node has already learned.
    ///
    /// A request for a promise or a vote gets the chosen value in reply. If this node no longer stores the value, it
    /// replies with `Learned` instead, so that the sender can fetch a snapshot.
    pub(crate) fn reply_with_chosen_value(
        &self,
        from: NodeId,
        slot: Slot,
        message: &single::Message<Entry<V>>,
        out: &mut Effects<V>,
    ) {
        let is_request = matches!(message, single::Message::Prepare { .. } | single::Message::Accept { .. });
        if is_request && from != self.id {
            let reply = match self.learner.chosen(slot).cloned() {
                Some(value) => Message::Instance(slot, single::Message::Learn { value }),
                None => Message::Learned { upto: self.learned() },
            };
            out.send(NodeSet::only(from), reply);
        }
    }

    /// Handles a peer's report that it has learned all slots below `upto`.
    ///
    /// If an earlier report already covered slots that this node still hasn't learned, the node has missed their
    /// messages and fetches the values. Otherwise, the messages may still be in flight. The node keeps fetching from
    /// the same peer unless that peer has probably stopped, because two peers would send the same values.
    pub(crate) fn on_learned(&mut self, from: NodeId, upto: Slot, out: &mut Effects<V>) {
        let has_missed_slots = self.learned() < self.peer_learned_upto.min(upto);
        self.peer_learned_upto = self.peer_learned_upto.max(upto);
        self.next_free_slot = self.next_free_slot.max(upto);
        self.learner.note_chosen_below(self.peer_learned_upto);

        let may_fetch_from_sender = self.fetch_source == Some(from)
            || !self.learner.is_fetching()
            || self.timeouts_without_progress >= MAX_TIMEOUTS_PER_FETCH_SOURCE;
        if has_missed_slots && may_fetch_from_sender {
            self.fetch_source = Some(from);
            self.with_learner(out, |learner, out| learner.fetch_again(NodeSet::only(from), out));
        }
    }

    /// Replays a record of the instance for `slot`, which must not have been learned yet.
    pub(crate) fn replay_instance(&mut self, slot: Slot, record: single::Record<Entry<V>>) {
        assert!(self.learned() <= slot, "the log contains a record for {slot} after its value was learned");
        self.instance_or_create(slot, 0).protocol.replay(record);
    }

    /// Replays a `Chosen` record by learning the value of this node's latest vote in each unlearned slot below `upto`.
    pub(crate) fn replay_chosen(&mut self, upto: Slot) {
        while self.learned() < upto {
            let slot = self.learned();
            let value =
                self.voted_value(slot).unwrap_or_else(|| panic!("{slot} is recorded as chosen, but has no value"));
            self.replay_learner_record(multi::Record::Learned(slot, value));
        }
    }

    /// Replays a learned value or a snapshot chunk, and drops the instances of the slots that are now learned.
    pub(crate) fn replay_learner_record(&mut self, record: multi::Record<V>) {
        self.learner.replay(record);
        let first_unlearned = self.learned();
        self.instances.forget_below(first_unlearned);
        self.next_free_slot = self.next_free_slot.max(first_unlearned);
        self.recorded_upto = first_unlearned;
    }
}

/// After this many timeouts without progress, the node fetches the missing values from a different peer.
const MAX_TIMEOUTS_PER_FETCH_SOURCE: u8 = 2;
