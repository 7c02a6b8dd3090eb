//! Converts between the actions in a client history and the store's operations, so that every program records its
//! history for the linearizability checker, `paxos-judge`, in the same way.

use alloc::string::String;

use paxos_judge::{Action, Before};
use paxos_messages::Bytes;

use crate::{Found, Operation, Outcome, Query, Written};

/// Returns the operation that a client sends to the store to perform `action`. A read becomes an [`Operation::Read`],
/// which goes through the log. To bypass the log, extract its [`Query`] and send that as an
/// [`Ask::Read`](crate::Ask::Read).
#[must_use]
pub fn operation(key: &str, action: &Action) -> Operation {
    let to_bytes = |text: &str| Bytes::from(text.as_bytes());
    let key = to_bytes(key);
    match action {
        Action::Get { .. } => Operation::Read(Query::Get { key }),
        Action::Put { value, .. } => Operation::Put { key, value: to_bytes(value) },
        Action::Delete { .. } => Operation::Delete { key },
        Action::CompareAndSwap { expect, value, .. } => {
            Operation::CompareAndSwap { key, expected: expect.as_deref().map(to_bytes), value: to_bytes(value) }
        }
        Action::Append { suffix, .. } => Operation::Append { key, suffix: to_bytes(suffix) },
    }
}

/// Returns a copy of `action` with its result filled in from `outcome`, or `None` if the outcome doesn't belong to this
/// kind of action.
#[must_use]
pub fn answered(action: &Action, outcome: &Outcome) -> Option<Action> {
    let previous_state = |existed| Before { existed: Some(existed), value: None };
    let mut action = action.clone();

    match (&mut action, outcome) {
        (Action::Get { result }, Outcome::Found(Found::Value(value))) => *result = value.as_ref().map(full_text),
        (Action::Put { before, .. }, Outcome::Wrote(Written::Put { existed }))
        | (Action::Delete { before }, Outcome::Wrote(Written::Deleted { existed })) => {
            *before = previous_state(*existed);
        }
        (
            Action::CompareAndSwap { swapped, before, .. },
            Outcome::Wrote(Written::Compared { swapped: did_swap, existed }),
        ) => {
            *swapped = *did_swap;
            *before = previous_state(*existed);
        }
        // If the new value is only as long as the suffix, the key was either empty or absent, and the response doesn't
        // say which.
        (Action::Append { suffix, before }, Outcome::Wrote(Written::Appended { length })) => {
            before.existed = (*length > suffix.len() as u64).then_some(true);
        }
        _ => return None,
    }

    Some(action)
}

/// Converts the whole value to text. `Display` won't do, because it shows only the length of a long value.
fn full_text(value: &Bytes) -> String {
    String::from_utf8_lossy(value.as_slice()).into_owned()
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn append_reports_a_previous_value_only_when_certain() {
        let existed_before_append =
            |length| match answered(&Action::append("ab"), &Outcome::Wrote(Written::Appended { length })) {
                Some(Action::Append { before, .. }) => before.existed,
                other => panic!("{other:?}"),
            };
        assert_eq!(existed_before_append(2), None);
        assert_eq!(existed_before_append(3), Some(true));
    }

    #[test]
    fn an_outcome_for_a_different_action_is_rejected() {
        let found = Outcome::Found(Found::Value(Some(b"v"[..].into())));
        assert_eq!(answered(&Action::get(), &found), Some(Action::Get { result: Some("v".to_string()) }));
        assert_eq!(answered(&Action::put("v"), &found), None);
        assert_eq!(answered(&Action::delete(), &Outcome::Wrote(Written::Put { existed: true })), None);
    }
}
