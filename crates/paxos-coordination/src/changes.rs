//! Finds the changes of a range in the history, for a watch.
//!
//! The search begins in the list of all changes, which is best for a watch that is nearly current or has many keys. If
//! it finds mostly other keys there, it merges the versions of its own keys instead. So the work for an old revision
//! depends on the events of the watch, and not on the length of the history.

use alloc::{collections::BinaryHeap, vec::Vec};
use core::{cmp::Reverse, ops::ControlFlow};

use crate::{
    api::contains,
    history::{GLANCE, History, OVERHEAD},
    keys::{Entry, Stamp, Version},
};

impl History {
    /// Shows `visit` the changes of a range from `first` on, in order, until it breaks. It also gets some changes of
    /// other keys, with `false`, so that it can end a long search. The last argument is the work of merging so far.
    pub(crate) fn search<T>(
        &self,
        (start, end): (&[u8], &[u8]),
        first: Stamp,
        work: &mut usize,
        mut visit: impl FnMut(&Version, bool, usize) -> ControlFlow<T>,
    ) -> ControlFlow<T> {
        let mut patience = Some(MISSES);
        for (stamp, (change, _)) in self.changes.from(&first) {
            if patience.take_if(|misses| *misses == 0).is_some()
                && let Some(keys) = self.changed_keys(start, end, stamp.0, work)
            {
                *work += keys.len() * OVERHEAD;
                return merged(&keys, *stamp).try_for_each(|change| visit(change, true, *work));
            }
            let is_within = contains(start, end, &change.key);
            patience = patience.map(|misses| if is_within { misses + MISSES } else { misses - 1 });
            visit(change, is_within, *work)?;
        }
        ControlFlow::Continue(())
    }

    /// The keys of a range that have changed at `revision` or later, unless they are too many.
    fn changed_keys(&self, start: &[u8], end: &[u8], revision: i64, work: &mut usize) -> Option<Vec<&Entry>> {
        let mut keys = Vec::new();
        for run in self.keys.runs(start, end) {
            let entries = if run.changed < revision { &[] } else { run.entries };
            *work += GLANCE * (1 + entries.len());
            keys.extend(entries.iter().filter(|entry| revision <= entry.changed));
            if MAX_MERGED < keys.len() {
                return None;
            }
        }
        Some(keys)
    }
}

/// The versions of these keys from `first` on, in the order of their changes.
fn merged<'a>(keys: &[&'a Entry], first: Stamp) -> impl Iterator<Item = &'a Version> {
    let head = move |key: usize, index: usize| Some(Reverse((keys[key].versions.get(index)?.stamp(), key, index)));
    let oldest = |key: usize| head(key, keys[key].versions.partition_point(|version| version.stamp() < first));
    let mut heads: BinaryHeap<_> = (0..keys.len()).filter_map(oldest).collect();
    core::iter::from_fn(move || {
        let Reverse((_, key, index)) = heads.pop()?;
        heads.extend(head(key, index + 1));
        keys[key].versions.get(index)
    })
}

/// How many changes of other keys the search passes at its beginning, and for each change that it has found.
const MISSES: usize = 16;
/// The maximum number of keys whose versions are merged.
const MAX_MERGED: usize = 4_096;
