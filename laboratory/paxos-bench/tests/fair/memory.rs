//! Tests the limits that keep a run within the machine's memory.

use paxos_bench::{Backend, Effort, Experiment, Results, SECOND, changed_points, contender, contenders, scenario};

use crate::{PARTIAL_SCENARIO, run_first_point, scenario_points, set_options};

#[test]
fn derived_settings_limit_the_data_that_a_run_stores_and_writes() {
    for protocol in contenders() {
        for (nodes, kibibytes) in [(3, 128), (3, 256), (5, 64), (5, 256)] {
            let changes = format!("nodes={nodes} value={kibibytes}KiB");
            let setting = scenario_points("custom", protocol.name, &changes).remove(0).setting;

            let stored_kibibytes = setting.workload.keys * nodes * kibibytes;
            assert!(stored_kibibytes < 200_000, "{}, {changes}: {} keys", protocol.name, setting.workload.keys);
            assert!(setting.length < 12 * SECOND, "{}, {changes}: {} ns", protocol.name, setting.length);
        }
    }
}

#[test]
fn message_loss_does_not_lift_the_limit_on_bytes() {
    let setting = scenario_points("custom", "basic", "value=128KiB loss=1").remove(0).setting;
    assert!(setting.length < 12 * SECOND, "{} ns", setting.length);
}

/// Ten distant clients can start only a few thousand operations, however many are due.
#[test]
fn an_overloaded_run_is_not_mistaken_for_a_huge_one() {
    let custom = scenario("custom").unwrap();
    let cells = custom.cells_of(Effort::Quick, &[contender("epaxos").unwrap()]);
    let changes = ["rate=500000", "clients=10", "network=50ms", "length=10s"].map(String::from);

    assert!(changed_points(&Backend::Simulator, (custom, cells), &changes, None, &|_| {}).is_ok());
}

#[test]
fn fewer_keys_are_reported_and_never_replace_the_users() {
    let header = |changes| {
        let cells = scenario_points("custom", "multi", changes);
        let keys = cells[0].setting.workload.keys;
        let results = Results::new(cells, Backend::Simulator, 1, PARTIAL_SCENARIO, &set_options(changes));
        (keys, Experiment::new(scenario("custom").unwrap(), results).change().unwrap())
    };

    let (keys, text) = header("value=256KiB");
    assert!(keys < 1_000 && text.contains(&format!("as few as {keys} keys")), "{text}");

    for changes in ["value=256KiB workload.keys=1000", "value=4KiB"] {
        let (keys, text) = header(changes);
        assert!(keys == 1_000 && !text.contains("as few as"), "{text}");
    }
}

/// These runs need terabytes, so the outcome doesn't depend on the machine.
#[test]
fn a_run_that_cannot_fit_is_rejected_with_the_setting_to_change() {
    for (changes, advice) in [
        ("length=80000s", "shorten length"),
        ("warm_up=80000s", "shorten warm_up"),
        ("rate=10000000 length=80000s", "lower the rate"),
        ("value=256KiB workload.keys=10000000 length=80000s", "lower workload.keys"),
    ] {
        let custom = scenario("custom").unwrap();
        let cells = custom.cells_of(Effort::Quick, &[contender("multi").unwrap()]);
        let changes: Vec<_> = changes.split(' ').map(String::from).collect();

        let error = changed_points(&Backend::Simulator, (custom, cells), &changes, None, &|_| {}).unwrap_err();
        assert!(error.contains("GB of memory") && error.contains(advice), "{error}");
    }
}

/// A library user's setting isn't checked in advance, and an estimate can be too low.
#[test]
fn a_run_stops_once_its_throughput_shows_that_it_cannot_fit() {
    let mut cell = scenario_points("custom", "multi", "clients=1000").remove(0);
    cell.setting.length = 1_000_000 * SECOND;

    let error = Backend::Simulator.run(&cell, 0).unwrap_err();
    assert!(error.contains("shorten length"), "{error}");
}

/// With values of this size, the history holds only a hash of each batch.
#[test]
fn the_invariants_are_still_checked_with_large_values() {
    let changes = "value=2000 clients=4 warm_up=10ms length=50ms";
    for protocol in ["multi", "raft", "fast", "epaxos"] {
        let experiment = run_first_point("custom", protocol, changes);
        assert_eq!(experiment.results.points[0].runs[0].verdict.agreement, Some(true), "{protocol}");
    }

    let hasty = scenario_points("custom", "hasty", changes).remove(0);
    assert_eq!(Backend::Simulator.run(&hasty, 0).unwrap().verdict.agreement, Some(false));
}

#[test]
fn real_nodes_are_not_subject_to_the_simulators_estimates() {
    let on_real_nodes = |changes: &[&str]| {
        let custom = scenario("custom").unwrap();
        let cells = custom.cells_of(Effort::Quick, &[contender("epaxos").unwrap()]);
        let changes: Vec<_> = changes.iter().map(ToString::to_string).collect();
        changed_points(&Backend::Threads, (custom, cells), &changes, None, &|_| {}).unwrap().remove(0).setting
    };

    assert_eq!(on_real_nodes(&["clients=256", "length=80000s"]).length, 80_000 * SECOND);
    assert_eq!(on_real_nodes(&["value=256KiB", "length=100s"]).workload.keys, 1_000);
}

#[test]
fn the_table_and_the_json_mention_exactly_the_runs_that_were_reduced() {
    for protocol in ["multi", "basic", "cas", "epaxos"] {
        for value in ["100", "16KiB", "128KiB", "256KiB"] {
            for other_change in ["clients=16", "clients=64", "network=50ms", "rate=100", "disk=10ms", "length=10s"] {
                let changes = format!("value={value} {other_change}");
                let cells = scenario_points("custom", protocol, &changes);
                let setting = cells[0].setting.clone();

                // A point for real nodes is never reduced.
                let custom = scenario("custom").unwrap();
                let defaults = custom.cells_of(Effort::Quick, &[contender(protocol).unwrap()]);
                let words: Vec<_> = changes.split(' ').map(String::from).collect();
                let full = changed_points(&Backend::Threads, (custom, defaults), &words, None, &|_| {});
                let full = full.unwrap().remove(0).setting;

                let options = format!(" --quick{}", set_options(&changes));
                let results = Results::new(cells, Backend::Simulator, 1, PARTIAL_SCENARIO, &options);
                let experiment = Experiment::new(custom, results);
                let is_shortened = setting.warm_up + setting.length < full.warm_up + full.length;
                for text in [experiment.table(false), experiment.to_json(false)["adjustments"].to_string()] {
                    assert_eq!(text.contains("shortened"), is_shortened, "{protocol} {changes}: {text}");
                    assert_eq!(text.contains(" keys"), setting.workload.keys < full.workload.keys, "{changes}: {text}");
                }
            }
        }
    }
}
