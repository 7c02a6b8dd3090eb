//! Tracks when client leases expire. Only the leader keeps these deadlines.
//!
//! Time is measured in two ways. Neither ever runs ahead, so a lease expires as soon as either reaches its deadline:
//!
//! - **Ticks.** The driver (the program that runs the node) schedules each tick after it has handled the previous one,
//!   so the count falls behind on a busy node.
//! - **Clock readings**, if the driver sends any. The first reading that arrives after a renewal may have been taken
//!   before the renewal, and then delayed in a queue. The driver takes the second reading only once it has the reply to
//!   the first, so a lease is timed from the second reading after its renewal.

use alloc::collections::{BTreeMap, BTreeSet};
use core::{
    mem::{replace, take},
    time::Duration,
};

/// The expiry time of each lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Deadlines {
    /// The deadlines according to the ticks. Every lease that is being timed has one.
    ticks: Schedule,
    /// `None` until the first clock reading arrives.
    clock: Option<Clock>,
}

/// The deadlines according to the clock readings.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Clock {
    schedule_ms: Schedule,
    /// The leases that were granted or renewed since the last reading.
    started_this_interval: BTreeSet<i64>,
    /// The leases that were granted or renewed between the last two readings. They are timed from the next one.
    started_last_interval: BTreeSet<i64>,
}

/// Deadlines in a single unit of time, either ticks or milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Schedule {
    now: i64,
    /// Maps each lease ID to its deadline.
    by_lease: BTreeMap<i64, i64>,
    /// The same entries as `(deadline, lease ID)`, earliest first.
    by_time: BTreeSet<(i64, i64)>,
}

impl Deadlines {
    /// Gives a lease its full `ttl` seconds from now. The next tick may be about to arrive, so it doesn't count.
    pub(crate) fn restart(&mut self, id: i64, ttl: i64) {
        self.remove(id);
        self.ticks.set(id, ttl * TICKS_PER_SECOND + 1);
        if let Some(clock) = &mut self.clock {
            clock.started_this_interval.insert(id);
        }
    }

    /// Stops timing a lease.
    pub(crate) fn remove(&mut self, id: i64) {
        self.ticks.remove(id);
        if let Some(clock) = &mut self.clock {
            clock.schedule_ms.remove(id);
            clock.started_this_interval.remove(&id);
            clock.started_last_interval.remove(&id);
        }
    }

    /// Returns the IDs of the leases that are being timed.
    pub(crate) fn leases(&self) -> impl Iterator<Item = i64> {
        self.ticks.by_lease.keys().copied()
    }

    /// Returns the number of ticks until a lease's deadline, if it has one.
    pub(crate) fn ticks_left(&self, id: i64) -> Option<i64> {
        self.ticks.time_left(id)
    }

    /// Returns the number of whole seconds for which a lease is guaranteed to last, or `None` if it isn't being timed.
    pub(crate) fn seconds_left(&self, id: i64) -> Option<i64> {
        // Leave a margin of two ticks, one of which may be about to arrive.
        let by_ticks = (self.ticks.time_left(id)? - 2).max(0) / TICKS_PER_SECOND;
        let by_clock = self.clock.as_ref().and_then(|clock| clock.schedule_ms.time_left(id));
        Some(by_clock.map_or(by_ticks, |remaining_ms| by_ticks.min(remaining_ms / 1_000)))
    }

    /// Advances by one tick and returns the leases whose deadlines have passed.
    pub(crate) fn tick(&mut self) -> impl Iterator<Item = i64> {
        // The count starts again from zero whenever there are no leases.
        self.ticks.now = if self.ticks.by_lease.is_empty() { 0 } else { self.ticks.now + 1 };
        self.ticks.expired()
    }

    /// Handles a clock reading: starts timing the leases for which it is the second reading, and expires those that are
    /// overdue. `ttl_of` returns a lease's TTL in seconds.
    pub(crate) fn on_clock(&mut self, now_ms: u64, ttl_of: impl Fn(i64) -> Option<i64>) {
        // At the first reading, treat all leases as if they had just been renewed.
        let clock = self.clock.get_or_insert_with(|| Clock {
            started_this_interval: self.ticks.by_lease.keys().copied().collect(),
            ..Clock::default()
        });
        let Clock { schedule_ms, started_this_interval, started_last_interval } = clock;
        schedule_ms.now = now_ms.min(u64::MAX / 4).cast_signed(); // capped so that adding a TTL can't overflow

        let leases_to_time = replace(started_last_interval, take(started_this_interval));
        for id in leases_to_time {
            if let Some(ttl) = ttl_of(id) {
                schedule_ms.set(id, 1_000 * ttl + 1); // readings are rounded down
            }
        }

        // Make the leases that have expired by the clock expire at the next tick.
        for id in schedule_ms.expired().collect::<BTreeSet<_>>() {
            schedule_ms.remove(id);
            self.ticks.remove(id);
            self.ticks.set(id, 0);
        }
    }
}

impl Schedule {
    /// Sets a lease's deadline to `duration` from now. The lease must not already have a deadline.
    fn set(&mut self, id: i64, duration: i64) {
        self.by_lease.insert(id, self.now + duration);
        self.by_time.insert((self.now + duration, id));
    }

    fn remove(&mut self, id: i64) {
        if let Some(deadline) = self.by_lease.remove(&id) {
            self.by_time.remove(&(deadline, id));
        }
    }

    fn time_left(&self, id: i64) -> Option<i64> {
        Some(self.by_lease.get(&id)? - self.now)
    }

    /// Returns the leases whose deadlines have been reached, earliest first.
    fn expired(&self) -> impl Iterator<Item = i64> {
        self.by_time.range(..=(self.now, i64::MAX)).map(|(_, id)| *id)
    }
}

/// The interval between a node's ticks.
pub const TICK: Duration = Duration::from_millis(100);
const TICKS_PER_SECOND: i64 = 10;
