//! Counts the conflicts that actually occurred in a run.

use crate::{Operation, Time};

/// Counts the operations that overlapped in time with another operation on the same key, where at least one of the two
/// was a write. Stale reads never conflict.
pub(super) fn count(operations: &[&Operation]) -> usize {
    let mut sorted: Vec<&Operation> = operations.iter().copied().filter(|operation| !operation.stale).collect();
    sorted.sort_by_key(|operation| (&operation.key, operation.sent));

    let mut has_conflict = vec![false; sorted.len()];
    for (index, operation) in sorted.iter().enumerate() {
        let overlaps =
            |other: &&&Operation| other.key == operation.key && other.sent < operation.answered.unwrap_or(Time::MAX);
        // Keys are renamed frequently, so there are never many overlapping operations.
        for (other_index, other) in (index + 1..).zip(sorted[index + 1..].iter().take_while(overlaps)) {
            if !(operation.reads && other.reads) {
                has_conflict[index] = true;
                has_conflict[other_index] = true;
            }
        }
    }

    has_conflict.into_iter().filter(|conflicted| *conflicted).count()
}
