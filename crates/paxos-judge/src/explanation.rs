//! Explains why a history is not linearizable, as briefly as possible.

use std::fmt;

use crate::{
    Action, Call, End,
    call::{DisplayValue, pluralise},
    search::{SearchResult, search},
};

/// Explains why a history is not linearizable: a prefix of it has a valid order, but the next response rules out every
/// order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The key whose history is not linearizable.
    pub key: String,
    /// A valid order of the operations that precede the offending response. Operations that were still in flight are
    /// included if the order needs their effect.
    ///
    /// This is normally the longest prefix of the history, by time, that has a valid order. It can be shorter if one of
    /// the searches reached its memory limit.
    pub prefix: Vec<Call>,
    /// The key's value after the operations in `prefix`, or `None` if the key is absent.
    pub value: Option<String>,
    /// The offending operation. The responses that arrived before its response have a valid order, but none was found
    /// once its response was included.
    pub misfit: Call,
}

impl Explanation {
    /// Explains why `calls`, which must all be on the same key, have no valid order.
    pub(crate) fn new(calls: &[&Call]) -> Self {
        // The return time and position of each call that returned, in the order of the responses.
        let mut responses: Vec<(u64, usize)> =
            calls.iter().enumerate().filter_map(|(position, call)| Some((call.return_time()?, position))).collect();
        responses.sort_unstable();

        // Dropping the latest responses keeps a valid history valid, so a binary search finds the first offending
        // response. The first `valid_len` responses have a valid order, and the first `invalid_len` have none. A search
        // that reaches its memory limit is treated as if there were no valid order, which makes the explanation's
        // prefix shorter than it could be.
        let mut valid_len = 0;
        let mut invalid_len = responses.len();
        while valid_len + 1 < invalid_len {
            let middle = valid_len.midpoint(invalid_len);
            let result = search_part(&history_as_of(calls, responses[middle - 1]));
            if matches!(result, SearchResult::Order(..)) {
                valid_len = middle;
            } else {
                invalid_len = middle;
            }
        }

        let valid_calls = valid_len.checked_sub(1).map_or_else(Vec::new, |last| history_as_of(calls, responses[last]));
        let SearchResult::Order(order, value) = search_part(&valid_calls) else {
            unreachable!("an order was already found for these calls");
        };

        let prefix = order.into_iter().map(|position| valid_calls[position].clone()).collect();
        let (_, offending_position) = responses[valid_len];
        let offending_call = calls[offending_position].clone();
        Self { key: offending_call.key.clone(), prefix, value, misfit: offending_call }
    }
}

/// Searches a part of the history, within the memory limit for explanations.
fn search_part(calls: &[Call]) -> SearchResult {
    let max_bytes = BASE_SEARCH_BYTES.saturating_add(calls.len().saturating_mul(SEARCH_BYTES_PER_CALL));
    search(&Vec::from_iter(calls), max_bytes)
}

/// Returns the history as it looked at time `now`, when the call at `last_position` returned. Calls that hadn't started
/// are omitted. Writes that were still in flight get an unknown outcome, and reads that were still in flight are
/// omitted because they have no effect.
fn history_as_of(calls: &[&Call], (now, last_position): (u64, usize)) -> Vec<Call> {
    let started_calls = calls.iter().copied().enumerate().filter(|(_, call)| call.invoke <= now);
    let visible_calls = started_calls.filter_map(|(position, call)| match call.return_time() {
        Some(time) if (time, position) <= (now, last_position) => Some(call.clone()),
        _ if matches!(call.action, Action::Get { .. }) => None,
        _ => Some(Call { end: End::Unknown, ..call.clone() }),
    });
    visible_calls.collect()
}

/// Lists the last operations of the valid prefix, one per line, followed by the offending operation.
impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, prefix, value, misfit } = self;
        write!(f, "the history of key {key:?} is not linearizable.")?;
        if !prefix.is_empty() {
            let operations = pluralise(prefix.len(), "operation");
            write!(f, " A valid order exists for {operations} (start and end times are in brackets):")?;
        }
        writeln!(f)?;

        let omitted_count = prefix.len().saturating_sub(MAX_DISPLAYED_CALLS);
        if omitted_count > 0 {
            writeln!(f, "  … {}", pluralise(omitted_count, "earlier operation"))?;
        }
        for call in &prefix[omitted_count..] {
            writeln!(f, "  {call}")?;
        }

        let time_phrase = if prefix.is_empty() { "Initially" } else { "At that point" };
        let value = DisplayValue(value.as_deref());
        writeln!(f, "{time_phrase} the value is {value}. No valid order explains the response to this operation:")?;
        write!(f, "  {misfit}")
    }
}

/// The memory limit (128 MiB) for each of the few searches needed to build an explanation.
const BASE_SEARCH_BYTES: usize = 1 << 27;
/// The amount by which each call raises that limit, so that a long history doesn't reach it by its length alone.
const SEARCH_BYTES_PER_CALL: usize = 800;
/// The maximum number of calls from the valid prefix that are displayed.
const MAX_DISPLAYED_CALLS: usize = 10;
