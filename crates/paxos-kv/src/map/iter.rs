//! Iterators over a [`Map`]. The map stores its entries in sorted chunks, and each iterator walks through these in
//! turn, so it yields the entries in key order. The mutable iterators first copy any chunk that is shared with a clone.

use alloc::{
    collections::{BTreeMap, btree_map},
    sync::Arc,
};
use core::{
    borrow::Borrow,
    iter::{FlatMap, FusedIterator},
    ops::{Bound, RangeBounds},
};

use super::{Map, up_to};

impl<K, V> Map<K, V> {
    /// Returns an iterator over the entries, in key order.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { entries: self.chunks.values().flat_map(|chunk| chunk.iter()), len: self.len }
    }

    /// Returns an iterator over the keys, in order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + ExactSizeIterator + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// Returns an iterator over the values, in key order.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + ExactSizeIterator + Clone {
        self.iter().map(|(_, value)| value)
    }
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// Returns an iterator over the entries, with mutable references to the values.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut {
            len: self.len,
            entries: self.chunks_mut().values_mut().flat_map(|chunk| Arc::make_mut(chunk).iter_mut()),
        }
    }

    /// Returns an iterator over mutable references to the values.
    pub fn values_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut V> + ExactSizeIterator {
        self.iter_mut().map(|(_, value)| value)
    }

    /// Consumes the map and returns an iterator over its keys.
    pub fn into_keys(self) -> impl DoubleEndedIterator<Item = K> + ExactSizeIterator {
        self.into_iter().map(|(key, _)| key)
    }

    /// Consumes the map and returns an iterator over its values.
    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> + ExactSizeIterator {
        self.into_iter().map(|(_, value)| value)
    }

    /// Returns an iterator over the entries from `key` onwards.
    pub fn from<'a, Q: Ord + ?Sized>(&'a self, key: &Q) -> impl Iterator<Item = (&'a K, &'a V)> + use<'a, K, V, Q>
    where
        K: Borrow<Q>,
    {
        self.entries_within((Bound::Included(key), Bound::Unbounded))
    }

    /// Returns an iterator over the entries whose keys are in `range`.
    ///
    /// # Panics
    ///
    /// Like `BTreeMap::range`, this may panic if the range ends before it starts.
    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(
        &self,
        range: R,
    ) -> impl DoubleEndedIterator<Item = (&K, &V)> + Clone
    where
        K: Borrow<Q>,
    {
        self.entries_within((range.start_bound(), range.end_bound()))
    }

    /// Like [`range`](Self::range), but with mutable references to the values.
    pub fn range_mut<Q: Ord + ?Sized, R: RangeBounds<Q>>(
        &mut self,
        range: R,
    ) -> impl DoubleEndedIterator<Item = (&K, &mut V)>
    where
        K: Borrow<Q>,
    {
        let bounds @ (lower_bound, upper_bound) = (range.start_bound(), range.end_bound());
        let chunk_bound = self.first_chunk_bound(lower_bound).cloned();
        let mut chunks = self.chunks_mut().range_mut::<Q, _>((chunk_bound.as_ref().map(K::borrow), upper_bound));

        // Only the first and last chunks can contain keys outside the range, so trim these two.
        let [first, last] = [chunks.next(), chunks.next_back()]
            .map(|chunk| chunk.map(|(_, chunk)| Arc::make_mut(chunk).range_mut::<Q, _>(bounds)).unwrap_or_default());
        let middle = chunks.flat_map(|(_, chunk)| Arc::make_mut(chunk).iter_mut());
        first.chain(middle).chain(last)
    }

    /// Returns the entries within `bounds`. Only the first and last chunks can contain keys outside the bounds. Both
    /// are trimmed immediately, so the iterator doesn't have to borrow the bounds.
    fn entries_within<'a, Q: Ord + ?Sized>(
        &'a self,
        bounds: (Bound<&Q>, Bound<&Q>),
    ) -> impl DoubleEndedIterator<Item = (&'a K, &'a V)> + Clone + use<'a, K, V, Q>
    where
        K: Borrow<Q>,
    {
        let (lower_bound, upper_bound) = bounds;
        let chunk_bound = self.first_chunk_bound(lower_bound);
        let mut chunks = self.chunks.range::<Q, _>((chunk_bound.map(K::borrow), upper_bound));

        let [first, last] = [chunks.next(), chunks.next_back()]
            .map(|chunk| chunk.map(|(_, chunk)| chunk.range::<Q, _>(bounds)).unwrap_or_default());
        let middle = chunks.flat_map(|(_, chunk)| chunk.iter());
        first.chain(middle).chain(last)
    }

    /// Returns the bound at which a search of `chunks` must start in order to find all keys from `start` onwards.
    fn first_chunk_bound<Q: Ord + ?Sized>(&self, start: Bound<&Q>) -> Bound<&K>
    where
        K: Borrow<Q>,
    {
        let (Bound::Included(key) | Bound::Excluded(key)) = start else { return Bound::Unbounded };
        self.chunks
            .range::<Q, _>(up_to(key))
            .next_back()
            .map_or(Bound::Unbounded, |(chunk_key, _)| Bound::Included(chunk_key))
    }
}

