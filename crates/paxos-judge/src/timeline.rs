//! The start and end events of the calls that returned, in chronological order.
//!
//! The linearizability search removes a call's events when it *linearizes* the call (places it in the order being
//! built), and restores them in reverse order when it backtracks. The calls that haven't been removed are the
//! *remaining* ones.

use crate::{
    Call,
    transition::{Effect, Precondition, Transition},
};

/// The events of all calls that returned, and which of them remain. Calls are indexed in order of their start times.
pub(crate) struct Timeline {
    /// All events, followed by [`Event::EndOfTimeline`].
    events: Vec<Event>,
    /// The positions in `events` of the remaining calls' events and of the end marker.
    remaining: IndexList,
    /// The positions of each call's start and end in `events`.
    event_positions: Vec<EventPositions>,
    /// The remaining calls whose responses prove that the key held one particular value, ordered by end time.
    observers: IndexList,
    /// The remaining calls that overwrite the value, ordered by start time.
    writers: IndexList,
}

/// Where a call's two events are in the timeline.
#[derive(Clone, Copy, Default)]
struct EventPositions {
    start: usize,
    end: usize,
}

/// The start or end of the call with the given index, or the end of the timeline.
#[derive(Clone, Copy)]
pub(crate) enum Event {
    Started(usize),
    Returned(usize),
    /// Marks the end of the timeline and is never removed.
    EndOfTimeline,
}

impl Timeline {
    /// Builds the timeline for `calls`, which must all have returned and be sorted by start time. `transitions` holds
    /// each call's precondition and effect.
    pub(crate) fn new(calls: &[&Call], transitions: &[Transition]) -> Self {
        // Sort the endpoints as `(time, is_end, call)`. Intervals are closed, so if one call starts at the instant when
        // another ends, the start sorts first.
        let endpoints = calls.iter().enumerate().filter_map(|(call, Call { invoke, .. })| {
            let return_time = calls[call].return_time()?;
            Some([(*invoke, false, call), (return_time, true, call)])
        });
        let mut endpoints: Vec<(u64, bool, usize)> = endpoints.flatten().collect();
        endpoints.sort_unstable();

        let mut events = Vec::new();
        let mut event_positions = vec![EventPositions::default(); calls.len()];
        for (position, (_, is_end, call)) in endpoints.into_iter().enumerate() {
            if is_end {
                events.push(Event::Returned(call));
                event_positions[call].end = position;
            } else {
                events.push(Event::Started(call));
                event_positions[call].start = position;
            }
        }
        events.push(Event::EndOfTimeline);
        let remaining = IndexList::new(events.len(), 0..events.len());

        let calls_by_end = events.iter().filter_map(|event| match *event {
            Event::Returned(call) => Some(call),
            Event::Started(_) | Event::EndOfTimeline => None,
        });
        let is_observer = |call: &usize| matches!(transitions[*call].precondition, Precondition::Only(_));
        let observers = IndexList::new(calls.len(), calls_by_end.filter(is_observer));

        let is_writer = |call: &usize| matches!(transitions[*call].effect, Effect::Set(_) | Effect::Swap { .. });
        let writers = IndexList::new(calls.len(), (0..calls.len()).filter(is_writer));

        Self { events, remaining, event_positions, observers, writers }
    }

    pub(crate) fn event(&self, position: usize) -> Event {
        self.events[position]
    }

    /// The position of the first remaining event.
    pub(crate) fn first(&self) -> usize {
        self.remaining.first().expect("the end is never taken out")
    }

    /// The position of the next remaining event. `position` must not be that of the end marker.
    pub(crate) fn next(&self, position: usize) -> usize {
        self.remaining.next(position).expect("the end is never taken out")
    }

    /// The remaining events with their positions, excluding the end marker.
    pub(crate) fn remaining_events(&self) -> impl Iterator<Item = (usize, Event)> {
        std::iter::successors(Some(self.first()), |position| self.remaining.next(*position))
            .map(|position| (position, self.event(position)))
            .take_while(|(_, event)| !matches!(event, Event::EndOfTimeline))
    }

    /// The calls that real-time order allows to be linearized next: those that start before any remaining call returns.
    pub(crate) fn eligible_calls(&self) -> impl Iterator<Item = usize> {
        self.remaining_events().map_while(|(_, event)| started_call(event))
    }

    /// The remaining call that returns first.
    pub(crate) fn first_to_return(&self) -> Option<usize> {
        self.remaining_events().find_map(|(_, event)| if let Event::Returned(call) = event { Some(call) } else { None })
    }

