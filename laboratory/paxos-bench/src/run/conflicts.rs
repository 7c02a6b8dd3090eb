//! The conflicts that a run really had.

use crate::{Operation, Time};

/// The number of operations that were in progress together with another one on the same key, of which one is a write.
/// Reads that may return old values disturb no other operation.
pub(super) fn count(all: &[&Operation]) -> usize {
    let mut all: Vec<&Operation> = all.iter().copied().filter(|operation| !operation.stale).collect();
    all.sort_by_key(|operation| (&operation.key, operation.sent));
    let mut has_conflict = vec![false; all.len()];
    for (first, one) in all.iter().enumerate() {
        let overlaps = |other: &&&Operation| other.key == one.key && other.sent < one.answered.unwrap_or(Time::MAX);
        // A key soon gets a new name, so there are never many such operations.
        for (second, other) in (first + 1..).zip(all[first + 1..].iter().take_while(overlaps)) {
            if !(one.reads && other.reads) {
                (has_conflict[first], has_conflict[second]) = (true, true);
            }
        }
    }
    has_conflict.into_iter().filter(|has| *has).count()
}
