//! Counts, for each value of a key, the remaining calls that need it and those that can produce it. The linearizability
//! search uses these counts for pruning. A call *remains* until the search has *linearized* it, that is, placed it in
//! the order being built. Values are identified by their IDs in the [`ValueTable`].
//!
//! A call *observes* a value if its response proves that the key held exactly that value just before the call. If a
//! remaining call observes a value that isn't the current one, and no remaining call can produce it, the search has
//! reached a dead end. Conversely, if no remaining call needs the current value, a write may overwrite it at any time.

use crate::transition::{Effect, Precondition, Transition, ValueTable};

/// The numbers of remaining calls that need or can produce each value.
pub(crate) struct CallCounts {
    /// Indexed by value ID. Values that the search creates later by appending have no entry.
    by_value: Vec<ValueUsage>,
    /// The number of appends that don't report the previous value.
    appends: usize,
    /// The number of calls with an unknown outcome, other than appends.
    unknown_non_appends: usize,
}

/// The calls that involve one value. The counts cover only the remaining calls.
#[derive(Clone, Default)]
struct ValueUsage {
    /// Calls that returned and observed this value.
    observers: usize,
    /// Compare-and-swaps with an unknown outcome that expect this value.
    unknown_swaps: usize,
    /// Calls that returned and whose precondition excludes this value, and possibly one other.
    excluders: usize,
    /// Calls that write this value.
    writers: CountsByOutcome,
    /// Calls that append this value as a suffix.
    appenders: CountsByOutcome,
    /// The appended suffixes that this value ends with. Computed only for values that some call observed.
    suffixes: Box<[usize]>,
    /// The indices of all calls that returned and write this value, including those already linearized.
    written_by: Vec<usize>,
    /// The indices of all calls that returned and append this value as a suffix, including those already linearized.
    appended_by: Vec<usize>,
}

/// A number of calls, split into those that returned and those with an unknown outcome.
#[derive(Clone, Copy, Default)]
struct CountsByOutcome {
    returned: usize,
    unknown: usize,
}

impl CallCounts {
    /// Creates the counts with all calls remaining, both those that returned and those whose outcome is unknown.
    pub(crate) fn new(returned_calls: &[Transition], unknown_calls: &[Transition], values: &ValueTable) -> Self {
        let by_value = vec![ValueUsage::default(); values.len()];
        let mut counts = Self { by_value, appends: 0, unknown_non_appends: 0 };
        for transition in returned_calls {
            counts.update_counts(*transition, /* has_returned */ true, |count| *count += 1);
        }
        for transition in unknown_calls {
            counts.update_counts(*transition, /* has_returned */ false, |count| *count += 1);
        }

        // Index the calls that returned by the value that they write or append.
        for (call, Transition { effect, .. }) in returned_calls.iter().enumerate() {
            match effect {
                Effect::Keep => {}
                Effect::Set(value) | Effect::Swap { new_value: value, .. } => {
                    counts.by_value[*value].written_by.push(call);
                }
                Effect::Append(suffix) => counts.by_value[*suffix].appended_by.push(call),
            }
        }

        // Find the appended suffixes that each observed value ends with, using one lookup per distinct suffix length.
        // The ranges start at 1 to skip the ID of an absent value.
        let all_suffixes = (1..values.len()).filter(|value| counts.by_value[*value].appenders.total() > 0);
        let mut suffix_lengths: Vec<usize> =
            all_suffixes.filter_map(|suffix| Some(values.text(suffix)?.len())).collect();
        suffix_lengths.sort_unstable();
        suffix_lengths.dedup();

        for value in 1..values.len() {
            if counts.by_value[value].observers == 0 {
                continue;
            }

            let text = values.text(value).unwrap_or_default();
            // Appending an empty suffix matters only for an absent key, which it sets to the empty string.
            let lengths = suffix_lengths.iter().filter(|length| **length > 0 || text.is_empty());
            let tails = lengths.filter_map(|length| {
                let tail_start = text.len().checked_sub(*length)?;
                values.lookup(text.get(tail_start..)?)
            });
            let suffixes: Vec<usize> = tails.filter(|tail| counts.by_value[*tail].appenders.total() > 0).collect();
            counts.by_value[value].suffixes = suffixes.into();
        }
        counts
    }

    /// Removes a call from the counts when the search linearizes it.
    pub(crate) fn remove(&mut self, transition: Transition, has_returned: bool) {
        self.update_counts(transition, has_returned, |count| *count -= 1);
    }

    /// Adds a call back to the counts when the search undoes it.
    pub(crate) fn restore(&mut self, transition: Transition, has_returned: bool) {
        self.update_counts(transition, has_returned, |count| *count += 1);
    }

