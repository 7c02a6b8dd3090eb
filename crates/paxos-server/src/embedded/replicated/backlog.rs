//! Buffers executed commands until every subscriber, called a *reader*, has read them. All readers share a single copy
//! of each command, and the node never waits for a reader.

use std::collections::{BTreeSet, VecDeque};

/// A bounded broadcast queue. When it is full, it drops its slowest readers instead of blocking the writer. Items are
/// numbered consecutively from 0, in the order in which they are pushed.
pub(super) struct Backlog<T> {
    /// The items that at least one reader still needs, each with its size in bytes.
    items: VecDeque<(T, usize)>,
    /// The index of the item at the front of `items`.
    first_index: u64,
    /// The combined size of `items`.
    total_bytes: usize,
    /// Each reader's cursor, slowest reader first.
    readers: BTreeSet<Cursor>,
    /// The ID of the most recently added reader. IDs are never reused.
    last_reader_id: u64,
}

/// A reader's position in the backlog. Cursors are ordered by `next_index` first, so the slowest reader sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cursor {
    /// The index of the next item to read.
    next_index: u64,
    reader_id: u64,
}

/// The error for a reader that was dropped from the backlog and has therefore missed items.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Lagged;

impl<T: Clone> Backlog<T> {
    pub(super) const fn new() -> Self {
        Self { items: VecDeque::new(), first_index: 0, total_bytes: 0, readers: BTreeSet::new(), last_reader_id: 0 }
    }

    pub(super) fn has_readers(&self) -> bool {
        !self.readers.is_empty()
    }

    /// Adds a reader, which will receive every item pushed from now on.
    pub(super) fn add_reader(&mut self) -> Cursor {
        self.last_reader_id += 1;
        let cursor = Cursor { next_index: self.end_index(), reader_id: self.last_reader_id };
        self.readers.insert(cursor);
        cursor
    }

    /// Removes a reader and frees the items that only it still needed.
    pub(super) fn remove_reader(&mut self, cursor: Cursor) {
        self.readers.remove(&cursor);
        self.trim();
    }

    /// Removes all readers, which get [`Lagged`] from their next read.
    pub(super) fn drop_all_readers(&mut self) {
        self.readers.clear();
        self.trim();
    }

    /// Appends an item of size `item_bytes`, then drops the slowest readers until the backlog is within its limits.
    pub(super) fn push(&mut self, item: T, item_bytes: usize) {
        self.items.push_back((item, item_bytes));
        self.total_bytes += item_bytes;
        self.trim();

        while self.items.len() > MAX_ITEMS || self.total_bytes > MAX_BYTES {
            self.readers.pop_first();
            self.trim();
        }
    }

    /// Returns the reader's next item and advances its cursor, or returns `None` if the reader has caught up. Fails if
    /// the reader has been dropped.
    pub(super) fn next(&mut self, cursor: &mut Cursor) -> Result<Option<T>, Lagged> {
        if !self.readers.contains(cursor) {
            return Err(Lagged);
        }
        let offset = (cursor.next_index - self.first_index) as usize;
        let Some((item, _)) = self.items.get(offset).cloned() else {
            return Ok(None);
        };

        // Reinsert the cursor, because advancing it changes its place in the set.
        self.readers.remove(cursor);
        cursor.next_index += 1;
        self.readers.insert(*cursor);
        self.trim();

        Ok(Some(item))
    }

    /// Returns the index that the next pushed item will get.
    fn end_index(&self) -> u64 {
        self.first_index + self.items.len() as u64
    }

    /// Frees the items that every reader has already read.
    fn trim(&mut self) {
        let first_needed = self.readers.first().map_or(self.end_index(), |slowest| slowest.next_index);
        let freed_count = (first_needed - self.first_index) as usize;
        self.total_bytes -= self.items.drain(..freed_count).map(|(_, bytes)| bytes).sum::<usize>();
        self.first_index = first_needed;

        if !self.has_readers() {
            self.items.shrink_to_fit();
        }
    }
}

// The limits on the number and the combined size of unread items. If you change them, also update the book and the
// documentation of `Commands`.
const MAX_ITEMS: usize = 65_536;
const MAX_BYTES: usize = 16 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exceeding_a_limit_drops_only_the_slowest_reader() {
        for (capacity, item_bytes) in [(MAX_ITEMS, 1), (16, MAX_BYTES / 16)] {
            let mut backlog = Backlog::new();
            let mut slow_reader = backlog.add_reader();
            let mut fast_reader = backlog.add_reader();
            for item in 0..capacity {
                backlog.push(item, item_bytes);
            }
            assert_eq!(backlog.next(&mut fast_reader), Ok(Some(0)));

            // The backlog is full, and only the slow reader still needs the first item.
            backlog.push(capacity, item_bytes);
            assert_eq!((backlog.next(&mut slow_reader), backlog.items.len()), (Err(Lagged), capacity));

            for item in 1..=capacity {
                assert_eq!(backlog.next(&mut fast_reader), Ok(Some(item)));
            }
            assert_eq!((backlog.next(&mut fast_reader), backlog.next(&mut slow_reader)), (Ok(None), Err(Lagged)));
            assert_eq!((backlog.items.len(), backlog.total_bytes), (0, 0));
        }
    }

    #[test]
    fn an_item_is_kept_only_for_readers_added_before_it() {
        let mut backlog = Backlog::new();
        backlog.push('a', 1);
        let early_reader = backlog.add_reader();
        backlog.push('b', 1);
        let mut late_reader = backlog.add_reader();
        backlog.push('c', 1);
        assert_eq!(backlog.total_bytes, 2);

        backlog.remove_reader(early_reader);
        assert_eq!((backlog.total_bytes, backlog.next(&mut late_reader)), (1, Ok(Some('c'))));

        backlog.push('d', 1);
        backlog.drop_all_readers();
        assert_eq!(
            (backlog.total_bytes, backlog.has_readers(), backlog.next(&mut late_reader)),
            (0, false, Err(Lagged))
        );
    }
}