    /// The remaining calls that start before `call` returns.
    pub(crate) fn calls_starting_before_end_of(&self, call: usize) -> impl Iterator<Item = usize> {
        let end = self.event_positions[call].end;
        self.remaining_events()
            .take_while(move |(position, _)| *position != end)
            .filter_map(|(_, event)| started_call(event))
    }

    /// The first to return among the remaining calls that observe one particular value.
    pub(crate) fn first_observer(&self) -> Option<usize> {
        self.observers.first()
    }

    /// Whether a remaining call that overwrites the value starts before `call` returns.
    pub(crate) fn is_overwritten_before_end_of(&self, call: usize) -> bool {
        self.writers.first().is_some_and(|writer| self.starts_before_end_of(writer, call))
    }

    /// Selects those of `calls` that start before `call` returns, skipping most of the ones already linearized. `calls`
    /// must be sorted by start time. They are yielded in reverse, because the latest call is the most likely to remain.
    pub(crate) fn filter_starting_before_end_of<'a>(
        &self,
        calls: &'a [usize],
        call: usize,
    ) -> impl Iterator<Item = &'a usize> {
        let first_remaining = started_call(self.event(self.first())).unwrap_or(usize::MAX);
        let started_count = calls.partition_point(|other| self.starts_before_end_of(*other, call));
        calls[..started_count].iter().rev().take_while(move |other| **other >= first_remaining)
    }

    fn starts_before_end_of(&self, other: usize, call: usize) -> bool {
        self.event_positions[other].start < self.event_positions[call].end
    }

    /// Removes a call that the search has linearized.
    pub(crate) fn remove(&mut self, call: usize) {
        let EventPositions { start, end } = self.event_positions[call];
        self.remaining.remove(start);
        self.remaining.remove(end);
        self.observers.remove(call);
        self.writers.remove(call);
    }

    /// Undoes the most recent [`remove`](Self::remove) that hasn't been undone yet.
    pub(crate) fn restore(&mut self, call: usize) {
        let EventPositions { start, end } = self.event_positions[call];
        self.remaining.restore(end);
        self.remaining.restore(start);
        self.observers.restore(call);
        self.writers.restore(call);
    }
}

/// A doubly linked list of indices. After each step, the search needs the first remaining event or call, and this list
/// provides it without a scan. A removed entry keeps its own links, so removals can be undone in reverse order.
struct IndexList {
    /// The previous and next entry of each entry. Index `i` is stored in entry `i + 1`, after the sentinel. An index
    /// that was never in the list links to itself, so removing it changes nothing.
    links: Vec<Links>,
}

/// The neighbours of one entry in an [`IndexList`].
#[derive(Clone, Copy)]
struct Links {
    previous: usize,
    next: usize,
}

impl IndexList {
    /// Creates a list that contains `indices` in the given order. All of them must be below `limit`.
    fn new(limit: usize, indices: impl Iterator<Item = usize>) -> Self {
        let mut links: Vec<Links> = (0..=limit).map(|entry| Links { previous: entry, next: entry }).collect();

        let mut last = SENTINEL;
        for entry in indices.map(|index| index + 1) {
            links[last].next = entry;
            links[entry] = Links { previous: last, next: SENTINEL };
            last = entry;
        }
        links[SENTINEL].previous = last;

        Self { links }
    }

    fn first(&self) -> Option<usize> {
        // Subtracting 1 converts an entry to its index, and the sentinel to `None`.
        self.links[SENTINEL].next.checked_sub(1)
    }

    fn next(&self, index: usize) -> Option<usize> {
        self.links[index + 1].next.checked_sub(1)
    }

    fn remove(&mut self, index: usize) {
        let Links { previous, next } = self.links[index + 1];
        self.links[previous].next = next;
        self.links[next].previous = previous;
    }

    fn restore(&mut self, index: usize) {
        let Links { previous, next } = self.links[index + 1];
        self.links[previous].next = index + 1;
        self.links[next].previous = index + 1;
    }
}

/// Returns the call that `event` starts, or `None` if it isn't a start event.
const fn started_call(event: Event) -> Option<usize> {
    match event {
        Event::Started(call) => Some(call),
        Event::Returned(_) | Event::EndOfTimeline => None,
    }
}

/// The entry that precedes the first entry of an [`IndexList`] and follows its last.
const SENTINEL: usize = 0;
