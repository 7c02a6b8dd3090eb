//! Options that control how the store batches commands and when it takes snapshots.

/// A node's batching and snapshot settings. They may differ between the nodes of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Options {
    /// The maximum number of batches in flight, meaning proposed but without a result yet. Further commands wait for
    /// the next batch. With [overlapping reads](crate::Tuning::short_waits), this also limits the number of
    /// read confirmations in flight.
    pub pipeline: usize,
    /// The size in bytes at which a batch is full, although a single command may be larger. A batch never exceeds
    /// [`MAX_COMMAND`](crate::MAX_COMMAND), so that it fits in a message.
    pub batch_bytes: usize,
    /// The number of commands at which a batch is full.
    pub batch_commands: usize,
    /// The maximum total size of the queued commands in bytes. Further commands are rejected as busy.
    pub queue_bytes: usize,
    /// The minimum number of bytes to apply between snapshots. Each snapshot replaces the log that precedes it.
    ///
    /// After a snapshot of S bytes, the effective threshold is the largest of this value, S / 3 and min(4 × S, 8 MiB).
    /// With [`Tuning::shrinking`](crate::Tuning::shrinking), the state must shrink by at least an eighth of this value
    /// to trigger an early snapshot.
    pub compact_after: u64,
}

impl Default for Options {
    /// Allows up to 4 batches in flight, each holding up to 256 KiB or 4,096 commands, and up to 8 MiB of queued
    /// commands. Takes a snapshot after at least 8 MiB of commands have been applied.
    fn default() -> Self {
        Self {
            pipeline: 4,
            batch_bytes: 256 << 10,
            batch_commands: 4_096,
            queue_bytes: 8 << 20,
            compact_after: 8 << 20,
        }
    }
}
