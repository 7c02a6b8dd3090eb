//! The linearizability layer, which tests mutants (replicas with one broken rule) using only the responses that clients
//! receive. `paxos-judge` checks these responses.
//!
//! Clients can't see ballots or slots, so they notice a broken rule only when it causes an incorrect response. This
//! layer detects the fewest mutants, but it is the only one that checks what users depend on.

mod decision;
mod store;

use std::ops::Range;

use paxos_judge::{Call, Explanation, Verdict, judge};

use crate::{RunFailure, panics::catch_panic};

pub(crate) use decision::check_decision_histories;
pub use store::{History, store_world};
pub(crate) use store::{check_store_histories, find_diverging_states};

/// Finds the first of `seeds` whose history isn't linearizable or whose run panics. Returns the seed, and either the
/// number of calls or the panic message. A history is linearizable if a single store that executes one operation at a
/// time could have given the same responses.
fn first_failing_seed(mut seeds: Range<u64>, run_seed: impl Fn(u64) -> Vec<Call>) -> Option<(u64, RunFailure)> {
    seeds.find_map(|seed| {
        let failure = match catch_panic(|| run_seed(seed)) {
            Ok(history) => {
                linearizability_violation(&history).map(|_| RunFailure::NotLinearizable { calls: history.len() })
            }
            Err(panic_message) => Some(RunFailure::Panic(panic_message)),
        };
        failure.map(|failure| (seed, failure))
    })
}

/// Explains why `history` isn't linearizable, or returns `None` if it is.
///
/// # Panics
///
/// If a client has two operations in progress at once, or if the history is too long to check completely.
pub(crate) fn linearizability_violation(history: &[Call]) -> Option<Explanation> {
    match judge(history).expect("each client has one operation at a time") {
        Verdict::NotLinearizable(explanation) => Some(explanation),
        Verdict::Linearizable { .. } => None,
        Verdict::Undecided { .. } => unreachable!("a history of a few calls is always decided"),
    }
}
