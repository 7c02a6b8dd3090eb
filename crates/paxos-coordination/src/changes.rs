//! Searches the history for the changes to a range of keys, on behalf of a watch.
//!
//! The search starts by scanning the list of all changes, which is fastest for a watch that is nearly up to date or
//! covers many keys. If most of those changes are outside the range, it switches to merging the version lists of the
//! range's own keys. The cost of watching from an old revision therefore depends on the number of events, rather than
//! on the length of the history.

use alloc::{collections::BinaryHeap, vec::Vec};
use core::{cmp::Reverse, ops::ControlFlow};

use crate::{
    api::contains,
    history::{History, OVERHEAD_BYTES, SKIP_COST},
    keys::{ChangeId, Entry, Version},
};

impl History {
    /// Calls `visit` for each change to a range from `first` on, in order, until `visit` breaks.
    ///
    /// The second argument to `visit` tells whether the change is in the range. Some changes to other keys are passed
    /// too, so that the caller can stop a long search. The third argument is the work spent on merging so far.
    pub(crate) fn visit_changes<T>(
        &self,
        (start, end): (&[u8], &[u8]),
        first: ChangeId,
        work: &mut usize,
        mut visit: impl FnMut(&Version, bool, usize) -> ControlFlow<T>,
    ) -> ControlFlow<T> {
        // Becomes `None` once merging has been tried and the range has turned out to have too many changed keys.
        let mut misses_left = Some(MISS_ALLOWANCE);
        for (change_id, (change, _)) in self.changes.from(&first) {
            if misses_left.take_if(|misses| *misses == 0).is_some()
                && let Some(keys) = self.changed_keys(start, end, change_id.0, work)
            {
                *work += keys.len() * OVERHEAD_BYTES;
                return merge_versions(&keys, *change_id).try_for_each(|change| visit(change, true, *work));
            }

            let is_in_range = contains(start, end, &change.key);
            misses_left = misses_left.map(|misses| if is_in_range { misses + MISS_ALLOWANCE } else { misses - 1 });
            visit(change, is_in_range, *work)?;
        }
        ControlFlow::Continue(())
    }

    /// Returns the keys in a range that changed at `revision` or later, or `None` if there are too many to merge.
    fn changed_keys(&self, start: &[u8], end: &[u8], revision: i64, work: &mut usize) -> Option<Vec<&Entry>> {
        let mut keys = Vec::new();
        for slice in self.keys.slices(start, end) {
            let entries = if slice.mod_revision < revision { &[] } else { slice.entries };
            *work += SKIP_COST * (1 + entries.len());
            keys.extend(entries.iter().filter(|entry| entry.mod_revision >= revision));
            if keys.len() > MAX_MERGED_KEYS {
                return None;
            }
        }
        Some(keys)
    }
}

/// Merges the versions of `keys` from `first` on, in the order in which they were written.
fn merge_versions<'a>(keys: &[&'a Entry], first: ChangeId) -> impl Iterator<Item = &'a Version> {
    // The heap holds each key's next version as `(change ID, index into keys, index into the key's versions)`.
    let heap_item = move |key: usize, index: usize| {
        let version = keys[key].versions.get(index)?;
        Some(Reverse((version.change_id(), key, index)))
    };
    let first_index = |key: usize| keys[key].versions.partition_point(|version| version.change_id() < first);
    let mut heap: BinaryHeap<_> = (0..keys.len()).filter_map(|key| heap_item(key, first_index(key))).collect();

    core::iter::from_fn(move || {
        let Reverse((_, key, index)) = heap.pop()?;
        heap.extend(heap_item(key, index + 1));
        keys[key].versions.get(index)
    })
}

/// How many changes outside the range the scan may skip before it tries merging. Each change inside the range adds the
/// same allowance again.
const MISS_ALLOWANCE: usize = 16;
/// The maximum number of keys whose versions are merged.
const MAX_MERGED_KEYS: usize = 4_096;
