//! Serialises the store into a `paxos-kv` snapshot, and reads it back.
//!
//! The format is a sequence of length-delimited [`SnapshotItem`] messages, in this order:
//!
//! 1. the store's counters and published members, the last restore step, and the waiting halves of large writes,
//! 2. the leases,
//! 3. the versions whose changes have been freed, at most one per key,
//! 4. the changes, in order. Reading the snapshot records them in the history again.
//!
//! A change is *freed* when a compaction has removed it from the history. The version that it wrote stays if it can
//! still be read. A snapshot is written in chunks, each limited by a budget in bytes.

use alloc::vec::Vec;

use prost::{Message, bytes::Bytes, encoding::message};

use crate::{
    Lead, Lease, Store,
    api::{KeyValue, Member},
    envelope::{Label, Step},
    history::{OVERHEAD_BYTES, version_size},
    keys::{ChangeId, Entry, KeyIndex},
    messages,
};

messages! {
    /// One item in a snapshot. Exactly one field is set.
    SnapshotItem {
        version: Option<KeyValue> = [message],
        lease: Option<SavedLease> = [message],
        header: Option<SnapshotHeader> = [message],
        /// A waiting half. This field and the next are kept out of the header, where an older version would silently
        /// ignore them.
        half: Option<Label> = [message],
        restore: Option<Step> = [message],
    }
    /// A lease with its ID.
    SavedLease { id: i64 = [int64], ttl: i64 = [int64], number: u64 = [uint64] }
    /// The store's small fields. `freed` is the revision below which the changes have been freed, and `hash` covers
    /// only those changes. `grants` counts the leases ever granted.
    SnapshotHeader {
        revision: i64 = [int64],
        compacted: i64 = [int64],
        freed: i64 = [int64],
        hash: u64 = [fixed64],
        grants: u64 = [uint64],
        leader: Option<Lead> = [message],
        published: Vec<Member> = [message, repeated],
        alarms: Vec<u64> = [uint64, repeated],
    }
}

/// A snapshot in progress: a copy of the store from when it started, and the position reached so far.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Saving {
    store: Store,
    cursor: Cursor,
}

/// The next item to write.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Cursor {
    Header,
    Lease(i64),
    /// The oldest version of an existing key, if its change has been freed.
    LiveKey(Bytes),
    /// The oldest version of a key that has since been deleted, if its change has been freed.
    DeletedKey(Bytes),
    Change(ChangeId),
    End,
}

impl Saving {
    pub(crate) fn new(store: &Store) -> Self {
        Self { store: store.clone(), cursor: Cursor::Header } // the clone shares nearly all its memory
    }

    /// Appends about `budget` bytes of the snapshot to `out`. Returns whether the snapshot is complete.
    pub(crate) fn write(&mut self, out: &mut Vec<u8>, mut budget: usize) -> bool {
        let Self { store, cursor } = self;
        let freed_below = store.history.freed_below;
        // Writes a key's oldest version if its change has been freed, and returns the cost. One pass writes the keys
        // that exist, and another the deleted ones.
        let write_base_version = |entry: &Entry, is_live_pass: bool, out: &mut Vec<u8>| match entry.versions.front() {
            Some(oldest) if entry.exists == is_live_pass && oldest.mod_revision < freed_below => {
                write_version(oldest, out)
            }
            _ => SKIPPED_KEY_COST,
        };

        while budget > 0 && *cursor != Cursor::End {
            let history = &store.history;
            let keys_from = |first: &Bytes| history.keys.iter_from(first).map(|entry| (&entry.key, entry));
            // Each section resumes at the cursor, and moves on to the next section once it is complete.
            *cursor = match &*cursor {
                Cursor::Header => {
                    write_item(SnapshotItem { header: Some(store.snapshot_header()), ..SnapshotItem::default() }, out);
                    if store.restore_step.is_some() {
                        let step = store.restore_step.clone();
                        write_item(SnapshotItem { restore: step, ..SnapshotItem::default() }, out);
                    }
                    for (&id, half) in &store.waiting_halves {
                        let half = Some(Label { id, half: Some(half.clone()), ..Label::default() });
                        write_item(SnapshotItem { half, ..SnapshotItem::default() }, out);
                    }
                    Cursor::Lease(i64::MIN)
                }
                Cursor::Lease(id) => {
                    let write_lease = |&id: &i64, &Lease { ttl, number }: &Lease| {
                        let lease = Some(SavedLease { id, ttl, number });
                        write_item(SnapshotItem { lease, ..SnapshotItem::default() }, out);
                        OVERHEAD_BYTES
                    };
                    write_entries(store.leases.from(id), &mut budget, write_lease)
                        .map_or(Cursor::LiveKey(Bytes::new()), Cursor::Lease)
                }
                Cursor::LiveKey(key) => {
                    write_entries(keys_from(key), &mut budget, |_, entry| write_base_version(entry, true, out))
                        .map_or(Cursor::DeletedKey(Bytes::new()), Cursor::LiveKey)
                }
                Cursor::DeletedKey(key) => {
                    write_entries(keys_from(key), &mut budget, |_, entry| write_base_version(entry, false, out))
                        .map_or(Cursor::Change((0, 0)), Cursor::DeletedKey)
                }
                Cursor::Change(change_id) => {
                    let changes = history.changes.from(change_id);
                    write_entries(changes, &mut budget, |_, (version, _)| write_version(version, out))
                        .map_or(Cursor::End, Cursor::Change)
                }
                Cursor::End => Cursor::End,
            };
        }

        if let Cursor::Change(_) = cursor {
            // Drop the key index as soon as it has been written. While this clone shares a key with the live store, the
            // next write to that key has to copy its list of versions.
            store.history.keys = KeyIndex::default();
        }
        *cursor == Cursor::End
    }
}

