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
pub struct SharedSlots<T>(Slots<Piece<T>>);

#[derive(Clone, Debug)]
enum Piece<T> {
    One(T),
    /// A part of a list.
    Many(Arc<Vec<T>>, Range<usize>),
}

impl<T> Piece<T> {
    fn values(&self) -> &[T] {
        match self {
            Self::One(value) => slice::from_ref(value),
            Self::Many(all, part) => &all[part.clone()],
        }
    }

    /// Truncates this piece to its first `length` values and returns the rest.
    fn split_off(&mut self, length: usize) -> Option<Self> {
        let Self::Many(all, part) = self else { return None };
        let middle = part.start + length;
        let rest = middle..part.end;
        part.end = middle;
        Some(Self::Many(all.clone(), rest))
    }
}

impl<T> SharedSlots<T> {
    /// Creates an empty map without allocating.
    #[must_use]
    pub const fn new() -> Self {
        Self(Slots::new())
    }

    /// The value of `slot`.
    #[must_use]
    pub fn get(&self, slot: Slot) -> Option<&T> {
        let is_in_last = |(first, _): &(Slot, _)| *first <= slot;
        let (first, piece) = self.0.last().filter(is_in_last).or_else(|| self.0.at_or_before(slot))?;
        piece.values().get(usize::try_from(slot.0 - first.0).ok()?)
    }

    /// The first slot with a value.
    #[must_use]
    pub fn first(&self) -> Option<Slot> {
        self.0.first().map(|(slot, _)| slot)
    }

    /// The slot after the last one with a value.
    #[must_use]
    pub fn end(&self) -> Slot {
        self.0.last().map_or(Slot(0), |(first, piece)| first.after(piece.values().len()))
    }

    /// Sets the value of `slot`, replacing any previous value.
    #[inline(always)]
    pub fn insert(&mut self, slot: Slot, value: T) {
        if slot < self.end() {
            self.forget(slot..slot.after(1));
            self.0.insert(slot, Piece::One(value));
        } else {
            self.0.push(slot, Piece::One(value));
        }
    }

    /// Sets the values of consecutive slots starting at `first`, replacing any previous values.
    pub fn insert_all(&mut self, first: Slot, values: &Arc<Vec<T>>) {
        self.insert_part(first..first.after(values.len()), first, values);
    }

    /// Sets the values of `slots` from the list `values`, which starts at slot `first` and may also cover other slots.
    pub fn insert_part(&mut self, slots: Range<Slot>, first: Slot, values: &Arc<Vec<T>>) {
        let part = part(&slots, first, values.len());
        if !part.is_empty() {
            let first = slots.start.max(first);
            self.forget(first..first.after(part.len()));
            self.0.insert(first, Piece::Many(values.clone(), part));
        }
    }

    /// Removes the values of these slots.
    pub fn forget(&mut self, slots: Range<Slot>) {
        if slots.start < self.end() {
            self.cut(slots.start);
            self.cut(slots.end);
            self.0.forget(slots);
        }
    }

    /// Removes all slots below `slot`.
    pub fn forget_below(&mut self, slot: Slot) {
        while let Some((first, piece)) = self.0.first().filter(|(first, _)| *first < slot) {
            if slot < first.after(piece.values().len()) {
                self.cut(slot);
            }
            self.0.pop_first();
        }
    }

    /// Moves all slots below `slot` to `other`, whose existing slots must all be lower. Calls `each` with the first
    /// slot and the values of every list that is moved.
    pub fn move_below(&mut self, slot: Slot, other: &mut Self, mut each: impl FnMut(Slot, &[T])) {
        while let Some((first, piece)) = self.0.first().filter(|(first, _)| *first < slot) {
            if slot < first.after(piece.values().len()) {
                self.cut(slot);
            }
            if let Some((first, piece)) = self.0.pop_first() {
                each(first, piece.values());
                other.0.push(first, piece);
            }
        }
    }

    /// Removes `slot` and all later slots.
    pub fn forget_from(&mut self, slot: Slot) {
        self.forget(slot..Slot::END);
    }

