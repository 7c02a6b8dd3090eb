//! Checks that each append was executed once. The check for linearizability finds such errors too, but this check needs
//! no search, and it names the lost append.

use std::collections::BTreeMap;

use crate::{Action, Call, End, call::counted};

/// The result of [`check_appends`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Appends {
    /// The number of acknowledged appends that were checked.
    pub checked: usize,
    /// A description of each append that is lost, was executed twice, or was executed although it failed.
    pub wrong: Vec<String>,
}

/// Compares the appends to each key with the last value that was read.
///
/// An append that was acknowledged before this read began must be in the value exactly once. A failed append must not
/// be in the value. Any other append can be in the value once, or not at all.
///
/// All appends to a key must be different, and must end with the same character, which occurs nowhere else in them.
/// Keys that were never read, or that have other kinds of writes, do not count.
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
    let mut keys: BTreeMap<&str, Key<'_>> = BTreeMap::new();
    for call in history {
        let key = keys.entry(&call.key).or_default();
        match (&call.action, call.end) {
            (Action::Append { suffix, .. }, _) => key.appends.push((suffix, call)),
            (Action::Get { result }, End::Returned(at)) if key.last.is_none_or(|(before, ..)| before <= at) => {
                key.last = Some((at, call.invoke, result.as_deref().unwrap_or_default()));
            }
            (Action::Get { .. }, _) => {}
            (Action::Put { .. } | Action::Delete { .. } | Action::CompareAndSwap { .. }, _) => key.otherwise = true,
        }
    }
    let mut found = Appends::default();
    for Key { appends, otherwise, last } in keys.into_values() {
        let Some((_, began, value)) = last.filter(|_| !otherwise) else { continue };
        let Some(end) = appends.first().and_then(|(suffix, _)| suffix.chars().next_back()) else { continue };
        let mut parts: BTreeMap<&str, usize> = BTreeMap::new();
        value.split_inclusive(end).for_each(|part| *parts.entry(part).or_default() += 1);
        for (suffix, call) in appends {
            let times = parts.get(suffix).copied().unwrap_or(0);
            let is_right = match call.end {
                End::Returned(at) if at <= began => {
                    found.checked += 1;
                    times == 1
                }
                End::Failed(_) => times == 0,
                End::Returned(_) | End::Unknown => times <= 1,
            };
            if !is_right {
                let times = counted(times, "time");
                found.wrong.push(format!("{call} appears {times} in the last read of {}", call.key));
            }
        }
    }
    found
}

/// The operations on a key.
#[derive(Default)]
struct Key<'a> {
    appends: Vec<(&'a str, &'a Call)>,
    /// Whether there were other kinds of writes too.
    otherwise: bool,
    /// The last read that was answered: its end, its beginning and the value.
    last: Option<(u64, u64, &'a str)>,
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
    fn an_acknowledged_append_is_there_once() {
        let written = [
            call(Action::append("1;"), 1, End::Returned(2)),
            call(Action::append("2;"), 3, End::Unknown),
            call(Action::append("3;"), 5, End::Returned(6)),
            call(Action::append("4;"), 7, End::Failed(8)),
            call(Action::append("5;"), 9, End::Returned(99)),
        ];
        let check = |value: &str, wrong: usize| {
            let mut history = written.to_vec();
            history.extend([get("", 0), get(value, 10)]);
            let found = check_appends(&history);
            assert_eq!((found.checked, found.wrong.len()), (2, wrong), "{value}");
        };
        check("1;3;", 0);
        check("1;2;3;5;", 0); // the second append may be executed, and the last one overlaps with the read
        check("1;", 1);
        check("1;3;3;", 1);
        check("1;2;2;3;", 1);
        check("1;3;4;", 1);
        check("", 2);
    }

    #[test]
    fn a_key_with_other_writes_or_without_a_read_does_not_count() {
        let append = call(Action::append("1;"), 1, End::Returned(2));
        assert_eq!(check_appends([&append]), Appends::default());
        let put = call(Action::put("2"), 3, End::Returned(4));
        assert_eq!(check_appends(&[append, put, get("2", 5)]), Appends::default());
    }
}
