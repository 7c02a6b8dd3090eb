//! Counts the expensive operations in a benchmark run (syncs, log bytes, messages and socket writes), summed over all
//! nodes.

use std::{
    array::from_fn,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

/// One count for each of the [`WORK_KINDS`].
pub type WorkCounts = [u64; WORK_KINDS.len()];

/// The names of the counters: `fdatasync` calls, bytes written to the logs, messages that a library sends between
/// nodes, and socket writes. Messages that are sent to the same node together take a single write.
pub const WORK_KINDS: [&str; 4] = ["syncs", "bytes", "messages", "socket_writes"];

// Indexes into `WorkCounts` and `WORK_KINDS`.
pub(crate) const SYNCS: usize = 0;
pub(crate) const LOG_BYTES: usize = 1;
/// The index of the message count in [`WorkCounts`].
pub const MESSAGES: usize = 2;
pub(crate) const SOCKET_WRITES: usize = 3;

/// The running counts since the start of a run, which the nodes' threads share.
#[derive(Debug, Default)]
pub(crate) struct WorkCounters {
    counts: [AtomicU64; WORK_KINDS.len()],
}

impl WorkCounters {
    /// Adds `amount` to the counter at index `kind`, such as [`SYNCS`].
    pub(crate) fn add(&self, kind: usize, amount: u64) {
        self.counts[kind].fetch_add(amount, Relaxed);
    }

    /// Returns how much each counter has grown since it had the values in `baseline`.
    pub(crate) fn since(&self, baseline: WorkCounts) -> WorkCounts {
        from_fn(|kind| self.counts[kind].load(Relaxed) - baseline[kind])
    }
}
