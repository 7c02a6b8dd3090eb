//! When a driver, the code that runs a process, waits for a disk sync (`fsync`), and when it keeps working during one.

use core::time::Duration;

/// Lets a process keep working while a slow disk syncs (Ongaro's dissertation, 2014, §10.2.1). Real nodes and the
/// simulator follow the same three rules:
///
/// 1. **A driver waits for a fast disk**, because the inputs that arrive in the meantime form the next batch. It
///    doesn't wait for a slow disk, and waits only briefly for one that stalls. See [`timeout`](Self::timeout).
/// 2. **With a slow disk, the driver pauses between two syncs** if some votes missed the first one. See
///    [`pause`](Self::pause).
/// 3. **The amount of work during a sync is limited.** A leader transfers leadership when its disk
///    [falls behind](Self::is_behind), and a little later any process [must wait](Self::must_wait). This keeps a node
///    with a hung disk from appearing healthy for long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SyncPolicy {
    /// A moving average of recent sync durations.
    mean: Duration,
}

impl SyncPolicy {
    /// The sync duration at which a disk counts as [behind](Self::is_behind).
    pub const SLOW_SYNC: Duration = Duration::from_secs(1);
    /// The size of the unsynced records, in bytes, at which a disk counts as [behind](Self::is_behind) (32 MiB).
    pub const MAX_UNSYNCED_BYTES: u64 = 32 << 20;

    /// Records the duration of a sync. A disk counts as slow after two syncs of 10 ms, or after one of 20 ms.
    pub fn synced(&mut self, duration: Duration) {
        // The new sample has a weight of 1/8, and is capped so that one stall doesn't dominate the average.
        self.mean = (7 * self.mean + duration.min(STALL_THRESHOLD)) / 8;
    }

    /// The timeout for the next sync: how long the process waits for it before continuing. The result is never `None`,
    /// which would mean waiting until the sync completes, because even a disk that has been fast so far can stall, and
    /// a follower that stops responding to heartbeats makes its leader step down.
    ///
    /// `is_urgent` says whether the sync delays a decision, either because another node is waiting for a vote or
    /// because this node decides alone. A leader's sync is not urgent, because its followers sync in parallel.
    #[must_use]
    pub fn timeout(&self, is_urgent: bool) -> Option<Duration> {
        let fast_disk_timeout = if is_urgent { STALL_THRESHOLD } else { FAST_SYNC_THRESHOLD };
        Some(if self.mean > FAST_SYNC_THRESHOLD { Duration::ZERO } else { fast_disk_timeout })
    }

    /// How long to delay the next sync if votes are already waiting when a sync ends: a quarter of an average sync on a
    /// slow disk, and no time on a fast one. The delayed sync starts as soon as another vote arrives, or after this
    /// time at the latest.
    ///
    /// The clients served by the first sync are receiving their responses at this point and sending their next
    /// requests. Without the pause, those requests would narrowly miss the second sync. The clients would remain split
    /// into two groups, each of which would wait for two syncs.
    #[must_use]
    pub fn pause(&self) -> Duration {
        if self.mean > FAST_SYNC_THRESHOLD { self.mean / 4 } else { Duration::ZERO }
    }

    /// Whether a leader's disk has fallen so far behind that it should transfer leadership. `elapsed` is how long the
    /// current sync has lasted.
    #[must_use]
    pub fn is_behind(elapsed: Duration, unsynced_bytes: u64) -> bool {
        elapsed >= Self::SLOW_SYNC || unsynced_bytes >= Self::MAX_UNSYNCED_BYTES
    }

    /// Whether the process must wait for the sync to complete, because it has reached twice
    /// [`SLOW_SYNC`](Self::SLOW_SYNC) or twice [`MAX_UNSYNCED_BYTES`](Self::MAX_UNSYNCED_BYTES).
    #[must_use]
    pub fn must_wait(elapsed: Duration, unsynced_bytes: u64) -> bool {
        Self::is_behind(elapsed / 2, unsynced_bytes / 2)
    }
}

/// The longest sync duration at which a disk still counts as fast.
const FAST_SYNC_THRESHOLD: Duration = Duration::from_millis(2);
/// The sync duration from which a fast disk counts as stalled.
const STALL_THRESHOLD: Duration = FAST_SYNC_THRESHOLD.saturating_mul(10);

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn a_process_waits_only_for_a_fast_disk_and_only_briefly() {
        let mut policy = SyncPolicy::default();
        // Records `count` syncs, and returns the urgent timeout, the non-urgent timeout and whether the disk pauses.
        let mut after_syncs = |count, duration| {
            for _ in 0..count {
                policy.synced(duration);
            }
            (policy.timeout(true), policy.timeout(false), !policy.pause().is_zero())
        };
        let fast = (Some(20 * MS), Some(FAST_SYNC_THRESHOLD), false);
        let slow = (Some(Duration::ZERO), Some(Duration::ZERO), true);

        assert_eq!([after_syncs(50, MS / 2), after_syncs(1, 10 * MS), after_syncs(1, 10 * MS)], [fast, fast, slow]);
        assert_eq!([after_syncs(50, MS / 2), after_syncs(1, 60_000 * MS), after_syncs(5, MS / 2)], [fast, slow, fast]);
    }

    #[test]
    fn a_leader_can_transfer_leadership_before_it_must_wait() {
        let behind_and_blocked =
            |elapsed, bytes| (SyncPolicy::is_behind(elapsed, bytes), SyncPolicy::must_wait(elapsed, bytes));
        assert_eq!(behind_and_blocked(SyncPolicy::SLOW_SYNC - MS, SyncPolicy::MAX_UNSYNCED_BYTES - 1), (false, false));
        assert_eq!(
            [behind_and_blocked(SyncPolicy::SLOW_SYNC, 0), behind_and_blocked(MS, SyncPolicy::MAX_UNSYNCED_BYTES)],
            [(true, false); 2]
        );
        assert_eq!(
            [
                behind_and_blocked(2 * SyncPolicy::SLOW_SYNC, 0),
                behind_and_blocked(MS, 2 * SyncPolicy::MAX_UNSYNCED_BYTES)
            ],
            [(true, true); 2]
        );
    }
}
