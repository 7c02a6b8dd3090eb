//! Simulates benchmark runs under load and with faults. Correct protocols must pass every check and give consistent
//! numbers, and the deliberately buggy ones must be caught: `hasty` votes before its disk has synced, and `forgetful`
//! loses its data in a crash.

mod common;

use common::{setting_with, simulate_checked};
use paxos_bench::{
    Costs, MICROSECOND, MILLISECOND, Machine, Metric, Network, Operation, Outcome, Run, SECOND, Setting, Time, Timing,
    contender, contenders,
};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The approximate CPU, network and disk costs of a small machine.
const SMALL_MACHINE_COSTS: &str =
    "costs.step=2us costs.send=2us costs.kilobyte=1us costs.wire=800 costs.sync=200us..400us costs.written=1us ";

/// Returns the default setting with a small machine's costs and these changes.
fn on_small_machine(changes: &str) -> Setting {
    setting_with(&(SMALL_MACHINE_COSTS.to_owned() + changes))
}

/// Simulates every protocol, checks that its run is valid, and passes its name and outcome to `check`.
fn simulate_each_protocol(setting: &Setting, seed: u64, check: impl Fn(&str, &Outcome)) {
    for contender in contenders() {
        check(contender.name, &simulate_checked(contender.name, setting, seed));
    }
}

/// Simulates one run without asserting that it passes its checks.
fn simulate_unchecked(protocol: &str, setting: &Setting, seed: u64) -> Outcome {
    contender(protocol).expect("a protocol").simulated(setting, seed)
}

fn longest_gap_between_responses(outcome: &Outcome) -> Time {
    let (measurement_start, measurement_end) = outcome.measured;
    let mut response_times: Vec<_> = outcome.operations.iter().filter_map(|operation| operation.answered).collect();
    response_times.sort_unstable();
    response_times.retain(|time| (measurement_start..measurement_end).contains(time));

    response_times.windows(2).map(|pair| pair[1] - pair[0]).max().expect("answers")
}

/// In an *open loop*, operations arrive at a given rate. In a *closed loop*, each waits for the previous response.
#[test]
fn every_operation_in_an_open_loop_completes() {
    let setting = on_small_machine("rate=5000 clients=200 reads=50 workload.zipf=0.9");

    simulate_each_protocol(&setting, 1, |name, outcome| {
        let operations: Vec<_> = outcome.measured_operations().collect();
        assert!((4_800..5_200).contains(&operations.len()), "{name}: {}", operations.len());
        assert!(operations.iter().all(|operation| operation.answered.is_some()), "{name}");
        assert!(operations.iter().all(|operation| operation.intended <= operation.sent), "{name}");

        // A client never gets the response to a write before the write is chosen. CASPaxos has no log, so the time of
        // that choice is unknown.
        let writes = operations.iter().filter(|operation| !operation.reads);
        let is_chosen_before_response =
            |write: &&Operation| write.chosen.is_some_and(|chosen| Some(chosen) < write.answered);
        assert!(name == "cas" || writes.clone().all(is_chosen_before_response), "{name}");
        assert!(writes.count() > 1_000, "{name}");
    });
}

#[test]
fn crash_delays_operations_but_loses_none() {
    let setting = on_small_machine("workload.arrivals=constant:1000 clients=50 reads=20 length=3s");
    let setting = setting.failing("300ms crash-leader\n1300ms restart").expect("faults");
    let seeds = if std::env::var_os("PAXOS_FULL").is_some() { 20 } else { 5 };

    for seed in 0..seeds {
        simulate_each_protocol(&setting, seed, |name, outcome| {
            let longest_gap = longest_gap_between_responses(outcome);
            assert!(longest_gap < 2 * SECOND, "{name}, seed {seed}: {longest_gap}");

            let has_leader = contender(name).expect("a contender").protocol.has_leader();
            let had_election = outcome.did.leaderless.is_some_and(|time| time > 0);
            assert!(!has_leader || had_election, "{name}, seed {seed}: no election");
            assert!(outcome.measured_operations().all(|operation| operation.answered.is_some()), "{name}, seed {seed}");
        });
    }
}

#[test]
fn same_seed_gives_the_same_run() {
    let setting = on_small_machine("rate=2000 clients=20 reads=30").failing("1ms crash-leader").expect("a fault");
    simulate_each_protocol(&setting, 7, |name, outcome| {
        assert_eq!(outcome, &simulate_checked(name, &setting, 7), "{name}");
    });
}

