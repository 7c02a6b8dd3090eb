//! The executed commands that some reader has not got yet. All readers share one copy of each, and a node never
//! waits for them.

use std::collections::{BTreeSet, VecDeque};

/// A queue with several readers, and with limits. If it is full, it drops its slowest readers, so the writer never
/// waits.
pub(super) struct Backlog<T> {
    /// The items from the number `first` on, each with its size.
    items: VecDeque<(T, usize)>,
    first: u64,
    bytes: usize,
    /// The slowest reader comes first.
    readers: BTreeSet<Cursor>,
    /// The number of readers that have ever joined.
    joined: u64,
}

/// The place of one reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cursor {
    /// The number of its next item.
    next: u64,
    reader: u64,
}

/// The reader was dropped, so it has missed items.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Dropped;

impl<T: Clone> Backlog<T> {
    pub(super) const fn new() -> Self {
        Self { items: VecDeque::new(), first: 0, bytes: 0, readers: BTreeSet::new(), joined: 0 }
    }

    pub(super) fn has_readers(&self) -> bool {
        !self.readers.is_empty()
    }

    /// Adds a reader, which gets all later items.
    pub(super) fn join(&mut self) -> Cursor {
        self.joined += 1;
        let cursor = Cursor { next: self.end(), reader: self.joined };
        self.readers.insert(cursor);
        cursor
    }

    pub(super) fn leave(&mut self, cursor: Cursor) {
        self.readers.remove(&cursor);
        self.trim();
    }

    pub(super) fn drop_readers(&mut self) {
        self.readers.clear();
        self.trim();
    }

    /// Adds an item with this many bytes.
    pub(super) fn push(&mut self, item: T, bytes: usize) {
        self.items.push_back((item, bytes));
        self.bytes += bytes;
        self.trim();
        while MAX_ITEMS < self.items.len() || MAX_BYTES < self.bytes {
            self.readers.pop_first();
            self.trim();
        }
    }

    /// Returns the next item of a reader, and advances its cursor. `None` if it has got all items.
    pub(super) fn next(&mut self, cursor: &mut Cursor) -> Result<Option<T>, Dropped> {
        if !self.readers.contains(cursor) {
            return Err(Dropped);
        }
        let Some((item, _)) = self.items.get((cursor.next - self.first) as usize).cloned() else { return Ok(None) };
        self.readers.remove(cursor);
        cursor.next += 1;
        self.readers.insert(*cursor);
        self.trim();
        Ok(Some(item))
    }

    fn end(&self) -> u64 {
        self.first + self.items.len() as u64
    }

    /// Frees the items that all readers have got.
    fn trim(&mut self) {
        let needed = self.readers.first().map_or(self.end(), |slowest| slowest.next);
        self.bytes -= self.items.drain(..(needed - self.first) as usize).map(|(_, bytes)| bytes).sum::<usize>();
        self.first = needed;
        if !self.has_readers() {
            self.items.shrink_to_fit();
        }
    }
}

/// The limits, which the documentation of `Commands` and the book repeat.
const MAX_ITEMS: usize = 65_536;
const MAX_BYTES: usize = 16 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_limit_drops_only_the_reader_that_exceeds_it_and_frees_its_items() {
        for (fit, bytes) in [(MAX_ITEMS, 1), (16, MAX_BYTES / 16)] {
            let mut backlog = Backlog::new();
            let (mut slow, mut quick) = (backlog.join(), backlog.join());
            (0..fit).for_each(|item| backlog.push(item, bytes));
            assert_eq!(backlog.next(&mut quick), Ok(Some(0)));
            backlog.push(fit, bytes);
            assert_eq!((backlog.next(&mut slow), backlog.items.len()), (Err(Dropped), fit));
            (1..=fit).for_each(|item| assert_eq!(backlog.next(&mut quick), Ok(Some(item))));
            assert_eq!((backlog.next(&mut quick), backlog.next(&mut slow)), (Ok(None), Err(Dropped)));
            assert_eq!((backlog.items.len(), backlog.bytes), (0, 0));
        }
    }

    #[test]
    fn an_item_stays_only_for_the_readers_that_have_joined_before_it() {
        let mut backlog = Backlog::new();
        backlog.push('a', 1);
        let early = backlog.join();
        backlog.push('b', 1);
        let mut late = backlog.join();
        backlog.push('c', 1);
        assert_eq!(backlog.bytes, 2);
        backlog.leave(early);
        assert_eq!((backlog.bytes, backlog.next(&mut late)), (1, Ok(Some('c'))));
        backlog.push('d', 1);
        backlog.drop_readers();
        assert_eq!((backlog.bytes, backlog.has_readers(), backlog.next(&mut late)), (0, false, Err(Dropped)));
    }
}