    /// Splits a piece if necessary, so that no piece contains both `slot` and the slot before it.
    fn cut(&mut self, slot: Slot) {
        let Some((first, piece)) = self.0.at_or_before_mut(slot) else { return };
        let length = slot.0 - first.0;
        if 0 < length
            && length < piece.values().len() as u64
            && let Some(rest) = piece.split_off(length as usize)
        {
            self.0.insert(slot, rest);
        }
    }

    /// The values in this range of slots, as lists for consecutive slots, each paired with its first slot.
    pub fn lists(&self, slots: Range<Slot>) -> impl Iterator<Item = (Slot, &[T])> {
        self.0.from_at_or_before(slots.start).take_while(move |(first, _)| *first < slots.end).map(
            move |(first, piece)| {
                let values = piece.values();
                let part = part(&slots, first, values.len());
                (first.after(part.start), &values[part])
            },
        )
    }

    /// All values from `slot` on, in slot order.
    pub fn from(&self, slot: Slot) -> impl Iterator<Item = (Slot, &T)> {
        self.lists(slot..Slot::END).flat_map(|(first, values)| first.and_later().zip(values))
    }

    /// All values, in slot order.
    pub fn iter(&self) -> impl Iterator<Item = (Slot, &T)> {
        self.from(Slot(0))
    }
}

/// Returns the indices that correspond to `slots` in a list of `length` values starting at slot `first`.
fn part(slots: &Range<Slot>, first: Slot, length: usize) -> Range<usize> {
    let place = |slot: Slot| usize::try_from(slot.0.saturating_sub(first.0)).map_or(length, |place| place.min(length));
    let start = place(slots.start);
    start..place(slots.end).max(start)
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

impl<T: Hash> Hash for SharedSlots<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.iter().for_each(|entry| entry.hash(state));
        self.end().hash(state);
    }
}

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

    /// `SharedSlots` behaves like a `BTreeMap` for every sequence of four changes.
    #[test]
    fn shared_slots_behave_like_a_sorted_map() {
        let changes: Vec<(u64, u64)> = (0..4).flat_map(|first| (0..4).map(move |length| (first, length))).collect();
        for order in 0..changes.len().pow(4) {
            let (mut slots, mut map) = (SharedSlots::new(), BTreeMap::new());
            for step in 0..4_u32 {
                let (first, length) = changes[order / changes.len().pow(step) % changes.len()];
                let values: Vec<_> = (0..length).map(|value| u64::from(step) * 10 + value).collect();
                map.extend((first..).zip(values.iter().copied()));
                match length {
                    1 => slots.insert(Slot(first), values[0]),
                    _ => slots.insert_all(Slot(first), &Arc::new(values)),
                }
                assert!(slots.iter().eq(map.iter().map(|(slot, value)| (Slot(*slot), value))));
            }
            assert_eq!(slots.end().0, map.last_key_value().map_or(0, |(slot, _)| slot + 1));
            for slot in 0..8 {
                assert_eq!(slots.get(Slot(slot)), map.get(&slot));
                let values = || slots.lists(Slot(slot)..Slot(5)).flat_map(|(_, values)| values);
                assert!(values().eq(map.range(slot..5.max(slot)).map(|(_, value)| value)));
            }
            slots.forget_below(Slot(2));
            assert!(slots.iter().map(|(slot, _)| slot.0).eq(map.range(2..).map(|(slot, _)| *slot)));
        }
    }

    #[test]
    fn copies_of_a_list_share_its_memory() {
        let values = Arc::new(alloc::vec![1, 2, 3]);
        let mut slots = SharedSlots::new();
        slots.insert_all(Slot(4), &values);
        slots.forget_below(Slot(5));
        assert!(core::ptr::eq(slots.get(Slot(6)).unwrap(), &raw const values[2]));
        let mut copy = SharedSlots::new();
        slots.iter().for_each(|(slot, value)| copy.insert(slot, *value));
        assert_eq!(slots, copy);
    }
}
