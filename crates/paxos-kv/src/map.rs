//! A sorted map that is cheap to clone.
//!
//! A node continues to work while it writes a snapshot. The snapshot needs the entries as they were at its beginning, and
//! a copy of all entries would block the node. So the entries are in chunks, which clones share. A write copies only the
//! chunk that contains its key, and only if a clone still shares this chunk.
//!
//! To check the snapshot, the node divides the map into parts, joins them, and compares the result with the map. Unchanged
//! parts join to the very chunks from which they were cut. So the result needs little memory, and is compared and freed fast.

use alloc::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};
use core::{
    borrow::Borrow,
    cmp::Ordering,
    hash::{Hash, Hasher},
    ops::Bound,
};

/// Entries in the order of their keys, like a `BTreeMap`. To clone a map with a million entries takes microseconds, so a
/// [`StateMachine`](crate::StateMachine) can use it for a large state that is [saved in
/// parts](crate::StateMachine::part).
#[derive(Clone, Debug)]
pub struct Map<K, V> {
    /// The chunks, by their first possible key. A chunk ends where the next one begins. No chunk is empty.
    chunks: BTreeMap<K, Arc<BTreeMap<K, V>>>,
    len: usize,
    /// In an unchanged [part](Self::part), and in a map that ends with one: the chunk from which the last chunk was cut.
    last_cut_from: Weak<BTreeMap<K, V>>,
    /// In an unchanged part: the same for the first chunk.
    first_cut_from: Weak<BTreeMap<K, V>>,
}

impl<K, V> Map<K, V> {
    /// Creates a map without entries.
    #[must_use]
    pub const fn new() -> Self {
        Self { chunks: BTreeMap::new(), len: 0, last_cut_from: Weak::new(), first_cut_from: Weak::new() }
    }

