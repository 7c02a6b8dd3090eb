//! A sorted map that is cheap to clone.
//!
//! A node continues to work while it writes a snapshot. The snapshot needs the entries as they were at its beginning,
//! and a copy of all entries would block the node. So the entries are in chunks, which clones share. A write copies
//! only the chunk that contains its key, and only if a clone still shares this chunk.

mod entry;
mod iter;
mod parts;

use alloc::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};
use core::{
    borrow::Borrow,
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    ops::{Bound, Index},
};

pub use self::{
    entry::{Entry, OccupiedEntry, VacantEntry},
    iter::{IntoIter, Iter, IterMut},
};

/// Entries in the order of their keys, like a `BTreeMap`. To clone a map with a million entries takes microseconds, so
/// a [`StateMachine`](crate::StateMachine) can use it for a large state that is
/// [saved in parts](crate::StateMachine::part).
///
/// ```
/// let mut stock: paxos_kv::Map<_, _> = [("apples", 3), ("pears", 0)].into();
/// *stock.entry("plums").or_default() += 5;
/// stock.retain(|_, count| 0 < *count);
/// assert!(stock.keys().eq(&["apples", "plums"]));
/// ```
///
/// Clones share their entries until these change. So [`retain`](Self::retain) and the iterators that can change values
/// copy all shared entries that they visit.
#[derive(Clone)]
pub struct Map<K, V> {
    /// The chunks, by their first possible key. A chunk ends where the next one begins. No chunk is empty.
    chunks: BTreeMap<K, Arc<BTreeMap<K, V>>>,
    len: usize,
    /// In an unchanged [part](Self::part), and in a map that ends with one: the chunk from which the last chunk was
    /// cut.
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

    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// The entry with the lowest key.
    #[must_use]
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    /// The entry with the highest key.
    #[must_use]
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next_back()
    }
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// The value of a key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).map(|(_, value)| value)
    }

    /// The stored key and its value.
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        self.chunks.range::<Q, _>(to(key)).next_back()?.1.get_key_value(key)
    }

    /// Whether a key has a value.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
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
        let (_, chunk) = self.chunk(&key).expect("the first chunk starts at or before this key");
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
        self.remove_entry(key).map(|(_, value)| value)
    }

    /// Removes a key, and returns it with its value.
    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let (begin, chunk) = self.chunk(key)?;
        let removed = chunk.contains_key(key).then(|| Arc::make_mut(chunk).remove_entry(key))??;
        if chunk.is_empty() {
            let begin = begin.clone();
            self.chunks.remove(begin.borrow());
        }
        self.len -= 1;
        Some(removed)
    }

    /// Removes the entry with the lowest key, and returns it.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        self.first_entry().map(OccupiedEntry::remove_entry)
    }

    /// Removes the entry with the highest key, and returns it.
    pub fn pop_last(&mut self) -> Option<(K, V)> {
        self.last_entry().map(OccupiedEntry::remove_entry)
    }

    /// Keeps only the entries for which `keep` returns true. It gets them in the order of their keys.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.chunks_mut().retain(|_, chunk| {
            Arc::make_mut(chunk).retain(&mut keep);
            !chunk.is_empty()
        });
        self.len = self.chunks.values().map(|chunk| chunk.len()).sum();
    }

    /// Removes the entries from `key` on, and returns them.
    #[must_use]
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let (later, mut upper) = (self.chunks_mut().split_off(key), Self::new());
        if let Some(mut last) = self.chunks.last_entry() {
            upper.push(Arc::new(Arc::make_mut(last.get_mut()).split_off(key)));
            if last.get().is_empty() {
                last.remove();
            }
        }
        later.into_values().for_each(|chunk| upper.push(chunk));
        self.len -= upper.len;
        upper
    }

    /// Adds a chunk whose keys are above all others.
    fn push(&mut self, chunk: Arc<BTreeMap<K, V>>) {
        if let Some(first) = chunk.keys().next() {
            self.len += chunk.len();
            self.chunks.insert(first.clone(), chunk);
        }
    }

    /// The chunk for this key, to change it, and its first possible key. `None` if all keys are higher.
    fn chunk<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(&K, &mut Arc<BTreeMap<K, V>>)>
    where
        K: Borrow<Q>,
    {
        self.chunks_mut().range_mut::<Q, _>(to(key)).next_back()
    }

    /// The chunks, to change them. The map is then no unchanged part any more.
    fn chunks_mut(&mut self) -> &mut BTreeMap<K, Arc<BTreeMap<K, V>>> {
        (self.first_cut_from, self.last_cut_from) = (Weak::new(), Weak::new());
        &mut self.chunks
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

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for Map<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<K: Ord + Clone + Borrow<Q>, V: Clone, Q: Ord + ?Sized> Index<&Q> for Map<K, V> {
    type Output = V;

    /// # Panics
    ///
    /// If the key has no value.
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the key is not in the map")
    }
}

/// Write `pairs.into()`, because `Map::from` is the method for the entries from a key on.
impl<K: Ord + Clone, V: Clone, const N: usize> From<[(K, V); N]> for Map<K, V> {
    fn from(pairs: [(K, V); N]) -> Self {
        pairs.into_iter().collect()
    }
}

impl<K: Ord + Clone, V: Clone> From<BTreeMap<K, V>> for Map<K, V> {
    fn from(entries: BTreeMap<K, V>) -> Self {
        let (mut entries, mut map) = (entries.into_iter(), Self::new());
        while 0 < entries.len() {
            map.push(Arc::new(entries.by_ref().take(LARGEST).collect()));
        }
        map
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
        BTreeMap::<K, V>::deserialize(deserializer).map(Into::into)
    }
}

/// The maximum number of entries in a chunk. While a clone exists, a write copies one chunk at most.
const LARGEST: usize = 256;
