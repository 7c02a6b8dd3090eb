//! Explains why a history is not linearizable, as briefly as possible.

use std::fmt;

use crate::{
    Action, Call, End,
    call::{Shown, counted},
    search::{Found, search},
};

/// Why a history is not linearizable: its first part has a valid order, but with the next answer there is none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The key of these operations.
    pub key: String,
    /// A valid order of the operations before the answer that does not fit. Operations that were still running are
    /// included if their effect is needed.
    ///
    /// This is normally the longest part of the history, in time, that has a valid order. It is shorter if a search for
    /// an order reached its memory limit.
    pub prefix: Vec<Call>,
    /// The value after these operations. `None` if the key has no value.
    pub value: Option<String>,
    /// The operation whose answer does not fit. The answers that were returned before it have a valid order. With this
    /// answer, no valid order was found.
    pub misfit: Call,
}

impl Explanation {
    /// Explains why `calls` have no valid order. All of them are calls on one key.
    pub(crate) fn of(calls: &[Call]) -> Self {
        let mut ends: Vec<(u64, usize)> =
            calls.iter().enumerate().filter_map(|(position, call)| Some((call.returned()?, position))).collect();
        ends.sort_unstable();
        // If the calls have a valid order with some answers, they also have one with fewer answers. So a binary search
        // finds the first answer that does not fit. If the search for an order grows too large, this counts as no
        // order. The explanation then has a shorter prefix than it could have.
        let (mut fits, mut fails) = (0, ends.len());
        while fits + 1 < fails {
            let middle = fits.midpoint(fails);
            let found = search(&known_at(calls, ends[middle - 1]), MOST_BYTES);
            (fits, fails) = if matches!(found, Found::Order(..)) { (middle, fails) } else { (fits, middle) };
        }
        let known = fits.checked_sub(1).map_or_else(Vec::new, |last| known_at(calls, ends[last]));
        let Found::Order(order, value) = search(&known, MOST_BYTES) else {
            unreachable!("an order was already found for these calls");
        };
        let prefix = order.into_iter().map(|position| known[position].clone()).collect();
        let misfit = calls[ends[fits].1].clone();
        Self { key: misfit.key.clone(), prefix, value, misfit }
    }
}

/// The calls as they were known at the time `now`, when the call at the position `last` returned. Writes that were
/// still running have an unknown outcome. Reads that were still running are left out, because they have no effect.
/// Calls that had not begun are left out too.
fn known_at(calls: &[Call], (now, last): (u64, usize)) -> Vec<Call> {
    let begun = calls.iter().enumerate().filter(|(_, call)| call.invoke <= now);
    let known = begun.filter_map(|(position, call)| match call.returned() {
        Some(at) if (at, position) <= (now, last) => Some(call.clone()),
        _ if matches!(call.action, Action::Get { .. }) => None,
        _ => Some(Call { end: End::Unknown, ..call.clone() }),
    });
    known.collect()
}

/// Several lines: the last operations of the order, and the operation that does not fit.
impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, prefix, value, misfit } = self;
        write!(f, "the history of key {key:?} is not linearizable.")?;
        if !prefix.is_empty() {
            let operations = counted(prefix.len(), "operation");
            write!(f, " A valid order exists for {operations} (start and end times are in brackets):")?;
        }
        writeln!(f)?;
        let left_out = prefix.len().saturating_sub(SHOWN);
        if 0 < left_out {
            writeln!(f, "  … {}", counted(left_out, "earlier operation"))?;
        }
        prefix[left_out..].iter().try_for_each(|call| writeln!(f, "  {call}"))?;
        let (when, value) = (if prefix.is_empty() { "Initially" } else { "At that point" }, Shown(value.as_deref()));
        writeln!(f, "{when} the value is {value}. No valid order explains the response to this operation:")?;
        write!(f, "  {misfit}")
    }
}

/// The memory limit of each search for an explanation, in bytes. There are only a few such searches.
const MOST_BYTES: usize = 1 << 27;
/// The maximum number of calls of the order that are shown.
const SHOWN: usize = 10;
