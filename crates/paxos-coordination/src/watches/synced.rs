//! An index of the *synced* watches, which have sent all their events and are waiting for a change. It finds the
//! watches for a changed key without looking at most of the others.
//!
//! Watches are sorted by the prefix that all their keys share, so a lookup only has to try the prefixes of the changed
//! key.

use alloc::collections::{BTreeMap, BTreeSet};

use prost::bytes::Bytes;

use crate::{
    api::{WatchCreateRequest, contains},
    history::OVERHEAD_BYTES,
};

/// The synced watches of all streams.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct SyncedWatches {
    watches: BTreeSet<SyncedWatch>,
    /// The number of range watches with each prefix length. A lookup tries only these lengths and the whole key.
    prefix_lengths: BTreeMap<usize, usize>,
}

/// A watch's entry in the index. The order of the fields determines the sort order.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct SyncedWatch {
    /// A prefix of every key that the watch covers.
    prefix: Bytes,
    /// The watched range. As in etcd, an empty `end` means a single key, and `\0` means no upper bound.
    start: Bytes,
    end: Bytes,
    pub(super) stream_id: u64,
    pub(super) watch_id: i64,
}

impl SyncedWatches {
    pub(super) fn len(&self) -> usize {
        self.watches.len()
    }

    pub(super) fn insert(&mut self, stream_id: u64, request: &WatchCreateRequest) {
        let watch = SyncedWatch::new(stream_id, request);
        if !watch.end.is_empty() {
            *self.prefix_lengths.entry(watch.prefix.len()).or_default() += 1;
        }
        self.watches.insert(watch);
    }

    pub(super) fn remove(&mut self, stream_id: u64, request: &WatchCreateRequest) {
        if let Some(watch) = self.watches.take(&SyncedWatch::new(stream_id, request)) {
            watch.decrement_prefix_count(&mut self.prefix_lengths);
        }
    }

    pub(super) fn take_all(&mut self) -> impl Iterator<Item = SyncedWatch> + use<> {
        core::mem::take(self).watches.into_iter()
    }

    /// Removes the watches that cover `key` and passes each to `wake`. Returns the cost of the search, measured in
    /// bytes.
    pub(super) fn take_matching(&mut self, key: &Bytes, mut wake: impl FnMut(SyncedWatch)) -> usize {
        let covers_key = |watch: &SyncedWatch| contains(&watch.start, &watch.end, key);
        let mut work = 0;

        // Try the whole key, and then each shorter prefix length that some watch uses.
        let mut next_len = Some(key.len());
        while let Some(len) = next_len {
            // Among the watches with this prefix, only those that start at or before `key` can cover it.
            let lower_bound = SyncedWatch { prefix: key.slice(..len), ..SyncedWatch::default() };
            let candidates = self
                .watches
                .range(&lower_bound..)
                .take_while(|watch| watch.prefix == lower_bound.prefix && watch.start <= key)
                .inspect(|_| work += OVERHEAD_BYTES / 8);
            if let Some(last_match) = candidates.filter(|watch| covers_key(watch)).last().cloned() {
                for watch in self.watches.extract_if(lower_bound..=last_match, covers_key) {
                    watch.decrement_prefix_count(&mut self.prefix_lengths);
                    wake(watch);
                }
            }

            work += OVERHEAD_BYTES;
            next_len = self.prefix_lengths.range(..len).next_back().map(|(shorter_len, _)| *shorter_len);
        }
        work
    }
}

impl SyncedWatch {
    /// Creates the entry for a watch, working out the prefix that all keys in its range share.
    fn new(stream_id: u64, request: &WatchCreateRequest) -> Self {
        let start = request.key.clone();
        let end = request.range_end.clone();

        let common_len = start.iter().zip(&end).take_while(|(start_byte, end_byte)| start_byte == end_byte).count();
        let prefix_len = match (&start[common_len..], &end[common_len..]) {
            _ if end.is_empty() => start.len(), // a single key
            _ if *end == [0] => 0,              // all keys from `start` on
            // A range that ends where a prefix ends, such as `a/` to `a0`.
            ([start_byte, ..], [end_byte]) if start_byte.checked_add(1) == Some(*end_byte) => common_len + 1,
            _ => common_len,
        };
        Self { prefix: start.slice(..prefix_len), start, end, stream_id, watch_id: request.watch_id }
    }

    /// Removes this watch from the counts in `prefix_lengths`, which don't include single-key watches.
    fn decrement_prefix_count(&self, prefix_lengths: &mut BTreeMap<usize, usize>) {
        match prefix_lengths.get_mut(&self.prefix.len()).filter(|_| !self.end.is_empty()) {
            Some(1) => drop(prefix_lengths.remove(&self.prefix.len())),
            Some(count) => *count -= 1,
            None => {}
        }
    }
}
