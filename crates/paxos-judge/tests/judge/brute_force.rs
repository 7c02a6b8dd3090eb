//! Compares the checker with a brute-force search that tries every order of the calls.

use std::collections::HashSet;

use paxos_judge::{
    Call, End,
    Kind::{self, Append, CompareAndSwap, Delete, Get, Put},
    Verdict, judge,
};

use crate::random_histories::{HistoryConfig, Rng, apply_call};

/// Whether the calls that returned, plus some of those with an unknown outcome, have an order that is consistent with
/// their times and responses.
fn has_valid_order(calls: &[Call]) -> bool {
    can_complete_order(calls, 0, None, &mut HashSet::new())
}

/// Whether the remaining calls have a valid order, starting from `value`. `linearized_mask` has a bit set for each call
/// that is already in the order, and `visited` prevents any state from being explored twice.
fn can_complete_order(
    calls: &[Call],
    linearized_mask: u32,
    value: Option<&str>,
    visited: &mut HashSet<(u32, Option<String>)>,
) -> bool {
    let is_linearized = |position: usize| linearized_mask & (1 << position) != 0;
    let must_still_be_ordered =
        |position: usize| matches!(calls[position].end, End::Returned(_)) && !is_linearized(position);

    if !(0..calls.len()).any(must_still_be_ordered) {
        return true;
    }
    if !visited.insert((linearized_mask, value.map(String::from))) {
        return false;
    }

    // Try each call as the next one, unless another call that isn't in the order yet returned before it started.
    (0..calls.len()).any(|candidate| {
        let must_come_first = |other: usize| {
            must_still_be_ordered(other)
                && other != candidate
                && matches!(calls[other].end, End::Returned(end) if end < calls[candidate].invoke)
        };
        let has_failed = matches!(calls[candidate].end, End::Failed(_));
        if has_failed || is_linearized(candidate) || (0..calls.len()).any(must_come_first) {
            return false;
        }

        apply_call(&calls[candidate], value).is_some_and(|new_value| {
            can_complete_order(calls, linearized_mask | 1 << candidate, new_value.as_deref(), visited)
        })
    })
}

/// Generates a history of at most 14 calls. The share of incorrect responses varies from none to most.
fn random_history(rng: &mut Rng) -> Vec<Call> {
    // Use one to four kinds of operations, favouring reads.
    let weighted_kinds = [Get, Get, Get, Get, Put, Put, Delete, Append, CompareAndSwap, CompareAndSwap];
    let kinds: Vec<Kind> = (0..=rng.below(4)).map(|_| weighted_kinds[rng.below(10) as usize]).collect();
    let report_percent = rng.below(60);

    let config = HistoryConfig {
        call_count: 1 + rng.below(14),
        jitter: 2 + rng.below(24),
        kinds: &kinds,
        values: &["a", "b", "ab", "", "c", "ba"][..1 + rng.below(6) as usize],
        unknown_percent: rng.below(30),
        corrupt_percent: rng.below(80),
        report_percents: [report_percent, report_percent / 2],
    };
    config.generate(rng)
}

#[test]
fn checker_agrees_with_brute_force() {
    let mut verdict_counts = [0, 0];
    for seed in 0..SEED_COUNT {
        let calls = random_history(&mut Rng(seed));
        let is_linearizable = has_valid_order(&calls);
        verdict_counts[usize::from(is_linearizable)] += 1;
        assert_verdict(seed, &calls, is_linearizable);
    }

    // The test is meaningful only if both verdicts are common.
    let [invalid_count, valid_count] = verdict_counts;
    assert!(
        invalid_count > SEED_COUNT / 5 && valid_count > SEED_COUNT / 5,
        "{invalid_count} histories are not linearizable and {valid_count} are"
    );
}

/// Asserts that the checker reaches the expected verdict and that its explanation, if any, is correct.
fn assert_verdict(seed: u64, calls: &[Call], should_be_linearizable: bool) {
    let verdict = judge(calls).unwrap();
    let is_linearizable = matches!(verdict, Verdict::Linearizable { .. });
    assert_eq!(is_linearizable, should_be_linearizable, "seed {seed}: {verdict:?}\n{calls:#?}");

    if let Verdict::NotLinearizable(explanation) = verdict {
        // Replaying the prefix must succeed and end with the reported value.
        let value =
            explanation.prefix.iter().try_fold(None, |value: Option<String>, call| apply_call(call, value.as_deref()));
        assert_eq!(value, Some(explanation.value), "seed {seed}: the last value\n{calls:#?}");

        // The history must already be invalid at the moment when the offending call returns.
        let End::Returned(now) = explanation.misfit.end else { panic!("an answer does not fit") };
        let as_of_now = |call: &Call| match call.end {
            End::Returned(end) if end > now => Call { end: End::Unknown, ..call.clone() },
            _ => call.clone(),
        };
        let calls_so_far: Vec<Call> = calls.iter().filter(|call| call.invoke <= now).map(as_of_now).collect();
        assert!(!has_valid_order(&calls_so_far), "seed {seed}: the calls up to the misfit have an order\n{calls:#?}");
    }
}

/// The number of random histories to compare.
const SEED_COUNT: u64 = 30_000;
