//! Picks a slot for each command, retries stalled slots, and fills the holes that other nodes leave in the log. Each
//! slot is decided by its own *instance* of a single-decree protocol.

use alloc::vec::Vec;

use paxos_learner::multi::SLOTS_PER_FETCH;
use paxos_messages::{Slot, multi::Entry, single};
use paxos_process::Value;

use crate::{Decision, Effects, Message, Record, Replica, instance::Instance, replica::PendingCommand};

impl<V: Value, D: Decision<Entry<V>>> Replica<D, V> {
    /// Proposes a command in the first slot that this node believes to be free. Other nodes may propose in the same
    /// slot concurrently. `slots_lost` is the number of slots that the command has already lost to other commands.
    pub(crate) fn propose(&mut self, command: V, slots_lost: u64, out: &mut Effects<V>) {
        let slot = self.next_free_slot;
        let suspected = self.detector.suspected;
        let quorums = self.quorums;
        let instance = self.instance_or_create(slot, slots_lost);
        if !suspected.is_empty() {
            // Let the instance skip a fast ballot that would need a suspected node.
            instance.protocol.without(suspected, &quorums, slots_lost);
        }

        if D::IS_FAST {
            self.detector.expect_replies(self.others(), out);
        }

        self.pending_commands.insert(slot, PendingCommand { command: command.clone(), slots_lost });
        self.step_instance(slot, single::Event::Request(single::Request::Propose(Entry::Command(command))), out);
    }

    /// Handles the decision in `slot`. If this node proposed a different command there, that command can no longer be
    /// chosen in the slot, so the node proposes it in a new one. Doing so any earlier could get it chosen twice.
    ///
    /// A checker that only looks at votes can't catch that bug, because each slot would still have a single value that
    /// a client requested. `tests/wrong.rs` demonstrates it.
    fn on_chosen(&mut self, slot: Slot, value: Entry<V>, out: &mut Effects<V>) {
        let pending = self.pending_commands.remove(&slot);
        let losing_command =
            pending.filter(|pending| !matches!(&value, Entry::Command(winner) if *winner == pending.command));

        self.with_learner(out, |learner, out| learner.learn_chosen(slot, value, out));
        if let Some(PendingCommand { command, slots_lost }) = losing_command {
            self.propose(command, slots_lost + 1, out);
        }
    }

    /// Returns the instance for `slot`, creating it if necessary, and marks the slot as in use. `slots_lost` only
    /// matters for a new instance: see [`Decision::begin`].
    pub(crate) fn instance_or_create(&mut self, slot: Slot, slots_lost: u64) -> &mut Instance<D> {
        self.next_free_slot = self.next_free_slot.max(slot.next());
        self.instances.get_or_insert_with(slot, || Instance::new(D::begin(self.id, self.quorums, slot, slots_lost)))
    }

    /// Passes an event to the instance for `slot`, tags the resulting messages and records with that slot, and handles
    /// the decision if the instance reaches one.
    pub(crate) fn step_instance(&mut self, slot: Slot, event: single::Event<Entry<V>>, out: &mut Effects<V>) {
        if slot >= Slot::END {
            return; // no value can be chosen in this slot
        }

        let instance = self.instance_or_create(slot, 0);
        let mut effects = single::Effects::new();
        instance.protocol.step(event, &mut effects);

        let single::Effects { sends, records, sends_after_sync, timers, outputs } = effects;
        for operation in timers {
            instance.apply_timer_op(operation);
        }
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
                self.on_chosen(slot, value, out);
            }
        }
    }

    /// Called at each timeout to check for progress. Returns the first slot that this node should help to decide.
    ///
    /// If a peer has learned more slots, this node only needs to fetch their values. Running the protocol in each of
    /// those slots would make every node send it every value. However, all the nodes that have learned them may have
    /// stopped, so this node falls back to the protocol after several timeouts without progress.
    pub(crate) fn check_progress(&mut self) -> Slot {
        let first_unlearned = self.learned();
        let progress = self.learner.progress();
        let is_stalled = core::mem::replace(&mut self.last_progress, progress) == progress;
        self.timeouts_without_progress = if is_stalled && first_unlearned < self.peer_learned_upto {
            self.timeouts_without_progress.saturating_add(1)
        } else {
            0
        };

        if self.timeouts_without_progress < MAX_TIMEOUTS_WITHOUT_PROGRESS {
            first_unlearned.max(self.peer_learned_upto)
        } else {
            first_unlearned
        }
    }

    /// Retries each instance from `first_undecided` onwards that has been waiting for a full timeout.
    pub(crate) fn retry_instances(&mut self, first_undecided: Slot, out: &mut Effects<V>) {
        let instances = self.instances.range_mut(first_undecided..Slot::END);
        let due_slots: Vec<Slot> = instances.filter_map(|(slot, instance)| instance.tick().then_some(slot)).collect();
        for slot in due_slots {
            self.step_instance(slot, single::Event::Timeout(single::Timer::Retry), out);
        }
    }

    /// Proposes a no-op in the unfinished slots if this node has learned nothing since the last timeout, because the
    /// nodes that started them may have stopped. It handles at most [`SLOTS_PER_FETCH`] slots per call. Each slot ends
    /// up with either the no-op or a value that may already have been chosen there.
    pub(crate) fn fill_holes(&mut self, first_undecided: Slot, out: &mut Effects<V>) {
        let first_unlearned = self.learned();
        let is_stalled = self.learned_at_last_timeout.replace(first_unlearned) == Some(first_unlearned);
        if is_stalled {
            let end = self.next_free_slot.0.min(first_undecided.0.saturating_add(SLOTS_PER_FETCH));
            for slot in (first_undecided.0..end).map(Slot) {
                self.step_instance(slot, single::Event::Request(single::Request::Propose(Entry::Noop)), out);
            }
        }
    }
}

/// After this many timeouts without progress, the node assumes that the peers that are ahead of it have stopped.
const MAX_TIMEOUTS_WITHOUT_PROGRESS: u8 = 4;
