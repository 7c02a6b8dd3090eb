//! The multi-version storage behind the store: every key with all its versions.
//!
//! Each change has a *revision*, which is shared by all the changes that one command makes. Deleting a key adds a
//! *tombstone*, whose `version` field is 0. After a compaction, the old changes are *freed* in small batches.

use alloc::vec::Vec;

use paxos_kv::{DigestHasher, Map};
use prost::bytes::Bytes;

use crate::{
    api::KeyValue,
    keys::{ChangeId, Entry, KeyIndex, KeyPosition, Version},
};

/// The versions of all keys, indexed both by key and by the order in which they were written.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct History {
    pub(crate) keys: KeyIndex,
    /// The changes from revision `freed_below` on. Each is stored with the hash of all the changes before it.
    pub(crate) changes: Map<ChangeId, (Version, u64)>,
    /// The `(lease ID, key)` pairs of all existing keys that are attached to a lease.
    keys_by_lease: Map<(i64, Bytes), ()>,
    /// The number of keys attached to each lease that has any.
    key_counts_by_lease: Map<i64, usize>,
    /// The ID of the newest change, or `(0, 0)` if there are no changes.
    last_change: ChangeId,
    /// The changes before this revision have been freed.
    pub(crate) freed_below: i64,
    /// The hash of all changes, including those that have been freed.
    pub(crate) hash: u64,
    /// The total size of the current versions of all existing keys.
    pub(crate) current_bytes: usize,
    /// The total size of all superseded versions and tombstones.
    pub(crate) obsolete_bytes: usize,
    /// The total size of the versions in `changes`.
    change_bytes: usize,
}

impl History {
    /// Appends `kv` to the list of changes and makes it the newest version of its key.
    pub(crate) fn record(&mut self, kv: KeyValue) {
        self.record_at(self.keys.find(&kv.key), kv);
    }

    /// Like [`record`](Self::record), for a key whose position in the index is already known.
    pub(crate) fn record_at(&mut self, position: KeyPosition, kv: KeyValue) {
        let (last_revision, last_sub_revision) = self.last_change;
        let sub_revision = if kv.mod_revision == last_revision { last_sub_revision + 1 } else { 0 };
        let version = Version { kv: kv.into(), sub_revision };

        self.last_change = version.change_id();
        self.changes.insert(self.last_change, (version.clone(), self.hash));
        self.change_bytes += version_size(&version);
        self.hash = chain_hash(self.hash, &version);
        self.insert_at(position, version);
    }

    /// Adds a key's newest version without recording a change, because the version is older than `freed_below`.
    pub(crate) fn insert(&mut self, version: Version) {
        self.insert_at(self.keys.find(&version.key), version);
    }

    /// Adds a version to the key index, and updates the sizes and the lease indexes.
    fn insert_at(&mut self, position: KeyPosition, new: Version) {
        let old = self.keys.entry(position).and_then(Entry::current);
        let (old_size, old_lease) = old.map_or((0, 0), |old| (version_size(old), old.lease));

        // The previous version is now obsolete, and a tombstone is obsolete from the start.
        self.current_bytes -= old_size;
        self.obsolete_bytes += old_size;
        if new.version == 0 {
            self.obsolete_bytes += version_size(&new);
        } else {
            self.current_bytes += version_size(&new);
        }

        // If the lease has changed, detach the key from the old lease and attach it to the new one. The ID 0 means no
        // lease.
        if old_lease != new.lease && old_lease != 0 {
            self.keys_by_lease.remove(&(old_lease, new.key.clone()));
            match self.key_counts_by_lease.get_mut(&old_lease) {
                Some(count @ 2..) => *count -= 1,
                _ => drop(self.key_counts_by_lease.remove(&old_lease)),
            }
        }
        if old_lease != new.lease && new.lease != 0 {
            self.keys_by_lease.insert((new.lease, new.key.clone()), ());
            match self.key_counts_by_lease.get_mut(&new.lease) {
                Some(count) => *count += 1,
                None => drop(self.key_counts_by_lease.insert(new.lease, 1)),
            }
        }

        self.keys.push(position, new);
    }

    /// Returns the current version of `key`, if the key exists.
    pub(crate) fn current(&self, key: &[u8]) -> Option<&Version> {
        self.keys.entry(self.keys.find(key))?.current()
    }

