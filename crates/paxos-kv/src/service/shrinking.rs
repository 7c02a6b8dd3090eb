//! Detects when the state has shrunk enough to justify an early snapshot.
//!
//! Snapshots are normally triggered by the number of bytes applied, but a deletion adds very few. Without this check,
//! the latest snapshot would keep the deleted data in memory and on disk until many more bytes were written.

use crate::Options;

/// Tracks the size of the state over time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct ShrinkTracker {
    /// The largest size since the state last shrank, or 0 if it has been too small to matter.
    peak_bytes: u64,
    /// Whether a snapshot triggered by shrinking is still unfinished. Such a snapshot makes progress even when no
    /// writes arrive.
    pub(super) is_snapshot_urgent: bool,
    /// The number of times that such a snapshot has replaced a larger one.
    pub(super) shrink_count: u64,
}

impl ShrinkTracker {
    pub(super) const INITIAL: Self = Self { peak_bytes: 0, is_snapshot_urgent: false, shrink_count: 0 };

    /// Records the state's current size. Returns whether it has shrunk by a quarter from its peak, and by enough bytes
    /// to be worth a snapshot.
    pub(super) fn record_size(&mut self, bytes: usize, options: &Options) -> bool {
        let bytes = bytes as u64;
        let min_drop_bytes = (options.compact_after / 8).max(1);
        // A drop by a third of the current size is a drop by a quarter of the peak.
        let has_shrunk = self.peak_bytes >= bytes + (bytes / 3).max(min_drop_bytes);

        if has_shrunk {
            self.peak_bytes = 0;
        }
        if bytes >= min_drop_bytes {
            self.peak_bytes = self.peak_bytes.max(bytes);
        }
        has_shrunk
    }
}
