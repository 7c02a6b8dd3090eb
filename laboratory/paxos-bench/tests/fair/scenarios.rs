//! Tests that no built-in scenario picks a winner by accident, through the nodes that clients contact (`workload.ask`),
//! the keys that they use, or one of the benchmark's own limits. *Trials* detect the last case by repeating a run with
//! the limit relaxed.

use std::sync::atomic::AtomicBool;

use paxos_bench::{Cell, contenders, scenarios};

use crate::{FROM_DUE_TIME, first_point_statistic, run_first_point, scenario_points};

/// Runs the scenario's first point and its trials, and returns the warnings, one per line.
fn warnings_after_trials(scenario_name: &str, protocol: &str, changes: &str) -> String {
    let mut experiment = run_first_point(scenario_name, protocol, changes);
    experiment.results.try_without_limits(&AtomicBool::new(false));
    experiment.warnings().join("\n")
}

/// Two scenarios share keys between clients: `skew`, which studies shared keys, and `custom`, which has the defaults
/// that `--set` starts from.
#[test]
#[ignore = "long"]
fn clients_are_spread_over_the_nodes_and_have_private_keys() {
    for name in scenarios().iter().map(|scenario| &*scenario.name) {
        for protocol in contenders().iter().map(|contender| contender.name) {
            for Cell { setting, .. } in scenario_points(name, protocol, "clients=20") {
                let shares_keys = ["skew", "custom"].contains(&name);
                assert_eq!(setting.workload.private, !shares_keys, "{name}");

                let is_spread = setting.workload.ask.is_none();
                assert!(is_spread || ["basic", "fast"].contains(&protocol), "{name}, {protocol}");
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn row_shows_measured_conflicts_and_warns_if_they_contradict_its_label() {
    for (changes, expected_percent, expected_warning) in [
        ("clients=10", 0.0..=0.0, None),
        ("clients=10 workload.conflict=100", 95.0..=100.0, None),
        ("clients=10 workload.keys=1", 95.0..=100.0, Some("More conflicts than")),
        ("clients=1 workload.conflict=100", 0.0..=0.0, Some("Hardly any conflicts")),
        ("reads=100 workload.conflict=100", 0.0..=0.0, Some("Hardly any conflicts")),
    ] {
        let experiment = run_first_point("egalitarian", "epaxos", changes);
        let table = experiment.table(FROM_DUE_TIME);

        let conflict_percent = first_point_statistic(&experiment, "conflicts");
        assert!(expected_percent.contains(&conflict_percent), "{table}");
        assert!(table.contains("  conflicts") && table.contains("(%)\n"), "{table}");

        let conflict_warning =
            ["More conflicts than", "Hardly any conflicts"].into_iter().find(|text| table.contains(text));
        assert_eq!(conflict_warning, expected_warning);
    }
}

#[test]
#[ignore = "long"]
fn row_names_the_limit_that_determined_its_result() {
    for (scenario_name, protocol, changes, relaxed_limit) in [
        ("rate", "multi", "pipeline=64 rate=5000 network=10ms length=500ms", "pipeline=1024"),
        ("rate", "raft", "pipeline=64 rate=5000 network=10ms length=500ms", "pipeline=1024"),
        (
            "custom",
            "multi",
            "network=10ms value=200000 clients=12 costs.wire=0 workload.keys=3 length=1s",
            "pipeline=64",
        ),
        ("custom", "multi", "network=10ms rate=100 clients=2", "clients=8"),
        ("custom", "cas", "clients=6 workload.keys=10", "timing.retry=4ms..12ms"),
        ("custom", "basic", "clients=6", "workload.ask=1"),
        ("rate", "epaxos", "rate=120000 length=30ms warm_up=20ms workload.ask=1", "workload.ask=null"),
    ] {
        let warnings = warnings_after_trials(scenario_name, protocol, changes);
        assert!(warnings.contains(&format!("with {relaxed_limit}")), "{protocol}, {changes}: {warnings}");
    }

    // The pipeline is full here too, but the bottleneck is the leader's CPU.
    let warnings = warnings_after_trials("custom", "multi", "costs.step=200us batch=1 pipeline=16");
    assert!(!warnings.contains("by a benchmark setting"), "{warnings}");
}

#[test]
#[ignore = "long"]
fn sync_warning_appears_only_for_affected_rows() {
    let warns_of_syncs = |scenario_name, protocol| {
        run_first_point(scenario_name, protocol, "clients=5").table(FROM_DUE_TIME).contains("three syncs in a row")
    };

    assert!(warns_of_syncs("custom", "epaxos"));
    assert!(!warns_of_syncs("custom", "multi"));
    assert!(!warns_of_syncs("regions", "epaxos"));
}

/// Each write queues for 1.3 s, which is longer than a client's usual timeout. Allowing for headers, the link can carry
/// about 71 writes per second.
#[test]
#[ignore = "long"]
fn clients_do_not_time_out_on_a_saturated_link() {
    let changes = "value=800 costs.wire=8ms clients=100 batch=4 timing.election=4s..6s";
    let throughput = first_point_statistic(&run_first_point("custom", "multi", changes), "answered");
    assert!(throughput > 67.0);
}

#[test]
#[ignore = "long"]
fn row_points_out_surprising_effects_of_its_settings() {
    for (protocol, changes, remark) in [
        ("multi", "network=../../examples/rtt.csv", "fewer nodes than regions"),
        ("thrifty", "network=5ms delay=1-2:20ms", "which link is bad"),
        ("epaxos", "network=5ms loss=1", "rarely shared"),
        ("epaxos", "workload.private=true workload.keys=1", "one key of its own"),
    ] {
        let has_remark = |changes| {
            run_first_point("custom", protocol, &format!("clients=3 {changes}")).table(FROM_DUE_TIME).contains(remark)
        };
        assert!(has_remark(changes) && !has_remark("network=5ms"), "{remark}");
    }
}
