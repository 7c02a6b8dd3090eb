//! Searches for a valid order of one key's calls, using Wing and Gong's algorithm with Lowe's cache of visited states.
//!
//! The search *linearizes* one call at a time by appending it to the order. A call is *eligible* if it started before
//! any remaining call returned. The search picks an eligible call whose response matches the current value, and
//! backtracks if there is none (Wing and Gong, *Testing and Verifying Concurrent Objects*, 1993). The valid orders of
//! the remaining calls depend only on the current value and the set of linearized calls, so the search never explores
//! the same combination twice (Lowe, *Testing for Linearizability*, 2017).
//!
//! On its own, this algorithm tries every order of concurrent writes, which is too slow for more than a few clients. We
//! therefore prune the search using the values that the remaining calls *observe*, meaning the values that their
//! responses prove the key to have held. None of these rules changes a verdict:
//!
//! - An eligible read that matches the current value is linearized immediately, and no alternative is tried. Any valid
//!   order that places the read later stays valid when the read is moved here.
//! - If no remaining call needs the current value, an eligible write can be linearized immediately as long as only
//!   eligible reads observe its value ([`Search::find_free_write`]). Most writes are of this kind, so they cause no
//!   branching.
//! - If remaining calls observe the current value and no call can produce it again, the value must not change until
//!   they are linearized. Every call that has to precede them must preserve it ([`Search::is_dead_end`]).
//! - Among the remaining calls that observe a value, take the one that returns first, and let V be its value. Unless V
//!   is the current value, some call that may precede that call must produce V. If all the writes that may precede it
//!   are appends, the current value must be a prefix of V.
//! - A call with an unknown outcome is tried last, and only if a remaining call could detect its effect.
//!
//! If all writes to a key have distinct values and reads report their results, the search hardly ever branches. It is
//! slow if many concurrent calls append or write the same few values while few calls read.

use crate::{
    Call,
    call_counts::CallCounts,
    prefixes::Prefixes,
    timeline::{Event, Timeline},
    transition::{Effect, Precondition, Transition, ValueTable},
    visited::VisitedStates,
};

/// The outcome of [`search`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SearchResult {
    /// A valid order, given as positions in the input, and the key's final value. The order contains every call that
    /// returned, plus those calls with an unknown outcome that it needs.
    Order(Vec<usize>, Option<String>),
    /// There is no valid order.
    NoOrder,
    /// The search gave up because it reached its memory limit.
    MemoryLimitReached,
}

/// Searches for a valid order of `calls`, using at most about `max_bytes` of memory. The calls must all be on the same
/// key, and none may have failed.
pub(crate) fn search(calls: &[&Call], max_bytes: usize) -> SearchResult {
    let Some(max_bytes) = max_bytes.checked_sub(calls.len().saturating_mul(BYTES_PER_CALL)) else {
        return SearchResult::MemoryLimitReached;
    };

    let Some(mut search) = Search::new(calls) else { return SearchResult::NoOrder };
    if search.counts.has_unreachable_observation(search.current_value) {
        return SearchResult::NoOrder;
    }

    let mut next_candidate = search.take_forced_steps();
    while search.visited.memory_bytes() + search.values.memory_bytes() <= max_bytes {
        // Running out of candidates means that an earlier choice was wrong.
        let Some(candidate) = next_candidate.or_else(|| search.backtrack()) else { return SearchResult::NoOrder };

        next_candidate = match candidate {
            Candidate::Event(position) => match search.timeline.event(position) {
                Event::Started(call) if search.try_linearize(call, Some(candidate)) => search.take_forced_steps(),
                Event::Started(_) => Some(Candidate::Event(search.timeline.next(position))),
                // The search can't move past this return until the call is linearized. The only option left is that a
                // call with an unknown outcome comes first.
                Event::Returned(call) => Some(Candidate::Unknown { call: search.returned_count, blocking_call: call }),
                // Every call that returned is linearized. Calls with an unknown outcome are optional.
                Event::EndOfTimeline => return search.current_order(),
            },
            Candidate::Unknown { call, blocking_call } if search.may_precede(call, blocking_call) => {
                if search.try_linearize(call, Some(candidate)) {
                    search.take_forced_steps()
                } else {
                    Some(Candidate::Unknown { call: call + 1, blocking_call })
                }
            }
            // The calls are sorted by start time, so no later call with an unknown outcome can come next either.
            Candidate::Unknown { .. } => None,
        };
    }
    SearchResult::MemoryLimitReached
}

