//! The key index: a sorted list of all keys with their versions. A deleted key stays in the index until its versions
//! are freed. Until then, its newest version is a *tombstone*, whose `version` field is 0.
//!
//! The keys are stored in chunks that are shared between clones, as in [`paxos_kv::Map`]. Each chunk also records how
//! many of its keys exist and when any of them last changed. Counting keys or searching for changes can therefore skip
//! most chunks without looking at their keys.

use alloc::{collections::VecDeque, sync::Arc, vec::Vec};
use core::{
    cmp::Ordering,
    hash::{Hash, Hasher},
    mem::take,
    ops::Deref,
};

use paxos_kv::DigestHasher;
use prost::bytes::Bytes;

use crate::api::KeyValue;

/// A sorted map from each key to its versions.
#[derive(Clone, Debug, Default)]
pub(crate) struct KeyIndex {
    /// The chunks in key order. None of them is empty.
    chunks: Vec<Chunk>,
    /// The number of keys that currently exist.
    pub(crate) live_count: usize,
}

/// A run of consecutive keys.
#[derive(Clone, Debug, Default)]
struct Chunk {
    /// The lowest key that belongs in this chunk. The first chunk also holds any keys below its bound.
    lower_bound: Bytes,
    /// How many of these keys currently exist.
    live_count: usize,
    /// No key in this chunk has changed after this revision.
    mod_revision: i64,
    entries: Arc<Vec<Entry>>,
    /// One byte of each key's hash. Scanning these is faster than a binary search, which in a large store would miss
    /// the CPU cache at every step.
    fingerprints: Vec<u8>,
}

/// A key with its versions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Entry {
    pub(crate) key: Bytes,
    /// The revision of the newest version. Most searches need only this field and `exists`.
    pub(crate) mod_revision: i64,
    /// False if the newest version is a tombstone.
    pub(crate) exists: bool,
    /// The key's versions, oldest first. There is always at least one.
    pub(crate) versions: Arc<VecDeque<Version>>,
}

/// A version of a key. Clones share the same memory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Version {
    pub(crate) kv: Arc<KeyValue>,
    /// The position of this change within its revision, or 0 if the change has been freed.
    pub(crate) sub_revision: u32,
}

/// Identifies a change by its revision and its position within that revision (etcd's *sub revision*).
pub(crate) type ChangeId = (i64, u32);

/// The part of a range that lies within one chunk.
pub(crate) struct ChunkSlice<'a> {
    pub(crate) entries: &'a [Entry],
    /// How many of these keys currently exist.
    pub(crate) live_count: usize,
    /// None of these keys has changed after this revision.
    pub(crate) mod_revision: i64,
}

/// The position at which a key is stored, or at which it would be inserted. It is valid until a key is added or
/// removed.
#[derive(Clone, Copy, Default)]
pub(crate) struct KeyPosition {
    chunk_index: usize,
    entry_index: usize,
    is_found: bool,
}

impl KeyIndex {
    /// Returns the position of `key`, or the position at which to insert it.
    pub(crate) fn find(&self, key: &[u8]) -> KeyPosition {
        let chunk_index = self.chunks.partition_point(|chunk| *chunk.lower_bound <= *key).saturating_sub(1);
        let (entry_index, is_found) = match self.chunks.get(chunk_index).map_or(Err(0), |chunk| chunk.find(key)) {
            Ok(found_at) => (found_at, true),
            Err(insert_at) => (insert_at, false),
        };
        KeyPosition { chunk_index, entry_index, is_found }
    }

    /// Like [`find`](Self::find), but skips the search if `key` directly follows the key at `previous`.
    pub(crate) fn find_after(&self, previous: KeyPosition, key: &[u8]) -> KeyPosition {
        let next = KeyPosition { entry_index: previous.entry_index + 1, ..previous };
        if self.entry(next).is_some_and(|entry| entry.key == key) { next } else { self.find(key) }
    }

