//! A sorted map from slots to values, for the few slots that a log is currently working on.

use alloc::collections::{VecDeque, vec_deque};
use core::ops::Range;

use crate::Slot;

/// A sorted map from slots to values.
///
/// A log works on a few consecutive slots at a time, adding new slots at the back and removing finished ones from the
/// front, so the map is implemented as a sorted ring buffer. There are almost never gaps between the slots, in which
/// case a slot is found directly by its distance from the first one. Memory use depends only on the number of entries,
/// regardless of their slot numbers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[doc(hidden)]
pub struct Slots<T>(VecDeque<(Slot, T)>);

impl<T> Slots<T> {
    /// Creates an empty map without allocating.
    #[must_use]
    pub const fn new() -> Self {
        Self(VecDeque::new())
    }

    /// The value of `slot`.
    #[must_use]
    pub fn get(&self, slot: Slot) -> Option<&T> {
        let (_, value) = &self.0[self.find(slot).ok()?];
        Some(value)
    }

    /// The value of `slot`, inserting the result of `default` first if there is none.
    pub fn get_or_insert_with(&mut self, slot: Slot, default: impl FnOnce() -> T) -> &mut T {
        let index = self.find(slot).unwrap_or_else(|index| {
            self.insert_at(index, (slot, default()));
            index
        });
        let (_, value) = &mut self.0[index];
        value
    }

    /// Adds a slot that comes after all others. This is faster than [`insert`](Self::insert), because only debug builds
    /// check the order.
    #[inline(always)]
    pub fn push(&mut self, slot: Slot, value: T) {
        debug_assert!(self.0.back().is_none_or(|(last, _)| *last < slot), "a pushed slot must follow all others");
        self.0.push_back((slot, value));
    }

    /// Sets the value of `slot`, replacing any previous value.
    pub fn insert(&mut self, slot: Slot, value: T) {
        match self.find(slot) {
            Ok(index) => self.0[index].1 = value,
            Err(index) => self.insert_at(index, (slot, value)),
        }
    }

    /// Inserts `entry` at `index`. This is almost always the end of the ring buffer, so no other entries have to move.
    fn insert_at(&mut self, index: usize, entry: (Slot, T)) {
        if index == self.0.len() { self.0.push_back(entry) } else { self.0.insert(index, entry) }
    }

    /// The lowest slot and its value.
    #[must_use]
    pub fn first(&self) -> Option<(Slot, &T)> {
        self.0.front().map(|(slot, value)| (*slot, value))
    }

    /// The highest slot and its value.
    #[must_use]
    pub fn last(&self) -> Option<(Slot, &T)> {
        self.0.back().map(|(slot, value)| (*slot, value))
    }

    /// The lowest slot and a mutable reference to its value.
    pub fn first_mut(&mut self) -> Option<(Slot, &mut T)> {
        self.0.front_mut().map(|(slot, value)| (*slot, value))
    }

    /// The highest slot and a mutable reference to its value.
    pub fn last_mut(&mut self) -> Option<(Slot, &mut T)> {
        self.0.back_mut().map(|(slot, value)| (*slot, value))
    }

    /// Removes the lowest slot and returns it with its value.
    pub fn pop_first(&mut self) -> Option<(Slot, T)> {
        self.0.pop_front()
    }

    /// Removes all slots below `slot`.
    pub fn forget_below(&mut self, slot: Slot) {
        while self.0.front().is_some_and(|(first, _)| *first < slot) {
            self.0.pop_front();
        }
    }

    /// Removes all slots in this range.
    pub fn forget(&mut self, slots: Range<Slot>) {
        let start = self.lower_bound(slots.start);
        let end = self.lower_bound(slots.end);
        self.0.drain(start..end.max(start));
    }

