//! The keys with all their versions. Each change has a *revision*, and all changes of one command have the same.

use alloc::vec::Vec;

use paxos_kv::{Fold, Map};
use prost::bytes::Bytes;

use crate::{
    api::KeyValue,
    keys::{Entry, Keys, Place, Stamp, Version},
};

/// The versions of all keys, in the order of the keys and in the order of the changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct History {
    pub(crate) keys: Keys,
    /// The changes from the revision `freed` on, by their revision and their position in it. Each has the hash of the
    /// changes before it.
    pub(crate) changes: Map<Stamp, (Version, u64)>,
    /// The current keys that have a lease, by its ID, and their number for each lease that has any.
    attached: Map<(i64, Bytes), ()>,
    counts: Map<i64, usize>,
    /// The revision and the position of the last change.
    last: Stamp,
    pub(crate) freed: i64,
    /// The hash of all changes, also of those that were freed.
    pub(crate) hash: u64,
    pub(crate) current_bytes: usize,
    pub(crate) past_bytes: usize,
    /// The size of the versions in `changes`.
    changed_bytes: usize,
}

impl History {
    /// Adds the next change.
    pub(crate) fn record(&mut self, new: KeyValue) {
        self.record_at(self.keys.find(&new.key), new);
    }

    /// The same, if the place of the key is known.
    pub(crate) fn record_at(&mut self, place: Place, new: KeyValue) {
        let position = if new.mod_revision == self.last.0 { self.last.1 + 1 } else { 0 };
        let new = Version { kv: new.into(), position };
        self.last = new.stamp();
        self.changes.insert(self.last, (new.clone(), self.hash));
        self.changed_bytes += size(&new);
        self.hash = hash(self.hash, &new);
        self.insert_at(place, new);
    }

    /// Adds the newest version of a key without a change, because it is older than `freed`.
    pub(crate) fn insert(&mut self, new: Version) {
        self.insert_at(self.keys.find(&new.key), new);
    }

    fn insert_at(&mut self, place: Place, new: Version) {
        let (bytes, lease) = self.keys.entry(place).and_then(Entry::now).map_or((0, 0), |old| (size(old), old.lease));
        self.current_bytes -= bytes;
        self.past_bytes += bytes;
        *(if new.version == 0 { &mut self.past_bytes } else { &mut self.current_bytes }) += size(&new);
        if lease != new.lease && lease != 0 {
            self.attached.remove(&(lease, new.key.clone()));
            match self.counts.get_mut(&lease) {
                Some(count @ 2..) => *count -= 1,
                _ => drop(self.counts.remove(&lease)),
            }
        }
        if lease != new.lease && new.lease != 0 {
            self.attached.insert((new.lease, new.key.clone()), ());
            match self.counts.get_mut(&new.lease) {
                Some(count) => *count += 1,
                None => drop(self.counts.insert(new.lease, 1)),
            }
        }
        self.keys.push(place, new);
    }

    /// The version that `key` has now, if it exists.
    pub(crate) fn now(&self, key: &[u8]) -> Option<&Version> {
        self.keys.entry(self.keys.find(key))?.now()
    }

    /// The keys of a range that exist now, in order.
    pub(crate) fn range<'a>(&'a self, start: &[u8], end: &[u8]) -> impl Iterator<Item = &'a Version> + use<'a> {
        self.keys.runs(start, end).filter(|run| run.existing != 0).flat_map(|run| run.entries).filter_map(Entry::now)
    }

    /// The changes from this revision on, in order.
    pub(crate) fn since(&self, revision: i64) -> impl Iterator<Item = &Version> {
        self.changes.from(&(revision, 0)).map(|(_, (version, _))| version)
    }

    /// Whether both the old versions and the changes have more than this many bytes.
    pub(crate) fn is_longer_than(&self, bytes: usize) -> bool {
        bytes < self.past_bytes.min(self.changed_bytes)
    }

    /// A late revision from which on the changes have at least this many bytes, or 0. It is the last such revision,
    /// unless more than [`VISITS`] changes come before that.
    pub(crate) fn start_of_last(&self, bytes: usize) -> i64 {
        let mut rest = self.changed_bytes;
        let enough = self.changes.iter().take(VISITS).take_while(|(_, (change, _))| {
            let is_enough = bytes <= rest;
            rest -= size(change);
            is_enough
        });
        enough.last().map_or(0, |((revision, _), _)| *revision)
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

    /// How many keys have this lease.
    pub(crate) fn count_of(&self, lease: i64) -> usize {
        self.counts.get(&lease).copied().unwrap_or_default()
    }

    /// Removes about `count` of the changes before `revision`, and the versions that are not needed from then on. The
    /// changes *at* this revision stay, also deletions: a watch may begin there.
    pub(crate) fn free(&mut self, revision: i64, count: usize) {
        let later = self.changes.iter().nth(count).map_or(revision, |((last, _), _)| last + 1);
        self.freed = self.freed.max(revision.min(later));
        let changes = self.changes.iter().take_while(|((revision, _), _)| *revision <= self.freed);
        for (stamp, change) in changes.map(|(stamp, (change, _))| (*stamp, change.clone())).collect::<Vec<_>>() {
            let is_gone = stamp.0 < self.freed && self.changes.remove(&stamp).is_some();
            self.changed_bytes -= if is_gone { size(&change) } else { 0 };
            self.remove_before(&change.key, stamp.0 + i64::from(is_gone && change.version == 0));
        }
        if self.changes.is_empty() {
            self.last = (0, 0); // as after a snapshot
        }
    }

    /// Removes the versions of `key` that are older than `revision`. None of them is the current one.
    fn remove_before(&mut self, key: &Bytes, revision: i64) {
        self.keys.trim(key, |versions| {
            while let Some(old) = versions.pop_front_if(|version| version.mod_revision < revision) {
                self.past_bytes -= size(&old);
            }
            if let Some(oldest) = versions.front_mut().filter(|oldest| oldest.mod_revision < self.freed) {
                oldest.position = 0; // as after a snapshot
            }
        });
    }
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

/// A search visits at most this many changes, which takes some milliseconds. It must get past the longest revision.
const VISITS: usize = MAX_KEYS + (1 << 15);
/// The most keys that one call can read or delete.
pub(crate) const MAX_KEYS: usize = 300_000;
/// About the memory that a version or a lease needs in the maps. Work is also counted in bytes, and this is the work of
/// visiting a version.
pub(crate) const OVERHEAD: usize = 256;
/// The work of passing a key or a chunk without a visit to a version.
pub(crate) const GLANCE: usize = 4;
