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
    /// Calls `visit` for each change to the keys from `start` to `end`, in order, starting at the change `first_change`
    /// and stopping when `visit` breaks. Adds the cost of merging, measured in bytes, to `work`.
    ///
    /// The second argument to `visit` says whether the change is in the range. Some changes to other keys are passed
    /// too, so that the caller can stop a long search. The third argument is the current value of `work`.
    pub(crate) fn visit_changes<T>(
        &self,
        (start, end): (&[u8], &[u8]),
        first_change: ChangeId,
        work: &mut usize,
        mut visit: impl FnMut(&Version, bool, usize) -> ControlFlow<T>,
    ) -> ControlFlow<T> {
        // A miss is a change outside the range. This becomes `None` once merging has been tried and the range has
        // turned out to have too many changed keys.
        let mut misses_left = Some(MISS_ALLOWANCE);
        for (&change_id, (change, _)) in self.changes.from(&first_change) {
            let (revision, _) = change_id;
            let should_merge = misses_left.take_if(|misses| *misses == 0).is_some();
            if should_merge && let Some(keys) = self.changed_keys(start, end, revision, work) {
                *work += keys.len() * OVERHEAD_BYTES;
                return merge_versions(&keys, change_id).try_for_each(|change| visit(change, true, *work));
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
            // Skip a whole chunk of the key index if none of its keys has changed since `revision`.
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

/// Merges the versions of `keys` from `first_change` on, in the order in which they were written.
fn merge_versions<'a>(keys: &[&'a Entry], first_change: ChangeId) -> impl Iterator<Item = &'a Version> {
    // The min-heap holds each key's next version as `(change ID, key index, version index)`.
    let heap_item = move |key_index: usize, version_index: usize| {
        let version = keys[key_index].versions.get(version_index)?;
        Some(Reverse((version.change_id(), key_index, version_index)))
    };
    let first_version_index =
        |key_index: usize| keys[key_index].versions.partition_point(|version| version.change_id() < first_change);
    let mut heap: BinaryHeap<_> =
        (0..keys.len()).filter_map(|key_index| heap_item(key_index, first_version_index(key_index))).collect();

    core::iter::from_fn(move || {
        let Reverse((_, key_index, version_index)) = heap.pop()?;
        heap.extend(heap_item(key_index, version_index + 1));
        keys[key_index].versions.get(version_index)
    })
}

/// How many changes outside the range the scan may skip before it tries merging. Each change inside the range adds the
/// same allowance again.
const MISS_ALLOWANCE: usize = 16;
/// The maximum number of keys whose versions are merged.
const MAX_MERGED_KEYS: usize = 4_096;
