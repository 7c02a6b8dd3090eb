//! A sorted, copy-on-write map that is cheap to clone.
//!
//! A node keeps serving requests while it writes a snapshot. The snapshot needs the entries as they were when it
//! started, but copying them all would block the node. This map therefore stores its entries in chunks, which clones
//! share. A write copies only the chunk that contains its key, and only if a clone still shares that chunk.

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

/// A sorted map like `BTreeMap`, but cheap to clone. Cloning a million entries takes microseconds, so a
/// [`StateMachine`](crate::StateMachine) can use this map for a large state that is
/// [saved in parts](crate::StateMachine::part).
///
/// ```
/// let mut stock: paxos_kv::Map<_, _> = [("apples", 3), ("pears", 0)].into();
/// *stock.entry("plums").or_default() += 5;
/// stock.retain(|_, count| 0 < *count);
/// assert!(stock.keys().eq(&["apples", "plums"]));
/// ```
///
/// Clones share their entries, which are copied on write. As a result, [`retain`](Self::retain) and the mutable
/// iterators copy every shared entry that they visit.
#[derive(Clone)]
pub struct Map<K, V> {
    /// The chunks, indexed by the lowest key that each may contain. A chunk ends where the next one starts, and is
    /// never empty.
    chunks: BTreeMap<K, Arc<BTreeMap<K, V>>>,
    len: usize,
    /// The chunk that this map's last chunk was cut from, which lets [`append`](Self::append) reuse that chunk. Set
    /// only in an unmodified [part](Self::part) of another map, or in a map that ends with one.
    last_chunk_origin: Weak<BTreeMap<K, V>>,
    /// The chunk that this map's first chunk was cut from. Set only in an unmodified part.
    first_chunk_origin: Weak<BTreeMap<K, V>>,
}

impl<K, V> Map<K, V> {
    /// Creates an empty map.
    #[must_use]
    pub const fn new() -> Self {
        Self { chunks: BTreeMap::new(), len: 0, last_chunk_origin: Weak::new(), first_chunk_origin: Weak::new() }
    }

    /// Returns the number of entries.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the map is empty.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// Returns the entry with the lowest key.
    #[must_use]
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    /// Returns the entry with the highest key.
    #[must_use]
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next_back()
    }
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// Returns the value for `key`.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).map(|(_, value)| value)
    }

    /// Returns the stored key and value for `key`.
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let (_, chunk) = self.chunks.range::<Q, _>(up_to(key)).next_back()?;
        chunk.get_key_value(key)
    }

    /// Returns whether the map contains `key`.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    /// Returns a mutable reference to the value for `key`.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (_, chunk) = self.covering_chunk_mut(key)?;
        let is_shared = Arc::strong_count(chunk) > 1;
        // Avoid copying a shared chunk that doesn't contain the key.
        if is_shared && !chunk.contains_key(key) { None } else { Arc::make_mut(chunk).get_mut(key) }
    }

    /// Inserts a value and returns the key's previous value, if any.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        // If the key lies below every chunk, extend the first chunk downwards, or create it.
        if self.chunks.first_key_value().is_none_or(|(first_key, _)| key < *first_key) {
            let chunk = self.chunks.pop_first().map_or_else(Arc::default, |(_, chunk)| chunk);
            self.chunks.insert(key.clone(), chunk);
        }

        let (_, chunk) = self.covering_chunk_mut(&key).expect("the first chunk starts at or before this key");
        let chunk = Arc::make_mut(chunk);
        let previous = chunk.insert(key, value);

        // Split an overfull chunk in half.
        if chunk.len() > MAX_CHUNK_ENTRIES {
            let middle_key = chunk.keys().nth(chunk.len() / 2).expect("the chunk is not empty").clone();
            let upper_half = chunk.split_off(&middle_key);
            self.chunks.insert(middle_key, Arc::new(upper_half));
        }

        self.len += usize::from(previous.is_none());
        previous
    }

    /// Removes a key and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.remove_entry(key).map(|(_, value)| value)
    }

    /// Removes a key and returns it with its value.
    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let (chunk_key, chunk) = self.covering_chunk_mut(key)?;
        if !chunk.contains_key(key) {
            return None;
        }

        let removed = Arc::make_mut(chunk).remove_entry(key)?;
        if chunk.is_empty() {
            let chunk_key = chunk_key.clone();
            self.chunks.remove(chunk_key.borrow());
        }
        self.len -= 1;
        Some(removed)
    }

    /// Removes and returns the entry with the lowest key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        self.first_entry().map(OccupiedEntry::remove_entry)
    }

    /// Removes and returns the entry with the highest key.
    pub fn pop_last(&mut self) -> Option<(K, V)> {
        self.last_entry().map(OccupiedEntry::remove_entry)
    }

    /// Keeps only the entries for which `keep` returns true. The entries are visited in key order.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.chunks_mut().retain(|_, chunk| {
            Arc::make_mut(chunk).retain(&mut keep);
            !chunk.is_empty()
        });
        self.len = self.chunks.values().map(|chunk| chunk.len()).sum();
    }

    /// Splits the map in two, returning the entries from `key` onwards.
    #[must_use]
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let later_chunks = self.chunks_mut().split_off(key);
        let mut upper = Self::new();

        // The last remaining chunk may straddle `key`.
        if let Some(mut last_chunk) = self.chunks.last_entry() {
            upper.push_chunk(Arc::new(Arc::make_mut(last_chunk.get_mut()).split_off(key)));
            if last_chunk.get().is_empty() {
                last_chunk.remove();
            }
        }

        for chunk in later_chunks.into_values() {
            upper.push_chunk(chunk);
        }
        self.len -= upper.len;
        upper
    }

    /// Appends a chunk whose keys are all higher than the map's. An empty chunk is ignored.
    fn push_chunk(&mut self, chunk: Arc<BTreeMap<K, V>>) {
        if let Some(first_key) = chunk.keys().next() {
            self.len += chunk.len();
            self.chunks.insert(first_key.clone(), chunk);
        }
    }

    /// Returns the chunk that covers `key`, along with its lowest possible key, or `None` if `key` lies below every
    /// chunk.
    fn covering_chunk_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(&K, &mut Arc<BTreeMap<K, V>>)>
    where
        K: Borrow<Q>,
    {
        self.chunks_mut().range_mut::<Q, _>(up_to(key)).next_back()
    }

    /// Returns the chunks for modification and clears their origins, since the map no longer counts as an unmodified
    /// part.
    fn chunks_mut(&mut self) -> &mut BTreeMap<K, Arc<BTreeMap<K, V>>> {
        self.first_chunk_origin = Weak::new();
        self.last_chunk_origin = Weak::new();
        &mut self.chunks
    }
}

