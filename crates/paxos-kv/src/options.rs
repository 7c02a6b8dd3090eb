//! The options of the store: how it groups commands, and when it makes a snapshot.

/// Settings that may differ between the nodes of one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Options {
    /// The maximum number of batches that are proposed and have no result yet. Further commands wait for the next
    /// batch. With [overlapping reads](crate::Service::with_overlapping_reads), it also limits their confirmations.
    pub pipeline: usize,
    /// The size in bytes at which a batch is full. One command can be longer than this. No batch is longer than
    /// [`MAX_COMMAND`](crate::MAX_COMMAND), so that it fits into a message.
    pub batch_bytes: usize,
    /// The number of commands at which a batch is full.
    pub batch_commands: usize,
    /// The maximum size of all waiting commands in bytes. Further commands are refused as busy.
    pub queue_bytes: usize,
    /// The minimum number of applied bytes between two snapshots. After a snapshot of S bytes, the number is also at
    /// least S / 3, and at least the smaller one of 4 S and 8 MiB. A snapshot replaces the log before it. With
    /// [`Tuning::shrinking`](crate::Tuning::shrinking), the state must lose an eighth of this number to get an earlier
    /// one.
    pub compact_after: u64,
}

impl Default for Options {
    /// Up to 4 batches are proposed at the same time. A batch is full at 256 KiB or 4,096 commands. Up to 8 MiB of
    /// commands can wait. A snapshot is made after at least 8 MiB of applied commands.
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
