//! Splits a batched message or record into the equivalent single-entry ones. A driver uses these if a batch is too
//! long, or if an earlier version of the program has to read it.

use paxos_messages::multi::Entry;

use super::{Message, Position, Record, Term};

impl<V: Clone> Message<V> {
    /// If this message is a batch, returns one `AppendEntries` for each of its entries.
    pub fn parts(&self) -> Option<impl Iterator<Item = Self>> {
        let Self::AppendAll { term, before, ref entries, chosen, everywhere, round } = *self else { return None };

        // Each message starts at the position where the previous one ended.
        let mut position = before;
        Some(entries.iter().map(move |(entry_term, entry): &(Term, Entry<V>)| {
            let before = position;
            position = Position { term: *entry_term, end: before.end.next() };

            let entry = Some((*entry_term, entry.clone()));
            Self::AppendEntries { term, before, entry, chosen, everywhere, round }
        }))
    }
}

impl<V: Clone> Record<V> {
    /// If this record is a batch, returns one `Appended` record for each of its entries.
    pub fn parts(&self) -> Option<impl Iterator<Item = Self>> {
        let Self::AppendedAll(first_slot, entries) = self else { return None };
        let entries_by_slot = first_slot.and_later().zip(entries.iter());
        Some(entries_by_slot.map(|(slot, (term, entry))| Self::Appended(slot, *term, entry.clone())))
    }
}
