//! The definition of "can vote now".
//!
//! The *lag* of a node is the time since the last moment for which it has all chosen slots. A new write reaches the
//! node only after these slots, so the lag measures how long the write would wait for it. Slots would not measure this,
//! because a slot can have a few bytes or 256 KiB.
//!
//! ```text
//! chosen at the leader    s4    s5    s6    s7    now
//! the node has reported   s4    s5    ├─── lag ────┤
//! ```
//!
//! **A node can vote now if its lag is within the [`limit`].**
//!
//! - Only reports of the node count. So the lag of a silent node grows, also in an idle cluster.
//! - Only moments of the current connection and leadership count. So a node that returns must first get all that it has
//!   missed.
//! - A node can have fallen behind a moment ago. So a decision waits until the node has all slots that were chosen when
//!   the operator asked, or until its lag is over the limit: see [`is_settled`].

use alloc::collections::VecDeque;
use core::time::Duration;

use paxos_messages::Slot;

use super::report::{Obstacle, Verdict};

/// The longest lag of a node that can vote. A healthy node reports a slot after a few heartbeats, round trips and
/// syncs. A full link or a stuck disk makes these times longer too, so they count only up to a second.
pub(super) fn limit(heartbeat: Duration, round_trip: Duration, sync: Duration) -> Duration {
    let second = Duration::from_secs(1);
    3 * second + 4 * heartbeat + round_trip.min(second) + 2 * sync.min(second)
}

/// Whether `verdict` is final for a question that was asked this long `ago`.
pub fn is_settled(verdict: Verdict, ago: Duration) -> bool {
    verdict.map_or_else(|obstacle| obstacle != Obstacle::Unmeasured, |lag| lag <= ago)
}

/// When the slots were chosen, as far as this node knows.
pub(super) struct Timeline {
    /// Each moment after which more slots were chosen, and the slot after them.
    steps: VecDeque<(Duration, Slot)>,
    /// The time of the last news.
    pub(super) known: Duration,
}

impl Timeline {
    pub(super) const fn new(now: Duration) -> Self {
        Self { steps: VecDeque::new(), known: now }
    }

    /// The slots below `chosen` are chosen now. Joined steps keep the earlier time, so that no lag seems shorter.
    pub(super) fn note(&mut self, now: Duration, chosen: Slot) {
        match self.steps.back_mut() {
            Some((_, end)) if chosen <= *end => {}
            Some((time, end)) if self.known - *time < STEP => *end = chosen,
            _ => self.steps.push_back((self.known, chosen)),
        }
        if STEPS < self.steps.len() {
            self.steps[1].0 = self.steps[0].0;
            self.steps.pop_front();
        }
        self.known = now;
    }

    /// The last moment at which only slots below `has` were chosen.
    pub(super) fn moment_of(&self, has: Slot) -> Duration {
        self.steps.get(self.steps.partition_point(|(_, end)| *end <= has)).map_or(self.known, |(time, _)| *time)
    }
}

/// The measurement of one node.
#[derive(Clone, Copy)]
pub(super) struct Lag {
    /// The beginning of the measurement.
    since: Duration,
    /// The time of the last report.
    heard: Duration,
    /// The last moment for which the node has all chosen slots.
    current: Option<Duration>,
}

impl Lag {
    pub(super) const fn new(now: Duration) -> Self {
        Self { since: now, heard: now, current: None }
    }

    /// The node has all slots below `has`.
    pub(super) fn note(&mut self, timeline: &Timeline, has: Slot) {
        self.heard = timeline.known;
        self.current = self.current.max(Some(timeline.moment_of(has)).filter(|moment| self.since < *moment));
    }

    /// `None` if the node has not caught up since the measurement began.
    pub(super) fn at(&self, now: Duration) -> Option<Duration> {
        self.current.map(|current| now - current)
    }

    pub(super) fn verdict(&self, now: Duration, limit: Duration) -> Verdict {
        match self.at(now) {
            Some(lag) if lag <= limit => Ok(lag),
            None if now - self.since <= limit => Err(Obstacle::Unmeasured),
            _ if limit < now - self.heard => Err(Obstacle::Silent),
            _ => Err(Obstacle::Behind),
        }
    }
}

/// The resolution of a timeline, and its length. Together, they cover far more than a limit.
const STEP: Duration = Duration::from_millis(10);
const STEPS: usize = 4_096;

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// The verdicts of a minute, without repetitions, each with its first tick. A tick has 10 ms. The node connects at
    /// tick 100.
    fn verdicts(chosen: fn(u64) -> u64, has: fn(u64) -> Option<u64>) -> Vec<(u64, Option<Obstacle>)> {
        let at = |tick| Duration::from_millis(10 * tick);
        let (mut timeline, mut lag, mut all) = (Timeline::new(at(0)), Lag::new(at(100)), Vec::new());
        for tick in 1..6_000 {
            timeline.note(at(tick), Slot(chosen(tick)));
            if 100 < tick {
                has(tick).into_iter().for_each(|has| lag.note(&timeline, Slot(has)));
                all.push((tick, lag.verdict(at(tick), Duration::from_secs(3)).err()));
            }
        }
        all.dedup_by_key(|(_, verdict)| *verdict);
        all
    }

    #[test]
    fn time_decides_and_not_the_number_of_slots() {
        let [new, behind, silent] = [Obstacle::Unmeasured, Obstacle::Behind, Obstacle::Silent].map(Some);
        let far_and_busy = verdicts(|tick| 500 * tick, |tick| (tick % 100 == 1).then(|| 500 * (tick - 100)));
        assert_eq!(far_and_busy, [(101, new), (201, None)]);
        let returns = verdicts(|tick| tick.min(3), |tick| Some(tick / 500));
        assert_eq!(returns, [(101, new), (401, behind), (1_500, None)]);
        let burst = verdicts(|tick| if tick <= 200 { 0 } else { 3 }, |tick| Some(tick / 500));
        assert_eq!(burst, [(101, None), (501, behind), (1_500, None)]);
        let hangs_while_idle = verdicts(|_| 7, |tick| (tick <= 200).then_some(7));
        assert_eq!(hangs_while_idle, [(101, None), (501, silent)]);
    }
}
