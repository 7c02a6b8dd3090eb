//! The store as bytes, in a snapshot of `paxos-kv`. It is a sequence of [`Saved`] messages, each after its length:
//!
//! 1. the numbers of the store, the published members, the last step of a restore, and the waiting halves of long
//!    writes,
//! 2. the leases,
//! 3. the versions whose changes were freed: at most one of each key,
//! 4. the changes, in order. They are recorded again when the store is restored.

use alloc::vec::Vec;

use prost::{Message, bytes::Bytes, encoding::message};

use crate::{
    Lead, Lease, Store,
    api::{KeyValue, Member},
    envelope::{Label, Step},
    history::{OVERHEAD, size},
    keys::{Entry, Keys},
    messages,
};

messages! {
    /// A part of the store. It has one of these fields.
    Saved {
        version: Option<KeyValue> = [message],
        lease: Option<SavedLease> = [message],
        head: Option<Head> = [message],
        /// This and the next field are not in the head, where an older program would skip them without an error.
        half: Option<Label> = [message],
        restore: Option<Step> = [message],
    }
    /// A lease with its ID.
    SavedLease { id: i64 = [int64], ttl: i64 = [int64], number: u64 = [uint64] }
    /// The small fields of the store. `hash` is that of the freed changes.
    Head {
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

/// A snapshot that is being written: the store at its beginning, and what comes next.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Saving(Store, Next);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Next {
    Head,
    Lease(i64),
    Current(Bytes),
    Deleted(Bytes),
    Change((i64, u32)),
    End,
}

impl Saving {
    pub(crate) fn new(store: &Store) -> Self {
        Self(store.clone(), Next::Head) // the clone shares nearly all memory
    }

    /// Appends about `budget` bytes. Returns whether the snapshot is complete.
    pub(crate) fn write(&mut self, out: &mut Vec<u8>, mut budget: usize) -> bool {
        let Self(store, next) = self;
        let freed = store.history.freed;
        let base = |entry: &Entry, exists: bool, out: &mut Vec<u8>| {
            let oldest = entry.versions.front().filter(|oldest| entry.exists == exists && oldest.mod_revision < freed);
            oldest.map_or(SKIPPED, |oldest| put_version(oldest, out))
        };
        while 0 < budget && *next != Next::End {
            let history = &store.history;
            let keys = |first: &Bytes| history.keys.from(first).map(|entry| (&entry.key, entry));
            *next = match &*next {
                Next::Head => {
                    put(Saved { head: Some(store.head()), ..Saved::default() }, out);
                    if store.restore.is_some() {
                        put(Saved { restore: store.restore.clone(), ..Saved::default() }, out);
                    }
                    for (&id, half) in &store.halves {
                        let half = Some(Label { id, half: Some(half.clone()), ..Label::default() });
                        put(Saved { half, ..Saved::default() }, out);
                    }
                    Next::Lease(i64::MIN)
                }
                Next::Lease(id) => {
                    let lease = |&id: &i64, &Lease { ttl, number }: &Lease| {
                        put(Saved { lease: Some(SavedLease { id, ttl, number }), ..Saved::default() }, out);
                        OVERHEAD
                    };
                    each(store.leases.from(id), &mut budget, lease).map_or(Next::Current(Bytes::new()), Next::Lease)
                }
                Next::Current(key) => each(keys(key), &mut budget, |_, entry| base(entry, true, out))
                    .map_or(Next::Deleted(Bytes::new()), Next::Current),
                Next::Deleted(key) => each(keys(key), &mut budget, |_, entry| base(entry, false, out))
                    .map_or(Next::Change((0, 0)), Next::Deleted),
                Next::Change(stamp) => {
                    each(history.changes.from(stamp), &mut budget, |_, (new, _)| put_version(new, out))
                        .map_or(Next::End, Next::Change)
                }
                Next::End => Next::End,
            };
        }
        if let Next::Change(_) = next {
            // As long as this clone shares a key, the next write to this key copies the list of its versions.
            store.history.keys = Keys::default();
        }
        *next == Next::End
    }
}

impl Store {
    fn head(&self) -> Head {
        Head {
            revision: self.revision,
            compacted: self.compacted,
            freed: self.history.freed,
            hash: self.history.hash_before(0),
            grants: self.grants,
            leader: Some(self.leader.clone()),
            published: self.published.values().cloned().collect(),
            alarms: self.alarms.iter().copied().collect(),
        }
    }

    /// Returns `None` if the bytes are not a saved store.
    pub(crate) fn from_saved(mut bytes: &[u8]) -> Option<Self> {
        let Head { revision, compacted, freed, hash, grants, leader, published, alarms } =
            Saved::decode_length_delimited(&mut bytes).ok()?.head?;
        let published = published.into_iter().map(|member| (member.id, member)).collect();
        let mut store = Self { revision, compacted, grants, leader: leader?, published, ..Self::default() };
        (store.history.freed, store.history.hash, store.alarms) = (freed, hash, alarms.into_iter().collect());
        while !bytes.is_empty() {
            match Saved::decode_length_delimited(&mut bytes).ok()? {
                Saved { lease: Some(SavedLease { id, ttl, number }), .. } => {
                    store.leases.insert(id, Lease { ttl, number });
                }
                Saved { restore: restore @ Some(_), .. } => store.restore = restore,
                Saved { half: Some(Label { id, half, .. }), .. } => drop(store.halves.insert(id, half?)),
                Saved { version: Some(version), .. } if version.mod_revision < freed => {
                    store.history.insert(version.into());
                }
                Saved { version, .. } => store.history.record(version?),
            }
        }
        Some(store)
    }
}

/// Calls `write`, which returns its cost, for each entry until the budget is used up. Returns the next key then.
fn each<'a, K: Clone + 'a, V: 'a>(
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

fn put(saved: Saved, out: &mut Vec<u8>) {
    saved.encode_length_delimited(out).expect("writing to a vector never fails");
}

/// Writes a [`Saved`] with this version, without a copy of it.
fn put_version(version: &KeyValue, out: &mut Vec<u8>) -> usize {
    prost::encode_length_delimiter(message::encoded_len(1, version), out).expect("writing to a vector never fails");
    message::encode(1, version, out);
    size(version)
}

/// The cost of looking at a version that is written later, with its change.
const SKIPPED: usize = 64;