/// A cursor over the calls that the search can try to linearize next.
#[derive(Clone, Copy)]
enum Candidate {
    /// The event at this position in the timeline.
    Event(usize),
    /// A call with an unknown outcome. It can come next only if it started before `blocking_call` returned.
    Unknown { call: usize, blocking_call: usize },
}

/// The state of a search. Calls are identified by their index in `calls`.
struct Search<'a> {
    /// The calls that returned, followed by those with an unknown outcome. Each group is sorted by start time.
    calls: Vec<&'a Call>,
    /// The position of each call in the input.
    input_positions: Vec<usize>,
    transitions: Vec<Transition>,
    /// The number of calls that returned, which is also the index of the first call with an unknown outcome.
    returned_count: usize,
    /// The remaining calls that returned, in chronological order.
    timeline: Timeline,
    values: Prefixes,
    counts: CallCounts,
    /// The ID of the key's value after the calls in `steps`.
    current_value: usize,
    /// The linearized calls, in order.
    steps: Vec<Step>,
    /// One bit per call, set if the call is linearized. There are two bitsets: [`RETURNED_BITSET`] and
    /// [`UNKNOWN_BITSET`].
    linearized_bits: [Vec<u64>; 2],
    visited: VisitedStates,
}

/// A linearized call, with the information needed to undo it.
struct Step {
    call: usize,
    previous_value: usize,
    /// The candidate that led to this step, or `None` if the step was forced. After backtracking, the search resumes
    /// with the following candidate.
    choice: Option<Candidate>,
    /// The length of each bitset in `linearized_bits` after this step, in words and without trailing zero words.
    used_words: [usize; 2],
}

