//! The key-value store's state: a sorted map of keys to values, and its snapshot encoding.

use alloc::{string::String, vec::Vec};
use core::{mem, ops::Range};

use paxos_messages::{Bytes, multi};

use crate::{
    Failure, Found, MAX_KEY, MAX_PAGE, MAX_PAGE_BYTES, MAX_STORE, MAX_VALUE, Next, Operation, Outcome, Page, Query,
    State, Written,
    hash::DigestHasher,
    map::Map,
    wire::{Reader, put_bytes, put_key},
};

/// The state of the key-value store: its entries, their total size and their combined hash.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Store {
    /// Keys and values are shared with the pages that return them, so building a page doesn't copy them.
    entries: Map<Bytes, HashedValue>,
    /// The wrapping sum of all the entries' hashes. A sum doesn't depend on order, so a write only has to subtract its
    /// entry's old hash and add the new one.
    hash_sum: u64,
    /// The total size of all keys and values.
    total_bytes: usize,
}

/// A value, along with the hash of its key and the value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct HashedValue {
    value: Bytes,
    hash: u64,
}

impl Store {
    pub(crate) const fn new() -> Self {
        Self { entries: Map::new(), hash_sum: 0, total_bytes: 0 }
    }

    /// Executes an operation, rejecting any write that might take the store over `max_bytes`.
    fn run_with_limit(&mut self, max_bytes: usize, operation: &Operation<&[u8]>) -> Outcome {
        // Assume that a write adds a new entry, even if its key already exists.
        if let Operation::Put { key, value }
        | Operation::CompareAndSwap { key, value, .. }
        | Operation::Append { key, suffix: value } = operation
            && self.total_bytes + (self.entries.len() + 1) * ENTRY_OVERHEAD_BYTES + key.len() + value.len() > max_bytes
        {
            return Outcome::Failed(Failure::StoreFull);
        }

        if let Operation::Read(query) = operation {
            return self.read(query).map_or_else(Outcome::Failed, Outcome::Found);
        }
        if let Operation::Put { key, value } = *operation {
            // Fast path for the most common write, which doesn't need to look up the previous value first.
            let len_before = self.entries.len();
            self.put(key, value.into());
            return Outcome::Wrote(Written::Put { existed: self.entries.len() == len_before });
        }

        let key = operation.key();
        let (outcome, effect) = operation.on(key.and_then(|key| self.get(key)));
        match (key, effect) {
            (Some(key), Next::Value(value)) => self.put(key, value),
            (Some(key), Next::Nothing) => self.delete(key),
            (_, Next::Same) | (None, _) => {}
        }
        outcome
    }

    fn get(&self, key: &[u8]) -> Option<&Bytes> {
        self.entries.get(key).map(|stored| &stored.value)
    }

    pub(crate) fn put(&mut self, key: &[u8], value: Bytes) {
        let hash = DigestHasher::new().bytes(key).bytes(value.as_slice()).finish();
        self.hash_sum = self.hash_sum.wrapping_add(hash);
        self.total_bytes += key.len() + value.len();

        let stored = HashedValue { value, hash };
        let previous = match self.entries.get_mut(key) {
            Some(existing) => Some(mem::replace(existing, stored)),
            None => self.entries.insert(key.into(), stored),
        };
        self.subtract_entry(key, previous);
    }

    fn delete(&mut self, key: &[u8]) {
        let previous = self.entries.remove(key);
        self.subtract_entry(key, previous);
    }

    /// Subtracts a replaced or deleted entry, if any, from the hash sum and the total size.
    fn subtract_entry(&mut self, key: &[u8], previous: Option<HashedValue>) {
        if let Some(HashedValue { value, hash }) = previous {
            self.hash_sum = self.hash_sum.wrapping_sub(hash);
            self.total_bytes -= key.len() + value.len();
        }
    }

    /// Returns an iterator over the keys and values from `start` onwards, in key order.
    pub(crate) fn entries<'a>(&'a self, start: &'a [u8]) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        self.entries.from(start).map(|(key, stored)| (key.as_slice(), stored.value.as_slice()))
    }
}

impl Page {
    /// Builds the first page of a range from `entries`, which must be sorted and start at the range's first key. The
    /// page holds at most `limit` entries, all with keys below `end`. It is also limited by [`MAX_PAGE`] and, unless it
    /// has only one entry, by [`MAX_PAGE_BYTES`].
    pub fn of<'a>(entries: impl Iterator<Item = (&'a Bytes, &'a Bytes)>, end: Option<&[u8]>, limit: u32) -> Self {
        let mut page = Self { entries: Vec::new(), next: None };
        let mut page_bytes = 0;
        let limit = usize::try_from(limit).map_or(MAX_PAGE, |limit| limit.min(MAX_PAGE));

        for (key, value) in entries.take_while(|(key, _)| end.is_none_or(|end| key.as_slice() < end)) {
            page_bytes += key.len() + value.len();
            let is_full = page_bytes > MAX_PAGE_BYTES && !page.entries.is_empty();
            if is_full || page.entries.len() == limit {
                page.next = Some(key.clone());
                break;
            }
            page.entries.push((key.clone(), value.clone()));
        }
        page
    }
}

