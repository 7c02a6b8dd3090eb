//! The list of the last moments. A moment that repeats is counted, so that it does not push the others out of view.

use std::collections::VecDeque;

use super::Observation;
use crate::{Moment, words::IGNORES};

#[derive(Clone, Default)]
pub(super) struct Moments {
    pub(super) last: VecDeque<Moment>,
    /// The number of moments since the last fault or the end of the last outage. Only these take a repetition.
    recent: usize,
}

impl Moments {
    pub(super) fn add(&mut self, seen: &Observation<'_>, kind: &'static str, text: String) {
        if let Some(same) = self.repeated(kind, &text) {
            same.times += 1;
            push(&mut same.again, seen.at);
            return;
        }
        self.recent += 1;
        push(&mut self.last, Moment { at: seen.at, step: seen.step, kind, text, times: 1, again: VecDeque::new() });
    }

    /// Adds a moment that changes the situation. What repeats after it is news again.
    pub(super) fn add_turn(&mut self, seen: &Observation<'_>, kind: &'static str, text: String) {
        self.recent = 0;
        self.add(seen, kind, text);
    }

    /// The recent moment with this text. Timers and ballots also repeat with other nodes and numbers. Two such moments
    /// get their own lines, and further ones count for the second.
    fn repeated(&mut self, kind: &str, text: &str) -> Option<&mut Moment> {
        let first = self.last.len().saturating_sub(self.recent);
        let recent = || self.last.iter().enumerate().skip(first);
        let words = |text: &str| text.replace(char::is_numeric, "");
        let may_differ = ["timeout", "needless"].contains(&kind) || text.contains(IGNORES);
        let similar = || recent().filter(|(_, moment)| may_differ && words(&moment.text) == words(text)).nth(1);
        let (place, _) = recent().find(|(_, moment)| moment.text == text).or_else(similar)?;
        self.last.get_mut(place)
    }

    /// Corrects the text of the newest moment that has the text `old`.
    pub(super) fn reword(&mut self, old: &str, new: &str) {
        if let Some(moment) = self.last.iter_mut().rfind(|moment| moment.text == old) {
            new.clone_into(&mut moment.text);
        }
    }
}

/// Keeps only the last items. With all of them, a long run would get slow.
pub(super) fn push<T>(last: &mut VecDeque<T>, new: T) {
    last.push_back(new);
    if KEPT < last.len() {
        last.pop_front();
    }
}

/// The number of moments, of their repetitions and of outages that the page gets.
const KEPT: usize = 60;
