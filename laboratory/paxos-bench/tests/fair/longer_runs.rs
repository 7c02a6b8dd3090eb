//! Tests that a row with a derived length has the throughput and the median latency of a run five times as long, or
//! says that it depends on the length.

use crate::{first_point_statistic, run_first_point};

/// Returns whether the row warns about its length, and its largest relative difference from the longer run.
fn compare_with_longer_run(protocol: &str, changes: &str) -> (bool, f64) {
    let default = run_first_point("custom", protocol, changes);
    let length = default.results.points[0].cell.setting.length;
    let longer = run_first_point("custom", protocol, &format!("{changes} length={}", 5 * length));

    let ratio = |name| first_point_statistic(&default, name) / first_point_statistic(&longer, name);
    let difference = (ratio("answered") - 1.0).abs().max((ratio("p50") - 1.0).abs());
    (default.warnings().concat().contains("run length"), difference)
}

#[test]
fn bursts_and_random_arrivals_do_not_distort_a_row() {
    for (protocol, changes) in [
        ("multi", "rate=12000 network=50ms"),
        ("raft", "rate=9000 network=50ms"),
        ("raft", "rate=200 network=5ms"),
        ("basic", "rate=200"),
    ] {
        let (warns, difference) = compare_with_longer_run(protocol, changes);
        assert!(!warns && difference < 0.05, "{protocol}, {changes}: warns: {warns}, differs by {difference}");
    }
}

#[test]
fn a_row_that_depends_on_its_length_says_so() {
    for changes in [
        // The clients are the limit, so the queue of requests keeps growing.
        "rate=10000 network=100ms",
        // The leader is slow for the rest of the run.
        r#"clients=8 faults=[["150ms",{"slow":[1,20]}]]"#,
    ] {
        let (warns, difference) = compare_with_longer_run("multi", changes);
        assert!(warns && difference > 0.05, "{changes}: warns: {warns}, differs by {difference}");
    }
}

#[test]
fn the_users_own_length_is_kept_and_gets_a_warning_if_it_is_imprecise() {
    let experiment = run_first_point("custom", "multi", "rate=200 length=100ms");

    assert_eq!(experiment.results.points[0].cell.setting.length, 100 * paxos_bench::MILLISECOND);
    assert!(experiment.warnings().concat().contains("The throughput depends on the run length"));
}

/// CASPaxos gets faster for as long as it finds keys that are new, so a longer run would favour its row.
#[test]
fn rows_without_a_steady_state_have_equal_lengths() {
    for keys in ["workload.private=true", "workload.ask=1 workload.zipf=0.1"] {
        let rows = [3, 5, 7].map(|nodes| {
            let changes = format!("network=20ms nodes={nodes} clients=4 {keys}");
            let experiment = run_first_point("custom", "cas", &changes);
            assert!(experiment.warnings().concat().contains("No steady state"), "{changes}");
            experiment.results.points[0].cell.setting.length
        });
        assert_eq!(rows, [rows[0]; 3], "{keys}");
    }
}
