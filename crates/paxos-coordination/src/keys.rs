//! All keys that have a version, in order. A deleted key stays in its place until its versions are freed.
//!
//! The keys are in chunks, which clones share, as in [`paxos_kv::Map`]. Each chunk also knows how many of its keys
//! exist, and when the last of them has changed. So a count, or a search for changes, passes most chunks without a look
//! at their keys.

use alloc::{collections::VecDeque, sync::Arc, vec::Vec};
use core::{
    cmp::Ordering,
    hash::{Hash, Hasher},
    mem::take,
    ops::Deref,
};

use paxos_kv::Fold;
use prost::bytes::Bytes;

use crate::api::KeyValue;

#[derive(Clone, Debug, Default)]
pub(crate) struct Keys {
    /// No chunk is empty.
    chunks: Vec<Chunk>,
    pub(crate) existing: usize,
}

#[derive(Clone, Debug, Default)]
struct Chunk {
    /// The first possible key. The first chunk also has the keys before it.
    first: Bytes,
    existing: usize,
    changed: i64,
    entries: Arc<Vec<Entry>>,
    /// One byte of the hash of each key. In a large store, each step of a binary search would wait for the memory.
    tags: Vec<u8>,
}

/// A key with its versions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Entry {
    pub(crate) key: Bytes,
    /// The revision of the newest version, and whether it is not a deletion. Most searches need no more.
    pub(crate) changed: i64,
    pub(crate) exists: bool,
    /// The oldest is first. There is at least one.
    pub(crate) versions: Arc<VecDeque<Version>>,
}

/// A version of a key. Its clones share their memory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Version {
    pub(crate) kv: Arc<KeyValue>,
    /// The position of its change in the revision, or 0 if the change was freed.
    pub(crate) position: u32,
}

/// The revision of a change, and its position in that revision.
pub(crate) type Stamp = (i64, u32);

/// The keys that a range has in one chunk.
pub(crate) struct Run<'a> {
    pub(crate) entries: &'a [Entry],
    pub(crate) existing: usize,
    /// None of the keys has changed after this revision.
    pub(crate) changed: i64,
}

/// Where a key is or belongs, until a key is added or removed.
#[derive(Clone, Copy, Default)]
pub(crate) struct Place {
    chunk: usize,
    index: usize,
    is_taken: bool,
}

impl Keys {
    pub(crate) fn find(&self, key: &[u8]) -> Place {
        let chunk = self.chunks.partition_point(|chunk| *chunk.first <= *key).saturating_sub(1);
        let found = self.chunks.get(chunk).map_or(Err(0), |chunk| chunk.find(key));
        Place { chunk, index: found.unwrap_or_else(|index| index), is_taken: found.is_ok() }
    }

    /// Like [`find`](Self::find), but needs no search if the key is the next one after `before`.
    pub(crate) fn find_after(&self, before: Place, key: &[u8]) -> Place {
        let next = Place { index: before.index + 1, ..before };
        if self.entry(next).is_some_and(|entry| entry.key == key) { next } else { self.find(key) }
    }

    pub(crate) fn entry(&self, place: Place) -> Option<&Entry> {
        self.chunks.get(place.chunk)?.entries.get(place.index).filter(|_| place.is_taken)
    }

