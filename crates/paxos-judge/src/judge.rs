//! Checks whether a client history is linearizable.

use std::{collections::BTreeMap, error::Error, fmt};

use crate::{
    Action, Call, End, Explanation,
    call::counted,
    search::{Found, search},
};

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The history is linearizable: each operation can have happened at one moment between its beginning and its end.
    Linearizable {
        /// The number of checked operations: reads with an answer, and writes that may have been executed.
        calls: usize,
        /// The number of keys.
        keys: usize,
    },
    /// The history is not linearizable.
    NotLinearizable(Explanation),
    /// The search for at least one key reached its memory limit, so it is unknown whether the history is linearizable.
    /// Every search that ended has found a valid order.
    Undecided {
        /// The first key whose search reached the limit, in the order of the names.
        key: String,
    },
}

/// The result as text. If the history is not linearizable, the text has several lines and contains the reason.
impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Linearizable { calls, keys } => {
                write!(f, "linearizable: {} on {}", counted(*calls, "operation"), counted(*keys, "key"))
            }
            Self::NotLinearizable(why) => why.fmt(f),
            Self::Undecided { key } => write!(
                f,
                "undecided: the checker reached its memory limit, because too many operations on key {key:?} overlap"
            ),
        }
    }
}

/// Checks whether a history is linearizable. The operations can be in any order in `history`.
///
/// For each key, the judge searches for a valid order of its operations. It gives up when this search has used about 1
/// GiB of memory. This is enough for some ten million search states, if a few dozen clients use the key at the same
/// time.
///
/// # Errors
///
/// If two operations of the same client overlap, or if a client made a call after one without an answer. Then the
/// recording is wrong, and a verdict would have no meaning.
pub fn judge(history: &[Call]) -> Result<Verdict, MisuseError> {
    judge_within(history, MOST_BYTES)
}

/// The same as [`judge`], but the search for each key may use `most_bytes` bytes. The keys are checked one after the
/// other, so only one search uses memory at a time.
///
/// # Errors
///
/// The same as for [`judge`].
pub fn judge_within(history: &[Call], most_bytes: usize) -> Result<Verdict, MisuseError> {
    one_at_a_time(history)?;
    let mut keys: BTreeMap<&str, Vec<Call>> = BTreeMap::new();
    for call in history.iter().filter(|call| counts(call)) {
        keys.entry(&call.key).or_default().push(call.clone());
    }
    let mut undecided = None;
    for (key, calls) in &keys {
        match search(calls, most_bytes) {
            Found::Order(..) => {}
            // One key without a valid order is enough for this verdict, even if the search for an earlier key was given
            // up.
            Found::Nothing => return Ok(Verdict::NotLinearizable(Explanation::of(calls))),
            Found::GivenUp => undecided = undecided.or_else(|| Some((*key).to_owned())),
        }
    }
    if let Some(key) = undecided {
        return Ok(Verdict::Undecided { key });
    }
    Ok(Verdict::Linearizable { calls: keys.values().map(Vec::len).sum(), keys: keys.len() })
}

/// Whether a call is part of the check. Failed calls and reads without an answer are left out, because they had no
/// effect.
const fn counts(call: &Call) -> bool {
    match call.end {
        End::Returned(_) => true,
        End::Failed(_) => false,
        End::Unknown => !matches!(call.action, Action::Get { .. }),
    }
}

/// Checks that every client makes one call at a time, and no call after a call of unknown outcome.
fn one_at_a_time(history: &[Call]) -> Result<(), MisuseError> {
    let mut sorted: Vec<&Call> = history.iter().collect();
    sorted.sort_by_key(|call| (call.invoke, ends(call)));
    let mut last: BTreeMap<u64, &Call> = BTreeMap::new();
    for call in sorted {
        if let Some(first) = last.insert(call.client, call)
            && call.invoke < ends(first)
        {
            return Err(MisuseError { first: Box::new(first.clone()), second: Box::new(call.clone()) });
        }
    }
    Ok(())
}

const fn ends(call: &Call) -> u64 {
    match call.end {
        End::Returned(at) | End::Failed(at) => at,
        End::Unknown => u64::MAX,
    }
}

/// Two operations of a client overlap, or a client made a call after one without an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MisuseError {
    /// The first operation.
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

const MOST_BYTES: usize = 1 << 30;
