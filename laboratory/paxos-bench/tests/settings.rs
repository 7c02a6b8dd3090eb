//! Tests that a user who changes the benchmark's settings gets correct numbers. Each setting is first changed on its
//! own, and then in combinations that cover every pair of values (pairwise testing). The results are compared with
//! those of a longer run, and with theoretical bounds.
//!
//! To print all the cases, run `cargo test --workspace --test settings -- --ignored --nocapture`.

use std::{collections::BTreeSet, sync::atomic::AtomicBool};

use paxos_bench::{
    Backend, Cell, Effort, Estimate, Experiment, MILLISECOND, Measured, Question, Results, Run, Setting, Time,
    contender, scenario, statistic,
};

/// Makes `Experiment::table` measure latency from when a request was due, not from when it was sent.
const FROM_DUE_TIME: bool = false;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The values to try for each setting, starting with the protocol. The first value in each list is the default.
const SETTINGS: &[&[&str]] = &[
    &["multi", "raft", "thrifty"],
    &["", "nodes=5"],
    &["", "network=2ms", "network=regions", CUSTOM_NETWORK],
    &["", "network.jitter=3ms"],
    &["", "disk=5ms", "disk=100ms"],
    &["", "clients=3", "rate=40"],
    &["", "value=8000"],
    &["", "batch=30"],
    &["", "pipeline=1"],
    &["", "reads=50", "reads=50 read=leased"],
    &["", "leader=3"],
    &["", "timing.election=4s..6s"],
    &["", "slow-disk=2:3"],
    &["", "cores=1"],
];

/// A custom network of three regions, with its one-way delays in nanoseconds.
const CUSTOM_NETWORK: &str = concat!(
    r#"network={"regions":["a","b","c"],"jitter":0,"one_way":"#,
    "[[100000,10000000,25000000],[10000000,100000,15000000],[25000000,15000000,100000]]}"
);

/// One value of one setting, as indices into `SETTINGS`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Choice {
    setting: usize,
    value: usize,
}

/// Generates the test cases. Each consists of a protocol followed by one change, possibly empty, for every setting.
fn pairwise_cases() -> Vec<Vec<&'static str>> {
    let choices = || {
        let settings = SETTINGS.iter().enumerate();
        settings.flat_map(|(setting, values)| (0..values.len()).map(move |value| Choice { setting, value }))
    };

    // A case holds a value index for each setting. Start with every protocol and every non-default value on its own.
    let on_its_own = |choice: Choice| {
        (0..SETTINGS.len()).map(|setting| if setting == choice.setting { choice.value } else { 0 }).collect()
    };
    let mut cases: Vec<Vec<usize>> =
        choices().filter(|choice| choice.setting == 0 || choice.value > 0).map(on_its_own).collect();

    let mut uncovered_pairs = BTreeSet::new();
    for first in choices() {
        for second in choices().filter(|second| second.setting > first.setting) {
            uncovered_pairs.insert([first, second]);
        }
    }

    // Each further case starts from an uncovered pair. For every other setting, it greedily picks the value that covers
    // the most new pairs.
    loop {
        uncovered_pairs
            .retain(|pair| !cases.iter().any(|case| pair.iter().all(|choice| case[choice.setting] == choice.value)));
        let Some(mut picked) = uncovered_pairs.last().map(|pair| pair.to_vec()) else { break };

        for setting in 0..SETTINGS.len() {
            if picked.iter().any(|choice| choice.setting == setting) {
                continue;
            }
            let newly_covered = |candidate: &Choice| {
                picked
                    .iter()
                    .filter(|earlier| uncovered_pairs.contains(&[*candidate.min(earlier), *candidate.max(earlier)]))
                    .count()
            };
            let best = choices().filter(|choice| choice.setting == setting).max_by_key(newly_covered);
            picked.extend(best);
        }

        picked.sort_unstable();
        cases.push(picked.into_iter().map(|choice| choice.value).collect());
    }

    cases.iter().map(|case| SETTINGS.iter().zip(case).map(|(values, index)| values[*index]).collect()).collect()
}

