//! Checks that each append was executed exactly once. The linearizability checker detects these errors too, but this
//! check needs no search and identifies the append that was lost.

use std::collections::BTreeMap;

use crate::{Action, Call, End, call::pluralise};

/// The result of [`check_appends`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Appends {
    /// The number of acknowledged appends that were checked.
    pub checked: usize,
    /// A description of each append that was lost, executed twice, or executed despite being reported as failed.
    pub wrong: Vec<String>,
}

/// Checks the appends to each key against the value returned by the last read of that key.
///
/// An append that was acknowledged before that read started must appear in the value exactly once. A failed append must
/// not appear at all. Any other append may appear at most once.
///
/// All appends to a key must be distinct and must end with the same delimiter character, which may not occur anywhere
/// else in them. Keys that were never read, or that have other kinds of writes, are skipped.
///
/// ```
/// use paxos_judge::{Action, Call, End, check_appends};
///
/// let call = |action, invoke| Call { client: 1, key: "k".into(), action, invoke, end: End::Returned(invoke + 1) };
/// let read = Action::Get { result: Some("1;1;".into()) };
/// let history = [call(Action::append("1;"), 1), call(Action::append("2;"), 3), call(read, 5)];
/// assert_eq!(check_appends(&history).wrong.len(), 2);
/// ```
#[must_use]
pub fn check_appends<'a>(history: impl IntoIterator<Item = &'a Call>) -> Appends {
    let mut key_histories: BTreeMap<&str, KeyHistory<'_>> = BTreeMap::new();
    for call in history {
        let key_history = key_histories.entry(&call.key).or_default();
        match (&call.action, call.end) {
            (Action::Append { suffix, .. }, _) => key_history.appends.push((suffix, call)),
            (Action::Get { result }, End::Returned(end))
                if key_history.last_read.is_none_or(|read| end >= read.end) =>
            {
                let value = result.as_deref().unwrap_or_default();
                key_history.last_read = Some(CompletedRead { start: call.invoke, end, value });
            }
            (Action::Get { .. }, _) => {}
            (Action::Put { .. } | Action::Delete { .. } | Action::CompareAndSwap { .. }, _) => {
                key_history.has_other_writes = true;
            }
        }
    }

    let mut report = Appends::default();
    for KeyHistory { appends, has_other_writes, last_read } in key_histories.into_values() {
        if has_other_writes {
            continue;
        }
        let Some(CompletedRead { start: read_start, value, .. }) = last_read else { continue };
        let Some(delimiter) = appends.first().and_then(|(suffix, _)| suffix.chars().next_back()) else { continue };

        // Split the value into the suffixes that it was built from, and count each one.
        let mut occurrences: BTreeMap<&str, usize> = BTreeMap::new();
        for part in value.split_inclusive(delimiter) {
            *occurrences.entry(part).or_default() += 1;
        }

        for (suffix, call) in appends {
            let count = occurrences.get(suffix).copied().unwrap_or(0);
            let is_valid = match call.end {
                End::Returned(end) if end <= read_start => {
                    report.checked += 1;
                    count == 1
                }
                End::Failed(_) => count == 0,
                End::Returned(_) | End::Unknown => count <= 1,
            };
            if !is_valid {
                let times = pluralise(count, "time");
                report.wrong.push(format!("{call} appears {times} in the last read of {}", call.key));
            }
        }
    }
    report
}

/// The parts of one key's history that [`check_appends`] needs.
#[derive(Default)]
struct KeyHistory<'a> {
    /// Each appended suffix, with the call that appended it.
    appends: Vec<(&'a str, &'a Call)>,
    /// Whether the key has any puts, deletes or compare-and-swaps.
    has_other_writes: bool,
    /// The read that returned last.
    last_read: Option<CompletedRead<'a>>,
}

/// A read that returned, with its start and end times.
#[derive(Clone, Copy)]
struct CompletedRead<'a> {
    start: u64,
    end: u64,
    /// The value that was read, which is empty if the key was absent.
    value: &'a str,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(action: Action, invoke: u64, end: End) -> Call {
        Call { client: 1, key: "k".into(), action, invoke, end }
    }

    fn get(value: &str, invoke: u64) -> Call {
        call(Action::Get { result: Some(value.into()) }, invoke, End::Returned(invoke + 1))
    }

    #[test]
    fn acknowledged_appends_must_appear_exactly_once() {
        let appends = [
            call(Action::append("1;"), 1, End::Returned(2)),
            call(Action::append("2;"), 3, End::Unknown),
            call(Action::append("3;"), 5, End::Returned(6)),
            call(Action::append("4;"), 7, End::Failed(8)),
            call(Action::append("5;"), 9, End::Returned(99)),
        ];
        let assert_error_count = |value: &str, expected_errors: usize| {
            let mut history = appends.to_vec();
            history.extend([get("", 0), get(value, 10)]);
            let report = check_appends(&history);
            assert_eq!((report.checked, report.wrong.len()), (2, expected_errors), "{value}");
        };

        assert_error_count("1;3;", 0);
        assert_error_count("1;2;3;5;", 0); // "2;" may have been executed, and "5;" is concurrent with the read
        assert_error_count("1;", 1);
        assert_error_count("1;3;3;", 1);
        assert_error_count("1;2;2;3;", 1);
        assert_error_count("1;3;4;", 1);
        assert_error_count("", 2);
    }

    #[test]
    fn keys_with_other_writes_or_no_read_are_skipped() {
        let append = call(Action::append("1;"), 1, End::Returned(2));
        assert_eq!(check_appends([&append]), Appends::default());

        let put = call(Action::put("2"), 3, End::Returned(4));
        assert_eq!(check_appends(&[append, put, get("2", 5)]), Appends::default());
    }
}