/// An iterator over the entries of a map. Returned by [`Map::iter`].
#[derive(Debug)]
#[must_use]
pub struct Iter<'a, K, V> {
    entries: FlattenChunks<btree_map::Values<'a, K, Chunk<K, V>>, btree_map::Iter<'a, K, V>>,
    len: usize,
}

/// A mutable iterator over the entries of a map. Returned by [`Map::iter_mut`].
#[derive(Debug)]
#[must_use]
pub struct IterMut<'a, K, V> {
    entries: FlattenChunks<btree_map::ValuesMut<'a, K, Chunk<K, V>>, btree_map::IterMut<'a, K, V>>,
    len: usize,
}

/// An owning iterator over the entries of a [`Map`].
#[derive(Debug)]
#[must_use]
pub struct IntoIter<K, V> {
    entries: FlattenChunks<btree_map::IntoValues<K, Chunk<K, V>>, BTreeMap<K, V>>,
    len: usize,
}

/// A run of consecutive entries, which clones of a map share.
type Chunk<K, V> = Arc<BTreeMap<K, V>>;
/// Flattens an iterator over chunks into an iterator over their entries.
type FlattenChunks<Chunks, Entries> = FlatMap<Chunks, Entries, fn(<Chunks as Iterator>::Item) -> Entries>;

/// Implements the iterator traits for a type that counts its remaining entries.
macro_rules! impl_iterator {
    ($name:ident $(<$lifetime:lifetime>)?, $item:ty) => {
        impl<$($lifetime,)? K, V> Iterator for $name<$($lifetime,)? K, V> {
            type Item = $item;

            fn next(&mut self) -> Option<$item> {
                self.len = self.len.checked_sub(1)?;
                self.entries.next()
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                (self.len, Some(self.len))
            }

            fn fold<T, F: FnMut(T, $item) -> T>(self, init: T, f: F) -> T {
                self.entries.fold(init, f)
            }
        }

        impl<$($lifetime,)? K, V> DoubleEndedIterator for $name<$($lifetime,)? K, V> {
            fn next_back(&mut self) -> Option<$item> {
                self.len = self.len.checked_sub(1)?;
                self.entries.next_back()
            }
        }

        impl<$($lifetime,)? K, V> ExactSizeIterator for $name<$($lifetime,)? K, V> {}

        impl<$($lifetime,)? K, V> FusedIterator for $name<$($lifetime,)? K, V> {}
    };
}

impl_iterator!(Iter<'a>, (&'a K, &'a V));
impl_iterator!(IterMut<'a>, (&'a K, &'a mut V));
impl_iterator!(IntoIter, (K, V));

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Self { entries: self.entries.clone(), len: self.len }
    }
}

impl<'a, K, V> IntoIterator for &'a Map<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a, K: Ord + Clone, V: Clone> IntoIterator for &'a mut Map<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

impl<K: Clone, V: Clone> IntoIterator for Map<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        IntoIter { entries: self.chunks.into_values().flat_map(Arc::unwrap_or_clone), len: self.len }
    }
}