    /// The number of entries.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no entries.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// All entries, in the order of their keys.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.chunks.values().flat_map(|chunk| chunk.iter())
    }
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// The value of a key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.chunks.range::<Q, _>(to(key)).next_back()?.1.get(key)
    }

    /// The value of a key, to change it.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let chunk = self.chunk(key)?.1;
        let is_shared = 1 < Arc::strong_count(chunk);
        if is_shared && !chunk.contains_key(key) { None } else { Arc::make_mut(chunk).get_mut(key) }
    }

    /// Sets the value of a key, and returns the former one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        if self.chunks.first_key_value().is_none_or(|(first, _)| key < *first) {
            let chunk = self.chunks.pop_first().map_or_else(Arc::default, |(_, chunk)| chunk);
            self.chunks.insert(key.clone(), chunk);
        }
        let (_, chunk) = self.chunk(&key).expect("the first chunk begins at this key or before it");
        let chunk = Arc::make_mut(chunk);
        let former = chunk.insert(key, value);
        if LARGEST < chunk.len() {
            let middle = chunk.keys().nth(chunk.len() / 2).expect("the chunk is not empty").clone();
            let upper = chunk.split_off(&middle);
            self.chunks.insert(middle, Arc::new(upper));
        }
        self.len += usize::from(former.is_none());
        former
    }

    /// Removes a key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (begin, chunk) = self.chunk(key)?;
        let removed = chunk.contains_key(key).then(|| Arc::make_mut(chunk).remove(key))??;
        if chunk.is_empty() {
            let begin = begin.clone();
            self.chunks.remove(begin.borrow());
        }
        self.len -= 1;
        Some(removed)
    }

    /// The entries from `key` on.
    pub fn from<'a, Q: Ord + ?Sized>(&'a self, key: &Q) -> impl Iterator<Item = (&'a K, &'a V)> + use<'a, K, V, Q>
    where
        K: Borrow<Q>,
    {
        self.range(Bound::Included(key))
    }

    /// The next `entries` entries after those of the part `after`, or the first ones. `None` after the last entry. With
    /// [`append`](Self::append), all parts together give this map again.
    #[must_use]
    pub fn part(&self, after: Option<&Self>, entries: usize) -> Option<Self> {
        let last = after.and_then(|after| after.chunks.last_key_value()?.1.last_key_value());
        let start = last.map_or(Bound::Unbounded, |(last, _)| Bound::Excluded(last));
        let begin = last.and_then(|(last, _)| self.chunks.range(..=last).next_back());
        let begin = begin.map_or(Bound::Unbounded, |(begin, _)| Bound::Included(begin));
        let mut part = Self::new();
        for (_, chunk) in self.chunks.range::<K, _>((begin, Bound::Unbounded)) {
            let room = entries - part.len;
            if room == 0 {
                break;
            }
            if part.is_empty() {
                part.first_cut_from = Arc::downgrade(chunk);
            }
            part.last_cut_from = Arc::downgrade(chunk);
            if chunk.len() <= room && last.map(|(last, _)| last) < chunk.keys().next() {
                part.push(Arc::clone(chunk));
            } else {
                let cut = chunk.range::<K, _>((start, Bound::Unbounded)).take(room);
                part.push(Arc::new(cut.map(|(key, value)| (key.clone(), value.clone())).collect()));
            }
        }
        (!part.is_empty()).then_some(part)
    }

    /// Adds all entries of another map.
    pub fn append(&mut self, mut other: Self) {
        let Some((first, _)) = other.iter().next() else { return };
        if self.chunks.values().next_back().and_then(|last| last.keys().next_back()).is_some_and(|last| first <= last) {
            return other.chunks.into_values().for_each(|chunk| self.extend(Arc::unwrap_or_clone(chunk)));
        }
        // Two pieces of one chunk are joined. So are short chunks of unknown origin, because many chunks make a clone slow.
        let origin = other.first_cut_from.upgrade();
        if let Some((last, first)) = self.chunks.values_mut().next_back().zip(other.chunks.first_entry())
            && (origin.is_none() || self.last_cut_from.ptr_eq(&other.first_cut_from))
            && last.len() + first.get().len() <= LARGEST
        {
            let first = first.remove();
            self.len += first.len();
            match origin.filter(|origin| origin.len() == last.len() + first.len()) {
                Some(origin) => *last = origin,
                None => Arc::make_mut(last).extend(Arc::unwrap_or_clone(first)),
            }
        }
        let is_mixed = other.chunks.is_empty() && !self.last_cut_from.ptr_eq(&other.last_cut_from);
        other.chunks.into_values().for_each(|chunk| self.push(chunk));
        self.first_cut_from = Weak::new();
        self.last_cut_from = if is_mixed { Weak::new() } else { other.last_cut_from };
    }

    /// Adds a chunk whose keys are above all others.
    fn push(&mut self, chunk: Arc<BTreeMap<K, V>>) {
        if let Some(first) = chunk.keys().next() {
            self.len += chunk.len();
            self.chunks.insert(first.clone(), chunk);
        }
    }

    fn range<'a, Q: Ord + ?Sized>(&'a self, start: Bound<&Q>) -> impl Iterator<Item = (&'a K, &'a V)> + use<'a, K, V, Q>
    where
        K: Borrow<Q>,
    {
        let begin = match start {
            Bound::Included(key) | Bound::Excluded(key) => self.chunks.range::<Q, _>(to(key)).next_back(),
            Bound::Unbounded => None,
        };
        let first = begin.map(|(_, chunk)| chunk.range::<Q, _>((start, Bound::Unbounded)));
        let after = begin.map_or(Bound::Unbounded, |(begin, _)| Bound::Excluded(begin));
        let later = self.chunks.range::<K, _>((after, Bound::Unbounded));
        first.into_iter().flatten().chain(later.flat_map(|(_, chunk)| chunk.iter()))
    }

    /// The chunk for this key, to change it, and its first possible key. `None` if all keys are higher.
    fn chunk<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(&K, &mut Arc<BTreeMap<K, V>>)>
    where
        K: Borrow<Q>,
    {
        (self.first_cut_from, self.last_cut_from) = (Weak::new(), Weak::new());
        self.chunks.range_mut::<Q, _>(to(key)).next_back()
    }
}

/// The range of all keys up to this one, which is included.
const fn to<Q: ?Sized>(key: &Q) -> (Bound<&Q>, Bound<&Q>) {
    (Bound::Unbounded, Bound::Included(key))
}

impl<K, V> Default for Map<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Ord + Clone, V: Clone> FromIterator<(K, V)> for Map<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord + Clone, V: Clone> Extend<(K, V)> for Map<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        entries.into_iter().for_each(|(key, value)| _ = self.insert(key, value));
    }
}

/// Two maps are equal if their entries are equal. Their chunks may begin at different keys, because this depends on
/// earlier entries.
impl<K: PartialEq, V: PartialEq> PartialEq for Map<K, V> {
    fn eq(&self, other: &Self) -> bool {
        let pairs = self.chunks.values().zip(other.chunks.values());
        let shared = pairs.take_while(|(own, other)| Arc::ptr_eq(own, other)).count();
        let [own, others] = [self, other].map(|map| map.chunks.values().skip(shared).flat_map(|chunk| chunk.iter()));
        self.len == other.len && own.eq(others)
    }
}

