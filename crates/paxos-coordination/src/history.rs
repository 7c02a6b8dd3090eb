//! The keys with all their versions. Each change has a *revision*, and all changes of one command have the same.

use alloc::{collections::VecDeque, sync::Arc, vec::Vec};

use paxos_kv::{Fold, Map};
use prost::bytes::Bytes;

use crate::api::{KeyValue, contains};

/// A version of a key. All maps share its memory.
pub(crate) type Version = Arc<KeyValue>;

/// The versions of one key, the oldest first. There is at least one. So a write finds its key in a map whose size does not
/// depend on the length of the history.
pub(crate) type Versions = Arc<VecDeque<Version>>;

/// The versions of all keys, in the order of the keys and in the order of the changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct History {
    /// The keys that exist now.
    pub(crate) current: Map<Bytes, Versions>,
    /// The keys whose newest version is a deletion. They are apart, so that a range need not skip them.
    pub(crate) deleted: Map<Bytes, Versions>,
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
        let (is_deletion, bytes) = (new.version == 0, size(&new));
        let old = match self.current.get_mut(&new.key).filter(|_| !is_deletion) {
            Some(versions) => push(versions, Arc::clone(&new)),
            None => {
                let Self { current, deleted, .. } = self;
                let (from, to) = if is_deletion { (current, deleted) } else { (deleted, current) };
                let mut versions = from.remove(&new.key).unwrap_or_default();
                let old = push(&mut versions, Arc::clone(&new));
                to.insert(new.key.clone(), versions);
                old.filter(|_| is_deletion)
            }
        };
        if let Some(old) = &old {
            self.current_bytes -= size(old);
            self.past_bytes += size(old);
        }
        if let Some(old) = old.as_ref().filter(|old| old.lease != 0) {
            self.attached.remove(&(old.lease, old.key.clone()));
        }
        if new.lease != 0 {
            self.attached.insert((new.lease, new.key.clone()), ());
        }
        *(if is_deletion { &mut self.past_bytes } else { &mut self.current_bytes }) += bytes;
        old
    }

    /// The version that `key` has now, if it exists.
    pub(crate) fn now(&self, key: &Bytes) -> Option<&Version> {
        self.current.get(key)?.back()
    }

    /// The version that `key` had at `revision`, if it existed then.
    pub(crate) fn at(&self, key: &Bytes, revision: i64) -> Option<&Version> {
        let versions = self.current.get(key).or_else(|| self.deleted.get(key))?;
        let later = versions.partition_point(|version| version.mod_revision <= revision);
        versions.get(later.checked_sub(1)?).filter(|version| version.version != 0)
    }

    /// The keys of a range that exist now, in order.
    pub(crate) fn range<'a>(&'a self, start: &'a [u8], end: &'a [u8]) -> impl Iterator<Item = &'a Version> {
        let within = self.current.from(start).take_while(|(key, _)| contains(start, end, key));
        within.filter_map(|(_, versions)| versions.back())
    }

    /// The first key from `start` on that has any version.
    pub(crate) fn first_key(&self, start: &Bytes) -> Option<&Bytes> {
        [&self.current, &self.deleted].into_iter().filter_map(|keys| Some(keys.from(start).next()?.0)).min()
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
            let is_gone = stamp.0 < self.freed && self.changes.remove(&stamp).is_some();
            self.remove_before(&change.key, stamp.0 + i64::from(is_gone && change.version == 0));
        }
        if self.changes.is_empty() {
            self.last = (0, 0); // as after a snapshot
        }
    }
    // ANCHOR_END: free

    /// Removes the versions of `key` that are older than `revision`. None of them is the current one.
    fn remove_before(&mut self, key: &Bytes, revision: i64) {
        let Some(versions) = self.current.get_mut(key).or_else(|| self.deleted.get_mut(key)) else { return };
        let versions = Arc::make_mut(versions);
        while let Some(old) = versions.pop_front_if(|version| version.mod_revision < revision) {
            self.past_bytes -= size(&old);
        }
        if versions.is_empty() {
            self.deleted.remove(key);
        } else if 4 * versions.len() < versions.capacity() {
            versions.shrink_to_fit();
        }
    }
}

/// Adds the newest version of a key, and returns the one before it.
fn push(versions: &mut Versions, new: Version) -> Option<Version> {
    let old = versions.back().cloned();
    Arc::make_mut(versions).push_back(new);
    old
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
