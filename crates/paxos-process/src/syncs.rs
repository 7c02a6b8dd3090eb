//! When a driver waits for its disk, and when it works during a sync.

use core::time::Duration;

/// Lets a process work while a slow disk syncs (Ongaro's dissertation, 2014, §10.2.1). Real nodes and the simulator use the
/// same three rules:
///
/// 1. **A driver waits for a quick disk**, because the inputs of this time make the next batch. It does not wait for a slow disk, and
///    only briefly for one that stalls. See [`patience`](Self::patience).
/// 2. **A slow disk pauses between two syncs**, if votes have missed the first one. See [`pause`](Self::pause).
/// 3. **The work during a sync is limited.** A leader hands over when its disk [is behind](Self::is_behind), and a little later
///    every process [must wait](Self::must_wait). So a node with a hung disk does not look healthy for long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Syncs {
    /// The time of the recent syncs.
    mean: Duration,
}

impl Syncs {
    /// A disk is behind if one sync has lasted this long.
    pub const LONG: Duration = Duration::from_secs(1);
    /// A disk is also behind if this many bytes of records are not stable.
    pub const MANY: u64 = 32 << 20;

    /// Notes the time of a sync. A disk counts as slow after two syncs of 10 ms, or after one of 20 ms.
    pub fn synced(&mut self, time: Duration) {
        self.mean = (7 * self.mean + time.min(10 * QUICK)) / 8;
    }

    /// How long the process waits for the next sync before it goes on. It is never `None`, which would mean until the end: a
    /// disk that has been quick until now can stall, and a follower that answers no heartbeats makes its leader step down.
    ///
    /// `is_urgent` is whether the sync delays a decision: another node waits for a vote, or this node decides alone. The
    /// sync of a leader is not urgent, because its followers sync at the same time.
    #[must_use]
    pub fn patience(&self, is_urgent: bool) -> Option<Duration> {
        let of_quick_disk = if is_urgent { 10 * QUICK } else { QUICK };
        Some(if QUICK < self.mean { Duration::ZERO } else { of_quick_disk })
    }

    /// If votes already wait when a sync ends, the next one begins with the next vote, but at the latest after this time.
    ///
    /// The clients of the first sync get their answers now, and send their next requests. Without the pause, these would just
    /// miss the second sync. The clients would stay in two groups, and each would wait for two syncs.
    #[must_use]
    pub fn pause(&self) -> Duration {
        if QUICK < self.mean { self.mean / 4 } else { Duration::ZERO }
    }

    /// Whether a leader should hand over. Its sync has lasted for `time`, and this many `bytes` are not stable.
    #[must_use]
    pub fn is_behind(time: Duration, bytes: u64) -> bool {
        Self::LONG <= time || Self::MANY <= bytes
    }

    /// Whether the process must wait for the end of the sync, because it has reached twice [`LONG`](Self::LONG) or
    /// twice [`MANY`](Self::MANY).
    #[must_use]
    pub fn must_wait(time: Duration, bytes: u64) -> bool {
        Self::is_behind(time / 2, bytes / 2)
    }
}

/// The longest sync of a quick disk.
const QUICK: Duration = Duration::from_millis(2);

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn a_process_waits_only_for_a_quick_disk_and_never_for_long() {
        let mut syncs = Syncs::default();
        let mut after = |count, time| {
            (0..count).for_each(|_| syncs.synced(time));
            (syncs.patience(true), syncs.patience(false), !syncs.pause().is_zero())
        };
        let (quick, slow) = ((Some(20 * MS), Some(QUICK), false), (Some(Duration::ZERO), Some(Duration::ZERO), true));
        assert_eq!([after(50, MS / 2), after(1, 10 * MS), after(1, 10 * MS)], [quick, quick, slow]);
        assert_eq!([after(50, MS / 2), after(1, 60_000 * MS), after(5, MS / 2)], [quick, slow, quick]);
    }

    #[test]
    fn a_leader_has_time_to_hand_over_before_it_must_wait() {
        let state = |time, bytes| (Syncs::is_behind(time, bytes), Syncs::must_wait(time, bytes));
        assert_eq!(state(Syncs::LONG - MS, Syncs::MANY - 1), (false, false));
        assert_eq!([state(Syncs::LONG, 0), state(MS, Syncs::MANY)], [(true, false); 2]);
        assert_eq!([state(2 * Syncs::LONG, 0), state(MS, 2 * Syncs::MANY)], [(true, true); 2]);
    }
}