impl<'a> Search<'a> {
    /// Prepares a search. Returns `None` if a response contradicts itself.
    fn new(calls: &[&'a Call]) -> Option<Self> {
        let is_unknown = |position: &usize| calls[*position].return_time().is_none();
        let mut input_positions: Vec<usize> = (0..calls.len()).collect();
        input_positions.sort_by_key(|position| (is_unknown(position), calls[*position].invoke));
        let returned_count = input_positions.partition_point(|position| !is_unknown(position));
        let calls: Vec<&Call> = input_positions.iter().map(|position| calls[*position]).collect();

        let mut values = ValueTable::new();
        let transitions: Vec<Transition> =
            calls.iter().map(|call| Transition::from_call(call, &mut values)).collect::<Option<_>>()?;
        let counts = CallCounts::new(&transitions[..returned_count], &transitions[returned_count..], &values);
        let timeline = Timeline::new(&calls[..returned_count], &transitions[..returned_count]);
        let linearized_bits =
            [returned_count, calls.len() - returned_count].map(|count| vec![0; count.div_ceil(WORD_BITS)]);

        Some(Self {
            calls,
            input_positions,
            transitions,
            returned_count,
            timeline,
            values: Prefixes::new(values),
            counts,
            current_value: ValueTable::ABSENT,
            steps: Vec::new(),
            linearized_bits,
            visited: VisitedStates::new(),
        })
    }

    /// Returns the order built so far, together with the value that it leads to.
    fn current_order(&self) -> SearchResult {
        let order = self.steps.iter().map(|step| self.input_positions[step.call]).collect();
        SearchResult::Order(order, self.current_text())
    }

    /// Rebuilds the text of the current value by replaying the steps.
    fn current_text(&self) -> Option<String> {
        let mut text = None;
        for step in &self.steps {
            match self.transitions[step.call].effect {
                Effect::Set(value) => text = self.values.text(value).map(str::to_owned),
                Effect::Swap { expected, new_value } if expected == step.previous_value => {
                    text = self.values.text(new_value).map(str::to_owned);
                }
                Effect::Keep | Effect::Swap { .. } => {}
                Effect::Append(suffix) => {
                    text.get_or_insert_default().push_str(self.values.text(suffix).unwrap_or_default());
                }
            }
        }
        text
    }

    /// Whether `call` started no later than `other` returned. Returns false if `call` is past the last index.
    fn may_precede(&self, call: usize, other: usize) -> bool {
        self.calls.get(call).is_some_and(|call| Some(call.invoke) <= self.calls[other].return_time())
    }

    fn is_linearized(&self, call: usize) -> bool {
        let (bitset, word, mask) = self.bit_position(call);
        self.linearized_bits[bitset][word] & mask != 0
    }

    /// Locates a call in `linearized_bits`. Returns the index of the bitset, the index of the word, and the bit mask.
    const fn bit_position(&self, call: usize) -> (usize, usize, u64) {
        let (bitset, offset) = if call < self.returned_count {
            (RETURNED_BITSET, call)
        } else {
            (UNKNOWN_BITSET, call - self.returned_count)
        };
        (bitset, offset / WORD_BITS, 1 << (offset % WORD_BITS))
    }

    /// The value after `call`, or `None` if the current value violates the call's precondition.
    fn value_after(&mut self, call: usize) -> Option<usize> {
        let Transition { precondition, effect } = self.transitions[call];
        if !precondition.allows(self.current_value) {
            return None;
        }

        Some(match effect {
            Effect::Set(value) => value,
            Effect::Swap { expected, new_value: value } if expected == self.current_value => value,
            Effect::Keep | Effect::Swap { .. } => self.current_value,
            Effect::Append(suffix) => self.values.append(self.current_value, suffix),
        })
    }

    /// Linearizes every call that can go next without ruling out a valid order, then returns the first candidate to
    /// branch on. Returns `None` if the order so far cannot be completed.
    fn take_forced_steps(&mut self) -> Option<Candidate> {
        loop {
            let matching_read = self.timeline.eligible_calls().find(|call| {
                let Transition { precondition, effect } = self.transitions[*call];
                effect == Effect::Keep && precondition.allows(self.current_value)
            });
            let Some(call) = matching_read.or_else(|| self.find_free_write()) else {
                return Some(Candidate::Event(self.timeline.first()));
            };

            if !self.try_linearize(call, None) {
                return None;
            }
        }
    }

    /// Finds a *free* write, which can be linearized now without ruling out a valid order. There is none if a remaining
    /// call needs the current value.
    ///
    /// To see why this is safe, take any valid order of the remaining calls. It starts with a write, because no read
    /// matches the current value. Move the free write to the front together with all reads of its value, which are
    /// eligible too:
    ///
    /// ```text
    /// before:  write A, …, free write, its reads, write B, …
    /// after:   free write, its reads, write A, …, write B, …
    /// ```
    ///
    /// Write A is still valid, because no remaining call depends on the current value. The exception is a call that
    /// *excludes* a value and allows all others, so a delete isn't free if a remaining call excludes an absent key.
    ///
    /// Write B is still valid too, because only the moved reads use the free write's value. However, a call that
    /// excludes a value may have directly followed the free write and its reads, and would now see the value of an
    /// earlier write such as A. A write is therefore free only if no remaining call excludes the value of another write
    /// that may precede it.
    fn find_free_write(&self) -> Option<usize> {
        if self.counts.is_needed(self.current_value) {
            return None;
        }

        self.timeline.eligible_calls().find(|call| {
            let transition = self.transitions[*call];
            let Some(value) = transition.overwrite_value() else { return false };
            if !transition.precondition.allows(self.current_value) {
                return false;
            }

            let read_of_value = Transition { precondition: Precondition::Only(value), effect: Effect::Keep };
            let reads_value = |other: &usize| self.transitions[*other] == read_of_value;
            let deletes_required_key = value == ValueTable::ABSENT && self.counts.is_excluded(value);

            !deletes_required_key
                && !self.counts.is_needed_by_non_observer(value)
                && self.counts.observer_count(value) == self.timeline.eligible_calls().filter(reads_value).count()
                && !self.may_follow_excluded_value(*call)
        })
    }

    /// Whether another remaining call that may precede `write` produces a value that some remaining call excludes.
    fn may_follow_excluded_value(&self, write: usize) -> bool {
        let writes_excluded_value = |call: usize| match self.transitions[call].effect {
            Effect::Set(value) | Effect::Swap { new_value: value, .. } => self.counts.is_excluded(value),
            Effect::Keep | Effect::Append(_) => false,
        };

        let mut unknown_calls = (self.returned_count..).take_while(|call| self.may_precede(*call, write));
        self.timeline.calls_starting_before_end_of(write).any(|call| call != write && writes_excluded_value(call))
            || unknown_calls.any(|call| !self.is_linearized(call) && writes_excluded_value(call))
    }

    /// Tries to linearize `call` next. Succeeds if the call still remains, matches the current value, and leads to a
    /// new state that isn't a dead end. On failure, the search is left unchanged.
    fn try_linearize(&mut self, call: usize, choice: Option<Candidate>) -> bool {
        !self.is_linearized(call)
            && self.value_after(call).is_some_and(|new_value| self.try_step(call, new_value, choice))
    }

    /// Linearizes `call`, which changes the value to `new_value`. Returns false and leaves the search unchanged if the
    /// step is pointless or leads to a dead end or a visited state. The state after a read isn't cached, because the
    /// state after the next write will be.
    fn try_step(&mut self, call: usize, new_value: usize, choice: Option<Candidate>) -> bool {
        let transition = self.transitions[call];
        let has_returned = call < self.returned_count;
        if !has_returned && !self.counts.is_detectable(transition.effect, self.current_value, new_value) {
            return false;
        }

        let (bitset, word, mask) = self.bit_position(call);
        self.linearized_bits[bitset][word] |= mask;
        let mut used_words = self.steps.last().map_or([0; 2], |step| step.used_words);
        used_words[bitset] = used_words[bitset].max(word + 1);

        self.counts.remove(transition, has_returned);
        let previous_value = std::mem::replace(&mut self.current_value, new_value);
        self.steps.push(Step { call, previous_value, choice, used_words });
        if has_returned {
            self.timeline.remove(call);
        }

        let is_read = transition.effect == Effect::Keep;
        let succeeded = !self.is_dead_end(previous_value) && (is_read || self.record_visit(used_words));
        if !succeeded {
            self.undo_step();
        }
        succeeded
    }

    /// Adds the current state to the cache and returns whether it is new.
    fn record_visit(&mut self, used_words: [usize; 2]) -> bool {
        // If every call that returned is linearized, the search is about to finish and there is nothing to cache.
        let Event::Started(first_remaining) = self.timeline.event(self.timeline.first()) else { return true };

        // Values that no remaining call depends on are interchangeable, so they share one ID in the cache.
        let value_matters = self.counts.is_needed(self.current_value) || self.counts.is_excluded(self.current_value);
        let value = if value_matters { self.current_value } else { IRRELEVANT_VALUE };

        // All calls before the first remaining one are linearized, so their words don't have to be stored.
        let skipped_words = first_remaining / WORD_BITS;
        let returned_bits = &self.linearized_bits[RETURNED_BITSET];
        let window = returned_bits.get(skipped_words..used_words[RETURNED_BITSET]).unwrap_or_default();
        let unknown_bits = &self.linearized_bits[UNKNOWN_BITSET][..used_words[UNKNOWN_BITSET]];
        self.visited.insert(value, skipped_words, window, unknown_bits)
    }

    /// Undoes the most recent choice and the forced steps after it. Returns the candidate to try instead, or `None` if
    /// there is no choice left to undo.
    fn backtrack(&mut self) -> Option<Candidate> {
        loop {
            match self.undo_step()? {
                Some(Candidate::Event(position)) => return Some(Candidate::Event(self.timeline.next(position))),
                Some(Candidate::Unknown { call, blocking_call }) => {
                    return Some(Candidate::Unknown { call: call + 1, blocking_call });
                }
                None => {} // a forced step has no alternative
            }
        }
    }

    /// Undoes the last step and returns its [`choice`](Step::choice), or `None` if there are no steps.
    fn undo_step(&mut self) -> Option<Option<Candidate>> {
        let Step { call, previous_value, choice, .. } = self.steps.pop()?;
        self.current_value = previous_value;

        let (bitset, word, mask) = self.bit_position(call);
        self.linearized_bits[bitset][word] &= !mask;

        let has_returned = call < self.returned_count;
        self.counts.restore(self.transitions[call], has_returned);
        if has_returned {
            self.timeline.restore(call);
        }
        Some(choice)
    }

    /// Whether the remaining calls definitely have no valid order. `previous_value` is the value before the last step.
    fn is_dead_end(&self, previous_value: usize) -> bool {
        let value = self.current_value;
        // The last step overwrote a value that a remaining call observes and that nothing can produce again.
        if previous_value != value && self.counts.is_irreplaceable(previous_value) {
            return true;
        }

        // The remaining call that returns first precedes all calls that aren't eligible yet. If one of those observes
        // the current value, which can't be produced again, then that first call must preserve it.
        if self.counts.is_irreplaceable(value)
            && let Some(first_call) = self.timeline.first_to_return()
        {
            let observes_value = |call: &usize| self.transitions[*call].precondition == Precondition::Only(value);
            let eligible_observers = self.timeline.eligible_calls().filter(observes_value).count();
            if eligible_observers < self.counts.observer_count(value) && !self.preserves_value(first_call) {
                return true;
            }
        }

        // The first observer to return needs its value, which must be the current one or be produced before then.
        self.timeline.first_observer().is_some_and(|observer| match self.transitions[observer].precondition {
            Precondition::Only(observed) => observed != value && !self.can_produce_before(observed, observer),
            Precondition::Any | Precondition::AnyExcept(_) => false,
        })
    }

    /// Whether `call` allows the current value and can leave it unchanged.
    fn preserves_value(&self, call: usize) -> bool {
        let Transition { precondition, effect } = self.transitions[call];
        let can_keep_value = match effect {
            Effect::Set(value) => value == self.current_value,
            Effect::Keep | Effect::Swap { .. } => true,
            Effect::Append(suffix) => self.values.text(suffix) == Some(""),
        };
        can_keep_value && precondition.allows(self.current_value)
    }

    /// Whether the calls that may precede `observer` can produce the `value` that it observes.
    fn can_produce_before(&self, value: usize, observer: usize) -> bool {
        // If only appends can come first, the current value must be a prefix of the observed one.
        if self.counts.all_unknown_calls_are_appends()
            && !self.timeline.is_overwritten_before_end_of(observer)
            && !self.values.is_prefix_of(self.current_value, value)
        {
            return false;
        }

        let has_remaining_call = |calls: &[usize]| {
            self.timeline.filter_starting_before_end_of(calls, observer).any(|call| !self.is_linearized(*call))
        };
        self.counts.can_be_produced_by_unknown(value) || self.counts.producers(value).any(has_remaining_call)
    }
}

/// An estimate of the memory that the search needs for each call, apart from the values and the visited states.
const BYTES_PER_CALL: usize = 400;

/// The index in `Search::linearized_bits` of the bitset for the calls that returned.
const RETURNED_BITSET: usize = 0;

/// The index in `Search::linearized_bits` of the bitset for the calls with an unknown outcome.
const UNKNOWN_BITSET: usize = 1;

/// The number of bits in each word of a bitset.
const WORD_BITS: usize = 64;

/// The ID under which the cache stores every value that no remaining call depends on.
const IRRELEVANT_VALUE: usize = usize::MAX;
