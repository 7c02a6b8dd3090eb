//! Commands that arrive together share one `AppendAll`, one record and one answer. Each still has its own entry.
//!
//! This makes a bare replica fast, if its driver calls `step_all`. The stores put many commands into one entry instead.
//! The guards are those for one entry in `phases.rs`: `room` on the leader, and `append` on a follower.

use alloc::{sync::Arc, vec::Vec};

use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Record, Replica, Term, progress::PAGE};

impl<V: Value> Replica<V> {
    /// Proposes several commands with one message. Those for which the window has no room are refused.
    pub(crate) fn propose_all(&mut self, mut commands: Vec<V>, out: &mut Effects<V>) {
        let (term, before, round) = (self.term, self.log.last(), self.reads.round());
        let room = usize::try_from(self.room()).unwrap_or(usize::MAX);
        // `on_propose` has the rules for changes of members.
        if 0 < room && !self.members.has_change(&commands) {
            let accepted = commands.drain(..room.min(commands.len()));
            let entries = Arc::new(accepted.map(|command| (term, Entry::Command(command))).collect());
            out.persist(Record::AppendedAll(before.end, Arc::clone(&entries)));
            self.log.extend(&entries);
            out.send_after_sync(NodeSet::only(self.id), Message::Appended { term, matched: self.log.end(), round });
            // A node may answer the earlier commands a little later than the others.
            let most = PAGE + self.options.window;
            let (ready, chosen, everywhere) = (self.ready(before.end, most), self.chosen, self.known_everywhere());
            if !ready.is_empty() {
                out.send(ready, Message::AppendAll { term, before, entries, chosen, everywhere, round });
            }
        }
        commands.into_iter().for_each(|command| self.on_propose(command, out));
    }

    /// The same as `on_append_entries`, for several entries.
    #[inline(always)]
    pub(crate) fn on_append_all(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let Message::AppendAll { before, entries, chosen, everywhere, round, .. } = message else { return };
        let matched = self.append(from, before, round, out, |node, out| node.write_all(before.end, &entries, out));
        self.learn_from_leader(matched, chosen, everywhere, out);
    }

    /// Writes entries into the slots from `slot` on. Returns the slot after the last one. If the log ends there, one
    /// record is enough.
    fn write_all(&mut self, slot: Slot, entries: &Arc<Vec<(Term, Entry<V>)>>, out: &mut Effects<V>) -> Slot {
        // No leader has entries of a higher term than its own.
        let valid = entries.iter().take_while(|(of, _)| *of <= self.term).count();
        if self.log.end() == slot && valid == entries.len() && 0 < valid {
            out.persist(Record::AppendedAll(slot, entries.clone()));
            self.log.extend(entries);
            self.notify_written(slot);
            return slot.after(valid);
        }
        let entries = slot.and_later().zip(&entries[..valid]);
        entries.fold(slot, |_, (slot, entry)| self.write(slot, Some(entry.clone()), out))
    }
}
