//! Defines a node's lag, and with it what "can vote now" means.
//!
//! A node's *lag* says how far behind it is in time: a node with a lag of two seconds has every slot that had been
//! chosen two seconds ago. A new write reaches the node only after the slots that it is missing, so the lag shows how
//! long the write would have to wait for that node. Counting slots wouldn't show this, because a slot can hold anything
//! from a few bytes to 256 KiB.
//!
//! ```text
//! chosen at the leader    s4    s5    s6    s7    now
//! the node has reported   s4    s5    ├─── lag ────┤
//! ```
//!
//! **A node can vote now if its lag is at most [`max_lag`].**
//!
//! - Only the node's own reports reduce its lag, so the lag of a silent node grows even in an idle cluster.
//! - The measurement starts over with each new connection and each new leader, so a returning node must first catch up
//!   on everything that it missed.
//! - A node may have fallen behind only a moment ago. A decision therefore waits until the node has all the slots that
//!   were chosen when the operator made the request, or until its lag exceeds the limit. See [`is_settled`].

use alloc::collections::VecDeque;
use core::time::Duration;

use paxos_messages::Slot;

use super::report::{Obstacle, Verdict};

/// Returns the highest lag at which a node can still vote.
///
/// A healthy node reports a slot within a few heartbeats, round trips and syncs. A saturated link or a stuck disk
/// inflates the round-trip and sync times too, so each of them is capped at one second.
pub(super) fn max_lag(heartbeat_interval: Duration, round_trip: Duration, sync: Duration) -> Duration {
    let base_lag = Duration::from_secs(3);
    let max_delay = Duration::from_secs(1);
    base_lag + 4 * heartbeat_interval + round_trip.min(max_delay) + 2 * sync.min(max_delay)
}

/// Whether `verdict` is final for a request that was made `request_age` ago: either the node has every slot that was
/// chosen before the request, or it is known to be unable to vote.
pub fn is_settled(verdict: Verdict, request_age: Duration) -> bool {
    match verdict {
        Ok(lag) => lag <= request_age,
        Err(obstacle) => obstacle != Obstacle::Unmeasured,
    }
}

/// Records when slots were chosen, as far as this node knows.
pub(super) struct Timeline {
    /// The entries in chronological order.
    entries: VecDeque<TimelineEntry>,
    /// When this node last heard which slots are chosen.
    pub(super) updated_at: Duration,
}

/// Says that more slots were chosen after the time `chosen_after`, up to but excluding the slot `end`.
struct TimelineEntry {
    chosen_after: Duration,
    end: Slot,
}

impl Timeline {
    pub(super) const fn new(now: Duration) -> Self {
        Self { entries: VecDeque::new(), updated_at: now }
    }

    /// Records that all slots below `chosen` are chosen by `now`. When entries are merged, they keep the earlier time,
    /// so that a lag is never underestimated.
    pub(super) fn record_chosen(&mut self, now: Duration, chosen: Slot) {
        match self.entries.back_mut() {
            Some(last) if chosen <= last.end => {}
            Some(last) if self.updated_at - last.chosen_after < MERGE_INTERVAL => last.end = chosen,
            _ => self.entries.push_back(TimelineEntry { chosen_after: self.updated_at, end: chosen }),
        }

        // If the timeline is full, merge its two oldest entries.
        if self.entries.len() > MAX_TIMELINE_ENTRIES {
            self.entries[1].chosen_after = self.entries[0].chosen_after;
            self.entries.pop_front();
        }

        self.updated_at = now;
    }

    /// Returns the latest time at which a node with all slots below `progress` would have been up to date.
    pub(super) fn last_up_to_date(&self, progress: Slot) -> Duration {
        let first_missing = self.entries.partition_point(|entry| entry.end <= progress);
        self.entries.get(first_missing).map_or(self.updated_at, |entry| entry.chosen_after)
    }
}

/// The lag measurement for one node.
#[derive(Clone, Copy)]
pub(super) struct LagTracker {
    /// When the measurement started.
    started_at: Duration,
    last_report_at: Duration,
    /// The node has every slot that had been chosen by this time. `None` if it hasn't caught up yet.
    up_to_date_at: Option<Duration>,
}

