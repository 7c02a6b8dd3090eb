//! Selects the slot for a command, and fills slots that no node finishes.

use alloc::vec::Vec;

use paxos_learner::multi::PAGE;
use paxos_messages::{Slot, multi::Entry, single};
use paxos_process::Value;

use crate::{Decision, Effects, Message, Record, Replica, instance::Instance};

impl<V: Value, D: Decision<Entry<V>>> Replica<D, V> {
    /// Proposes a command in the first slot that is free, as far as this node knows. Other nodes can propose in the
    /// same slot at the same time. `lost` is the number of slots that this command has already lost to other commands.
    pub(crate) fn propose(&mut self, command: V, lost: u64, out: &mut Effects<V>) {
        let (slot, absent, quorums) = (self.free, self.absent.nodes, self.quorums);
        let instance = self.instance(slot, lost);
        if !absent.is_empty() {
            instance.decision.without(absent, &quorums, lost);
        }
        if D::IS_FAST {
            self.absent.asked(self.others(), out);
        }
        self.proposed.insert(slot, (command.clone(), lost));
        self.decide(slot, single::Event::Request(single::Request::Propose(Entry::Command(command))), out);
    }

    /// A value is chosen in this slot. If this node has proposed another command there, that command can no longer be
    /// chosen in this slot. Only now may it be proposed in another slot. Earlier, it could have been chosen twice.
    ///
    /// A checker that looks only at votes does not find this mistake: each slot would still have one value, which a
    /// client has requested. `tests/wrong.rs` shows what goes wrong.
    fn chosen(&mut self, slot: Slot, value: Entry<V>, out: &mut Effects<V>) {
        let proposed = self.proposed.remove(&slot);
        let loser = proposed.filter(|(command, _)| !matches!(&value, Entry::Command(winner) if winner == command));
        self.learn(out, |learner, out| learner.learn_chosen(slot, value, out));
        if let Some((command, lost)) = loser {
            self.propose(command, lost + 1, out);
        }
    }

    /// Returns the instance of a slot, and creates it if there is none.
    pub(crate) fn instance(&mut self, slot: Slot, lost: u64) -> &mut Instance<D> {
        self.free = self.free.max(slot.next());
        self.instances.get_or_insert_with(slot, || Instance::new(D::begin(self.id, self.quorums, slot, lost)))
    }

    /// The instance of this slot handles an event. Its messages are sent together with the slot.
    pub(crate) fn decide(&mut self, slot: Slot, event: single::Event<Entry<V>>, out: &mut Effects<V>) {
        if Slot::END <= slot {
            return; // no value can be chosen in this slot
        }
        let instance = self.instance(slot, 0);
        let mut effects = single::Effects::new();
        instance.decision.step(event, &mut effects);
        let single::Effects { sends, records, sends_after_sync, timers, outputs } = effects;
        timers.into_iter().for_each(|operation| instance.set(operation));
        for sent in sends {
            out.send(sent.to, Message::Instance(slot, sent.message));
        }
        for record in records {
            out.persist(Record::Instance(slot, record));
        }
        for sent in sends_after_sync {
            out.send_after_sync(sent.to, Message::Instance(slot, sent.message));
        }
        for output in outputs {
            if let single::Output::Learned(value) = output {
                self.chosen(slot, value, out);
            }
        }
    }

    /// The timer has fired. Returns the first slot that this node should help to decide.
    ///
    /// If another node has learned more, this node only has to fetch these values. If it asked for a decision in each
    /// of their slots, it would get every value again from every node. But all nodes that have learned them may have
    /// stopped. So the node helps again after some time without progress.
    pub(crate) fn undecided(&mut self) -> Slot {
        let (learned, progress) = (self.learned(), self.learner.progress());
        let is_silent = core::mem::replace(&mut self.progress, progress) == progress;
        self.silent = if is_silent && learned < self.known { self.silent.saturating_add(1) } else { 0 };
        if self.silent < MAX_SILENT_TIMEOUTS { learned.max(self.known) } else { learned }
    }

    /// Each decision from slot `undecided` on that has waited for a whole timeout is tried again.
    pub(crate) fn retry(&mut self, undecided: Slot, out: &mut Effects<V>) {
        let all = self.instances.range_mut(undecided..Slot::END);
        let due: Vec<Slot> = all.filter_map(|(slot, instance)| instance.is_due().then_some(slot)).collect();
        for slot in due {
            self.decide(slot, single::Event::Timeout(single::Timer::Retry), out);
        }
    }

    /// Proposes a no-op in the unfinished slots if this node has learned nothing since the last timeout. The nodes that
    /// started these slots may have stopped. The result in each slot is the value that may already be chosen there, or
    /// the no-op.
    pub(crate) fn fill_holes(&mut self, undecided: Slot, out: &mut Effects<V>) {
        let learned = self.learned();
        if self.stalled.replace(learned) == Some(learned) {
            for slot in (undecided.0..self.free.0.min(undecided.0.saturating_add(PAGE))).map(Slot) {
                self.decide(slot, single::Event::Request(single::Request::Propose(Entry::Noop)), out);
            }
        }
    }
}

/// After this many timeouts without progress, the nodes that have learned more have probably stopped.
const MAX_SILENT_TIMEOUTS: u8 = 4;
