//! Checks whether a client history is linearizable. It first checks that the history was recorded correctly, then
//! splits it by key and searches for a valid order of each key's operations.

use std::{collections::BTreeMap, error::Error, fmt};

use crate::{
    Action, Call, End, Explanation,
    call::pluralise,
    search::{SearchResult, search},
};

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The history is linearizable: each operation could have taken effect at a single instant between its start and
    /// its end.
    Linearizable {
        /// The number of operations checked: the reads that returned, and the writes that may have been executed.
        calls: usize,
        /// The number of keys.
        keys: usize,
    },
    /// The history is not linearizable.
    NotLinearizable(Explanation),
    /// The search for at least one key reached its memory limit, so it is unknown whether the history is linearizable.
    /// All searches that finished found a valid order.
    Undecided {
        /// The first key, in lexicographic order, whose search reached the limit.
        key: String,
    },
}

/// Formats the verdict on one line, or as a multi-line explanation if the history is not linearizable.
impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Linearizable { calls, keys } => {
                write!(f, "linearizable: {} on {}", pluralise(*calls, "operation"), pluralise(*keys, "key"))
            }
            Self::NotLinearizable(explanation) => explanation.fmt(f),
            Self::Undecided { key } => write!(
                f,
                "undecided: the checker reached its memory limit while searching for a valid order on key {key:?}"
            ),
        }
    }
}

/// Checks whether a history is linearizable. `history` may list the operations in any order.
///
/// For each key, the checker searches for a valid order of that key's operations. It gives up once the search has used
/// about 1 GiB of memory, which is enough for roughly ten million search states when a few dozen clients use the key
/// concurrently, or for about a million operations on the key if they run one after another.
///
/// # Errors
///
/// Returns an error if two operations of the same client overlap, or if a client made another call after one whose
/// outcome is unknown. Such a history was recorded incorrectly, so a verdict would be meaningless.
pub fn judge(history: &[Call]) -> Result<Verdict, MisuseError> {
    judge_within(history, DEFAULT_MAX_SEARCH_BYTES)
}

/// Like [`judge`], but limits the search for each key to `max_bytes` of memory. Keys are checked one at a time, so only
/// one search uses memory at any moment.
///
/// # Errors
///
/// Returns an error in the same cases as [`judge`].
pub fn judge_within(history: &[Call], max_bytes: usize) -> Result<Verdict, MisuseError> {
    check_clients_are_sequential(history)?;

    let mut calls_by_key: BTreeMap<&str, Vec<&Call>> = BTreeMap::new();
    for call in history.iter().filter(|call| is_relevant(call)) {
        calls_by_key.entry(&call.key).or_default().push(call);
    }

    let mut undecided_key = None;
    for (key, calls) in &calls_by_key {
        match search(calls, max_bytes) {
            SearchResult::Order(..) => {}
            // A single key without a valid order settles the verdict, even if an earlier key is undecided.
            SearchResult::NoOrder => return Ok(Verdict::NotLinearizable(Explanation::new(calls))),
            SearchResult::MemoryLimitReached => undecided_key = undecided_key.or_else(|| Some((*key).to_owned())),
        }
    }

    if let Some(key) = undecided_key {
        return Ok(Verdict::Undecided { key });
    }
    Ok(Verdict::Linearizable { calls: calls_by_key.values().map(Vec::len).sum(), keys: calls_by_key.len() })
}

/// Whether a call matters to the check. Failed calls and reads without a response don't, because they had no effect.
const fn is_relevant(call: &Call) -> bool {
    match call.end {
        End::Returned(_) => true,
        End::Failed(_) => false,
        End::Unknown => !matches!(call.action, Action::Get { .. }),
    }
}

/// Checks that each client makes one call at a time and stops after a call whose outcome is unknown.
fn check_clients_are_sequential(history: &[Call]) -> Result<(), MisuseError> {
    let mut sorted_calls: Vec<&Call> = history.iter().collect();
    sorted_calls.sort_by_key(|call| (call.invoke, end_time(call)));

    let mut last_call_by_client: BTreeMap<u64, &Call> = BTreeMap::new();
    for call in sorted_calls {
        if let Some(previous) = last_call_by_client.insert(call.client, call)
            && call.invoke < end_time(previous)
        {
            return Err(MisuseError { first: Box::new(previous.clone()), second: Box::new(call.clone()) });
        }
    }
    Ok(())
}

/// The time at which a call ended. A call with an unknown outcome never ends.
const fn end_time(call: &Call) -> u64 {
    match call.end {
        End::Returned(time) | End::Failed(time) => time,
        End::Unknown => u64::MAX,
    }
}

/// The error for an incorrectly recorded history, in which two operations of one client overlap or a client made
/// another call after one whose outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MisuseError {
    /// The operation that started first.
    pub first: Box<Call>,
    /// The operation that started before the first one ended.
    pub second: Box<Call>,
}

impl fmt::Display for MisuseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { first, second } = self;
        write!(
            f,
            "a client must run one operation at a time, but {second} (key {:?}) starts before {first} (key {:?}) has \
             finished",
            second.key, first.key
        )
    }
}

impl Error for MisuseError {}

/// The memory limit (1 GiB) that [`judge`] uses for each key's search.
const DEFAULT_MAX_SEARCH_BYTES: usize = 1 << 30;
