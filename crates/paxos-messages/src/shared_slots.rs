//! A sorted map from slots to values that several owners can share.

use alloc::{sync::Arc, vec::Vec};
use core::{
    cmp::Ordering,
    hash::{Hash, Hasher},
    ops::Range,
    slice,
};

use crate::{Slot, Slots};

/// A sorted map from slots to values, like [`Slots`], that can share its values with other owners.
///
/// Values for consecutive slots can be added as a list. All copies of that list then share the same memory, for example
/// in a message, a record and the logs of several roles.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct SharedSlots<T> {
    chunks: Slots<Chunk<T>>,
}

/// The values of one or more consecutive slots. The map stores each chunk under its first slot.
#[derive(Clone, Debug)]
enum Chunk<T> {
    /// A single value that isn't shared.
    One(T),
    /// A range of indices into a shared list.
    Many(Arc<Vec<T>>, Range<usize>),
}

impl<T> Chunk<T> {
    fn values(&self) -> &[T] {
        match self {
            Self::One(value) => slice::from_ref(value),
            Self::Many(list, range) => &list[range.clone()],
        }
    }

    /// Truncates this chunk to its first `length` values and returns the rest, or `None` if the chunk is a
    /// [`One`](Self::One).
    fn split_off(&mut self, length: usize) -> Option<Self> {
        let Self::Many(list, range) = self else { return None };
        let middle = range.start + length;
        let rest = middle..range.end;
        range.end = middle;
        Some(Self::Many(list.clone(), rest))
    }
}

impl<T> SharedSlots<T> {
    /// Creates an empty map without allocating.
    #[must_use]
    pub const fn new() -> Self {
        Self { chunks: Slots::new() }
    }

    /// The value of `slot`.
    #[must_use]
    pub fn get(&self, slot: Slot) -> Option<&T> {
        // Try the last chunk first, which avoids a search.
        let starts_at_or_before = |(first, _): &(Slot, _)| *first <= slot;
        let (first, chunk) =
            self.chunks.last().filter(starts_at_or_before).or_else(|| self.chunks.at_or_before(slot))?;
        let index = usize::try_from(slot.0 - first.0).ok()?;
        chunk.values().get(index)
    }

    /// The first slot with a value.
    #[must_use]
    pub fn first(&self) -> Option<Slot> {
        self.chunks.first().map(|(slot, _)| slot)
    }

    /// The slot after the last one with a value, or slot 0 if the map is empty.
    #[must_use]
    pub fn end(&self) -> Slot {
        self.chunks.last().map_or(Slot(0), |(first, chunk)| first.after(chunk.values().len()))
    }

    /// Sets the value of `slot`, replacing any previous value.
    #[inline(always)]
    pub fn insert(&mut self, slot: Slot, value: T) {
        if slot < self.end() {
            self.forget(slot..slot.after(1));
            self.chunks.insert(slot, Chunk::One(value));
        } else {
            self.chunks.push(slot, Chunk::One(value));
        }
    }

    /// Sets the values of consecutive slots starting at `first`, replacing any previous values.
    pub fn insert_all(&mut self, first: Slot, values: &Arc<Vec<T>>) {
        self.insert_part(first..first.after(values.len()), first, values);
    }

    /// Sets the values of `slots` from the list `values`, which starts at `list_start` and may also cover other slots.
    pub fn insert_part(&mut self, slots: Range<Slot>, list_start: Slot, values: &Arc<Vec<T>>) {
        let indices = index_range(&slots, list_start, values.len());
        if !indices.is_empty() {
            let chunk_start = slots.start.max(list_start);
            self.forget(chunk_start..chunk_start.after(indices.len()));
            self.chunks.insert(chunk_start, Chunk::Many(values.clone(), indices));
        }
    }

    /// Removes the values of these slots.
    pub fn forget(&mut self, slots: Range<Slot>) {
        if slots.start < self.end() {
            // Once the chunks are split at both ends of the range, only whole chunks have to be removed.
            self.split_at(slots.start);
            self.split_at(slots.end);
            self.chunks.forget(slots);
        }
    }

    /// Removes all slots below `slot`.
    pub fn forget_below(&mut self, slot: Slot) {
        while let Some((first, chunk)) = self.chunks.first().filter(|(first, _)| *first < slot) {
            // If the chunk extends to `slot` or beyond, keep that part.
            if slot < first.after(chunk.values().len()) {
                self.split_at(slot);
            }
            self.chunks.pop_first();
        }
    }

    /// Moves all slots below `slot` to `other`, whose existing slots must all be lower. Calls `on_move` with the first
    /// slot and the values of every list that is moved.
    pub fn move_below(&mut self, slot: Slot, other: &mut Self, mut on_move: impl FnMut(Slot, &[T])) {
        while let Some((first, chunk)) = self.chunks.first().filter(|(first, _)| *first < slot) {
            if slot < first.after(chunk.values().len()) {
                self.split_at(slot);
            }
            if let Some((first, chunk)) = self.chunks.pop_first() {
                on_move(first, chunk.values());
                other.chunks.push(first, chunk);
            }
        }
    }

    /// Removes `slot` and all later slots.
    pub fn forget_from(&mut self, slot: Slot) {
        self.forget(slot..Slot::END);
    }

