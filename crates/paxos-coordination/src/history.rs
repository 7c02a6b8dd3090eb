//! The keys with all their versions. Each change has a *revision*, and all changes of one command have the same.

use alloc::{sync::Arc, vec::Vec};
use core::cmp::Reverse;

use paxos_kv::{Fold, Map};
use prost::bytes::Bytes;

use crate::api::{KeyValue, contains};

/// A version of a key. All maps share its memory.
pub(crate) type Version = Arc<KeyValue>;

/// The versions of all keys, in the order of the keys and in the order of the changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct History {
    /// The keys that exist now.
    pub(crate) current: Map<Bytes, Version>,
    /// The versions that were replaced, and the deletions. The newest version of a key comes first.
    pub(crate) past: Map<(Bytes, Reverse<i64>), Version>,
    /// The changes from the revision `freed` on, by their revision and their position in it. Each has the hash of the changes
    /// before it.
    pub(crate) changes: Map<(i64, u32), (Version, u64)>,
    /// The current keys that have a lease, by its ID.
    attached: Map<(i64, Bytes), ()>,
    /// The revision and the position of the last change.
    last: (i64, u32),
    pub(crate) freed: i64,
    /// The hash of all changes, also of those that were freed.
    pub(crate) hash: u64,
    pub(crate) current_bytes: usize,
    pub(crate) past_bytes: usize,
}

impl History {
    /// Adds the next change, and returns the version that it replaces.
    pub(crate) fn record(&mut self, new: KeyValue) -> Option<Version> {
        let (new, (revision, position)) = (Arc::new(new), self.last);
        self.last = (new.mod_revision, if new.mod_revision == revision { position + 1 } else { 0 });
        self.changes.insert(self.last, (Arc::clone(&new), self.hash));
        self.hash = hash(self.hash, &new);
        self.insert(new)
    }

    /// Adds the newest version of a key without a change, because it is older than `freed`.
    pub(crate) fn insert(&mut self, new: Version) -> Option<Version> {
        let old = match new.version {
            0 => self.current.remove(&new.key),
            _ => self.current.insert(new.key.clone(), Arc::clone(&new)),
        };
        if let Some(old) = &old {
            self.current_bytes -= size(old);
            self.attached.remove(&(old.lease, old.key.clone()));
            self.add_past(Arc::clone(old));
        }
        if new.lease != 0 {
            self.attached.insert((new.lease, new.key.clone()), ());
        }
        match new.version {
            0 => self.add_past(new),
            _ => self.current_bytes += size(&new),
        }
        old
    }

    fn add_past(&mut self, version: Version) {
        self.past_bytes += size(&version);
        self.past.insert((version.key.clone(), Reverse(version.mod_revision)), version);
    }

    /// The version that `key` had at `revision`, if it existed then.
    pub(crate) fn at(&self, key: &Bytes, revision: i64) -> Option<&Version> {
        let current = self.current.get(key).filter(|current| current.mod_revision <= revision);
        let past = || self.past.from(&(key.clone(), Reverse(revision))).next().map(|(_, version)| version);
        current.or_else(|| past().filter(|past| past.key == key && past.version != 0))
    }

    /// The keys of a range that exist now, in order.
    pub(crate) fn range<'a>(&'a self, start: &'a [u8], end: &'a [u8]) -> impl Iterator<Item = &'a Version> {
        self.current.from(start).map(|(_, version)| version).take_while(|version| contains(start, end, &version.key))
    }

    /// The first key from `start` on that has any version.
    pub(crate) fn first_key(&self, start: &Bytes) -> Option<&Bytes> {
        let past = self.past.from(&(start.clone(), Reverse(i64::MAX))).next().map(|((key, _), _)| key);
        past.into_iter().chain(self.current.from(start).next().map(|(key, _)| key)).min()
    }

    /// The changes from this revision on, in order.
    pub(crate) fn since(&self, revision: i64) -> impl Iterator<Item = &Version> {
        self.changes.from(&(revision, 0)).map(|(_, (version, _))| version)
    }

    /// The hash of all changes before this revision.
    pub(crate) fn hash_before(&self, revision: i64) -> u64 {
        self.changes.from(&(revision, 0)).next().map_or(self.hash, |(_, (_, before))| *before)
    }

    /// The keys that have this lease, in order.
    pub(crate) fn keys_of(&self, lease: i64) -> impl Iterator<Item = &Bytes> {
        let attached = self.attached.from(&(lease, Bytes::new())).take_while(move |((id, _), ())| *id == lease);
        attached.map(|((_, key), ())| key)
    }

    // ANCHOR: free
    /// Removes about `count` of the changes before `revision`, and the versions that are not needed from then on. The changes
    /// *at* this revision stay, also deletions: a watch may begin there.
    pub(crate) fn free(&mut self, revision: i64, count: usize) {
        let later = self.changes.iter().nth(count).map_or(revision, |((last, _), _)| last + 1);
        self.freed = self.freed.max(revision.min(later));
        let changes = self.changes.iter().take_while(|((revision, _), _)| *revision <= self.freed);
        for (stamp, change) in changes.map(|(stamp, (change, _))| (*stamp, Arc::clone(change))).collect::<Vec<_>>() {
            let replaced = self.at(&change.key, stamp.0 - 1).map(|replaced| replaced.mod_revision);
            let is_gone = stamp.0 < self.freed && self.changes.remove(&stamp).is_some();
            for revision in replaced.into_iter().chain((is_gone && change.version == 0).then_some(stamp.0)) {
                let removed = self.past.remove(&(change.key.clone(), Reverse(revision)));
                self.past_bytes -= removed.map_or(0, |removed| size(&removed));
            }
        }
        if self.changes.is_empty() {
            self.last = (0, 0); // as after a snapshot
        }
    }
    // ANCHOR_END: free
}

/// The hash of a change, and of all changes before it.
pub(crate) fn hash(before: u64, change: &KeyValue) -> u64 {
    let numbers = [change.create_revision, change.mod_revision, change.version, change.lease];
    let fold = numbers.into_iter().fold(Fold::new().word(before), |fold, number| fold.word(number.cast_unsigned()));
    fold.bytes(&change.key).bytes(&change.value).finish()
}

/// How many bytes a version counts towards the size of the store. A deletion counts half, so that a store has room
/// again when all its keys are deleted and compacted.
pub(crate) fn size(version: &KeyValue) -> usize {
    (version.key.len() + version.value.len() + OVERHEAD) / if version.version == 0 { 2 } else { 1 }
}

/// About the memory that a version or a lease needs in the maps.
pub(crate) const OVERHEAD: usize = 256;
