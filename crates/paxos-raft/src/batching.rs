//! Batching: commands that arrive together share one `AppendAll`, one record and one reply. Each command still has its
//! own entry.
//!
//! This speeds up a replica that is used on its own, provided that its driver calls `step_all`. The key-value stores
//! pack many commands into one entry instead. Batches go through the same checks as single entries in `phases.rs`:
//! `free_window_slots` on the leader and `append_if_consistent` on a follower.

use alloc::{sync::Arc, vec::Vec};

use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Record, Replica, Term, progress::PAGE_ENTRIES};

impl<V: Value> Replica<V> {
    /// Proposes several commands in one message, and rejects those that don't fit in the window.
    pub(crate) fn propose_all(&mut self, mut commands: Vec<V>, out: &mut Effects<V>) {
        let term = self.term;
        let before = self.log.last();
        let round = self.reads.round();
        let capacity = usize::try_from(self.free_window_slots()).unwrap_or(usize::MAX);

        // A batch that contains a membership change is left to `on_propose`, which enforces the rules for changes.
        if capacity > 0 && !self.members.contains_change(&commands) {
            let batch = commands.drain(..capacity.min(commands.len()));
            let entries = Arc::new(batch.map(|command| (term, Entry::Command(command))).collect());
            out.persist(Record::AppendedAll(before.end, Arc::clone(&entries)));
            self.log.extend(&entries);
            out.send_after_sync(NodeSet::only(self.id), Message::Appended { term, matched: self.log.end(), round });

            // The limit exceeds the window because one follower may acknowledge the earlier commands a little later
            // than the others.
            let max_in_flight = PAGE_ENTRIES + self.options.window;
            let recipients = self.advance_ready_followers(before.end, max_in_flight);
            let chosen = self.chosen;
            let everywhere = self.stored_by_all();
            if !recipients.is_empty() {
                out.send(recipients, Message::AppendAll { term, before, entries, chosen, everywhere, round });
            }
        }

        for command in commands {
            self.on_propose(command, out);
        }
    }

    /// Like `on_append_entries`, for a batch of entries.
    #[inline(always)]
    pub(crate) fn on_append_all(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let Message::AppendAll { before, entries, chosen, everywhere, round, .. } = message else { return };
        let matched = self
            .append_if_consistent(from, before, round, out, |node, out| node.write_entries(before.end, &entries, out));
        self.learn_from_leader(matched, chosen, everywhere, out);
    }

    /// Writes `entries` to consecutive slots starting at `slot`, and returns the slot after the last one. If the log
    /// ends at `slot`, the whole batch is written as a single record.
    fn write_entries(&mut self, slot: Slot, entries: &Arc<Vec<(Term, Entry<V>)>>, out: &mut Effects<V>) -> Slot {
        // A leader never has entries from a term higher than its own.
        let valid_count = entries.iter().take_while(|(entry_term, _)| *entry_term <= self.term).count();

        if self.log.end() == slot && valid_count == entries.len() && valid_count > 0 {
            out.persist(Record::AppendedAll(slot, entries.clone()));
            self.log.extend(entries);
            self.notify_written(slot);
            return slot.after(valid_count);
        }

        let mut end = slot;
        for (slot, entry) in slot.and_later().zip(&entries[..valid_count]) {
            end = self.write_entry(slot, Some(entry.clone()), out);
        }
        end
    }
}
