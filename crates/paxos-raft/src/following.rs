//! The follower. It accepts the entries of its leader.

use alloc::{sync::Arc, vec::Vec};

use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Position, Record, Replica, Term};

impl<V: Value> Replica<V> {
    // ANCHOR: append
    /// Adds the leader's next entries, if this log is equal to the leader's log before them (§5.3, the consistency check).
    /// `add` adds them, and returns the slot after the last one. Returns the first slot in which the two logs may differ.
    pub(crate) fn append(
        &mut self,
        from: NodeId,
        before: Position,
        round: u64,
        out: &mut Effects<V>,
        add: impl FnOnce(&mut Self, &mut Effects<V>) -> Slot,
    ) -> Slot {
        let term = self.term;
        if !self.agrees(before) {
            let refused = before.end;
            let hint = self.log.position(self.log.meet(before).max(self.chosen)).unwrap_or(Position::ORIGIN);
            // This answer can confirm a lease. Then the term must be on disk: otherwise, after a restart, a late `TimeoutNow`
            // of an earlier term would end the wait for this lease.
            let send = if self.detector.is_leased() { Effects::send_after_sync } else { Effects::send };
            send(out, NodeSet::only(from), Message::Behind { term, refused, hint, round });
            return self.chosen;
        }
        let matched = add(self, out).max(self.chosen);
        // In terms of Paxos, this answer is a vote for all slots below `matched`, if the last entry there belongs to this
        // term. So it is sent only after these entries are on disk.
        out.send_after_sync(NodeSet::only(from), Message::Appended { term, matched, round });
        matched
    }

    /// Whether this log is equal to the leader's log up to the position `before`. Chosen entries need no comparison,
    /// because every leader's log contains them (§5.4.3, Leader Completeness).
    fn agrees(&self, before: Position) -> bool {
        before.end <= self.chosen || self.log.position(before.end) == Some(before)
    }

    /// Writes entries into the slots from `slot` on. Returns the slot after the last one. If the log ends there, one record
    /// is enough.
    pub(crate) fn write_all(&mut self, slot: Slot, entries: &Arc<Vec<(Term, Entry<V>)>>, out: &mut Effects<V>) -> Slot {
        // No leader has entries of a higher term than its own.
        let valid = entries.iter().take_while(|(of, _)| *of <= self.term).count();
        if self.log.end() == slot && valid == entries.len() && 0 < valid {
            out.persist(Record::AppendedAll(slot, entries.clone()));
            self.log.extend(entries);
            self.apply_changes(slot);
            return slot.after(valid);
        }
        let entries = slot.and_later().zip(&entries[..valid]);
        entries.fold(slot, |_, (slot, entry)| self.write(slot, Some(entry.clone()), out))
    }

    /// Writes an entry into `slot`, and removes everything after it. If the slot already contains this entry, nothing
    /// changes. Otherwise a delayed message could remove entries that the leader has sent later. Returns the slot after the
    /// entry.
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
            self.apply_changes(slot);
        }
        slot.next()
    }
    // ANCHOR_END: append
}