    /// Applies `update` to every count that includes this call.
    fn update_counts(
        &mut self,
        Transition { precondition, effect }: Transition,
        has_returned: bool,
        update: impl Fn(&mut usize),
    ) {
        match precondition {
            Precondition::Any => {}
            Precondition::Only(value) => update(&mut self.by_value[value].observers),
            Precondition::AnyExcept([first, second]) => {
                update(&mut self.by_value[first].excluders);
                if first != second {
                    update(&mut self.by_value[second].excluders);
                }
            }
        }

        match effect {
            Effect::Keep => {}
            Effect::Set(value) => update(self.by_value[value].writers.count_mut(has_returned)),
            Effect::Swap { expected, new_value: value } => {
                update(&mut self.by_value[expected].unknown_swaps);
                update(self.by_value[value].writers.count_mut(has_returned));
            }
            Effect::Append(suffix) => {
                update(&mut self.appends);
                update(self.by_value[suffix].appenders.count_mut(has_returned));
            }
        }

        if !has_returned && !matches!(effect, Effect::Append(_)) {
            update(&mut self.unknown_non_appends);
        }
    }

    /// Whether a remaining call observes a value that differs from the current one and that no remaining call can
    /// produce.
    pub(crate) fn has_unreachable_observation(&self, current_value: usize) -> bool {
        (0..self.by_value.len()).any(|value| value != current_value && self.is_irreplaceable(value))
    }

    /// Whether remaining calls observe `value` but none can produce it. If it is the current value, it must not change
    /// until those calls are linearized. Otherwise they can never be linearized.
    pub(crate) fn is_irreplaceable(&self, value: usize) -> bool {
        self.observer_count(value) > 0 && !self.can_be_produced(value, CountsByOutcome::total)
    }

    /// Whether a remaining call with an unknown outcome can produce `value`.
    pub(crate) fn can_be_produced_by_unknown(&self, value: usize) -> bool {
        self.can_be_produced(value, |counts| counts.unknown)
    }

    /// Whether a remaining call may produce `value`, by writing it or by appending one of its suffixes. `count_calls`
    /// selects which outcomes to consider.
    fn can_be_produced(&self, value: usize, count_calls: impl Fn(&CountsByOutcome) -> usize) -> bool {
        let Some(usage) = self.by_value.get(value) else { return true };
        count_calls(&usage.writers) > 0
            || usage.suffixes.iter().any(|suffix| count_calls(&self.by_value[*suffix].appenders) > 0)
    }

    /// All calls that returned and can produce `value`, as several lists that are each sorted by start time. Some call
    /// must have observed `value`, because suffixes aren't computed for other values.
    pub(crate) fn producers(&self, value: usize) -> impl Iterator<Item = &[usize]> {
        let usage = &self.by_value[value];
        let appenders = usage.suffixes.iter().map(|suffix| &*self.by_value[*suffix].appended_by);
        [&*usage.written_by].into_iter().chain(appenders)
    }

    /// The number of remaining calls that observe `value`.
    pub(crate) fn observer_count(&self, value: usize) -> usize {
        self.by_value.get(value).map_or(0, |usage| usage.observers)
    }

    /// Whether a remaining call depends on `value`. An append depends on every value.
    pub(crate) fn is_needed(&self, value: usize) -> bool {
        self.appends > 0 || self.by_value.get(value).is_some_and(|usage| usage.observers + usage.unknown_swaps > 0)
    }

    /// Like [`is_needed`](Self::is_needed), but ignores the calls that observe `value`.
    pub(crate) fn is_needed_by_non_observer(&self, value: usize) -> bool {
        self.appends > 0 || self.by_value.get(value).is_some_and(|usage| usage.unknown_swaps > 0)
    }

    /// Whether a remaining call's precondition lists `value` as an exception.
    pub(crate) fn is_excluded(&self, value: usize) -> bool {
        self.by_value.get(value).is_some_and(|usage| usage.excluders > 0)
    }

    /// Whether every remaining call with an unknown outcome is an append.
    pub(crate) const fn all_unknown_calls_are_appends(&self) -> bool {
        self.unknown_non_appends == 0
    }

    /// Whether a remaining call could detect that a call with an unknown outcome changed `old_value` to `new_value`. If
    /// all later calls overwrite or ignore `new_value`, they work equally well with `old_value`, so there is no point
    /// in trying the call.
    pub(crate) fn is_detectable(&self, effect: Effect, old_value: usize, new_value: usize) -> bool {
        // If the call is an append, it is still included in `self.appends`.
        let has_other_appends = self.appends > usize::from(matches!(effect, Effect::Append(_)));
        let is_result_needed = has_other_appends
            || self.by_value.get(new_value).is_some_and(|usage| usage.observers + usage.unknown_swaps > 0);
        old_value != new_value && (is_result_needed || self.is_excluded(old_value))
    }
}

impl CountsByOutcome {
    const fn total(&self) -> usize {
        self.returned + self.unknown
    }

    const fn count_mut(&mut self, has_returned: bool) -> &mut usize {
        if has_returned { &mut self.returned } else { &mut self.unknown }
    }
}
