//! Keeps the timeline's latest entries, called *moments*. A moment that recurs is counted instead of being listed
//! again, so that it doesn't push the others out of view.

use std::collections::VecDeque;

use super::Observation;
use crate::{Moment, phrases::IGNORES_TEXT};

/// The latest moments of a run.
#[derive(Clone, Default)]
pub(super) struct Moments {
    /// The moments, oldest first.
    pub(super) entries: VecDeque<Moment>,
    /// The number of moments since the last fault or the end of the last outage. A recurrence is merged only into one
    /// of these.
    recent_count: usize,
}

impl Moments {
    /// Adds a moment, or counts it as a recurrence of a recent one.
    pub(super) fn add(&mut self, observation: &Observation<'_>, kind: &'static str, text: String) {
        if let Some(existing) = self.find_recurrence(kind, &text) {
            existing.times += 1;
            push_bounded(&mut existing.again, observation.time);
            return;
        }

        let moment =
            Moment { at: observation.time, step: observation.position, kind, text, times: 1, again: VecDeque::new() };
        push_bounded(&mut self.entries, moment);
        self.recent_count += 1;
    }

    /// Adds a moment that changes the situation, such as a fault. Earlier moments that recur after it get new entries.
    pub(super) fn add_turning_point(&mut self, observation: &Observation<'_>, kind: &'static str, text: String) {
        self.recent_count = 0;
        self.add(observation, kind, text);
    }

    /// Finds the recent moment that a new one should be merged into, which is normally the one with the same text.
    ///
    /// Moments about timers and ballots also recur with different nodes and numbers. The first two of these get their
    /// own entries, and any further ones are merged into the second.
    fn find_recurrence(&mut self, kind: &str, text: &str) -> Option<&mut Moment> {
        let first_recent = self.entries.len().saturating_sub(self.recent_count);
        let recent_moments = || self.entries.iter().enumerate().skip(first_recent);
        if let Some((index, _)) = recent_moments().find(|(_, moment)| moment.text == text) {
            return self.entries.get_mut(index);
        }

        let numbers_may_differ = ["timeout", "needless"].contains(&kind) || text.contains(IGNORES_TEXT);
        if !numbers_may_differ {
            return None;
        }

        let without_digits = |text: &str| text.replace(char::is_numeric, "");
        let mut similar_moments =
            recent_moments().filter(|(_, moment)| without_digits(&moment.text) == without_digits(text));
        let (second_index, _) = similar_moments.nth(1)?;
        self.entries.get_mut(second_index)
    }

    /// Replaces the text of the newest moment that reads `old_text`.
    pub(super) fn reword(&mut self, old_text: &str, new_text: &str) {
        if let Some(moment) = self.entries.iter_mut().rfind(|moment| moment.text == old_text) {
            new_text.clone_into(&mut moment.text);
        }
    }
}

/// Appends `item` and drops the oldest one if the queue is full. Keeping everything would slow down a long run.
pub(super) fn push_bounded<T>(queue: &mut VecDeque<T>, item: T) {
    queue.push_back(item);
    if queue.len() > MAX_ENTRIES {
        queue.pop_front();
    }
}

/// The maximum number of moments, of recurrences per moment, and of outages that the page receives.
const MAX_ENTRIES: usize = 60;
