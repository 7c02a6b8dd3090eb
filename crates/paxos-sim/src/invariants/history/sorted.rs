//! A sorted set that keeps its fingerprint up to date. This takes little time, because each choice changes only a few
//! items of a history.

use std::{
    cmp::Ordering,
    hash::{Hash, Hasher},
    ops::Deref,
};

use crate::fingerprint::fingerprint;

/// A sorted list without repeats.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sorted<T> {
    items: Vec<T>,
    /// The sum of the fingerprints of the items.
    sum: u64,
}

impl<T> Sorted<T> {
    pub(crate) const fn new() -> Self {
        Self { items: Vec::new(), sum: 0 }
    }
}

impl<T: Ord + Hash> Sorted<T> {
    /// Inserts an item, unless the set already contains it.
    pub(crate) fn insert(&mut self, item: T) {
        if let Err(position) = self.items.binary_search(&item) {
            self.sum = self.sum.wrapping_add(fingerprint(&item));
            self.items.insert(position, item);
        }
    }

    /// Inserts new items, which must be sorted. If they were inserted one after the other, each would move all items
    /// behind it.
    pub(crate) fn insert_new(&mut self, items: Vec<T>) {
        self.sum = items.iter().fold(self.sum, |sum, item| sum.wrapping_add(fingerprint(item)));
        let Some(first) = items.first() else { return };
        let position = self.items.partition_point(|item| item < first);
        self.items.extend(items);
        self.items[position..].sort(); // merges two sorted parts
    }

    /// Removes the item that `compare` finds, as in a binary search.
    pub(crate) fn remove(&mut self, compare: impl Fn(&T) -> Ordering) {
        if let Ok(position) = self.items.binary_search_by(compare) {
            self.sum = self.sum.wrapping_sub(fingerprint(&self.items.remove(position)));
        }
    }

    /// Removes all items for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        for removed in self.items.extract_if(.., |item| !keep(item)) {
            self.sum = self.sum.wrapping_sub(fingerprint(&removed));
        }
    }

    /// Changes the item at a position. The change must not affect the order of the items.
    pub(crate) fn update(&mut self, position: usize, change: impl FnOnce(&mut T)) {
        let item = &mut self.items[position];
        self.sum = self.sum.wrapping_sub(fingerprint(item));
        change(item);
        self.sum = self.sum.wrapping_add(fingerprint(item));
    }
}

impl<T> Deref for Sorted<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.items
    }
}

impl<T> Hash for Sorted<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.sum.hash(state);
    }
}