/// Returns the scenario's first point (a protocol with its settings) for `case`, which holds the protocol's name
/// followed by the changes.
fn first_point(scenario_name: &str, case: &[&str]) -> Cell {
    let scenario = scenario(scenario_name).expect("a scenario");
    let changes: Vec<String> =
        case[1..].iter().flat_map(|changes| changes.split_whitespace()).map(String::from).collect();

    let cells = scenario.cells_of(Effort::Quick, &[contender(case[0]).expect("a protocol")]);
    let overrides = Question::new(&changes, None).expect("possible changes");
    overrides.points(scenario, cells).expect("possible changes").remove(0)
}

/// Simulates each point once for each of `seeds` seeds.
fn measure(cells: Vec<Cell>, seeds: u64) -> Results {
    let is_full_scenario = false;
    let mut results = Results::new(cells, Backend::Simulator, seeds, is_full_scenario, "");
    results.measure(0..seeds, &AtomicBool::new(false), &|| {});
    results
}

/// Returns the statistic called `name` with its confidence interval. Panics if the point has no valid runs.
fn estimate(point: &Measured, name: &str) -> Estimate {
    point.estimate(&statistic(name)).unwrap_or_else(|| panic!("{}: {:?}", point.why(), point.cell))
}

fn in_ms(time: Time) -> f64 {
    time as f64 / MILLISECOND as f64
}

/// Returns the lowest possible write latency, averaged over the clients' regions. It consists of a round trip to the
/// leader, a round trip from the leader to its nearest majority, and one sync.
fn min_write_latency_ms(Setting { network, nodes, clients, leader, costs, .. }: &Setting) -> f64 {
    let leader_region = nodes[usize::from(*leader) - 1];
    let mut delays: Vec<Time> = nodes.iter().map(|node| network.way(leader_region, *node)).collect();
    delays.sort_unstable();

    let delay_to_leader =
        clients.iter().map(|client| network.way(*client, leader_region)).sum::<Time>() / clients.len() as Time;
    let delay_to_majority = delays[nodes.len() / 2];
    let (min_sync, _) = costs.sync;
    in_ms(2 * (delay_to_leader + delay_to_majority) + min_sync)
}

/// Whether `case` needs several runs. The throughput of competing proposers varies widely from run to run. Chance also
/// decides how readers and writers group together, and whether a thrifty leader picks the slow follower.
fn is_noisy(case: &[&str], has_leader: bool) -> bool {
    let has_competing_proposers = !has_leader && case[1] == "disk=5ms";
    let has_closed_loop_readers = case.contains(&"reads=50") && !case.contains(&"rate=40");
    let may_pick_slow_follower = case[0] == "thrifty" && case.contains(&"slow-disk=2:3");
    has_competing_proposers || has_closed_loop_readers || may_pick_slow_follower
}

