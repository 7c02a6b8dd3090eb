//! Tests that the time to check a long single-key history grows linearly with the number of calls. If the checker
//! compared every pair of calls, each of these histories would take minutes.

use std::time::{Duration, Instant};

use paxos_judge::{Call, End, Verdict, judge, judge_within};

use crate::{append, call, cas, get, ok, put};

/// How long the checker may take for one history.
const TIME_LIMIT: Duration = Duration::from_secs(20);

/// Builds `count` calls that don't overlap, each from a different client.
fn sequential_calls(count: u64, action: impl Fn(u64) -> paxos_judge::Action) -> Vec<Call> {
    (0..count).map(|index| ok(index, 10 * index, 10 * index + 5, action(index))).collect()
}

/// Returns whether `history` is linearizable, and panics if the checker is slow or undecided.
fn is_linearizable_within_time_limit(name: &str, history: &[Call]) -> bool {
    let start = Instant::now();
    let verdict = judge(history).unwrap();

    assert!(start.elapsed() < TIME_LIMIT, "{name} takes {:?}", start.elapsed());
    assert!(!matches!(verdict, Verdict::Undecided { .. }), "{name}: {verdict:?}");
    matches!(verdict, Verdict::Linearizable { .. })
}

#[test]
fn long_histories_are_checked_quickly() {
    const CALL_COUNT: u64 = 25_000;
    let value = |index: u64| index.to_string();
    let unique_puts = || sequential_calls(CALL_COUNT, |index| put(&value(index)));
    let with_final_read = |mut history: Vec<Call>, result: u64| {
        history.push(ok(CALL_COUNT, 10 * CALL_COUNT, 10 * CALL_COUNT + 5, get(Some(&value(result)))));
        history
    };

    assert!(is_linearizable_within_time_limit("only puts", &unique_puts()));
    assert!(is_linearizable_within_time_limit("a read at the end", &with_final_read(unique_puts(), CALL_COUNT - 1)));
    assert!(!is_linearizable_within_time_limit(
        "a stale read at the end",
        &with_final_read(unique_puts(), CALL_COUNT / 2)
    ));

    let few_values = sequential_calls(CALL_COUNT, |index| put(&value(index % 3)));
    assert!(is_linearizable_within_time_limit("few values", &with_final_read(few_values, (CALL_COUNT - 1) % 3)));

    let failed_swaps =
        sequential_calls(CALL_COUNT, |index| if index == 0 { put("a") } else { cas(Some("b"), "c", false) });
    assert!(is_linearizable_within_time_limit("swaps that fail", &failed_swaps));

    let rare_reads = sequential_calls(CALL_COUNT, |index| {
        if index % 1_000 == 999 { get(Some(&value(index - 1))) } else { put(&value(index)) }
    });
    assert!(is_linearizable_within_time_limit("few reads", &rare_reads));

    // After every 50 calls, add a put that never receives a response.
    let unknown_put =
        |index: u64| call(CALL_COUNT + index, 10 * index * 50, End::Unknown, put(&format!("lost {index}")));
    let with_unknown_puts = [unique_puts(), (0..CALL_COUNT / 50).map(unknown_put).collect()].concat();
    assert!(is_linearizable_within_time_limit("puts of unknown outcome", &with_unknown_puts));

    // Reset the value every 100 calls, so that it stays short.
    let appends = sequential_calls(CALL_COUNT / 20, |index| if index % 100 == 0 { put("") } else { append("a") });
    assert!(is_linearizable_within_time_limit("appends", &appends));
}

/// The intermediate values of this history add up to more than a gigabyte, so the checker must not store them.
#[test]
fn appends_need_only_linear_memory() {
    const CALL_COUNT: u64 = 20_000;
    const MAX_BYTES: usize = 1_000 * CALL_COUNT as usize;
    let suffix = |index: u64| format!("a{index},");
    let appends = sequential_calls(CALL_COUNT, |index| append(&suffix(index)));
    let with_final_read = |result: &str| {
        let read = ok(CALL_COUNT, 10 * CALL_COUNT, 10 * CALL_COUNT + 5, get(Some(result)));
        judge_within(&[appends.clone(), vec![read]].concat(), MAX_BYTES).unwrap()
    };
    let value: String = (0..CALL_COUNT).map(suffix).collect();

    assert_eq!(judge_within(&appends, MAX_BYTES).unwrap(), Verdict::Linearizable { calls: 20_000, keys: 1 });
    assert_eq!(with_final_read(&value), Verdict::Linearizable { calls: 20_001, keys: 1 });

    let Verdict::NotLinearizable(explanation) = with_final_read(&value.replace("a19000,", "")) else {
        panic!("an append was lost")
    };
    assert_eq!(explanation.misfit.client, CALL_COUNT);
    assert!(explanation.value == Some(value));
}

#[test]
fn a_history_that_is_too_long_is_not_blamed_on_overlap() {
    let puts = sequential_calls(1_000, |index| put(&index.to_string()));
    assert_eq!(
        judge_within(&puts, 10_000).unwrap().to_string(),
        "undecided: the checker reached its memory limit while searching for a valid order on key \"k\""
    );
}
