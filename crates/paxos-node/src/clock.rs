//! Keeps track of a process's timers: how long each one runs, and when the running ones expire.
//!
//! A process (a protocol state machine) refers to its timers only by name. The clock picks each timer's duration at
//! random from a range, so that competing nodes don't time out at the same moment. The caller passes in the current
//! time, and this module never reads the system clock.
//!
//! Timers that wait for other nodes also act as failure detectors. They are extended when those nodes are slow, and
//! shortened when the awaited node disconnects.

use std::{
    collections::BTreeMap,
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use chacha20::{ChaCha8Rng, rand_core::SeedableRng};
use paxos_process::{AdaptiveTimeouts, Awaited, MessageGaps, NodeId, Process, TimerOp, Value};
use rand::RngExt;

use crate::pacing::Pacing;

/// Maps each timer to the range from which its duration is picked at random. Using a function instead of a map
/// guarantees that every timer has a range.
pub type Durations<T> = Box<dyn Fn(T) -> RangeInclusive<Duration> + Send>;

/// The timers of one process, with their configured durations and the deadlines of those that are running.
pub struct Clock<T> {
    durations: Durations<T>,
    rng: ChaCha8Rng,
    deadlines: BTreeMap<T, Instant>,
    /// Tracks the gaps between peers' messages, in order to extend the timers that wait for slow peers.
    message_gaps: MessageGaps,
    /// The instant that the times passed to `message_gaps` are measured from. It is set on first use.
    epoch: Option<Instant>,
    /// Extends timers to suit the measured network and disk latency. If it is `None`, latency is ignored.
    pacing: Option<Pacing>,
}

impl<T: Value + Copy> Clock<T> {
    /// Creates a clock with no running timers. The same `seed` and sequence of calls always produce the same durations.
    #[must_use]
    pub fn new(seed: u64, durations: Durations<T>) -> Self {
        let rng = ChaCha8Rng::seed_from_u64(seed);
        Self {
            durations,
            rng,
            deadlines: BTreeMap::new(),
            message_gaps: MessageGaps::default(),
            epoch: None,
            pacing: None,
        }
    }

    /// Makes the timers adapt to the node's measured network and disk latency.
    pub(crate) fn with_pacing(self, pacing: Pacing) -> Self {
        Self { pacing: Some(pacing), ..self }
    }

    /// Sets or cancels a timer. Setting a running timer restarts it, and cancelling a timer that isn't running has no
    /// effect. The timer is extended if the nodes that it waits for are slow. `awaited_senders` returns whose messages
    /// a timer waits for, as [`Process::awaited`](paxos_process::Process::awaited) does.
    ///
    /// # Panics
    ///
    /// If the timer's range of durations is empty.
    pub fn apply(&mut self, operation: TimerOp<T>, awaited_senders: impl Fn(T) -> Option<Awaited>, now: Instant) {
        match operation {
            TimerOp::Set(timer) => {
                let range = self.extend_for_silence(awaited_senders(timer), (self.durations)(timer), now);
                self.deadlines.insert(timer, now + self.rng.random_range(range));
            }
            TimerOp::Cancel(timer) => {
                self.deadlines.remove(&timer);
            }
        }
    }

    /// Like [`apply`](Self::apply), but also extends the timer according to the rules in [`AdaptiveTimeouts`].
    pub(crate) fn apply_with_pacing(&mut self, operation: TimerOp<T>, process: &impl Process<Timer = T>, now: Instant) {
        let TimerOp::Set(timer) = operation else { return self.apply(operation, |_| None, now) };

        let configured_range = (self.durations)(timer);
        let mut range = self.extend_for_silence(process.awaited(timer), configured_range.clone(), now);
        // `wait` is what must happen before the timer fires. It is `None` for timers that must not fire late.
        if let Some((pacing, wait)) = self.pacing.as_mut().zip(process.wait(timer)) {
            let paced_range = pacing.timer_range(wait, &|nodes| process.is_quorum(nodes), configured_range, now);
            range = AdaptiveTimeouts::longer(range, paced_range);
        }

        self.deadlines.insert(timer, now + self.rng.random_range(range));
    }

    /// Stops the expired `timer`, which `process` is about to handle, and reports the timeout to `pacing` for its
    /// backoff.
    pub(crate) fn mark_fired(&mut self, timer: T, process: &impl Process<Timer = T>) {
        self.deadlines.remove(&timer);
        if let Some((pacing, wait)) = self.pacing.as_ref().zip(process.wait(timer)) {
            pacing.record_timeout(wait);
        }
    }

    /// Returns the configured range, extended if the `awaited` nodes have recently gone silent for a while.
    fn extend_for_silence(
        &mut self,
        awaited: Option<Awaited>,
        configured_range: RangeInclusive<Duration>,
        now: Instant,
    ) -> RangeInclusive<Duration> {
        let Some(awaited) = awaited else { return configured_range };
        let elapsed = now - *self.epoch.get_or_insert(now);
        self.message_gaps.start_timer(awaited, elapsed, configured_range)
    }

    /// Records that a message has arrived from another node. The gaps between such messages determine how much to
    /// extend the timers that wait for [`Awaited::Others`]. Has no effect unless such a timer is running.
    pub fn on_message(&mut self, awaited_senders: impl Fn(T) -> Option<Awaited>, now: Instant) {
        if let Some(timer) = self.deadlines.keys().find(|timer| awaited_senders(**timer) == Some(Awaited::Others)) {
            let elapsed = now - *self.epoch.get_or_insert(now);
            self.message_gaps.on_message(Awaited::Others, elapsed, &(self.durations)(*timer));
        }
    }

    /// Forgets the measured gaps between peers' messages, so that they no longer extend any timer.
    pub(crate) fn forget_silences(&mut self) {
        self.message_gaps = MessageGaps::default();
    }

    /// Shortens the timers that are waiting for `node`, so that they fire soon. Call this when that node's connection
    /// has closed, because it has then probably crashed. No deadline moves later.
    pub fn on_disconnect(&mut self, node: NodeId, awaited_senders: impl Fn(T) -> Option<Awaited>, now: Instant) {
        for (timer, deadline) in &mut self.deadlines {
            if awaited_senders(*timer) == Some(Awaited::Node(node)) {
                let shortened_duration =
                    self.rng.random_range(MessageGaps::after_disconnect(&(self.durations)(*timer)));
                *deadline = (now + shortened_duration).min(*deadline);
            }
        }
    }

    /// Returns the time at which the next timer fires, or `None` if no timer is running.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.values().min().copied()
    }

    /// Returns the timers that have expired by `now`, earliest first.
    pub(crate) fn overdue_timers(&self, now: Instant) -> impl Iterator<Item = T> {
        let mut overdue: Vec<_> = self.deadlines.iter().filter(|(_, deadline)| **deadline <= now).collect();
        overdue.sort_by_key(|(_, deadline)| **deadline);
        overdue.into_iter().map(|(timer, _)| *timer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Creates a clock on which timer `a` takes 10 ms, `b` takes 20 ms, and any other takes 100 to 200 ms.
    fn test_clock(seed: u64) -> Clock<char> {
        let durations = |timer| match timer {
            'a' => 10 * MS..=10 * MS,
            'b' => 20 * MS..=20 * MS,
            _ => 100 * MS..=200 * MS,
        };
        Clock::new(seed, Box::new(durations))
    }

    fn overdue(clock: &Clock<char>, now: Instant) -> String {
        clock.overdue_timers(now).collect()
    }

    #[test]
    fn timers_expire_in_deadline_order() {
        let mut clock = test_clock(0);
        let start = Instant::now();
        clock.apply(TimerOp::Set('b'), |_| None, start);
        clock.apply(TimerOp::Set('a'), |_| None, start);

        assert_eq!(clock.next_deadline(), Some(start + 10 * MS));
        assert_eq!(overdue(&clock, start + 9 * MS), "");
        assert_eq!(overdue(&clock, start + 30 * MS), "ab");
    }

    #[test]
    fn setting_a_timer_again_restarts_it_and_cancelling_stops_it() {
        let mut clock = test_clock(0);
        let start = Instant::now();

        clock.apply(TimerOp::Set('a'), |_| None, start);
        clock.apply(TimerOp::Set('a'), |_| None, start + 5 * MS);
        assert_eq!(overdue(&clock, start + 14 * MS), "", "restarted");

        clock.apply(TimerOp::Cancel('a'), |_| None, start + 14 * MS);
        clock.apply(TimerOp::Cancel('b'), |_| None, start + 14 * MS);
        assert_eq!(overdue(&clock, start + 99 * MS), "");
        assert_eq!(clock.next_deadline(), None);
    }

    #[test]
    fn only_timers_that_await_a_node_react_to_its_silence_or_disconnection() {
        let mut clock = test_clock(0);
        let start = Instant::now();
        let awaited_senders = |timer| (timer == 'a').then_some(Awaited::Node(NodeId(1)));
        for (timer, elapsed_ms) in [('a', 0), ('b', 0), ('a', 9), ('b', 9)] {
            clock.apply(TimerOp::Set(timer), awaited_senders, start + elapsed_ms * MS);
        }

        // Timer `a` was restarted after 9 ms of silence from n1, so it now runs for three times as long as that gap
        // (27 ms). Losing the connection to n2 changes nothing.
        clock.on_disconnect(NodeId(2), awaited_senders, start + 10 * MS);
        assert_eq!(clock.deadlines, [('a', start + 36 * MS), ('b', start + 29 * MS)].into());

        // Losing the connection to n1 makes timer `a` expire immediately.
        clock.on_disconnect(NodeId(1), awaited_senders, start + 10 * MS);
        assert_eq!(clock.deadlines, [('a', start + 10 * MS), ('b', start + 29 * MS)].into());
    }

    #[test]
    fn a_timer_that_awaits_replies_adapts_to_the_gaps_between_them() {
        let mut clock = test_clock(0);
        let start = Instant::now();
        let awaited_senders = |_| Some(Awaited::Others);

        clock.apply(TimerOp::Set('a'), awaited_senders, start);
        for elapsed_ms in [1, 9] {
            clock.on_message(awaited_senders, start + elapsed_ms * MS);
        }
        clock.apply(TimerOp::Set('a'), awaited_senders, start + 10 * MS);

        // The timer runs for 24 ms, which is three times the gap between the replies.
        assert_eq!(clock.next_deadline(), Some(start + 34 * MS));
    }

    #[test]
    fn random_durations_stay_in_range_and_depend_on_the_seed() {
        let start = Instant::now();
        let sample_durations = |seed| {
            let mut clock = test_clock(seed);
            let sample = |_| {
                clock.apply(TimerOp::Set('c'), |_| None, start);
                clock.next_deadline().unwrap() - start
            };
            (0..50).map(sample).collect::<Vec<_>>()
        };

        assert!(sample_durations(1).iter().all(|duration| (100 * MS..=200 * MS).contains(duration)));
        assert_eq!(sample_durations(1), sample_durations(1));
        assert_ne!(sample_durations(1), sample_durations(2));
    }
}
