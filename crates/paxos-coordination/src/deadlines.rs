//! When the client leases end. Only the leader has these deadlines.
//!
//! There are two measures of time. Neither is ever early, so a lease ends as soon as one of them says so:
//!
//! - **Ticks.** A driver sets the next tick after the step of the last one, so the count falls behind on a busy node.
//! - **Readings of the clock**, if the driver sends some. A reading can wait in a queue, so it can be older than a
//!   renewal that arrives before it. But the next reading is taken after the reply to this one. The lease counts from
//!   that reading.

use alloc::collections::{BTreeMap, BTreeSet};
use core::{
    mem::{replace, take},
    time::Duration,
};

/// The time at which each lease ends.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Deadlines {
    ticks: Schedule,
    /// `None` before the first reading.
    clock: Option<Clock>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Clock {
    milliseconds: Schedule,
    /// The leases that have begun since the last reading, and between the last two readings.
    newer: BTreeSet<i64>,
    older: BTreeSet<i64>,
}

/// Deadlines in one unit of time.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Schedule {
    now: i64,
    by_lease: BTreeMap<i64, i64>,
    by_time: BTreeSet<(i64, i64)>,
}

impl Deadlines {
    /// A lease can begin just before a tick, so that tick does not count.
    pub(crate) fn begin(&mut self, id: i64, ttl: i64) {
        self.end(id);
        self.ticks.set(id, ttl * TICKS_PER_SECOND + 1);
        self.clock.iter_mut().for_each(|clock| _ = clock.newer.insert(id));
    }

    pub(crate) fn end(&mut self, id: i64) {
        self.ticks.remove(id);
        if let Some(clock) = &mut self.clock {
            clock.milliseconds.remove(id);
            clock.newer.remove(&id);
            clock.older.remove(&id);
        }
    }

    pub(crate) fn leases(&self) -> impl Iterator<Item = i64> {
        self.ticks.by_lease.keys().copied()
    }

    /// The ticks until the deadline of a lease, if it has one.
    pub(crate) fn ticks_left(&self, id: i64) -> Option<i64> {
        self.ticks.left(id)
    }

    /// The whole seconds for which a lease certainly lasts.
    pub(crate) fn seconds_left(&self, id: i64) -> Option<i64> {
        let by_ticks = (self.ticks.left(id)? - 2).max(0) / TICKS_PER_SECOND;
        let by_clock = self.clock.as_ref().and_then(|clock| clock.milliseconds.left(id));
        Some(by_clock.map_or(by_ticks, |left| by_ticks.min(left / 1_000)))
    }

    /// Counts a tick. Returns the leases whose deadlines have passed.
    pub(crate) fn tick(&mut self) -> impl Iterator<Item = i64> {
        self.ticks.now = if self.ticks.by_lease.is_empty() { 0 } else { self.ticks.now + 1 };
        self.ticks.passed()
    }

    /// Handles a reading of the clock. `ttl` returns the seconds of a lease.
    pub(crate) fn on_clock(&mut self, now: u64, ttl: impl Fn(i64) -> Option<i64>) {
        let first = || Clock { newer: self.ticks.by_lease.keys().copied().collect(), ..Clock::default() };
        let Clock { milliseconds, newer, older } = self.clock.get_or_insert_with(first);
        milliseconds.now = now.min(u64::MAX / 4).cast_signed();
        for id in replace(older, take(newer)) {
            ttl(id).into_iter().for_each(|ttl| milliseconds.set(id, 1_000 * ttl + 1)); // readings are rounded down
        }
        for id in milliseconds.passed().collect::<BTreeSet<_>>() {
            milliseconds.remove(id);
            self.ticks.remove(id);
            self.ticks.set(id, 0);
        }
    }
}

impl Schedule {
    /// The lease must have no deadline.
    fn set(&mut self, id: i64, left: i64) {
        self.by_lease.insert(id, self.now + left);
        self.by_time.insert((self.now + left, id));
    }

    fn remove(&mut self, id: i64) {
        self.by_lease.remove(&id).map(|deadline| self.by_time.remove(&(deadline, id)));
    }

    fn left(&self, id: i64) -> Option<i64> {
        Some(self.by_lease.get(&id)? - self.now)
    }

    fn passed(&self) -> impl Iterator<Item = i64> {
        self.by_time.range(..=(self.now, i64::MAX)).map(|(_, id)| *id)
    }
}

/// The time between two ticks of a node.
pub const TICK: Duration = Duration::from_millis(100);
const TICKS_PER_SECOND: i64 = 10;
