//! When a driver waits for its disk, and when it keeps working during a sync.

use core::time::Duration;

/// Lets a process keep working while a slow disk syncs (Ongaro's dissertation, 2014, §10.2.1). Real nodes and the
/// simulator follow the same three rules:
///
/// 1. **A driver waits for a fast disk**, because the inputs that arrive in the meantime form the next batch. It
///    doesn't wait for a slow disk, and waits only briefly for one that stalls. See [`patience`](Self::patience).
/// 2. **A slow disk pauses between two syncs** if some votes missed the first one. See [`pause`](Self::pause).
/// 3. **The amount of work during a sync is limited.** A leader transfers leadership when its disk
///    [falls behind](Self::is_behind), and a little later any process [must wait](Self::must_wait). This keeps a node
///    with a hung disk from appearing healthy for long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Syncs {
    /// A moving average of recent sync durations.
    mean: Duration,
}

impl Syncs {
    /// A disk is behind once a single sync has lasted this long.
    pub const LONG: Duration = Duration::from_secs(1);
    /// A disk is also behind once this many bytes of records are not yet stable.
    pub const MANY: u64 = 32 << 20;

    /// Records the duration of a sync. A disk counts as slow after two syncs of 10 ms, or after one of 20 ms.
    pub fn synced(&mut self, time: Duration) {
        self.mean = (7 * self.mean + time.min(10 * QUICK)) / 8;
    }

    /// How long the process waits for the next sync before it continues. The result is never `None`, which would mean
    /// waiting until the sync completes: even a disk that has been fast so far can stall, and a follower that stops
    /// responding to heartbeats makes its leader step down.
    ///
    /// `is_urgent` says whether the sync delays a decision, either because another node is waiting for a vote or
    /// because this node decides alone. A leader's sync is not urgent, because its followers sync in parallel.
    #[must_use]
    pub fn patience(&self, is_urgent: bool) -> Option<Duration> {
        let of_quick_disk = if is_urgent { 10 * QUICK } else { QUICK };
        Some(if QUICK < self.mean { Duration::ZERO } else { of_quick_disk })
    }

    /// How long to delay the next sync if votes are already waiting when a sync ends. That sync starts as soon as
    /// another vote arrives, or after this time at the latest.
    ///
    /// The clients served by the first sync are receiving their responses at this point and sending their next
    /// requests. Without the pause, those requests would narrowly miss the second sync. The clients would remain split
    /// into two groups, each of which would wait for two syncs.
    #[must_use]
    pub fn pause(&self) -> Duration {
        if QUICK < self.mean { self.mean / 4 } else { Duration::ZERO }
    }

    /// Whether a leader should transfer leadership, given that its sync has lasted for `time` and this many `bytes` are
    /// not yet stable.
    #[must_use]
    pub fn is_behind(time: Duration, bytes: u64) -> bool {
        Self::LONG <= time || Self::MANY <= bytes
    }

    /// Whether the process must wait for the sync to complete, because it has reached twice [`LONG`](Self::LONG) or
    /// twice [`MANY`](Self::MANY).
    #[must_use]
    pub fn must_wait(time: Duration, bytes: u64) -> bool {
        Self::is_behind(time / 2, bytes / 2)
    }
}

/// The longest sync duration at which a disk still counts as fast.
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