    /// The keys of a range, which has the form of [`contains`](crate::api::contains). No run is empty.
    pub(crate) fn runs<'a>(&'a self, start: &[u8], end: &[u8]) -> impl Iterator<Item = Run<'a>> + use<'a> {
        let from = self.find(start);
        let to = match end {
            [] => Place { index: from.index + usize::from(from.is_taken), ..from },
            [0] => Place { chunk: self.chunks.len(), ..from },
            _ => self.find(end),
        };
        (from.chunk..to.chunk + 1).filter_map(move |number| {
            let chunk = self.chunks.get(number)?;
            let first = if number == from.chunk { from.index } else { 0 };
            let end = if number == to.chunk { to.index } else { chunk.entries.len() };
            let entries = chunk.entries.get(first..end).filter(|entries| !entries.is_empty())?;
            let is_whole = entries.len() == chunk.entries.len();
            let existing = if is_whole { chunk.existing } else { entries.iter().filter(|it| it.exists).count() };
            Some(Run { entries, existing, changed: chunk.changed })
        })
    }

    /// The keys from `start` on.
    pub(crate) fn from<'a>(&'a self, start: &[u8]) -> impl Iterator<Item = &'a Entry> + use<'a> {
        self.runs(start, &[0]).flat_map(|run| run.entries)
    }

    /// Adds the newest version of the key that belongs at `place`.
    pub(crate) fn push(&mut self, place: Place, new: Version) {
        if self.chunks.is_empty() {
            self.chunks.push(Chunk::default());
        }
        let (chunk, changed, exists) = (&mut self.chunks[place.chunk], new.mod_revision, new.version != 0);
        let entries = Arc::make_mut(&mut chunk.entries);
        if !place.is_taken {
            let versions = Arc::new(VecDeque::with_capacity(2));
            entries.insert(place.index, Entry { key: new.key.clone(), changed, exists: false, versions });
            chunk.tags.insert(place.index, tag(&new.key));
        }
        let entry = &mut entries[place.index];
        for count in [&mut self.existing, &mut chunk.existing] {
            *count = *count + usize::from(exists) - usize::from(entry.exists);
        }
        (entry.changed, entry.exists, chunk.changed) = (changed, exists, chunk.changed.max(changed));
        Arc::make_mut(&mut entry.versions).push_back(new);
        if entries.len() == FULL {
            let upper = Chunk::of(entries.split_off(FULL / 2), chunk.tags.split_off(FULL / 2));
            *chunk = Chunk::of(take(entries), take(&mut chunk.tags));
            self.chunks.insert(place.chunk + 1, upper);
        }
    }

    /// Lets `trim` remove old versions of a key. It may remove the newest one only if that is a deletion.
    pub(crate) fn trim(&mut self, key: &[u8], trim: impl FnOnce(&mut VecDeque<Version>)) {
        let Place { chunk, index, is_taken: true } = self.find(key) else { return };
        let Chunk { entries, tags, .. } = &mut self.chunks[chunk];
        let entries = Arc::make_mut(entries);
        let versions = Arc::make_mut(&mut entries[index].versions);
        trim(versions);
        if versions.is_empty() {
            entries.remove(index);
            tags.remove(index);
        } else if 4 * versions.len() < versions.capacity() {
            versions.shrink_to_fit();
        }
        if entries.is_empty() {
            self.chunks.remove(chunk);
        } else if 4 * entries.len() < entries.capacity() {
            entries.shrink_to_fit();
        }
    }
}

impl Chunk {
    fn of(mut entries: Vec<Entry>, tags: Vec<u8>) -> Self {
        entries.shrink_to_fit();
        let existing = entries.iter().filter(|entry| entry.exists).count();
        let changed = entries.iter().fold(0, |last, entry| entry.changed.max(last));
        Self { first: entries[0].key.clone(), existing, changed, entries: Arc::new(entries), tags }
    }

    /// The index of a key, or the index at which it belongs. A client can choose keys with equal tags, so only two are
    /// tried.
    fn find(&self, key: &[u8]) -> Result<usize, usize> {
        let wanted = tag(key);
        let mut likely = (0..self.tags.len()).filter(|index| self.tags[*index] == wanted).take(2);
        match likely.find(|index| self.entries[*index].key == key) {
            Some(index) => Ok(index),
            None => self.entries.binary_search_by(|entry| (*entry.key).cmp(key)),
        }
    }
}

fn tag(key: &[u8]) -> u8 {
    Fold::new().bytes(key).finish().to_be_bytes()[0]
}

impl Entry {
    /// The version that the key has now, if it exists.
    pub(crate) fn now(&self) -> Option<&Version> {
        self.exists.then(|| self.versions.back())?
    }

    /// The version that the key had at `revision`, if it existed then.
    pub(crate) fn at(&self, revision: i64) -> Option<&Version> {
        if self.changed <= revision {
            return self.now();
        }
        let later = self.versions.partition_point(|version| version.mod_revision <= revision);
        self.versions.get(later.checked_sub(1)?).filter(|version| version.version != 0)
    }
}

impl Version {
    pub(crate) fn stamp(&self) -> Stamp {
        (self.mod_revision, self.position)
    }
}

impl From<KeyValue> for Version {
    fn from(kv: KeyValue) -> Self {
        Self { kv: Arc::new(kv), position: 0 }
    }
}

impl Deref for Version {
    type Target = KeyValue;

    fn deref(&self) -> &KeyValue {
        &self.kv
    }
}

/// Only the entries count. The chunks depend on the order in which the keys were added.
impl Ord for Keys {
    fn cmp(&self, other: &Self) -> Ordering {
        self.from(&[]).cmp(other.from(&[]))
    }
}

impl PartialOrd for Keys {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Keys {
    fn eq(&self, other: &Self) -> bool {
        self.from(&[]).eq(other.from(&[]))
    }
}

impl Eq for Keys {}

impl Hash for Keys {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.from(&[]).count());
        self.from(&[]).for_each(|entry| entry.hash(state));
    }
}

/// A chunk with this many keys is divided.
const FULL: usize = 128;
