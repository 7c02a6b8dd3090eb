//! Keys and values, in the order of keys.

use alloc::vec::Vec;
use core::{mem, ops::Range};

use paxos_messages::{Bytes, multi};

use crate::{
    Failure, Found, MAX_KEY, MAX_PAGE, MAX_PAGE_BYTES, MAX_STORE, MAX_VALUE, Next, Operation, Outcome, Page, Query,
    State, Written,
    hash::Fold,
    map::Map,
    wire::{Reader, put_bytes, put_key},
};

/// The state of the key-value store: its entries, with their total size and a hash of all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Store {
    /// The entries share their keys and values with the pages that contain them. So a page copies no keys or values.
    entries: Map<Bytes, Cell>,
    /// The sum of the hashes of all entries. It does not depend on their order. A write only subtracts the old hash of
    /// its entry, and adds the new one.
    sum: u64,
    /// The bytes of all keys and values.
    bytes: usize,
}

/// A value, and a hash of its key and the value together.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Cell {
    value: Bytes,
    hash: u64,
}

impl Store {
    pub(crate) const fn new() -> Self {
        Self { entries: Map::new(), sum: 0, bytes: 0 }
    }

    fn run_within(&mut self, most: usize, operation: &Operation<&[u8]>) -> Outcome {
        if let Operation::Put { key, value }
        | Operation::CompareAndSwap { key, value, .. }
        | Operation::Append { key, suffix: value } = operation
            && most < self.bytes + (self.entries.len() + 1) * PER_ENTRY + key.len() + value.len()
        {
            return Outcome::Failed(Failure::StoreFull);
        }
        if let Operation::Read(query) = operation {
            return self.read(query).map_or_else(Outcome::Failed, Outcome::Found);
        }
        if let Operation::Put { key, value } = *operation {
            // The most common write needs no former value, so one search for its key is enough.
            let keys = self.entries.len();
            self.put(key, value.into());
            return Outcome::Wrote(Written::Put { existed: keys == self.entries.len() });
        }
        let key = operation.key();
        let (outcome, next) = operation.on(key.and_then(|key| self.get(key)));
        match (key, next) {
            (Some(key), Next::Value(value)) => self.put(key, value),
            (Some(key), Next::Nothing) => self.delete(key),
            (_, Next::Same) | (None, _) => {}
        }
        outcome
    }

    fn get(&self, key: &[u8]) -> Option<&Bytes> {
        self.entries.get(key).map(|cell| &cell.value)
    }

    pub(crate) fn put(&mut self, key: &[u8], value: Bytes) {
        let hash = Fold::new().bytes(key).bytes(value.as_slice()).finish();
        self.sum = self.sum.wrapping_add(hash);
        self.bytes += key.len() + value.len();
        let cell = Cell { value, hash };
        let former = match self.entries.get_mut(key) {
            Some(former) => Some(mem::replace(former, cell)),
            None => self.entries.insert(key.into(), cell),
        };
        self.subtract(key, former);
    }

    fn delete(&mut self, key: &[u8]) {
        let former = self.entries.remove(key);
        self.subtract(key, former);
    }

    /// Subtracts the former entry of a key from the sum and the size.
    fn subtract(&mut self, key: &[u8], former: Option<Cell>) {
        if let Some(Cell { value, hash }) = former {
            self.sum = self.sum.wrapping_sub(hash);
            self.bytes -= key.len() + value.len();
        }
    }

    /// Keys and values in order, beginning at the key `from`.
    pub(crate) fn entries<'a>(&'a self, from: &'a [u8]) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        self.entries.from(from).map(|(key, cell)| (key.as_slice(), cell.value.as_slice()))
    }
}

impl Page {
    /// The first page of the keys below `end`, with at most `limit` entries. `entries` are sorted, and begin at the
    /// start of the range.
    pub fn of<'a>(entries: impl Iterator<Item = (&'a Bytes, &'a Bytes)>, end: Option<&[u8]>, limit: u32) -> Self {
        let (mut page, mut bytes) = (Self { entries: Vec::new(), next: None }, 0);
        let limit = usize::try_from(limit).map_or(MAX_PAGE, |limit| limit.min(MAX_PAGE));
        for (key, value) in entries.take_while(|(key, _)| end.is_none_or(|end| key.as_slice() < end)) {
            bytes += key.len() + value.len();
            let full = MAX_PAGE_BYTES < bytes && !page.entries.is_empty();
            if full || page.entries.len() == limit {
                page.next = Some(key.clone());
                break;
            }
            page.entries.push((key.clone(), value.clone()));
        }
        page
    }
}

