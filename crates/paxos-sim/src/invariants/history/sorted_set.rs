//! A sorted set that updates its fingerprint (a 64-bit hash) incrementally. This makes hashing a run's history cheap,
//! because each step changes only a few items.

use std::{
    cmp::Ordering,
    hash::{Hash, Hasher},
    ops::Deref,
};

use crate::fingerprint::fingerprint;

/// A set stored as a sorted vector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SortedSet<T> {
    items: Vec<T>,
    /// The wrapping sum of the items' fingerprints, which is hashed in place of the items. A sum doesn't depend on the
    /// order of insertion, and an item can be removed from it by subtraction.
    fingerprint_sum: u64,
}

impl<T> SortedSet<T> {
    pub(crate) const fn new() -> Self {
        Self { items: Vec::new(), fingerprint_sum: 0 }
    }
}

impl<T: Ord + Hash> SortedSet<T> {
    /// Inserts an item, unless the set already contains it.
    pub(crate) fn insert(&mut self, item: T) {
        if let Err(position) = self.items.binary_search(&item) {
            self.fingerprint_sum = self.fingerprint_sum.wrapping_add(fingerprint(&item));
            self.items.insert(position, item);
        }
    }

    /// Inserts `items`, which must be sorted and not yet in the set. This is faster than inserting them one at a time,
    /// which would shift all later items for each one.
    pub(crate) fn insert_batch(&mut self, items: Vec<T>) {
        self.fingerprint_sum = items.iter().fold(self.fingerprint_sum, |sum, item| sum.wrapping_add(fingerprint(item)));

        let Some(first) = items.first() else { return };
        let position = self.items.partition_point(|item| item < first);
        self.items.extend(items);
        self.items[position..].sort(); // merges two sorted runs
    }

    /// Removes the item that a binary search with `compare` finds, if any.
    pub(crate) fn remove(&mut self, compare: impl Fn(&T) -> Ordering) {
        if let Ok(position) = self.items.binary_search_by(compare) {
            let removed = self.items.remove(position);
            self.fingerprint_sum = self.fingerprint_sum.wrapping_sub(fingerprint(&removed));
        }
    }

    /// Removes all items for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        for removed in self.items.extract_if(.., |item| !keep(item)) {
            self.fingerprint_sum = self.fingerprint_sum.wrapping_sub(fingerprint(&removed));
        }
    }

    /// Modifies the item at `position`. The modification must preserve the order of the items.
    pub(crate) fn update(&mut self, position: usize, modify: impl FnOnce(&mut T)) {
        let item = &mut self.items[position];
        self.fingerprint_sum = self.fingerprint_sum.wrapping_sub(fingerprint(item));
        modify(item);
        self.fingerprint_sum = self.fingerprint_sum.wrapping_add(fingerprint(item));
    }
}

impl<T> Deref for SortedSet<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.items
    }
}

impl<T> Hash for SortedSet<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { items: _, fingerprint_sum } = self;
        fingerprint_sum.hash(state);
    }
}