#[test]
#[ignore = "long"]
fn results_match_those_of_a_longer_run() {
    let leaderless_protocols = ["basic", "fast", "cas", "epaxos"].into_iter();
    let leaderless_cases = leaderless_protocols
        .flat_map(|protocol| ["", "disk=5ms", "network=2ms rate=40"].map(|change| vec![protocol, change]));
    let overloaded_case = vec!["raft", "batch=1 pipeline=1 disk=5ms rate=300"];

    let mut failures = Vec::new();
    for case in pairwise_cases().into_iter().chain(leaderless_cases).chain([overloaded_case]) {
        // Slower nodes perform fewer operations in a run of the same length.
        let short_point = first_point("custom", &[&case[..], &["costs.step=20us"]].concat());
        let warm_up = 3 * short_point.setting.warm_up;
        let length = 3 * short_point.setting.length;
        let long_point =
            Cell { setting: Setting { warm_up, length, ..short_point.setting.clone() }, ..short_point.clone() };

        let has_leader = short_point.contender.protocol.has_leader();
        let seeds = if is_noisy(&case, has_leader) { 4 } else { 1 };
        let mut results = measure(vec![short_point, long_point], seeds);
        let name = case.join(" ").replace(CUSTOM_NETWORK, "matrix");

        // Each statistic is estimated for the short run and for the long run.
        let estimates = ["answered", "mean", "messages"]
            .map(|statistic_name| [0, 1].map(|index| estimate(&results.points[index], statistic_name)));
        let setting = results.points[0].cell.setting.clone();
        let values = estimates.map(|pair| pair.map(|estimate| estimate.value));
        let [_, [short_latency, long_latency], _] = values;
        println!("{values:.2?} {name}");

        // If operations arrive faster than they complete, the queues grow throughout the run, and the table must warn
        // of this.
        results.points.truncate(1);
        let short_experiment = Experiment::new(scenario("custom").expect("a scenario"), results);
        let warns_of_overload = short_experiment.table(FROM_DUE_TIME).contains("Overloaded");
        let is_overloaded = long_latency > 2.0 * short_latency || long_latency.is_nan();

        // The two confidence intervals must overlap, give or take about 15%.
        let runs_agree =
            estimates.iter().all(|[short, long]| short.high > 0.87 * long.low && short.low < 1.15 * long.high);

        // A write can't be faster than the network and the disks allow. The bound holds only if every region has a
        // client.
        let has_lower_bound =
            has_leader && setting.workload.reads == 0.0 && setting.clients.len() <= setting.workload.clients;
        let is_too_fast = has_lower_bound && short_latency < 0.99 * min_write_latency_ms(&setting);

        if warns_of_overload != is_overloaded || !(runs_agree || warns_of_overload) || is_too_fast {
            failures.push(format!("{name}: {values:.2?}, at least {} ms", min_write_latency_ms(&setting)));
        }
    }

    assert!(failures.is_empty(), "{failures:#?}");
}

/// With leases, no node is elected before the shortest election timeout has passed. Without leases, the closed
/// connections trigger an election, which takes two round trips. Split votes can cost two or three timeouts.
#[test]
#[ignore = "long"]
fn outage_after_a_crash_is_bounded_by_the_election_timeout() {
    let mut failures = Vec::new();
    for mut case in pairwise_cases() {
        if !case.contains(&"rate=40") {
            case.push("rate=100");
        }

        let point = measure(vec![first_point("crash", &case)], 2).points.remove(0);
        let timing = point.cell.setting.timing;
        let name = case.join(" ").replace(CUSTOM_NETWORK, "matrix");
        let [gap, leaderless] = ["gap", "leaderless"].map(|statistic_name| estimate(&point, statistic_name).value);
        println!("{gap:6.0} ms without an answer, {leaderless:6.0} ms without a leader: {name}");

        // A follower's timer may have been running for this long when the leader crashes.
        let head_start = timing.heartbeat + 2 * point.cell.setting.network.longest();
        let (min_timeout, max_timeout) = timing.election;
        let min_outage = if name.contains("leased") { min_timeout - head_start } else { 1 };
        let expected_range = in_ms(min_outage)..in_ms(3 * max_timeout);

        if !expected_range.contains(&gap) || !expected_range.contains(&leaderless) {
            failures.push(format!("{name}: {gap} and {leaderless} ms, expected {expected_range:?}"));
        }
    }

    assert!(failures.is_empty(), "{failures:#?}");
}

/// At ten operations per second, half a second can pass without a response even though nothing has failed.
#[test]
#[ignore = "long"]
fn idle_period_is_not_an_outage() {
    let point = measure(vec![first_point("custom", &["multi", "rate=10"])], 1).points.remove(0);
    assert!(estimate(&point, "gap").value < 1.0);
}

#[test]
#[ignore = "long"]
fn overload_is_reported_even_in_a_run_with_a_fault() {
    let reports_overload = |changes| {
        let results = measure(vec![first_point("crash", &["multi", changes])], 1);
        Experiment::new(scenario("crash").expect("a scenario"), results).table(FROM_DUE_TIME).contains("Overloaded")
    };

    assert!(reports_overload("network=regions rate=100 clients=5"));
    assert!(!reports_overload("network=regions rate=100"));
}

