//! A client history, and the result of its check.
//!
//! Rules:
//!
//! - A history is read or refused. Reading, writing and reading it again gives the same history.
//! - The check finishes, or gives up when it reaches its memory limit.
//! - If the check finishes, its result does not depend on the order of the lines.

use paxos_judge::{Verdict, judge_within, read_history, write_history};

use super::Seed;

pub(super) fn run(bytes: &[u8]) {
    let Ok(history) = read_history(bytes) else { return };
    let mut written = Vec::new();
    write_history(&history, &mut written).expect("writing to memory never fails");
    let again = read_history(written.as_slice()).expect("the written history can be read");
    assert_eq!(again, history, "the history changed when it was written and read back");
    let verdict = judge_within(&history, MOST_BYTES);
    let turned: Vec<_> = history.into_iter().rev().collect();
    match (verdict, judge_within(&turned, MOST_BYTES)) {
        (Err(_), Err(_)) => {} // the errors can differ if several operations overlap
        (Ok(one), Ok(other)) => {
            let (one, other) = (word(&one), word(&other));
            assert!(one.is_none() || other.is_none() || one == other, "the verdict depends on the order of the lines");
        }
        (one, other) => panic!("the verdict depends on the order of the lines: {one:?}, {other:?}"),
    }
}

/// Whether the history is linearizable. `None` if the check has given up. With another order of the lines, it may
/// finish.
fn word(verdict: &Verdict) -> Option<bool> {
    match verdict {
        Verdict::Linearizable { .. } => Some(true),
        Verdict::NotLinearizable(_) => Some(false),
        Verdict::Undecided { .. } => None,
    }
}

const MOST_BYTES: usize = 1 << 20;

pub(super) fn seeds() -> Vec<Seed> {
    stored!("history": "linearizable", "stale-read", "overlaps-itself", "no-history")
}