/// Returns the range of all keys up to and including `key`.
const fn up_to<Q: ?Sized>(key: &Q) -> (Bound<&Q>, Bound<&Q>) {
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
    /// If the key is not in the map.
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the key is not in the map")
    }
}

/// Call this as `pairs.into()`, because `Map::from` resolves to the inherent method that iterates from a given key.
impl<K: Ord + Clone, V: Clone, const N: usize> From<[(K, V); N]> for Map<K, V> {
    fn from(pairs: [(K, V); N]) -> Self {
        pairs.into_iter().collect()
    }
}

impl<K: Ord + Clone, V: Clone> From<BTreeMap<K, V>> for Map<K, V> {
    fn from(entries: BTreeMap<K, V>) -> Self {
        let mut entries = entries.into_iter();
        let mut map = Self::new();
        while entries.len() > 0 {
            map.push_chunk(Arc::new(entries.by_ref().take(MAX_CHUNK_ENTRIES).collect()));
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
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

/// Two maps are equal if their entries are equal. Their chunk boundaries may differ, because those depend on each map's
/// history.
impl<K: PartialEq, V: PartialEq> PartialEq for Map<K, V> {
    fn eq(&self, other: &Self) -> bool {
        // Skip the leading chunks that both maps share.
        let chunk_pairs = self.chunks.values().zip(other.chunks.values());
        let shared_count = chunk_pairs.take_while(|(left, right)| Arc::ptr_eq(left, right)).count();
        let [left, right] =
            [self, other].map(|map| map.chunks.values().skip(shared_count).flat_map(|chunk| chunk.iter()));
        self.len == other.len && left.eq(right)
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
        // The entries come from `chunks`. How they are divided and shared doesn't matter.
        let Self { chunks: _, len, last_chunk_origin: _, first_chunk_origin: _ } = self;
        state.write_usize(*len);
        for entry in self {
            entry.hash(state);
        }
    }
}

#[cfg(feature = "serde")]
impl<K: serde::Serialize, V: serde::Serialize> serde::Serialize for Map<K, V> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeMap as _;
        let mut map = serializer.serialize_map(Some(self.len))?;
        for (key, value) in self {
            map.serialize_entry(key, value)?;
        }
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

/// The maximum number of entries in a chunk. While a clone exists, each write copies at most one chunk.
const MAX_CHUNK_ENTRIES: usize = 256;