    /// Returns the current versions of the existing keys in a range, in key order.
    pub(crate) fn range<'a>(&'a self, start: &[u8], end: &[u8]) -> impl Iterator<Item = &'a Version> + use<'a> {
        let slices = self.keys.slices(start, end).filter(|slice| slice.live_count != 0);
        slices.flat_map(|slice| slice.entries).filter_map(Entry::current)
    }

    /// Returns a history that holds only the current versions, as if all changes up to the store's `revision` had been
    /// freed.
    pub(crate) fn current_versions(&self, revision: i64) -> Self {
        let mut current = Self { freed_below: revision + 1, ..Self::default() };
        // The range from `\0` to `\0` contains all keys.
        for version in self.range(&[0], &[0]) {
            current.insert(Version { sub_revision: 0, ..version.clone() });
        }
        current
    }

    /// Returns the changes from `revision` on, in order.
    pub(crate) fn changes_since(&self, revision: i64) -> impl Iterator<Item = &Version> {
        self.changes.from(&(revision, 0)).map(|(_, (version, _))| version)
    }

    /// Whether both the obsolete versions and the list of changes take up more than `bytes`.
    pub(crate) fn is_longer_than(&self, bytes: usize) -> bool {
        self.obsolete_bytes.min(self.change_bytes) > bytes
    }

    /// Returns the latest revision at which the history can be compacted while keeping at least `bytes` of changes, or
    /// 0 if there is none. It considers only the oldest [`MAX_SCANNED_CHANGES`] changes.
    pub(crate) fn revision_retaining(&self, bytes: usize) -> i64 {
        let mut remaining_bytes = self.change_bytes;
        let candidates = self.changes.iter().take(MAX_SCANNED_CHANGES).take_while(|(_, (change, _))| {
            let retains_enough = remaining_bytes >= bytes;
            remaining_bytes -= version_size(change);
            retains_enough
        });
        candidates.last().map_or(0, |((revision, _), _)| *revision)
    }

    /// Returns the hash of all changes before `revision`.
    pub(crate) fn hash_before(&self, revision: i64) -> u64 {
        self.changes.from(&(revision, 0)).next().map_or(self.hash, |(_, (_, previous_hash))| *previous_hash)
    }

    /// Returns the keys that are attached to a lease, in order.
    pub(crate) fn lease_keys(&self, lease: i64) -> impl Iterator<Item = &Bytes> {
        let attached_keys =
            self.keys_by_lease.from(&(lease, Bytes::new())).take_while(move |((id, _), ())| *id == lease);
        attached_keys.map(|((_, key), ())| key)
    }

    /// Returns the number of keys that are attached to a lease.
    pub(crate) fn lease_key_count(&self, lease: i64) -> usize {
        self.key_counts_by_lease.get(&lease).copied().unwrap_or_default()
    }

    /// Frees about `max_changes` of the changes before `revision`, along with the versions that are then no longer
    /// needed. The changes *at* `revision` are kept, including tombstones, because a watch may start there.
    pub(crate) fn free(&mut self, revision: i64, max_changes: usize) {
        // A batch always ends at the end of a revision.
        let batch_end =
            self.changes.iter().nth(max_changes).map_or(revision, |((last_revision, _), _)| last_revision + 1);
        self.freed_below = self.freed_below.max(revision.min(batch_end));

        let changes = self.changes.iter().take_while(|((revision, _), _)| *revision <= self.freed_below);
        let changes: Vec<_> = changes.map(|(change_id, (change, _))| (*change_id, change.clone())).collect();
        for (change_id @ (change_revision, _), change) in changes {
            let is_freed = change_revision < self.freed_below && self.changes.remove(&change_id).is_some();
            if is_freed {
                self.change_bytes -= version_size(&change);
            }
            // Remove the versions that this change superseded. A freed tombstone is removed along with them.
            let is_freed_tombstone = is_freed && change.version == 0;
            let keep_from = if is_freed_tombstone { change_revision + 1 } else { change_revision };
            self.remove_versions_before(&change.key, keep_from);
        }

        if self.changes.is_empty() {
            self.last_change = (0, 0); // matches a store that was loaded from a snapshot
        }
    }

    /// Removes the versions of `key` that are older than `revision`. The current version must not be among them.
    fn remove_versions_before(&mut self, key: &Bytes, revision: i64) {
        self.keys.trim(key, |versions| {
            while let Some(old) = versions.pop_front_if(|version| version.mod_revision < revision) {
                self.obsolete_bytes -= version_size(&old);
            }
            if let Some(oldest) = versions.front_mut().filter(|oldest| oldest.mod_revision < self.freed_below) {
                oldest.sub_revision = 0; // matches a store that was loaded from a snapshot
            }
        });
    }
}

/// Extends the hash of all earlier changes with one more change.
pub(crate) fn chain_hash(previous_hash: u64, change: &KeyValue) -> u64 {
    let numbers = [change.create_revision, change.mod_revision, change.version, change.lease];
    let hasher = numbers
        .into_iter()
        .fold(DigestHasher::new().word(previous_hash), |fold, number| fold.word(number.cast_unsigned()));
    hasher.bytes(&change.key).bytes(&change.value).finish()
}

/// Returns how many bytes a version contributes to the store's size. A tombstone counts for half, so that a full store
/// has free space again once all its keys have been deleted and compacted.
pub(crate) fn version_size(version: &KeyValue) -> usize {
    let size = version.key.len() + version.value.len() + OVERHEAD_BYTES;
    let is_tombstone = version.version == 0;
    if is_tombstone { size / 2 } else { size }
}

/// The maximum number of changes that [`History::revision_retaining`] scans, which takes a few milliseconds. It must
/// exceed the number of changes that a single revision can have.
const MAX_SCANNED_CHANGES: usize = MAX_KEYS_PER_CALL + (1 << 15);
/// The maximum number of keys that one call can read or delete.
pub(crate) const MAX_KEYS_PER_CALL: usize = 300_000;
/// The approximate memory that a version or a lease needs in the maps. Work is measured in bytes too, and this is also
/// the cost of visiting one version.
pub(crate) const OVERHEAD_BYTES: usize = 256;
/// The cost of skipping a key, or a chunk of the key index, without visiting any version.
pub(crate) const SKIP_COST: usize = 4;