    /// Splits a chunk if necessary, so that no chunk contains both `slot` and the slot before it.
    fn split_at(&mut self, slot: Slot) {
        let Some((first, chunk)) = self.chunks.at_or_before_mut(slot) else { return };
        let offset = slot.0 - first.0;
        if offset > 0
            && offset < chunk.values().len() as u64
            && let Some(rest) = chunk.split_off(offset as usize)
        {
            self.chunks.insert(slot, rest);
        }
    }

    /// The values in this range of slots, as lists for consecutive slots, each paired with its first slot.
    pub fn runs(&self, slots: Range<Slot>) -> impl Iterator<Item = (Slot, &[T])> {
        let chunks = self.chunks.iter_from_at_or_before(slots.start).take_while(move |(first, _)| *first < slots.end);
        chunks.map(move |(first, chunk)| {
            let values = chunk.values();
            let indices = index_range(&slots, first, values.len());
            (first.after(indices.start), &values[indices])
        })
    }

    /// All values from `slot` on, in slot order.
    pub fn iter_from(&self, slot: Slot) -> impl Iterator<Item = (Slot, &T)> {
        self.runs(slot..Slot::END).flat_map(|(first, values)| first.and_later().zip(values))
    }

    /// All values, in slot order.
    pub fn iter(&self) -> impl Iterator<Item = (Slot, &T)> {
        self.iter_from(Slot(0))
    }
}

/// Returns the indices that correspond to `slots` in a list of `length` values starting at slot `first`. Slots outside
/// the list are ignored.
fn index_range(slots: &Range<Slot>, first: Slot, length: usize) -> Range<usize> {
    let index_of =
        |slot: Slot| usize::try_from(slot.0.saturating_sub(first.0)).map_or(length, |index| index.min(length));
    let start = index_of(slots.start);
    start..index_of(slots.end).max(start)
}

impl<T> Default for SharedSlots<T> {
    fn default() -> Self {
        Self::new()
    }
}

/// Two maps are equal if they contain the same values, regardless of which ones were added as a list.
impl<T: PartialEq> PartialEq for SharedSlots<T> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<T: Eq> Eq for SharedSlots<T> {}

impl<T: PartialOrd> PartialOrd for SharedSlots<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.iter().partial_cmp(other.iter())
    }
}

impl<T: Ord> Ord for SharedSlots<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other.iter())
    }
}

/// Hashes the values regardless of how they are grouped into chunks, so that equal maps have equal hashes.
impl<T: Hash> Hash for SharedSlots<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { chunks: _ } = self;
        for entry in self.iter() {
            entry.hash(state);
        }
        self.end().hash(state);
    }
}

/// Serialises as a sequence of slots and their values.
#[cfg(feature = "serde")]
impl<T: serde::Serialize> serde::Serialize for SharedSlots<T> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeMap, vec::Vec};

    use super::*;

    /// Compares `SharedSlots` with a `BTreeMap` for every sequence of four insertions.
    #[test]
    fn shared_slots_behave_like_a_sorted_map() {
        // Each insertion is a first slot and a number of values.
        let insertions: Vec<(u64, u64)> = (0..4).flat_map(|first| (0..4).map(move |length| (first, length))).collect();
        for sequence in 0..insertions.len().pow(4) {
            let mut slots = SharedSlots::new();
            let mut model = BTreeMap::new();

            for step in 0..4_u32 {
                // The digits of `sequence`, in base `insertions.len()`, select the insertions.
                let (first, length) = insertions[sequence / insertions.len().pow(step) % insertions.len()];
                let values: Vec<_> = (0..length).map(|value| u64::from(step) * 10 + value).collect();
                model.extend((first..).zip(values.iter().copied()));
                match length {
                    1 => slots.insert(Slot(first), values[0]),
                    _ => slots.insert_all(Slot(first), &Arc::new(values)),
                }
                assert!(slots.iter().eq(model.iter().map(|(slot, value)| (Slot(*slot), value))));
            }

            assert_eq!(slots.end().0, model.last_key_value().map_or(0, |(slot, _)| slot + 1));
            for slot in 0..8 {
                assert_eq!(slots.get(Slot(slot)), model.get(&slot));
                let values = || slots.runs(Slot(slot)..Slot(5)).flat_map(|(_, values)| values);
                assert!(values().eq(model.range(slot..5.max(slot)).map(|(_, value)| value)));
            }

            slots.forget_below(Slot(2));
            assert!(slots.iter().map(|(slot, _)| slot.0).eq(model.range(2..).map(|(slot, _)| *slot)));
        }
    }

    #[test]
    fn an_inserted_list_is_shared_and_equals_separately_inserted_values() {
        let values = Arc::new(alloc::vec![1, 2, 3]);
        let mut slots = SharedSlots::new();
        slots.insert_all(Slot(4), &values);
        slots.forget_below(Slot(5));
        assert!(core::ptr::eq(slots.get(Slot(6)).unwrap(), &raw const values[2]));

        let mut separate = SharedSlots::new();
        for (slot, value) in slots.iter() {
            separate.insert(slot, *value);
        }
        assert_eq!(slots, separate);
    }
}
