//! Tests the linearizability checker on histories with many concurrent clients. It must reach a verdict as long as
//! writes have distinct values and reads report their results.

use paxos_judge::{Action, Call, End, Kind, Verdict, judge_within};

use crate::{
    append, call, get, ok, put,
    random_histories::{HistoryConfig, Rng},
};

/// The memory limit for a search. It fits the values that the reads return but leaves little space for visited states.
const MAX_SEARCH_BYTES: usize = 16_000_000;

/// Asserts that the checker accepts a correct random history in which all writes are distinct, and rejects it once a
/// stale read is added at the end.
fn assert_verdicts_are_reached(config: &HistoryConfig<'_>) {
    let mut history = config.generate(&mut Rng(config.jitter));
    let verdict = judge_within(&history, MAX_SEARCH_BYTES).unwrap();
    assert!(matches!(verdict, Verdict::Linearizable { .. }), "{verdict:?}");

    let is_returned_read = |call: &&Call| matches!((&call.action, call.end), (Action::Get { .. }, End::Returned(_)));
    let stale_read = history[..history.len() / 2].iter().rfind(is_returned_read).expect("a read").action.clone();
    history.push(ok(u64::MAX, u64::MAX - 1, u64::MAX, stale_read));

    let stale_verdict = judge_within(&history, MAX_SEARCH_BYTES).unwrap();
    let Verdict::NotLinearizable(explanation) = stale_verdict else { panic!("{stale_verdict:?}") };
    assert_eq!(Some(&explanation.misfit), history.last());
}

#[test]
fn histories_with_many_concurrent_clients_are_decided() {
    let defaults = HistoryConfig {
        call_count: 1_000,
        jitter: 0,
        kinds: &[],
        values: &[],
        unknown_percent: 0,
        corrupt_percent: 0,
        report_percents: [0, 0],
    };

    for client_count in [8, 16, 32, 64] {
        for reads_per_ten_calls in [1, 5, 8] {
            for (write_kind, unknown_percent, existence_percent) in
                [(Kind::Put, 0, 0), (Kind::Put, 2, 100), (Kind::Append, 0, 0)]
            {
                let kinds = [vec![Kind::Get; reads_per_ten_calls], vec![write_kind; 10 - reads_per_ten_calls]].concat();
                assert_verdicts_are_reached(&HistoryConfig {
                    // Calls take effect 4 time units apart, so about `client_count` of them overlap.
                    jitter: 4 * client_count,
                    kinds: &kinds,
                    unknown_percent,
                    report_percents: [existence_percent, 0],
                    ..defaults
                });
            }
        }
    }

    // Appends with an unknown outcome make the search harder, so a key should have at most about this many calls.
    let kinds = &[Kind::Get, Kind::Append, Kind::Append];
    assert_verdicts_are_reached(&HistoryConfig { call_count: 300, jitter: 40, kinds, unknown_percent: 2, ..defaults });
}

#[test]
fn unobserved_writes_with_unknown_outcomes_are_not_tried() {
    let mut calls: Vec<Call> =
        (0..200).map(|client| call(client, 1, End::Unknown, put(&format!("lost {client}")))).collect();
    calls.extend([ok(1_000, 2, 9, put("a")), ok(1_001, 3, 9, put("b")), ok(1_002, 10, 11, get(Some("a")))]);
    assert_eq!(judge_within(&calls, MAX_SEARCH_BYTES).unwrap(), Verdict::Linearizable { calls: 203, keys: 1 });

    calls.push(ok(1_003, 12, 13, get(Some("b")))); // the previous read showed that `a` was written last
    assert!(matches!(judge_within(&calls, MAX_SEARCH_BYTES).unwrap(), Verdict::NotLinearizable(_)));
}

/// Forty concurrent appends are followed by a read of a value that has the right length but that they cannot produce.
/// There are too many orders to try, so the search gives up. The checker must still report a later key that is not
/// linearizable.
#[test]
fn an_undecided_key_does_not_hide_a_violation_on_a_later_key() {
    let mut calls: Vec<Call> = (0..20).map(|client| ok(client, 1, 100, append("a"))).collect();
    calls.extend((20..40).map(|client| ok(client, 1, 100, append("ab"))));
    calls.push(ok(99, 101, 102, get(Some(&["ab".repeat(20), "ba".to_owned(), "a".repeat(18)].concat()))));
    assert_eq!(judge_within(&calls, TINY_MAX_SEARCH_BYTES).unwrap(), Verdict::Undecided { key: "k".into() });

    let on_other_key = |call: Call| Call { key: "other".into(), ..call };
    calls.extend([on_other_key(ok(1, 103, 104, put("a"))), on_other_key(ok(1, 105, 106, get(None)))]);
    let Verdict::NotLinearizable(explanation) = judge_within(&calls, TINY_MAX_SEARCH_BYTES).unwrap() else {
        panic!("it is stale")
    };
    assert_eq!(explanation.key, "other");
}

/// A memory limit that makes a hard search give up quickly.
const TINY_MAX_SEARCH_BYTES: usize = 40_000;