impl<K: Eq, V: Eq> Eq for Map<K, V> {}

impl<K: Ord, V: Ord> PartialOrd for Map<K, V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<K: Ord, V: Ord> Ord for Map<K, V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other.iter())
    }
}

impl<K: Hash, V: Hash> Hash for Map<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len);
        self.iter().for_each(|entry| entry.hash(state));
    }
}

#[cfg(feature = "serde")]
impl<K: serde::Serialize, V: serde::Serialize> serde::Serialize for Map<K, V> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeMap as _;
        let mut map = serializer.serialize_map(Some(self.len))?;
        self.iter().try_for_each(|(key, value)| map.serialize_entry(key, value))?;
        map.end()
    }
}

#[cfg(feature = "serde")]
impl<'de, K, V> serde::Deserialize<'de> for Map<K, V>
where
    K: serde::Deserialize<'de> + Ord + Clone,
    V: serde::Deserialize<'de> + Clone,
{
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (mut entries, mut map) = (BTreeMap::<K, V>::deserialize(deserializer)?.into_iter(), Self::new());
        while 0 < entries.len() {
            map.push(Arc::new(entries.by_ref().take(LARGEST).collect()));
        }
        Ok(map)
    }
}

/// The maximum number of entries in a chunk. While a clone exists, a write copies one chunk at most.
const LARGEST: usize = 256;

#[cfg(test)]
mod tests {
    use alloc::{format, string::String, vec::Vec};

    use super::*;

    #[test]
    fn unchanged_parts_join_to_the_chunks_of_their_map() {
        let map: Map<u32, u32> = (0..2_000).map(|key| (key * 7 % 2_000, key)).collect();
        for entries in [1, 100, 128, 200, 1_000, usize::MAX] {
            let parts = || core::iter::successors(map.part(None, entries), |last| map.part(Some(last), entries));
            assert!(parts().map(|part| part.len()).eq([(); 2_000].chunks(entries).map(<[()]>::len)));
            let mut whole = Map::new();
            parts().for_each(|part| whole.append(part));
            assert!(whole.chunks.values().map(Arc::as_ptr).eq(map.chunks.values().map(Arc::as_ptr)), "{entries}");

            for key in [0, 199, 200, 1_999] {
                let mut changed = Map::new();
                for mut part in parts() {
                    if part.get(&key).is_some() {
                        part.insert(key, u32::MAX);
                    }
                    changed.append(part);
                }
                assert!(changed != map && changed.get(&key) == Some(&u32::MAX) && changed.iter().count() == 2_000);
            }
        }
    }

    /// After random changes, the map must have the same entries as a `BTreeMap`, and its clones must not have changed.
    #[test]
    fn it_is_a_sorted_map_and_clones_do_not_change() {
        let (mut map, mut plain, mut clones) = (Map::new(), BTreeMap::new(), Vec::new());
        let mut random = 1_u64;
        for turn in 0..20_000_u64 {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let name = random >> 33;
            let key = if name.is_multiple_of(997) { String::new() } else { format!("{}", name % 3_000) };
            let [former, expected] = if turn / 5_000 % 2 == 0 || name.is_multiple_of(3) {
                [map.insert(key.clone(), turn), plain.insert(key.clone(), turn)]
            } else if name.is_multiple_of(7) {
                [map.get_mut(&*key), plain.get_mut(&key)].map(|value| value.map(core::mem::take))
            } else {
                [map.remove(&*key), plain.remove(&key)]
            };
            assert_eq!(former, expected);
            assert_eq!((map.len(), map.get(&*key)), (plain.len(), plain.get(&key)));
            if turn.is_multiple_of(1_000) {
                assert!(map.iter().eq(plain.iter()) && map.from(&*key).eq(plain.range(key.clone()..)));
                let (mut whole, mut part) = (Map::new(), map.part(None, 100));
                while let Some(next) = part {
                    part = map.part(Some(&next), 100);
                    whole.append(next);
                }
                assert_eq!(whole, map);
                clones.push((map.clone(), plain.clone()));
            }
        }
        assert!(clones.iter().all(|(map, plain)| map.iter().eq(plain.iter())));
        assert!(1_000 < map.chunks.len() * LARGEST && map.chunks.values().all(|chunk| chunk.len() <= LARGEST));
    }
}
