//! Fuzzes the parser for client histories, and the linearizability checker.
//!
//! Properties:
//!
//! - A history is either parsed or rejected. A parsed history is unchanged after it is written and parsed again.
//! - The checker either finishes, or gives up when it reaches its memory limit.
//! - If the checker finishes, its verdict doesn't depend on the order of the lines.

use paxos_judge::{Verdict, judge_within, read_history, write_history};

use super::Seed;

pub(super) fn fuzz(bytes: &[u8]) {
    let Ok(history) = read_history(bytes) else { return };

    let mut written = Vec::new();
    write_history(&history, &mut written).expect("writing to memory never fails");
    let reparsed = read_history(written.as_slice()).expect("the written history can be read");
    assert_eq!(reparsed, history, "the history changed when it was written and read back");

    let forward_result = judge_within(&history, MAX_CHECKER_MEMORY_BYTES);
    let reversed_history: Vec<_> = history.into_iter().rev().collect();
    let reversed_result = judge_within(&reversed_history, MAX_CHECKER_MEMORY_BYTES);

    match (forward_result, reversed_result) {
        // An invalid history is rejected in either order, but the errors can differ if several operations overlap.
        (Err(_), Err(_)) => {}
        (Ok(forward), Ok(reversed)) => {
            let forward_answer = is_linearizable(&forward);
            let reversed_answer = is_linearizable(&reversed);
            let has_given_up = forward_answer.is_none() || reversed_answer.is_none();
            assert!(has_given_up || forward_answer == reversed_answer, "the verdict depends on the order of the lines");
        }
        (forward, reversed) => panic!("the verdict depends on the order of the lines: {forward:?}, {reversed:?}"),
    }
}

/// Returns whether the history is linearizable, or `None` if the checker gave up. The same check may still finish with
/// the lines in a different order.
fn is_linearizable(verdict: &Verdict) -> Option<bool> {
    match verdict {
        Verdict::Linearizable { .. } => Some(true),
        Verdict::NotLinearizable(_) => Some(false),
        Verdict::Undecided { .. } => None,
    }
}

const MAX_CHECKER_MEMORY_BYTES: usize = 1 << 20;

pub(super) fn seeds() -> Vec<Seed> {
    corpus_seeds!("history": "linearizable", "stale-read", "overlaps-itself", "no-history")
}