/// Under overload, operations queue for a free client. That wait counts towards their latency, which therefore keeps
/// growing for as long as the overload lasts.
#[test]
fn waiting_for_a_free_client_is_part_of_the_latency() {
    let setting = setting_with("workload.arrivals=constant:20000 clients=4 warm_up=0 length=100ms");

    simulate_each_protocol(&setting, 1, |name, outcome| {
        let (measurement_start, measurement_end) = outcome.measured;
        let measurement = measurement_start..measurement_end;
        let never_started = outcome.never_begun.iter().filter(|due_time| measurement.contains(due_time)).count();
        assert_eq!(never_started, 0, "{name}, of 2000");

        let max_latency = outcome.measured_operations().filter_map(Operation::latency).max().expect("answers");
        assert!(max_latency > 100 * MILLISECOND, "{name}: {max_latency}");
    });
}

/// Responses with large values take up time on the node's network link, which limits the number of reads per second.
#[test]
fn large_responses_occupy_the_network_link() {
    let setting = setting_with("costs.wire=8us clients=64 workload.keys=1 reads=90 value=10000 length=200ms");
    let outcome = simulate_checked("multi", &setting, 1);

    // Sending a value takes 80 µs, so at most 2,500 fit into 200 ms. In addition, one operation in ten is a write,
    // whose value goes to both followers.
    let reads = outcome.measured_operations().filter(|operation| operation.reads).count();
    assert!(reads < 2_500, "{reads} values in the time of 2500");
}

/// Even under overload, an operation costs the usual four messages between a leader and two followers.
#[test]
fn overload_does_not_reduce_messages_per_operation() {
    let setting = setting_with("workload.arrivals=constant:100000 clients=500 batch=1 length=50ms");
    let setting = Setting { costs: Costs::SERVER, ..setting };
    let run = Run::new(&setting, 1, &simulate_unchecked("multi", &setting, 1));

    let [messages, throughput] = [Metric::Messages, Metric::Answered].map(|metric| run.number(metric));
    assert!(throughput < 70_000.0 && (3.8..4.2).contains(&messages), "{messages} messages, {throughput} a second");
}

/// A client sends a stale read (one that may return an old value) to its nearest node, even if it knows the leader.
/// Every node should therefore send more than a fifth of the responses.
#[test]
fn stale_reads_go_to_all_nodes() {
    let outcome = simulate_unchecked("multi", &on_small_machine("clients=30 reads=90 read=stale"), 1);
    let responses: Vec<u64> = outcome.did.traffic.iter().map(|node| node.answers).collect();
    let total: u64 = responses.iter().sum();
    assert!(responses.iter().all(|count| 5 * count > total), "{responses:?}");
}

/// A leader with a lease serves reads without contacting its followers. When it is cut off, another node is elected,
/// and no client may read an old value. Clients that are waiting for a write move to the new leader, while the rest
/// keep reading from the old one.
#[test]
fn lease_expires_before_another_node_is_elected() {
    let load = "workload.arrivals=constant:2000 clients=50 workload.keys=2 reads=95 read=leased";
    let isolate_n1 = |start_ms: u64| format!("{start_ms}ms cut 1 2\n{start_ms}ms cut 1 3\n{}ms heal", start_ms + 700);
    let faults = [300, 1_310, 2_325].map(isolate_n1).join("\n");
    let setting = on_small_machine(&format!("{load} timing.patience=50ms length=3s")).failing(&faults).expect("faults");

    for protocol in ["multi", "raft"] {
        for seed in 1..=5 {
            simulate_checked(protocol, &setting, seed);
        }
    }
}

/// Operations that never get a response count towards every percentile. Otherwise, a store that responds to only half
/// of them would look fast.
#[test]
fn unanswered_operations_count_towards_percentiles() {
    let setting = Setting::default();
    let mut outcome = simulate_unchecked("multi", &setting, 1);

    for operation in outcome.operations.iter_mut().step_by(2) {
        operation.answered = None;
    }
    let (_, measurement_end) = outcome.measured;
    outcome.given_up = measurement_end + 10 * SECOND;

    let run = Run::new(&setting, 1, &outcome);
    let [p40, p60] = [0.4, 0.6].map(|quantile| run.latency.value_at_quantile(quantile) * MICROSECOND);
    assert!(p40 < SECOND && p60 >= 10 * SECOND, "{p40} {p60}");
}

