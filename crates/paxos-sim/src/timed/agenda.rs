//! A list of planned events. The earliest event is first. Events with the same time keep the order in which they were
//! added.

use std::{cmp::Ordering, collections::BinaryHeap, time::Duration};

/// Nanoseconds since the run began.
pub(super) type Time = u64;

pub(super) fn nanoseconds(duration: Duration) -> Time {
    u64::try_from(duration.as_nanos()).unwrap_or(Time::MAX)
}

/// A list of planned events, each with its time in nanoseconds.
#[derive(Debug)]
pub struct Agenda<T> {
    events: BinaryHeap<Planned<T>>,
    /// The number of events that were added so far.
    entered: u64,
}

impl<T> Agenda<T> {
    /// Creates an empty list.
    #[must_use]
    pub const fn new() -> Self {
        Self { events: BinaryHeap::new(), entered: 0 }
    }

    /// Adds an event. Events with the same time happen in the order in which they were added.
    pub fn enter(&mut self, at: Time, due: T) {
        self.entered += 1;
        self.events.push(Planned((at, self.entered), due));
    }

    /// The time of the next event, if there is one.
    #[must_use]
    pub fn next_at(&self) -> Option<Time> {
        self.events.peek().map(|Planned((at, _), _)| *at)
    }

    /// Removes and returns the next event, unless it is later than `end`.
    pub fn next_before(&mut self, end: u64) -> Option<(u64, T)> {
        self.next_at().filter(|at| *at <= end)?;
        self.events.pop().map(|Planned((at, _), due)| (at, due))
    }
}

impl<T> Default for Agenda<T> {
    fn default() -> Self {
        Self::new()
    }
}

/// An event with its time and its number. An earlier one is greater, because a heap returns its greatest item first.
#[derive(Debug)]
struct Planned<T>((Time, u64), T);

impl<T> Ord for Planned<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        other.0.cmp(&self.0)
    }
}

impl<T> PartialOrd for Planned<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> PartialEq for Planned<T> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<T> Eq for Planned<T> {}