/// A snapshot lists the entries in key order. Each consists of the key's length as a `u16`, the key, the value's length
/// as a `u32`, and the value.
impl State for Store {
    /// A clone that shares its entries with the store, and the first key that hasn't been written yet.
    type Saving = (Self, Bytes);
    type Part = ();
    type Timer = multi::Timer;

    fn check(operation: &Operation<&[u8]>) -> Result<(), Failure> {
        match operation {
            Operation::Custom { .. } | Operation::Read(Query::Custom { .. }) => Err(Failure::Unreadable),
            _ => operation.check(),
        }
    }

    fn run(&mut self, operation: &Operation<&[u8]>) -> Outcome {
        self.run_with_limit(MAX_STORE, operation)
    }

    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        match *query {
            Query::Get { key } => Ok(Found::Value(self.get(key).cloned())),
            Query::Range { start, end, limit } => {
                let entries_from_start = self.entries.from(start).map(|(key, stored)| (key, &stored.value));
                Ok(Found::Page(Page::of(entries_from_start, end, limit)))
            }
            Query::Custom { .. } => Err(Failure::Unreadable),
        }
    }

    fn summary(&self) -> [u64; 2] {
        [self.entries.len() as u64, self.hash_sum]
    }

    fn bytes(&self) -> usize {
        self.total_bytes
    }

    fn save(&self) -> (Self::Saving, usize) {
        let length_prefix_bytes = size_of::<u16>() + size_of::<u32>();
        ((self.clone(), Bytes::default()), self.total_bytes + self.entries.len() * length_prefix_bytes)
    }

    fn write((store, next_key): &mut Self::Saving, out: &mut Vec<u8>, target_len: usize) -> bool {
        let mut remaining = store.entries(next_key.as_slice());
        while out.len() < target_len {
            let Some((key, value)) = remaining.next() else { return true };
            put_key(out, key);
            put_bytes(out, value);
        }

        // Remember where to resume.
        let Some(resume_key) = remaining.next().map(|(key, _)| key.into()) else { return true };
        drop(remaining);
        *next_key = resume_key;
        false
    }

    /// Reads the entries, which must be within the length limits and in ascending order. The restored values share the
    /// snapshot's memory.
    fn restore(key_count: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Result<Self, Option<String>> {
        let mut reader = Reader::new(&snapshot.as_slice()[unread.clone()]);
        let mut store = Self::new();
        let mut previous_key = None;

        for _ in 0..key_count {
            let (key, value) = read_entry(snapshot, unread.end, &mut reader).ok_or(None)?;
            if key.len() > MAX_KEY || value.len() > MAX_VALUE || previous_key.is_some_and(|previous| key <= previous) {
                return Err(None);
            }
            store.put(key, value);
            previous_key = Some(key);
        }

        unread.start = unread.end - reader.remaining();
        Ok(store)
    }

    /// Replaces each value that the snapshot also contains with a slice of the snapshot.
    fn share(&mut self, snapshot: &Bytes, unshared: &mut Range<usize>, chunk_bytes: usize) {
        let mut reader = Reader::new(&snapshot.as_slice()[unshared.clone()]);
        let bytes_to_leave = reader.remaining().saturating_sub(chunk_bytes);

        while reader.remaining() > bytes_to_leave {
            let (key, value) = read_entry(snapshot, unshared.end, &mut reader).expect("this node wrote the snapshot");
            // A value that has changed since the snapshot keeps its own memory.
            if let Some(stored) = self.entries.get_mut(key)
                && stored.value == value
            {
                stored.value = value;
            }
        }

        unshared.start = unshared.end - reader.remaining();
    }
}

/// Reads the next entry from a snapshot whose entries end at offset `end`. The value shares the snapshot's memory.
fn read_entry<'a>(snapshot: &Bytes, end: usize, reader: &mut Reader<'a>) -> Option<(&'a [u8], Bytes)> {
    let key = reader.key()?;
    let value = reader.bytes()?;
    let value_end = end - reader.remaining();
    Some((key, snapshot.slice(value_end - value.len()..value_end)))
}

/// The overhead that each entry counts towards [`MAX_STORE`] on top of its key and value. A snapshot uses 6 of these
/// bytes for the two length prefixes.
const ENTRY_OVERHEAD_BYTES: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Written;

    #[test]
    fn a_full_store_rejects_writes_until_a_key_is_deleted() {
        let mut store = Store::new();
        let max_bytes = 3 * (ENTRY_OVERHEAD_BYTES + 10);
        let put = |key: &'static [u8]| Operation::Put { key, value: b"12345678".as_slice() };
        for key in [b"k1", b"k2", b"k3"] {
            assert_eq!(store.run_with_limit(max_bytes, &put(key)), Outcome::Wrote(Written::Put { existed: false }));
        }

        let store_full = Outcome::Failed(Failure::StoreFull);
        assert_eq!(store.run_with_limit(max_bytes, &put(b"k4")), store_full);
        assert_eq!(
            store.run_with_limit(max_bytes, &Operation::Append { key: b"k1".as_slice(), suffix: b"9" }),
            store_full
        );
        assert_eq!((store.entries.len(), store.bytes()), (3, 30), "the store has not changed");

        store.run_with_limit(max_bytes, &Operation::Delete { key: b"k1".as_slice() });
        assert_eq!(store.run_with_limit(max_bytes, &put(b"k4")), Outcome::Wrote(Written::Put { existed: false }));
    }
}
