//! Counts the conflicts that actually occurred in a run.

use crate::{Operation, Time};

/// Counts the operations that overlapped in time with another operation on the same key, where at least one of the two
/// was a write. Stale reads never conflict.
pub(super) fn count(operations: &[&Operation]) -> usize {
    let mut by_key_and_time: Vec<&Operation> =
        operations.iter().copied().filter(|operation| !operation.stale).collect();
    by_key_and_time.sort_by_key(|operation| (&operation.key, operation.sent));

    let mut has_conflict = vec![false; by_key_and_time.len()];
    for (index, operation) in by_key_and_time.iter().enumerate() {
        let finished_at = operation.answered.unwrap_or(Time::MAX);
        let overlaps = |other: &&&Operation| other.key == operation.key && other.sent < finished_at;

        // A key is replaced after a limited number of uses, so there are never many overlapping operations.
        let overlapping = by_key_and_time[index + 1..].iter().take_while(overlaps);
        for (other_index, other) in (index + 1..).zip(overlapping) {
            if !(operation.reads && other.reads) {
                has_conflict[index] = true;
                has_conflict[other_index] = true;
            }
        }
    }

    has_conflict.into_iter().filter(|conflicted| *conflicted).count()
}
