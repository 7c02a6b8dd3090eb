//! Tests that a derived length is long enough for the operations, and that a row is void only if it can't be.

use std::sync::atomic::AtomicBool;

use paxos_bench::{Archive, Backend, Effort, Experiment, MILLISECOND, Results, changed_points, contender, scenario};
use rand::{RngExt, SeedableRng, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;

use crate::{PARTIAL_SCENARIO, first_point_statistic, run_first_point, scenario_points, set_options};

/// Plans one point whose length is `length_ms`, as if the estimate of its latency were far too low.
fn plan_with_length(changes: &str, length_ms: u64) -> Results {
    let mut cell = scenario_points("custom", "multi", changes).remove(0);
    cell.setting.length = length_ms * MILLISECOND;
    Results::new(vec![cell], Backend::Simulator, 1, PARTIAL_SCENARIO, &set_options(changes))
}

fn measure(mut results: Results) -> Experiment {
    results.measure(0..1, &AtomicBool::new(false), &|| {});
    Experiment::new(scenario("custom").unwrap(), results)
}

/// A client has one operation in progress at a time, and a write takes at least four message delays. The ends of the
/// measurement may cut the bursts of responses unevenly, which accounts for up to 5%.
#[test]
fn no_throughput_exceeds_the_clients_divided_by_the_least_latency() {
    let mut rng = ChaCha8Rng::seed_from_u64(0);
    for _ in 0..12 {
        let protocol = ["multi", "raft", "thrifty", "fast", "cas", "epaxos"].choose(&mut rng).unwrap();
        let delay_ms: u32 = rng.random_range(5..400);
        let clients: u32 = rng.random_range(1..60);
        let limit = f64::from(clients) * 1_000.0 / f64::from(4 * delay_ms);

        // A closed loop, or a rate of 2 to 64 times the limit.
        let rate = (limit * f64::from(1 << rng.random_range(1..=6))).ceil();
        let load = if rng.random_bool(0.2) { String::new() } else { format!("rate={rate}") };
        let changes = format!("network={delay_ms}ms clients={clients} pipeline=64 workload.ask=1 {load}");

        let throughput = first_point_statistic(&run_first_point("custom", protocol, &changes), "answered");
        println!("{protocol}, {changes}: {throughput:.1} of {limit:.1}");
        assert!(0.0 < throughput && throughput <= 1.05 * limit);
    }
}

/// Each sync takes 250 ms, which is longer than the scenario's own measurement.
#[test]
fn slow_disks_lengthen_an_overloaded_run() {
    let throughput = |changes: &str| first_point_statistic(&run_first_point("custom", "multi", changes), "answered");
    let faults = [1, 2, 3].map(|node| format!(r#"["20ms",{{"slow-disk":[{node},1000]}}]"#)).join(",");

    for slowdown in ["slow-disk=1:1000 slow-disk=2:1000 slow-disk=3:1000", &format!("faults=[{faults}]")] {
        let changes = format!("{slowdown} rate=2000 clients=200");
        let ratio = throughput(&changes) / throughput(&format!("{changes} length=30s"));
        assert!((0.9..1.1).contains(&ratio), "{changes}: {ratio}");
    }
}

/// The slower row needs terabytes, so the outcome doesn't depend on the machine.
#[test]
fn a_row_that_cannot_afford_to_outlast_its_operations_is_void() {
    let custom = scenario("custom").unwrap();
    let cells = custom.cells_of(Effort::Quick, &[contender("multi").unwrap()]);
    let changes = ["rate=10000000", "network=100us,30s"].map(String::from);
    let cells = changed_points(&Backend::Simulator, (custom, cells), &changes, None, &|_| {}).unwrap();

    let points = Results::new(cells, Backend::Simulator, 1, PARTIAL_SCENARIO, "").points;
    assert_eq!(points[0].missing, None);
    assert!(points[1].why().starts_with("void: operations this slow need a measurement of"), "{}", points[1].why());
}

/// The estimate doesn't know that only a few of these values fit in a batch, so each write takes five times as long.
#[test]
fn a_run_outlasts_operations_that_the_size_limit_of_a_batch_slows_down() {
    let experiment = run_first_point("custom", "multi", "value=128KiB network=50ms");
    let length_ms = experiment.results.points[0].cell.setting.length / MILLISECOND;
    assert!(length_ms as f64 >= 10.0 * first_point_statistic(&experiment, "p50"));
}

#[test]
fn a_derived_length_that_is_too_short_is_raised() {
    // In the shorter measurement, no operation starts at all.
    for length_ms in [1, 500] {
        let experiment = measure(plan_with_length("network=50ms clients=2", length_ms));
        let point = &experiment.results.points[0];
        assert!(point.holds(), "{length_ms} ms: {}", point.why());
        assert!(experiment.change().unwrap().contains("were repeated with a greater length"));
    }
}

#[test]
fn the_users_own_length_is_never_raised() {
    let point = measure(plan_with_length("network=50ms clients=2 length=500ms", 500)).results.points.remove(0);
    assert!(point.why().starts_with("void: 500ms is too short"), "{}", point.why());
}

/// In each of these, the responses come in bursts that are far apart for the length.
#[test]
fn a_length_that_cuts_the_bursts_is_void_and_names_one_that_works() {
    for (changes, length_ms, expected_throughput) in [
        ("rate=1000 network=500ms", 500, 1_000.0),
        ("rate=5000 network=100ms", 100, 5_000.0),
        ("rate=12000 network=50ms", 420, 12_000.0),
    ] {
        let results = measure(plan_with_length(&format!("{changes} length={length_ms}ms"), length_ms)).results;
        assert_eq!(results.points[0].cell.setting.length, length_ms * MILLISECOND);

        let why = results.points[0].why();
        let (_, advice) = why.split_once("use --set ").expect(&why);
        let throughput =
            first_point_statistic(&run_first_point("custom", "multi", &format!("{changes} {advice}")), "answered");
        assert!((0.9..1.1).contains(&(throughput / expected_throughput)), "{changes} {advice}: {throughput}");
    }
}

#[test]
fn syncs_that_outlast_the_clients_timeout_still_count_as_gaps() {
    let changes = "rate=500 slow-disk=2:8000 slow-disk=3:8000 length=3s";
    let results = measure(plan_with_length(changes, 3_000)).results;
    assert!(results.points[0].why().starts_with("void: 3s is too short"), "{}", results.points[0].why());
}

/// The measurement starts at 50 ms.
#[test]
fn it_hardly_matters_on_which_side_of_the_warm_ups_end_the_disks_become_slow() {
    let [before, after] = ["49ms", "50ms"].map(|at| {
        let faults = format!(r#"faults=[["{at}",{{"slow-disk":[2,400]}}],["{at}",{{"slow-disk":[3,400]}}]]"#);
        first_point_statistic(&run_first_point("custom", "multi", &format!("rate=5000 {faults}")), "answered")
    });
    assert!((0.85..1.15).contains(&(after / before)), "{before}, {after}");
}

#[test]
fn a_derived_warm_up_is_a_round_number() {
    let warm_up = scenario_points("regions", "multi", "network=../../examples/rtt.csv disk=7ms")[0].setting.warm_up;
    assert!(warm_up.is_multiple_of(100 * MILLISECOND), "{warm_up}");
}

#[test]
fn a_run_that_would_take_minutes_is_not_repeated() {
    // Twenty requests from each of these clients would carry 21 GB. Small values make the first run quick, and give it
    // a latency that calls for a longer one.
    let mut results = measure(plan_with_length("network=50ms clients=4000 length=500ms", 500)).results;
    results.options = set_options("network=50ms clients=4000");
    results.points[0].missing = None;
    results.points[0].cell.setting.workload.payload = 256 << 10;

    let why = measure(results).results.points[0].why();
    assert!(why.contains("is too short") && why.ends_with("because it would take minutes)"), "{why}");
}

#[test]
fn a_later_command_reuses_the_longer_runs() {
    let directory = tempfile::tempdir().unwrap();
    let archive = Archive::open(directory.path()).unwrap();
    let plan = || plan_with_length("network=50ms clients=2", 500);
    let first = measure(plan());
    archive.save(&first).unwrap();

    let mut resumed = plan();
    archive.resume(first.scenario, &mut resumed, &(0..1));
    assert_eq!(resumed.points[0].runs.len(), 1);
    assert_eq!(resumed.points[0].cell.setting, first.results.points[0].cell.setting);
}