impl Store {
    fn snapshot_header(&self) -> SnapshotHeader {
        SnapshotHeader {
            revision: self.revision,
            compacted: self.compacted,
            freed: self.history.freed_below,
            hash: self.history.hash_before(0),
            grants: self.grant_count,
            leader: Some(self.leader.clone()),
            published: self.published_members.values().cloned().collect(),
            alarms: self.alarms.iter().copied().collect(),
        }
    }

    /// Reads a store from a snapshot. Returns `None` if the bytes aren't a valid snapshot.
    pub(crate) fn from_snapshot(mut bytes: &[u8]) -> Option<Self> {
        let SnapshotHeader {
            revision,
            compacted,
            freed: freed_below,
            hash,
            grants: grant_count,
            leader,
            published,
            alarms,
        } = SnapshotItem::decode_length_delimited(&mut bytes).ok()?.header?;
        let published_members = published.into_iter().map(|member| (member.id, member)).collect();
        let mut store =
            Self { revision, compacted, grant_count, leader: leader?, published_members, ..Self::default() };
        store.history.freed_below = freed_below;
        store.history.hash = hash;
        store.alarms = alarms.into_iter().collect();

        while !bytes.is_empty() {
            match SnapshotItem::decode_length_delimited(&mut bytes).ok()? {
                SnapshotItem { lease: Some(SavedLease { id, ttl, number }), .. } => {
                    store.leases.insert(id, Lease { ttl, number });
                }
                SnapshotItem { restore: restore @ Some(_), .. } => store.restore_step = restore,
                SnapshotItem { half: Some(Label { id, half, .. }), .. } => drop(store.waiting_halves.insert(id, half?)),
                // A version from before `freed_below` is no longer part of the list of changes.
                SnapshotItem { version: Some(version), .. } if version.mod_revision < freed_below => {
                    store.history.insert(version.into());
                }
                SnapshotItem { version, .. } => store.history.record(version?),
            }
        }
        Some(store)
    }
}

/// Calls `write`, which returns its cost, for each entry until `budget` is used up. Returns the key to resume from, or
/// `None` if all entries have been written.
fn write_entries<'a, K: Clone + 'a, V: 'a>(
    entries: impl Iterator<Item = (&'a K, &'a V)>,
    budget: &mut usize,
    mut write: impl FnMut(&K, &V) -> usize,
) -> Option<K> {
    for (key, value) in entries {
        if *budget == 0 {
            return Some(key.clone());
        }
        *budget = budget.saturating_sub(write(key, value));
    }
    None
}

fn write_item(item: SnapshotItem, out: &mut Vec<u8>) {
    item.encode_length_delimited(out).expect("writing to a vector never fails");
}

/// Writes a [`SnapshotItem`] that contains this version, without cloning the version. Returns the cost.
fn write_version(version: &KeyValue, out: &mut Vec<u8>) -> usize {
    // `version` is field 1 of the item.
    prost::encode_length_delimiter(message::encoded_len(1, version), out).expect("writing to a vector never fails");
    message::encode(1, version, out);
    version_size(version)
}

/// The cost of skipping a key whose versions are written later.
const SKIPPED_KEY_COST: usize = 64;