/// A snapshot contains for each entry, in the order of the keys: length of the key `u16`, key, length of the value
/// `u32`, value.
impl State for Store {
    /// A clone, which shares its entries with the store, and the first key that is not written yet.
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
        self.run_within(MAX_STORE, operation)
    }

    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        match *query {
            Query::Get { key } => Ok(Found::Value(self.get(key).cloned())),
            Query::Range { start, end, limit } => {
                Ok(Found::Page(Page::of(self.entries.from(start).map(|(key, cell)| (key, &cell.value)), end, limit)))
            }
            Query::Custom { .. } => Err(Failure::Unreadable),
        }
    }

    fn summary(&self) -> [u64; 2] {
        [self.entries.len() as u64, self.sum]
    }

    fn bytes(&self) -> usize {
        self.bytes
    }

    fn save(&self) -> (Self::Saving, usize) {
        let per_entry = size_of::<u16>() + size_of::<u32>();
        ((self.clone(), Bytes::default()), self.bytes + self.entries.len() * per_entry)
    }

    fn write((store, next): &mut Self::Saving, out: &mut Vec<u8>, end: usize) -> bool {
        let mut rest = store.entries(next.as_slice());
        while out.len() < end {
            let Some((key, value)) = rest.next() else { return true };
            put_key(out, key);
            put_bytes(out, value);
        }
        let Some(first) = rest.next().map(|(key, _)| key.into()) else { return true };
        drop(rest);
        *next = first;
        false
    }

    /// The values share the memory of the snapshot.
    fn restore(keys: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Option<Self> {
        let mut reader = Reader::new(&snapshot.as_slice()[unread.clone()]);
        let (mut store, mut before) = (Self::new(), None);
        for _ in 0..keys {
            let (key, value) = entry(snapshot, unread.end, &mut reader)?;
            if MAX_KEY < key.len() || MAX_VALUE < value.len() || before.is_some_and(|before| key <= before) {
                return None;
            }
            store.put(key, value);
            before = Some(key);
        }
        unread.start = unread.end - reader.left();
        Some(store)
    }

    fn share(&mut self, snapshot: &Bytes, rest: &mut Range<usize>, piece: usize) {
        let mut reader = Reader::new(&snapshot.as_slice()[rest.clone()]);
        let stop = reader.left().saturating_sub(piece);
        while stop < reader.left() {
            let (key, value) = entry(snapshot, rest.end, &mut reader).expect("this node wrote the snapshot");
            // Values that were changed since then keep their own memory.
            if let Some(cell) = self.entries.get_mut(key).filter(|cell| cell.value == value) {
                cell.value = value;
            }
        }
        rest.start = rest.end - reader.left();
    }
}

/// Reads the next entry of a snapshot, whose entries end at `end`.
fn entry<'a>(snapshot: &Bytes, end: usize, reader: &mut Reader<'a>) -> Option<(&'a [u8], Bytes)> {
    let (key, value) = (reader.key()?, reader.bytes()?);
    let end = end - reader.left();
    Some((key, snapshot.slice(end - value.len()..end)))
}

/// The bytes that are counted for each entry in addition to its key and value. A snapshot needs 6 of them for the
/// lengths of key and value.
const PER_ENTRY: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Written;

    #[test]
    fn a_full_store_refuses_writes_until_a_key_is_deleted() {
        let (mut store, most) = (Store::new(), 3 * (PER_ENTRY + 10));
        let put = |key: &'static [u8]| Operation::Put { key, value: b"12345678".as_slice() };
        for key in [b"k1", b"k2", b"k3"] {
            assert_eq!(store.run_within(most, &put(key)), Outcome::Wrote(Written::Put { existed: false }));
        }
        let full = Outcome::Failed(Failure::StoreFull);
        assert_eq!(store.run_within(most, &put(b"k4")), full);
        assert_eq!(store.run_within(most, &Operation::Append { key: b"k1".as_slice(), suffix: b"9" }), full);
        assert_eq!((store.entries.len(), store.bytes()), (3, 30), "the store has not changed");
        store.run_within(most, &Operation::Delete { key: b"k1".as_slice() });
        assert_eq!(store.run_within(most, &put(b"k4")), Outcome::Wrote(Written::Put { existed: false }));
    }
}