/// Returns why the Raft row of a scenario has no results.
fn reason_for(scenario_name: &str, changes: &str) -> String {
    // The options tell the results whether the length is the user's own.
    let options: String = changes.split(' ').map(|change| format!(" --set {change}")).collect();
    let cells = vec![first_point(scenario_name, &["raft", changes])];
    let mut results = Results::new(cells, Backend::Simulator, 1, /* whole */ false, &options);
    results.measure(0..1, &AtomicBool::new(false), &|| {});
    results.points[0].why()
}

#[test]
fn a_stuck_cluster_is_not_measured_for_hours() {
    let reason = reason_for("custom", "loss=1-2:100 loss=1-3:100 loss=2-3:100");
    assert!(reason.contains("seems to be stuck"), "{reason}");
}

#[test]
fn a_length_that_cannot_be_tried_is_only_suggested() {
    let reason = reason_for("custom", "rate=1 network=2000s length=6000s");
    assert!(reason.contains("try --set length=") && reason.matches("void").count() == 1, "{reason}");
}

/// A *void* point shows the reason in place of its numbers.
#[test]
#[ignore = "long"]
fn measurement_that_is_too_short_is_void() {
    for (scenario_name, changes, expected_prefix) in [
        ("custom", "disk=50ms length=200ms", "void: 200ms is too short to measure operations that take "),
        ("custom", "workload.arrivals=counted:10", "void: no operation started during the measurement"),
        ("crash", "length=500ms", "void: the run ends too soon after the fault at 500ms: use --set length=1.3s"),
    ] {
        let reason = reason_for(scenario_name, changes);
        assert!(reason.starts_with(expected_prefix), "{changes}: {reason}");
    }
}

#[test]
#[ignore = "long"]
fn real_nodes_reject_settings_that_they_would_ignore() {
    for (changes, expected_message) in [
        ("network=5ms", "without a delay"),
        ("network=100us,5ms", "without a delay"),
        ("network.jitter=1ms", "or jitter"),
        ("cores=1", "all of this machine's CPU cores"),
        ("length=100ms,2s", "a length of at least 1s"),
    ] {
        let error = Backend::Threads.can(&first_point("custom", &["multi", changes])).expect_err(changes);
        assert!(error.contains(expected_message), "{changes}: {error}");
    }
}

/// The mean latency reveals which region the leader is in.
#[test]
#[ignore = "long"]
fn requested_node_leads_even_with_leases() {
    let cell = first_point("regions", &["multi", "leader=4 read=leased workload.arrivals=counted:50"]);
    let expected_ms = min_write_latency_ms(&cell.setting);

    for run in &measure(vec![cell], 20).points[0].runs {
        let mean = statistic("mean")(&[run]);
        assert!(run.verdict.holds() && (mean / expected_ms - 1.0).abs() < 0.01, "seed {}: {mean} ms", run.seed);
    }
}

/// CASPaxos keeps all sessions in one register, so opening them takes a long time. After that, a write to a new
/// register takes two round trips to the nearest majority, which is 352 ms from Singapore.
#[test]
#[ignore = "long"]
fn caspaxos_clients_use_their_nearest_node() {
    let cell = first_point("custom", &["cas", "nodes=5 network=regions rate=200 clients=200 workload.local=true"]);
    let p99 = estimate(&measure(vec![cell], 1).points[0], "p99").value;
    assert!((350.0..356.0).contains(&p99), "{p99} ms");
}

/// Without randomised timeouts, Raft as published (`raft-2014`) elects a leader late or never, but it loses no data.
/// Our Raft breaks such ties with a backoff.
#[test]
#[ignore = "long"]
fn fixed_election_timeouts_do_not_invalidate_a_run() {
    let changes = "nodes=5 network=7.5ms timing.heartbeat=75ms timing.election=150ms..150ms rate=200 length=3s";
    let has_long_outage = |run: &Run| statistic("gap")(&[run]) > 2_000.0;

    for (protocol, expects_long_outage) in [("raft-2014", true), ("raft", false)] {
        let point = measure(vec![first_point("crash", &[protocol, changes])], 25).points.remove(0);
        assert!(point.holds(), "{}", point.why());
        assert_eq!(point.runs.iter().any(has_long_outage), expects_long_outage, "{protocol}");
    }
}
