//! Batching: commands that arrive together share one `AppendAll`, one record and one reply. Each command still has its
//! own entry.
//!
//! This speeds up a replica that is used on its own, provided that its driver calls `step_all`. The key-value stores
//! pack many commands into one entry instead. Batches go through the same checks as single entries in `phases.rs`:
//! `free_window_slots` on the leader and `append_if_consistent` on a follower.

use alloc::{sync::Arc, vec::Vec};

use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Record, Replica, Term, progress::MIN_IN_FLIGHT_LIMIT};

impl<V: Value> Replica<V> {
    /// Proposes several commands in one message. Commands that don't fit in the *window*, the limit on uncommitted
    /// entries, are rejected.
    pub(crate) fn propose_all(&mut self, mut commands: Vec<V>, out: &mut Effects<V>) {
        let term = self.term;
        let previous_position = self.log.last();
        let round = self.reads.round();
        let free_slots = usize::try_from(self.free_window_slots()).unwrap_or(usize::MAX);

        // A batch that contains a membership change is left to `on_propose`, which enforces the rules for changes.
        if free_slots > 0 && !self.members.contains_change(&commands) {
            let batch = commands.drain(..free_slots.min(commands.len()));
            let entries = Arc::new(batch.map(|command| (term, Entry::Command(command))).collect());
            out.persist(Record::AppendedAll(previous_position.end, Arc::clone(&entries)));
            self.log.extend(&entries);

            // The leader counts itself towards the quorum once this message arrives, which is after the sync.
            out.send_after_sync(NodeSet::only(self.id), Message::Appended { term, matched: self.log.end(), round });

            // The limit exceeds the window because one follower may acknowledge the earlier commands a little later
            // than the others.
            let max_in_flight = MIN_IN_FLIGHT_LIMIT + self.options.window;
            let recipients = self.advance_ready_followers(previous_position.end, max_in_flight);
            let chosen = self.chosen;
            let stored_by_all = self.stored_by_all();
            if !recipients.is_empty() {
                out.send(
                    recipients,
                    Message::AppendAll {
                        term,
                        before: previous_position,
                        entries,
                        chosen,
                        everywhere: stored_by_all,
                        round,
                    },
                );
            }
        }

        // Any commands that weren't batched are proposed or rejected individually.
        for command in commands {
            self.on_propose(command, out);
        }
    }

    /// Like `on_append_entries`, for a batch of entries.
    #[inline(always)]
    pub(crate) fn on_append_all(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let Message::AppendAll { before, entries, chosen, everywhere: stored_by_all, round, .. } = message else {
            return;
        };

        let write = |node: &mut Self, out: &mut Effects<V>| node.write_entries(before.end, &entries, out);
        let matched = self.append_if_consistent(from, before, round, out, write);
        self.learn_from_leader(matched, chosen, stored_by_all, out);
    }

    /// Writes `entries` to consecutive slots starting at `first_slot`, and returns the slot after the last one written.
    /// If the log ends at `first_slot`, the whole batch is written as a single record.
    fn write_entries(&mut self, first_slot: Slot, entries: &Arc<Vec<(Term, Entry<V>)>>, out: &mut Effects<V>) -> Slot {
        // A leader never has entries from a term higher than its own, so ignore such an entry and all that follow it.
        let valid_count = entries.iter().take_while(|(entry_term, _)| *entry_term <= self.term).count();

        if self.log.end() == first_slot && valid_count == entries.len() && valid_count > 0 {
            out.persist(Record::AppendedAll(first_slot, entries.clone()));
            self.log.extend(entries);
            self.notify_written(first_slot);
            return first_slot.after(valid_count);
        }

        // Otherwise the log may already have some of the entries, or conflicting ones, so check them one at a time.
        let mut end = first_slot;
        for (slot, entry) in first_slot.and_later().zip(&entries[..valid_count]) {
            end = self.write_entry(slot, Some(entry.clone()), out);
        }
        end
    }
}