    /// Returns the entry at `position`, or `None` if its key wasn't found.
    pub(crate) fn entry(&self, position: KeyPosition) -> Option<&Entry> {
        self.chunks.get(position.chunk_index)?.entries.get(position.entry_index).filter(|_| position.is_found)
    }

    /// Returns a range's keys as one non-empty slice per chunk. `start` and `end` have the same meaning as in
    /// [`contains`](crate::api::contains).
    pub(crate) fn slices<'a>(&'a self, start: &[u8], end: &[u8]) -> impl Iterator<Item = ChunkSlice<'a>> + use<'a> {
        let start_position = self.find(start);
        let end_position = match end {
            // The range is a single key, or all keys from `start` on, or the keys before `end`.
            [] => KeyPosition {
                entry_index: start_position.entry_index + usize::from(start_position.is_found),
                ..start_position
            },
            [0] => KeyPosition { chunk_index: self.chunks.len(), ..start_position },
            _ => self.find(end),
        };

        (start_position.chunk_index..end_position.chunk_index + 1).filter_map(move |chunk_index| {
            let chunk = self.chunks.get(chunk_index)?;
            let start_index = if chunk_index == start_position.chunk_index { start_position.entry_index } else { 0 };
            let end_index =
                if chunk_index == end_position.chunk_index { end_position.entry_index } else { chunk.entries.len() };
            let entries = chunk.entries.get(start_index..end_index).filter(|entries| !entries.is_empty())?;

            let is_whole_chunk = entries.len() == chunk.entries.len();
            let live_count =
                if is_whole_chunk { chunk.live_count } else { entries.iter().filter(|entry| entry.exists).count() };
            Some(ChunkSlice { entries, live_count, mod_revision: chunk.mod_revision })
        })
    }

    /// Returns the keys from `start` on, in order.
    pub(crate) fn iter_from<'a>(&'a self, start: &[u8]) -> impl Iterator<Item = &'a Entry> + use<'a> {
        self.slices(start, &[0]).flat_map(|slice| slice.entries)
    }

    /// Appends a new version to the key at the given position, inserting the key if necessary.
    pub(crate) fn push(&mut self, position: KeyPosition, version: Version) {
        if self.chunks.is_empty() {
            self.chunks.push(Chunk::default());
        }

        let chunk = &mut self.chunks[position.chunk_index];
        let mod_revision = version.mod_revision;
        let exists = version.version != 0;
        let entries = Arc::make_mut(&mut chunk.entries);
        if !position.is_found {
            let versions = Arc::new(VecDeque::with_capacity(2));
            entries.insert(
                position.entry_index,
                Entry { key: version.key.clone(), mod_revision, exists: false, versions },
            );
            chunk.fingerprints.insert(position.entry_index, fingerprint(&version.key));
        }

        let entry = &mut entries[position.entry_index];
        // Update both counts if this version creates or deletes the key.
        for count in [&mut self.live_count, &mut chunk.live_count] {
            *count = *count + usize::from(exists) - usize::from(entry.exists);
        }
        entry.mod_revision = mod_revision;
        entry.exists = exists;
        chunk.mod_revision = chunk.mod_revision.max(mod_revision);
        Arc::make_mut(&mut entry.versions).push_back(version);

        // Split a full chunk in two.
        if entries.len() == MAX_CHUNK_KEYS {
            let upper_half =
                Chunk::new(entries.split_off(MAX_CHUNK_KEYS / 2), chunk.fingerprints.split_off(MAX_CHUNK_KEYS / 2));
            *chunk = Chunk::new(take(entries), take(&mut chunk.fingerprints));
            self.chunks.insert(position.chunk_index + 1, upper_half);
        }
    }

    /// Calls `remove_versions` to remove a key's old versions, and drops the key if none are left. The newest version
    /// may be removed only if it is a tombstone.
    pub(crate) fn trim(&mut self, key: &[u8], remove_versions: impl FnOnce(&mut VecDeque<Version>)) {
        let KeyPosition { chunk_index, entry_index, is_found: true } = self.find(key) else { return };
        let Chunk { entries, fingerprints, .. } = &mut self.chunks[chunk_index];
        let entries = Arc::make_mut(entries);
        let versions = Arc::make_mut(&mut entries[entry_index].versions);
        remove_versions(versions);

        // Drop an empty key or chunk, and shrink one that uses less than a quarter of its capacity.
        if versions.is_empty() {
            entries.remove(entry_index);
            fingerprints.remove(entry_index);
        } else if 4 * versions.len() < versions.capacity() {
            versions.shrink_to_fit();
        }

        if entries.is_empty() {
            self.chunks.remove(chunk_index);
        } else if 4 * entries.len() < entries.capacity() {
            entries.shrink_to_fit();
        }
    }
}

