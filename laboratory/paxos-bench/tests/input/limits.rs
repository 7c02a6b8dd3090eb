//! Tests that input which would take too much time or memory is rejected before anything runs.

use paxos_bench::{Backend, Effort, Question, changed_points, contender, scenario};

use crate::apply_input;

#[test]
fn a_grid_with_too_many_points_is_rejected() {
    let values = |count: u32| (1..=count).map(|value| value.to_string()).collect::<Vec<_>>().join(",");
    assert!(apply_input("multi", &format!("batch={0}&pipeline={0}", values(10)), None).is_ok());

    let error = apply_input("multi", &format!("batch={}&pipeline={}", values(100), values(51)), None).unwrap_err();
    assert!(error.contains("more than 5000 points") && error.contains("51 values of pipeline"), "{error}");

    // The number of these combinations doesn't fit in 64 bits.
    let changes = vec![format!("slow-disk={}", values(256)); 8];
    assert!(Question::new(&changes, None).unwrap().points(scenario("custom").unwrap(), Vec::new()).is_err());
}

#[test]
fn a_long_schedule_line_is_rejected() {
    let schedule = |length: usize| format!("100ms crash 2\n{:x<length$}", "200ms restart # ");
    assert!(apply_input("multi", "", Some(&schedule(4_096))).is_ok());

    let error = apply_input("multi", "", Some(&schedule(4_097))).unwrap_err();
    assert!(error.contains("line 2 has more than 4096 characters"), "{error}");
}

#[test]
fn a_crash_with_the_largest_values_needs_an_explicit_length() {
    let exceeds_budget = |changes: &[&str]| {
        let crash = scenario("crash").unwrap();
        let cells = crash.cells_of(Effort::Quick, &[contender("multi").unwrap()]);
        let changes: Vec<_> = changes.iter().map(ToString::to_string).collect();
        changed_points(&Backend::Simulator, (crash, cells), &changes, None, &|_| {})
            .is_err_and(|error| error.contains("only 1.5 GB\n"))
    };

    assert!(exceeds_budget(&["value=256KiB"]));
    assert!(!exceeds_budget(&["value=128KiB"]));
    assert!(!exceeds_budget(&["value=256KiB", "rate=100"]));
    assert!(!exceeds_budget(&["value=256KiB", "length=2s"]));
}
