//! The iterators of a map. All of them follow the order of the keys.

use alloc::{
    collections::{BTreeMap, btree_map},
    sync::Arc,
};
use core::{
    borrow::Borrow,
    iter::{FlatMap, FusedIterator},
    ops::{Bound, RangeBounds},
};

use super::{Map, to};

impl<K, V> Map<K, V> {
    /// All entries, in the order of their keys.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { entries: self.chunks.values().flat_map(|chunk| chunk.iter()), len: self.len }
    }

    /// All keys, in order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + ExactSizeIterator + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// All values, in the order of their keys.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + ExactSizeIterator + Clone {
        self.iter().map(|(_, value)| value)
    }
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// All entries, to change their values.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut { len: self.len, entries: self.chunks_mut().values_mut().flat_map(|it| Arc::make_mut(it).iter_mut()) }
    }

    /// All values, to change them.
    pub fn values_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut V> + ExactSizeIterator {
        self.iter_mut().map(|(_, value)| value)
    }

    /// Turns the map into its keys.
    pub fn into_keys(self) -> impl DoubleEndedIterator<Item = K> + ExactSizeIterator {
        self.into_iter().map(|(key, _)| key)
    }

    /// Turns the map into its values.
    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> + ExactSizeIterator {
        self.into_iter().map(|(_, value)| value)
    }

    /// The entries from `key` on.
    pub fn from<'a, Q: Ord + ?Sized>(&'a self, key: &Q) -> impl Iterator<Item = (&'a K, &'a V)> + use<'a, K, V, Q>
    where
        K: Borrow<Q>,
    {
        self.between((Bound::Included(key), Bound::Unbounded))
    }

    /// The entries whose keys are in this range.
    ///
    /// # Panics
    ///
    /// Like `BTreeMap::range`, it can panic if the range ends before its start.
    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(
        &self,
        range: R,
    ) -> impl DoubleEndedIterator<Item = (&K, &V)> + Clone
    where
        K: Borrow<Q>,
    {
        self.between((range.start_bound(), range.end_bound()))
    }

    /// The same as [`range`](Self::range), to change the values.
    pub fn range_mut<Q: Ord + ?Sized, R: RangeBounds<Q>>(
        &mut self,
        range: R,
    ) -> impl DoubleEndedIterator<Item = (&K, &mut V)>
    where
        K: Borrow<Q>,
    {
        let bounds = (range.start_bound(), range.end_bound());
        let begin = self.begin(bounds.0).cloned();
        let mut chunks = self.chunks_mut().range_mut::<Q, _>((begin.as_ref().map(K::borrow), bounds.1));
        let [first, last] = [chunks.next(), chunks.next_back()]
            .map(|chunk| chunk.map(|(_, chunk)| Arc::make_mut(chunk).range_mut::<Q, _>(bounds)).unwrap_or_default());
        first.chain(chunks.flat_map(|(_, chunk)| Arc::make_mut(chunk).iter_mut())).chain(last)
    }

    /// Only the first and the last chunk can have keys outside the bounds. So the result need not borrow them.
    fn between<'a, Q: Ord + ?Sized>(
        &'a self,
        bounds: (Bound<&Q>, Bound<&Q>),
    ) -> impl DoubleEndedIterator<Item = (&'a K, &'a V)> + Clone + use<'a, K, V, Q>
    where
        K: Borrow<Q>,
    {
        let mut chunks = self.chunks.range::<Q, _>((self.begin(bounds.0).map(K::borrow), bounds.1));
        let [first, last] = [chunks.next(), chunks.next_back()]
            .map(|chunk| chunk.map(|(_, chunk)| chunk.range::<Q, _>(bounds)).unwrap_or_default());
        first.chain(chunks.flat_map(|(_, chunk)| chunk.iter())).chain(last)
    }

    /// The start of the chunks that can have keys from `start` on.
    fn begin<Q: Ord + ?Sized>(&self, start: Bound<&Q>) -> Bound<&K>
    where
        K: Borrow<Q>,
    {
        let (Bound::Included(key) | Bound::Excluded(key)) = start else { return Bound::Unbounded };
        self.chunks.range::<Q, _>(to(key)).next_back().map_or(Bound::Unbounded, |(begin, _)| Bound::Included(begin))
    }
}

/// The result of [`Map::iter`].
#[derive(Debug)]
#[must_use]
pub struct Iter<'a, K, V> {
    entries: Flat<btree_map::Values<'a, K, Chunk<K, V>>, btree_map::Iter<'a, K, V>>,
    len: usize,
}

/// The result of [`Map::iter_mut`].
#[derive(Debug)]
#[must_use]
pub struct IterMut<'a, K, V> {
    entries: Flat<btree_map::ValuesMut<'a, K, Chunk<K, V>>, btree_map::IterMut<'a, K, V>>,
    len: usize,
}

/// The entries that a [`Map`] has owned.
#[derive(Debug)]
#[must_use]
pub struct IntoIter<K, V> {
    entries: Flat<btree_map::IntoValues<K, Chunk<K, V>>, BTreeMap<K, V>>,
    len: usize,
}

type Chunk<K, V> = Arc<BTreeMap<K, V>>;
type Flat<Chunks, Entries> = FlatMap<Chunks, Entries, fn(<Chunks as Iterator>::Item) -> Entries>;

/// Implements the traits of an iterator that counts its remaining entries.
macro_rules! iterator {
    ($name:ident $(<$life:lifetime>)?, $item:ty) => {
        impl<$($life,)? K, V> Iterator for $name<$($life,)? K, V> {
            type Item = $item;

            fn next(&mut self) -> Option<$item> {
                self.len = self.len.checked_sub(1)?;
                self.entries.next()
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                (self.len, Some(self.len))
            }

            fn fold<T, F: FnMut(T, $item) -> T>(self, first: T, fold: F) -> T {
                self.entries.fold(first, fold)
            }
        }

        impl<$($life,)? K, V> DoubleEndedIterator for $name<$($life,)? K, V> {
            fn next_back(&mut self) -> Option<$item> {
                self.len = self.len.checked_sub(1)?;
                self.entries.next_back()
            }
        }

        impl<$($life,)? K, V> ExactSizeIterator for $name<$($life,)? K, V> {}

        impl<$($life,)? K, V> FusedIterator for $name<$($life,)? K, V> {}
    };
}

iterator!(Iter<'a>, (&'a K, &'a V));
iterator!(IterMut<'a>, (&'a K, &'a mut V));
iterator!(IntoIter, (K, V));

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