impl Chunk {
    fn new(mut entries: Vec<Entry>, fingerprints: Vec<u8>) -> Self {
        entries.shrink_to_fit();
        let live_count = entries.iter().filter(|entry| entry.exists).count();
        let mod_revision = entries.iter().fold(0, |latest, entry| entry.mod_revision.max(latest));
        Self { lower_bound: entries[0].key.clone(), live_count, mod_revision, entries: Arc::new(entries), fingerprints }
    }

    /// Returns the index of `key`, or the index at which to insert it.
    ///
    /// A client could choose many keys with the same fingerprint, so this tries only two matches before it falls back
    /// to a binary search.
    fn find(&self, key: &[u8]) -> Result<usize, usize> {
        let key_fingerprint = fingerprint(key);
        let mut candidates =
            (0..self.fingerprints.len()).filter(|index| self.fingerprints[*index] == key_fingerprint).take(2);
        match candidates.find(|index| self.entries[*index].key == key) {
            Some(index) => Ok(index),
            None => self.entries.binary_search_by(|entry| (*entry.key).cmp(key)),
        }
    }
}

/// Returns the top byte of the key's hash.
fn fingerprint(key: &[u8]) -> u8 {
    DigestHasher::new().bytes(key).finish().to_be_bytes()[0]
}

impl Entry {
    /// Returns the key's current version, if the key exists.
    pub(crate) fn current(&self) -> Option<&Version> {
        if self.exists { self.versions.back() } else { None }
    }

    /// Returns the key's version as of `revision`, if the key existed then.
    pub(crate) fn at_revision(&self, revision: i64) -> Option<&Version> {
        if self.mod_revision <= revision {
            return self.current();
        }
        let first_newer = self.versions.partition_point(|version| version.mod_revision <= revision);
        self.versions.get(first_newer.checked_sub(1)?).filter(|version| version.version != 0)
    }
}

impl Version {
    pub(crate) fn change_id(&self) -> ChangeId {
        (self.mod_revision, self.sub_revision)
    }
}

impl From<KeyValue> for Version {
    fn from(kv: KeyValue) -> Self {
        Self { kv: Arc::new(kv), sub_revision: 0 }
    }
}

impl Deref for Version {
    type Target = KeyValue;

    fn deref(&self) -> &KeyValue {
        &self.kv
    }
}

/// Compares only the entries, because the chunk boundaries depend on the order in which the keys were added.
impl Ord for KeyIndex {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter_from(&[]).cmp(other.iter_from(&[]))
    }
}

impl PartialOrd for KeyIndex {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for KeyIndex {
    fn eq(&self, other: &Self) -> bool {
        self.iter_from(&[]).eq(other.iter_from(&[]))
    }
}

impl Eq for KeyIndex {}

impl Hash for KeyIndex {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // The entries come from `chunks` and determine `live_count`.
        let Self { chunks: _, live_count: _ } = self;
        state.write_usize(self.iter_from(&[]).count());
        for entry in self.iter_from(&[]) {
            entry.hash(state);
        }
    }
}

/// A chunk is split in two when it reaches this many keys.
const MAX_CHUNK_KEYS: usize = 128;