impl LagTracker {
    pub(super) const fn new(now: Duration) -> Self {
        Self { started_at: now, last_report_at: now, up_to_date_at: None }
    }

    /// Records that the node has all slots below `progress`.
    pub(super) fn record_progress(&mut self, timeline: &Timeline, progress: Slot) {
        self.last_report_at = timeline.updated_at;
        let up_to_date_at = timeline.last_up_to_date(progress);
        if up_to_date_at > self.started_at {
            self.up_to_date_at = self.up_to_date_at.max(Some(up_to_date_at));
        }
    }

    /// Returns the lag at `now`, or `None` if the node hasn't caught up since the measurement started.
    pub(super) fn lag_at(&self, now: Duration) -> Option<Duration> {
        self.up_to_date_at.map(|up_to_date_at| now - up_to_date_at)
    }

    /// Returns the lag if the node can vote, and otherwise the reason why it can't.
    pub(super) fn verdict(&self, now: Duration, max_lag: Duration) -> Verdict {
        match self.lag_at(now) {
            Some(lag) if lag <= max_lag => Ok(lag),
            None if now - self.started_at <= max_lag => Err(Obstacle::Unmeasured),
            _ if now - self.last_report_at > max_lag => Err(Obstacle::Silent),
            _ => Err(Obstacle::Behind),
        }
    }
}

/// The resolution of a timeline: updates within this interval share one entry.
const MERGE_INTERVAL: Duration = Duration::from_millis(10);
/// The maximum length of a timeline. With entries at least [`MERGE_INTERVAL`] apart, it covers far more than
/// [`max_lag`].
const MAX_TIMELINE_ENTRIES: usize = 4_096;

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// Simulates one minute in ticks of 10 ms, and returns each change of the node's obstacle with the tick at which it
    /// happened. The node connects at tick 100. `chosen_at` gives the number of chosen slots at a tick, and
    /// `progress_at` the progress that the node reports, if any.
    fn obstacle_changes(
        chosen_at: fn(u64) -> u64,
        progress_at: fn(u64) -> Option<u64>,
    ) -> Vec<(u64, Option<Obstacle>)> {
        let time_of = |tick| Duration::from_millis(10 * tick);
        let mut timeline = Timeline::new(time_of(0));
        let mut lag = LagTracker::new(time_of(100));
        let mut obstacles = Vec::new();

        for tick in 1..6_000 {
            timeline.record_chosen(time_of(tick), Slot(chosen_at(tick)));
            if tick > 100 {
                if let Some(progress) = progress_at(tick) {
                    lag.record_progress(&timeline, Slot(progress));
                }
                obstacles.push((tick, lag.verdict(time_of(tick), Duration::from_secs(3)).err()));
            }
        }

        obstacles.dedup_by_key(|(_, obstacle)| *obstacle);
        obstacles
    }

    #[test]
    fn the_verdict_depends_on_time_rather_than_the_number_of_slots() {
        let [unmeasured, behind, silent] = [Obstacle::Unmeasured, Obstacle::Behind, Obstacle::Silent].map(Some);

        // The node is at least 50,000 slots behind, but that is only one to two seconds.
        let distant_and_busy =
            obstacle_changes(|tick| 500 * tick, |tick| (tick % 100 == 1).then(|| 500 * (tick - 100)));
        assert_eq!(distant_and_busy, [(101, unmeasured), (201, None)]);

        // The node is missing at most three slots, but fetches only one every five seconds.
        let returning_node = obstacle_changes(|tick| tick.min(3), |tick| Some(tick / 500));
        assert_eq!(returning_node, [(101, unmeasured), (401, behind), (1_500, None)]);

        // The node is up to date until three slots are chosen at once, which it fetches just as slowly.
        let burst = obstacle_changes(|tick| if tick <= 200 { 0 } else { 3 }, |tick| Some(tick / 500));
        assert_eq!(burst, [(101, None), (501, behind), (1_500, None)]);

        // The node has every slot, but stops reporting.
        let hangs_while_idle = obstacle_changes(|_| 7, |tick| (tick <= 200).then_some(7));
        assert_eq!(hangs_while_idle, [(101, None), (501, silent)]);
    }
}
