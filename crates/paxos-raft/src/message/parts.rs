//! Splits a batched message or record into the equivalent single-entry ones.

use paxos_messages::multi::Entry;

use super::{Message, Position, Record, Term};

impl<V: Clone> Message<V> {
    /// If this message is a batch, returns one `AppendEntries` for each of its entries.
    pub fn parts(&self) -> Option<impl Iterator<Item = Self>> {
        let Self::AppendAll { term, mut before, ref entries, chosen, everywhere, round } = *self else { return None };

        Some(entries.iter().map(move |(entry_term, entry): &(Term, Entry<V>)| {
            let next_position = Position { term: *entry_term, end: before.end.next() };
            let before = core::mem::replace(&mut before, next_position);
            let entry = Some((*entry_term, entry.clone()));
            Self::AppendEntries { term, before, entry, chosen, everywhere, round }
        }))
    }
}

impl<V: Clone> Record<V> {
    /// If this record is a batch, returns one `Appended` record for each of its entries.
    pub fn parts(&self) -> Option<impl Iterator<Item = Self>> {
        let Self::AppendedAll(first_slot, entries) = self else { return None };
        let slots = first_slot.and_later().zip(&**entries);
        Some(slots.map(|(slot, (term, entry))| Self::Appended(slot, *term, entry.clone())))
    }
}
