//! The simulator's [`EventQueue`]. Events are ordered by time, and events with the same time stay in insertion order.

use std::{cmp::Ordering, collections::BinaryHeap, time::Duration};

/// A duration in nanoseconds, or a point in virtual time measured from the start of the run.
pub(super) type Time = u64;

/// Converts `duration` to a [`Time`], saturating if it doesn't fit.
pub(super) fn nanoseconds(duration: Duration) -> Time {
    u64::try_from(duration.as_nanos()).unwrap_or(Time::MAX)
}

/// A priority queue of scheduled events, each with a time in nanoseconds.
#[derive(Debug)]
pub struct EventQueue<T> {
    events: BinaryHeap<Entry<T>>,
    /// The sequence number of the most recently added event.
    last_sequence: u64,
}

impl<T> EventQueue<T> {
    /// Creates an empty queue.
    #[must_use]
    pub const fn new() -> Self {
        Self { events: BinaryHeap::new(), last_sequence: 0 }
    }

    /// Schedules `event` for the time `at`. Events with the same time happen in the order in which they were added.
    pub fn enter(&mut self, at: Time, event: T) {
        self.last_sequence += 1;
        self.events.push(Entry { at, sequence: self.last_sequence, event });
    }

    /// The time of the next event, if there is one.
    #[must_use]
    pub fn next_at(&self) -> Option<Time> {
        self.events.peek().map(|entry| entry.at)
    }

    /// Removes and returns the next event and its time, unless that time is later than `end`.
    pub fn next_before(&mut self, end: u64) -> Option<(u64, T)> {
        if self.next_at()? > end {
            return None;
        }
        self.events.pop().map(|entry| (entry.at, entry.event))
    }
}

impl<T> Default for EventQueue<T> {
    fn default() -> Self {
        Self::new()
    }
}

/// A scheduled event. Entries are compared only by time and sequence number, and in reverse, because `BinaryHeap` pops
/// its greatest item first.
#[derive(Debug)]
struct Entry<T> {
    at: Time,
    /// Breaks ties between events with the same time.
    sequence: u64,
    event: T,
}

impl<T> Ord for Entry<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        (other.at, other.sequence).cmp(&(self.at, self.sequence))
    }
}

impl<T> PartialOrd for Entry<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> PartialEq for Entry<T> {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.sequence) == (other.at, other.sequence)
    }
}

impl<T> Eq for Entry<T> {}
