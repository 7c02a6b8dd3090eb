//! The timers of a process: how long each one runs, and which ones are set.
//!
//! A process refers to its timers only by name. The clock gives each timer a random duration from a range, so that
//! competing nodes do not time out at the same moment. The caller passes the current time, so this module never reads
//! the system clock.

use std::{
    collections::BTreeMap,
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use chacha20::{ChaCha8Rng, rand_core::SeedableRng};
use paxos_process::{Awaited, NodeId, Pace, Process, Silence, TimerOp, Value};
use rand::RngExt;

use crate::pacing::Pacing;

/// The length of each timer, as a range for a random choice. This is a function and not a map, so that no timer can be
/// missing.
pub type Durations<T> = Box<dyn Fn(T) -> RangeInclusive<Duration> + Send>;

/// The timers of one process: the range of each length, and the deadlines of the running timers.
pub struct Clock<T> {
    durations: Durations<T>,
    rng: ChaCha8Rng,
    deadlines: BTreeMap<T, Instant>,
    silence: Silence,
    /// The origin of the times in `silence`.
    origin: Option<Instant>,
    pacing: Option<Pacing>,
}

impl<T: Value + Copy> Clock<T> {
    /// Creates a clock without running timers. The same `seed` and the same calls always give the same durations.
    #[must_use]
    pub fn new(seed: u64, durations: Durations<T>) -> Self {
        let rng = ChaCha8Rng::seed_from_u64(seed);
        Self { durations, rng, deadlines: BTreeMap::new(), silence: Silence::default(), origin: None, pacing: None }
    }

    /// Makes the timers follow the measured delays of a node.
    pub(crate) fn paced(self, pacing: Pacing) -> Self {
        Self { pacing: Some(pacing), ..self }
    }

    /// Sets or cancels a timer. If a timer is already set, setting it again restarts it. Cancelling a timer that is not
    /// set has no effect.
    ///
    /// # Panics
    ///
    /// If the range of the timer is empty.
    pub fn apply(&mut self, operation: TimerOp<T>, now: Instant) {
        self.apply_awaiting(operation, |_| None, now);
    }

    /// The same as [`apply`](Self::apply), but a timer is longer if the nodes that it waits for are slow. `awaited` is
    /// [`Process::awaited`](paxos_process::Process::awaited).
    pub fn apply_awaiting(&mut self, operation: TimerOp<T>, awaited: impl Fn(T) -> Option<Awaited>, now: Instant) {
        match operation {
            TimerOp::Set(timer) => {
                let length = self.after_silence(awaited(timer), (self.durations)(timer), now);
                self.deadlines.insert(timer, now + self.rng.random_range(length));
            }
            TimerOp::Cancel(timer) => {
                self.deadlines.remove(&timer);
            }
        }
    }

    /// The same as [`apply_awaiting`](Self::apply_awaiting), but also with the rules of [`Pace`].
    pub(crate) fn apply_for(&mut self, operation: TimerOp<T>, process: &impl Process<Timer = T>, now: Instant) {
        let TimerOp::Set(timer) = operation else { return self.apply(operation, now) };
        let usual = (self.durations)(timer);
        let mut length = self.after_silence(process.awaited(timer), usual.clone(), now);
        if let Some((pacing, wait)) = self.pacing.as_mut().zip(process.wait(timer)) {
            length = Pace::longer(length, pacing.length(wait, &|nodes| process.is_quorum(nodes), usual, now));
        }
        self.deadlines.insert(timer, now + self.rng.random_range(length));
    }

    /// `process` will now handle this timer, so it is no longer set.
    pub(crate) fn fire(&mut self, timer: T, process: &impl Process<Timer = T>) {
        self.deadlines.remove(&timer);
        if let Some((pacing, wait)) = self.pacing.as_ref().zip(process.wait(timer)) {
            pacing.fired(wait);
        }
    }

    fn after_silence(
        &mut self,
        awaited: Option<Awaited>,
        usual: RangeInclusive<Duration>,
        now: Instant,
    ) -> RangeInclusive<Duration> {
        let Some(awaited) = awaited else { return usual };
        self.silence.length(awaited, now - *self.origin.get_or_insert(now), usual)
    }

    /// A message of another node has arrived.
    pub fn hear(&mut self, awaited: impl Fn(T) -> Option<Awaited>, now: Instant) {
        if let Some(timer) = self.deadlines.keys().find(|timer| awaited(**timer) == Some(Awaited::Others)) {
            self.silence.hear(Awaited::Others, now - *self.origin.get_or_insert(now), &(self.durations)(*timer));
        }
    }

    /// The connection of `node` was closed, so the timers that wait for it fire soon.
    pub fn hurry(&mut self, node: NodeId, awaited: impl Fn(T) -> Option<Awaited>, now: Instant) {
        for (timer, deadline) in
            self.deadlines.iter_mut().filter(|(timer, _)| awaited(**timer) == Some(Awaited::Node(node)))
        {
            let length = self.rng.random_range(Silence::hurried(&(self.durations)(*timer)));
            *deadline = (now + length).min(*deadline);
        }
    }

    /// The time at which the next timer fires, if one is set.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.values().min().copied()
    }

    /// The timers whose deadlines have passed at `now`, the earliest first.
    pub(crate) fn overdue(&self, now: Instant) -> impl Iterator<Item = T> {
        let mut overdue: Vec<_> = self.deadlines.iter().filter(|(_, deadline)| **deadline <= now).collect();
        overdue.sort_by_key(|(_, deadline)| **deadline);
        overdue.into_iter().map(|(timer, _)| *timer)
    }

    /// Returns the timer with the earliest deadline, if it has passed at `now`. The timer is then no longer set.
    pub fn pop_due(&mut self, now: Instant) -> Option<T> {
        let (&timer, &deadline) = self.deadlines.iter().min_by_key(|(_, deadline)| **deadline)?;
        (deadline <= now).then(|| {
            self.deadlines.remove(&timer);
            timer
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn clock(seed: u64) -> Clock<char> {
        let durations = |timer| match timer {
            'a' => 10 * MS..=10 * MS,
            'b' => 20 * MS..=20 * MS,
            _ => 100 * MS..=200 * MS,
        };
        Clock::new(seed, Box::new(durations))
    }

    #[test]
    fn timers_fire_in_order_and_once() {
        let (mut clock, start) = (clock(0), Instant::now());
        clock.apply(TimerOp::Set('b'), start);
        clock.apply(TimerOp::Set('a'), start);
        assert_eq!(clock.next_deadline(), Some(start + 10 * MS));
        assert_eq!(clock.pop_due(start + 9 * MS), None);
        assert_eq!(clock.pop_due(start + 30 * MS), Some('a'));
        assert_eq!(clock.pop_due(start + 30 * MS), Some('b'));
        assert_eq!((clock.pop_due(start + 30 * MS), clock.next_deadline()), (None, None));
    }

    #[test]
    fn setting_a_timer_again_restarts_it_and_cancelling_stops_it() {
        let (mut clock, start) = (clock(0), Instant::now());
        clock.apply(TimerOp::Set('a'), start);
        clock.apply(TimerOp::Set('a'), start + 5 * MS);
        assert_eq!(clock.pop_due(start + 14 * MS), None, "restarted");
        clock.apply(TimerOp::Cancel('a'), start + 14 * MS);
        clock.apply(TimerOp::Cancel('b'), start + 14 * MS);
        assert_eq!((clock.pop_due(start + 99 * MS), clock.next_deadline()), (None, None));
    }

    #[test]
    fn only_timers_that_wait_for_a_node_follow_its_silence_and_its_connection() {
        let (mut clock, start, awaited) =
            (clock(0), Instant::now(), |timer| (timer == 'a').then_some(Awaited::Node(NodeId(1))));
        for (timer, at) in [('a', 0), ('b', 0), ('a', 9), ('b', 9)] {
            clock.apply_awaiting(TimerOp::Set(timer), awaited, start + at * MS);
        }
        clock.hurry(NodeId(2), awaited, start + 10 * MS);
        assert_eq!(clock.deadlines, [('a', start + 36 * MS), ('b', start + 29 * MS)].into());
        clock.hurry(NodeId(1), awaited, start + 10 * MS);
        assert_eq!(clock.deadlines, [('a', start + 10 * MS), ('b', start + 29 * MS)].into());
    }

    #[test]
    fn a_timer_that_waits_for_answers_follows_their_delays() {
        let (mut clock, start, awaited) = (clock(0), Instant::now(), |_| Some(Awaited::Others));
        clock.apply_awaiting(TimerOp::Set('a'), awaited, start);
        [1, 9].into_iter().for_each(|at| clock.hear(awaited, start + at * MS));
        clock.apply_awaiting(TimerOp::Set('a'), awaited, start + 10 * MS);
        assert_eq!(clock.next_deadline(), Some(start + 34 * MS));
    }

    #[test]
    fn random_lengths_stay_in_their_range_and_depend_on_the_seed() {
        let start = Instant::now();
        let lengths = |seed| {
            let mut clock = clock(seed);
            let draw = |_| {
                clock.apply(TimerOp::Set('c'), start);
                clock.next_deadline().unwrap() - start
            };
            (0..50).map(draw).collect::<Vec<_>>()
        };
        assert!(lengths(1).iter().all(|length| (100 * MS..=200 * MS).contains(length)));
        assert_eq!(lengths(1), lengths(1));
        assert_ne!(lengths(1), lengths(2));
    }
}