    /// All entries, in slot order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (Slot, &T)> + ExactSizeIterator {
        self.0.iter().map(|(slot, value)| (*slot, value))
    }

    /// All entries from `slot` on.
    pub fn iter_from(&self, slot: Slot) -> impl Iterator<Item = (Slot, &T)> {
        self.0.range(self.lower_bound(slot)..).map(|(slot, value)| (*slot, value))
    }

    /// The entry for `slot` or, if there is none, the closest entry before it.
    #[must_use]
    pub fn at_or_before(&self, slot: Slot) -> Option<(Slot, &T)> {
        self.0.get(self.index_at_or_before(slot)?).map(|(slot, value)| (*slot, value))
    }

    /// All entries starting with the one for `slot` or, if there is none, with the closest entry before it. If there is
    /// no earlier entry either, returns all entries.
    pub(crate) fn iter_from_at_or_before(&self, slot: Slot) -> impl Iterator<Item = (Slot, &T)> {
        let index = self.index_at_or_before(slot).unwrap_or(0);
        self.0.range(index..).map(|(slot, value)| (*slot, value))
    }

    /// Like [`at_or_before`](Self::at_or_before), but returns a mutable reference.
    pub fn at_or_before_mut(&mut self, slot: Slot) -> Option<(Slot, &mut T)> {
        let index = self.index_at_or_before(slot)?;
        self.0.get_mut(index).map(|(slot, value)| (*slot, value))
    }

    /// Iterates mutably over the entries in this range, which excludes `slots.end`.
    pub fn range_mut(&mut self, slots: Range<Slot>) -> impl Iterator<Item = (Slot, &mut T)> {
        let start = self.lower_bound(slots.start);
        let end = self.lower_bound(slots.end);
        self.0.range_mut(start..end.max(start)).map(|(slot, value)| (*slot, value))
    }

    /// The index of the first entry at or after `slot`.
    fn lower_bound(&self, slot: Slot) -> usize {
        self.find(slot).unwrap_or_else(|index| index)
    }

    /// The index of the entry for `slot` or, if there is none, of the closest entry before it.
    fn index_at_or_before(&self, slot: Slot) -> Option<usize> {
        match self.find(slot) {
            Ok(index) => Some(index),
            Err(index) => index.checked_sub(1),
        }
    }

    /// The index of `slot`. If the map does not contain `slot`, the error is the index at which it would be inserted.
    #[inline(always)]
    fn find(&self, slot: Slot) -> Result<usize, usize> {
        // Most lookups are for the last slot or for a new one after it.
        match self.0.back() {
            None => Err(0),
            Some((last, _)) if *last < slot => Err(self.0.len()),
            Some((last, _)) if *last == slot => Ok(self.0.len() - 1),
            Some(_) => self.search(slot),
        }
    }

    /// The slow path of [`find`](Self::find), for a slot before the last one.
    fn search(&self, slot: Slot) -> Result<usize, usize> {
        let Some((first, _)) = self.0.front() else { return Err(0) };

        // If there is no gap before `slot`, its index is its distance from the first slot.
        let distance = slot.0.checked_sub(first.0).and_then(|distance| usize::try_from(distance).ok());
        match distance {
            None => Err(0),
            Some(index) if self.0.get(index).is_some_and(|(found, _)| *found == slot) => Ok(index),
            Some(_) => self.0.binary_search_by_key(&slot, |(slot, _)| *slot),
        }
    }
}

impl<T> Default for Slots<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> IntoIterator for Slots<T> {
    type Item = (Slot, T);
    type IntoIter = vec_deque::IntoIter<(Slot, T)>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeMap, vec::Vec};

    use super::*;

    /// Compares `Slots` with a `BTreeMap` for every sequence of four insertions, including slots that are far apart.
    #[test]
    fn slots_behave_like_a_sorted_map() {
        let slot_numbers = [0, 1, 2, 3, 7, u64::MAX];
        for sequence in 0..slot_numbers.len().pow(4) {
            let mut slots = Slots::new();
            let mut model = BTreeMap::new();

            // The digits of `sequence`, in base `slot_numbers.len()`, select the slots to insert.
            let insertions =
                (0..4_u32).map(|digit| slot_numbers[sequence / slot_numbers.len().pow(digit) % slot_numbers.len()]);
            for (value, slot) in insertions.enumerate().map(|(value, slot)| (value, Slot(slot))) {
                // The third insertion exercises the other way of inserting.
                if value == 2 {
                    assert_eq!(slots.get_or_insert_with(slot, || value), model.entry(slot).or_insert(value));
                } else {
                    slots.insert(slot, value);
                    model.insert(slot, value);
                }

                let expected: Vec<_> = model.iter().map(|(slot, value)| (*slot, value)).collect();
                assert!(slots.iter().eq(expected.iter().copied()));
                assert_eq!((slots.first(), slots.last()), (expected.first().copied(), expected.last().copied()));
            }

            for slot in slot_numbers.map(Slot) {
                assert_eq!(slots.get(slot), model.get(&slot));
                assert!(slots.iter_from(slot).map(|(slot, _)| slot).eq(model.range(slot..).map(|(slot, _)| *slot)));

                let end = Slot(3).max(slot);
                let slots_in_range = slots.range_mut(slot..end).map(|(slot, _)| slot);
                assert!(slots_in_range.eq(model.range(slot..end).map(|(slot, _)| *slot)));

                let expected_entry = model.range(..=slot).next_back().map(|(slot, value)| (*slot, value));
                assert_eq!(slots.at_or_before(slot), expected_entry);
                assert_eq!(slots.at_or_before_mut(slot).map(|(slot, value)| (slot, &*value)), expected_entry);
            }

            slots.forget(Slot(2)..Slot(3));
            model.remove(&Slot(2));
            slots.forget_below(Slot(2));
            model.retain(|slot, _| *slot >= Slot(2));
            assert_eq!(slots.pop_first(), model.pop_first());
            assert!(slots.into_iter().eq(model));
        }
    }
}