/// Every run ends by crashing all nodes and reading the data back. This must expose a protocol that loses acknowledged
/// writes under any load, so new writes after the crash must not hide the loss.
#[test]
fn lost_writes_are_detected_under_every_load() {
    let closed_loops = ["clients=1", "clients=2000", "workload.arrivals=counted:1000 clients=10"];
    let open_loops = ["rate=2000 clients=100", "workload.arrivals=constant:40000 clients=10"];
    for load in closed_loops.into_iter().chain(open_loops) {
        assert_lost_writes_detected(&on_small_machine(&format!("{load} length=200ms")), load);
    }
}

/// A lost write is detected even if a request is in flight when all nodes crash. The nearby client's last write is
/// lost. If the distant client then retried its request, it would overwrite the lost value and hide the loss.
#[test]
fn request_in_flight_does_not_hide_a_lost_write() {
    for length in ["200ms", "220ms", "240ms", "260ms"] {
        let setting = on_small_machine(&format!("clients=2 workload.keys=1 length={length}"));
        let with_distant_client = Setting { clients: vec![0, 3], network: Network::five_regions(4), ..setting };
        assert_lost_writes_detected(&with_distant_client, &format!("two clients, {length}"));
    }
}

/// Idle nodes sync their disks, as real nodes do. A protocol that doesn't wait for its disk therefore loses only its
/// most recent writes.
#[test]
fn idle_nodes_sync_their_records() {
    let hundred_operations = setting_with("workload.arrivals=counted:100");
    let survives_crash = |message_delay| {
        let setting =
            Setting { timing: Timing::NEVER, network: Network::lan(message_delay), ..hundred_operations.clone() };
        simulate_unchecked("hasty", &setting, 1).verdict.linearizable == Some(true)
    };

    // Before the final crash, the nodes are idle for a few dozen message delays. Only the longer delay leaves them
    // enough time to sync.
    assert!(survives_crash(MILLISECOND) && !survives_crash(MILLISECOND / 20));
}

/// Asserts that Multi-Paxos passes the checks with this setting, and that both buggy protocols fail them.
fn assert_lost_writes_detected(setting: &Setting, load: &str) {
    for (protocol, should_pass) in [("multi", true), ("hasty", false), ("forgetful", false)] {
        let verdict = simulate_unchecked(protocol, setting, 1).verdict;
        assert_eq!(verdict.holds(), should_pass, "{protocol}, {load}: {:?}", verdict.why);
    }
}

/// Calibrating the [`Machine`] model on runs from a simulated machine must recover that machine's known costs.
#[test]
fn calibration_recovers_known_costs() {
    let protocol = contender("multi").expect("a contender");
    let cost_changes = "costs.step=8us costs.send=8us costs.kilobyte=5us costs.sync=300us..300us costs.written=10us \
                 costs.flush=40us costs.client=6us";
    let costs = setting_with(cost_changes).costs;

    let cores = 2;
    // `way` is the one-way message delay, and `crowded` is the factor by which other programs slow the CPU down.
    let actual = Machine { costs, way: 30 * MICROSECOND, cores, crowded: 2.0 };

    let loads = ["clients=1", "clients=40", "clients=20 value=4000"].map(setting_with);
    let runs = loads.each_ref().map(|load| actual.predict(protocol, load, 1));
    let runs_by_load: Vec<_> = loads.iter().zip(&runs).collect();
    let estimated = Machine::of_runs(protocol, &runs_by_load, cores);

    let assert_within_10_percent = |estimate: Time, expected: Time| {
        assert!(estimate.abs_diff(expected) * 10 <= expected, "{estimate} for {expected}");
    };

    let calibrated_costs = |costs: &Costs| {
        let (min_sync, _) = costs.sync;
        [costs.step, costs.kilobyte, min_sync, costs.written, costs.flush, costs.client]
    };

    for (estimate, expected) in calibrated_costs(&estimated.costs).into_iter().zip(calibrated_costs(&costs)) {
        assert_within_10_percent(estimate, expected);
    }
    assert_within_10_percent((estimated.crowded * 100.0) as Time, 200);
    assert!(estimated.way.abs_diff(actual.way) < 20 * MICROSECOND, "{estimated:?}");
}
