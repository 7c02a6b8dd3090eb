//! A user who changes settings gets right numbers. Each setting is changed alone, and then together with others, so
//! that each two values meet at least once. The results are compared with a longer run, and with the theory.
//!
//! `cargo test --workspace --test settings -- --ignored --nocapture` prints all cases.

use std::{collections::BTreeSet, sync::atomic::AtomicBool};

use paxos_bench::{
    Backend, Cell, Effort, Estimate, Experiment, MILLISECOND, Measured, Question, Results, Run, Setting, Time,
    contender, scenario, statistic,
};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The values of each setting. The first one of each is that of the scenario.
const SETTINGS: &[&[&str]] = &[
    &["multi", "raft", "thrifty"],
    &["", "nodes=5"],
    &["", "network=2ms", "network=regions", MATRIX],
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

const MATRIX: &str = r#"network={"regions":["a","b","c"],"jitter":0,"one_way":[[100000,10000000,25000000],[10000000,100000,15000000],[25000000,15000000,100000]]}"#;

/// The protocol and the changes of each case.
fn cases() -> Vec<Vec<&'static str>> {
    let values =
        || SETTINGS.iter().enumerate().flat_map(|(key, values)| (0..values.len()).map(move |value| (key, value)));
    let alone = |(key, value)| (0..SETTINGS.len()).map(|other| if other == key { value } else { 0 }).collect();
    let mut all: Vec<Vec<usize>> = values().filter(|(key, value)| *key == 0 || 0 < *value).map(alone).collect();
    let mut open: BTreeSet<_> =
        values().flat_map(|one| values().filter(move |other| one.0 < other.0).map(move |other| [one, other])).collect();
    // Each new case begins with a pair that has not met, and takes the value of each other setting that adds the most
    // pairs.
    loop {
        open.retain(|pair| !all.iter().any(|case| pair.iter().all(|(key, value)| case[*key] == *value)));
        let Some(mut chosen) = open.last().map(|pair| pair.to_vec()) else { break };
        for key in 0..SETTINGS.len() {
            let added = |new: &(usize, usize)| {
                chosen.iter().filter(|old| open.contains(&[*new.min(old), *new.max(old)])).count()
            };
            let best = values().filter(|new| new.0 == key && chosen.iter().all(|old| old.0 != key)).max_by_key(added);
            chosen.extend(best);
        }
        chosen.sort_unstable();
        all.push(chosen.into_iter().map(|(_, value)| value).collect());
    }
    all.iter().map(|case| SETTINGS.iter().zip(case).map(|(values, value)| values[*value]).collect()).collect()
}

/// The first point of a scenario, with a protocol and changes.
fn point(name: &str, case: &[&str]) -> Cell {
    let scenario = scenario(name).expect("a scenario");
    let changes: Vec<String> =
        case[1..].iter().flat_map(|changes| changes.split_whitespace()).map(String::from).collect();
    let cells = scenario.cells_of(Effort::Quick, &[contender(case[0]).expect("a protocol")]);
    Question::new(&changes, None)
        .and_then(|question| question.points(scenario, cells))
        .expect("possible changes")
        .remove(0)
}

fn measure(cells: Vec<Cell>, seeds: u64) -> Results {
    let mut results = Results::new(cells, Backend::Simulator, seeds, false, "");
    results.measure(0..seeds, &AtomicBool::new(false), &|| {});
    results
}

fn estimate(measured: &Measured, name: &str) -> Estimate {
    measured.estimate(&statistic(name)).unwrap_or_else(|| panic!("{}: {:?}", measured.why(), measured.cell))
}

fn in_ms(time: Time) -> f64 {
    time as f64 / MILLISECOND as f64
}

/// The shortest possible write, as the mean of the regions: to the leader and back, and to its nearest majority and
/// back with a sync.
fn shortest(Setting { network, nodes, clients, leader, costs, .. }: &Setting) -> f64 {
    let leader = nodes[usize::from(*leader) - 1];
    let mut ways: Vec<Time> = nodes.iter().map(|node| network.way(leader, *node)).collect();
    ways.sort_unstable();
    let to_leader = clients.iter().map(|client| network.way(*client, leader)).sum::<Time>() / clients.len() as Time;
    in_ms(2 * (to_leader + ways[nodes.len() / 2]) + costs.sync.0)
}

#[test]
#[ignore = "long"]
fn throughput_latency_and_messages_are_those_of_a_longer_run() {
    let without_leader = ["basic", "fast", "cas", "epaxos"].into_iter();
    let without_leader =
        without_leader.flat_map(|name| ["", "disk=5ms", "network=2ms rate=40"].map(|change| vec![name, change]));
    let overloaded = vec!["raft", "batch=1 pipeline=1 disk=5ms rate=300"];
    let mut wrong = Vec::new();
    for case in cases().into_iter().chain(without_leader).chain([overloaded]) {
        // With slower nodes, a run of the same length has fewer operations.
        let short = point("custom", &[&case[..], &["costs.step=20us"]].concat());
        let (warm_up, length) = (3 * short.setting.warm_up, 3 * short.setting.length);
        let long = Cell { setting: Setting { warm_up, length, ..short.setting.clone() }, ..short.clone() };
        // Colliding proposers answer very different numbers in each run. Chance also decides which groups readers and
        // writers form, and whether a thrifty leader selects the slow follower.
        let has_leader = short.contender.protocol.has_leader();
        let varies = !has_leader && case[1] == "disk=5ms"
            || case.contains(&"reads=50") && !case.contains(&"rate=40")
            || case[0] == "thrifty" && case.contains(&"slow-disk=2:3");
        let seeds = if varies { 4 } else { 1 };
        let (mut results, name) = (measure(vec![short, long], seeds), case.join(" ").replace(MATRIX, "matrix"));
        let found = ["answered", "mean", "messages"].map(|of| [0, 1].map(|nth| estimate(&results.points[nth], of)));
        let setting = results.points[0].cell.setting.clone();
        let values = found.map(|both| both.map(|found| found.value));
        println!("{values:.2?} {name}");
        // If more operations arrive than are answered, the queues grow with the run, and the table must say so.
        results.points.truncate(1);
        let warns =
            Experiment::new(scenario("custom").expect("a scenario"), results).table(false).contains("Overloaded");
        let is_overloaded = 2.0 * values[1][0] < values[1][1] || values[1][1].is_nan();
        let agree = found.iter().all(|[short, long]| 0.87 * long.low < short.high && short.low < 1.15 * long.high);
        // A write is never faster than the network and the disks, unless the clients are only in some regions.
        let is_bounded =
            has_leader && setting.workload.reads == 0.0 && setting.clients.len() <= setting.workload.clients;
        if warns != is_overloaded || !(agree || warns) || is_bounded && values[1][0] < 0.99 * shortest(&setting) {
            wrong.push(format!("{name}: {values:.2?}, at least {} ms", shortest(&setting)));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// With leases, no node is elected before the shortest timeout. Without them, the closed connections start an election,
/// which needs two round trips. Split votes can cost two or three timeouts.
#[test]
#[ignore = "long"]
fn the_outage_after_a_crash_follows_from_the_election_timeout() {
    let mut wrong = Vec::new();
    for mut case in cases() {
        if !case.contains(&"rate=40") {
            case.push("rate=100");
        }
        let measured = measure(vec![point("crash", &case)], 2).points.remove(0);
        let (timing, name) = (measured.cell.setting.timing, case.join(" ").replace(MATRIX, "matrix"));
        let [gap, leaderless] = ["gap", "leaderless"].map(|of| estimate(&measured, of).value);
        println!("{gap:6.0} ms without an answer, {leaderless:6.0} ms without a leader: {name}");
        let on_the_way = timing.heartbeat + 2 * measured.cell.setting.network.longest();
        let least = if name.contains("leased") { timing.election.0 - on_the_way } else { 1 };
        let possible = in_ms(least)..in_ms(3 * timing.election.1);
        if !possible.contains(&gap) || !possible.contains(&leaderless) {
            wrong.push(format!("{name}: {gap} and {leaderless} ms, expected {possible:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// With ten operations per second, there are pauses of half a second without any fault.
#[test]
#[ignore = "long"]
fn a_pause_without_operations_is_no_outage() {
    let measured = measure(vec![point("custom", &["multi", "rate=10"])], 1).points.remove(0);
    assert!(estimate(&measured, "gap").value < 1.0);
}

#[test]
#[ignore = "long"]
fn an_overload_is_named_also_if_there_is_a_fault() {
    let is_named = |changes| {
        let results = measure(vec![point("crash", &["multi", changes])], 1);
        Experiment::new(scenario("crash").expect("a scenario"), results).table(false).contains("Overloaded")
    };
    assert!(is_named("network=regions rate=100 clients=5") && !is_named("network=regions rate=100"));
}

#[test]
#[ignore = "long"]
fn a_measurement_that_is_too_short_has_no_numbers() {
    for (name, changes, why) in [
        ("custom", "disk=50ms length=200ms", "void: 200ms is too short to measure operations that take "),
        ("custom", "workload.arrivals=counted:10", "void: no operation started during the measurement"),
        ("crash", "length=500ms", "void: the run ends too soon after the fault at 500ms: use --set length=1.3s"),
    ] {
        let measured = measure(vec![point(name, &["raft", changes])], 1).points.remove(0);
        assert!(measured.is_void() && measured.why().starts_with(why), "{changes}: {}", measured.why());
    }
}

#[test]
#[ignore = "long"]
fn real_nodes_refuse_what_they_would_ignore() {
    for (changes, why) in [
        ("network=5ms", "without a delay"),
        ("network=100us,5ms", "without a delay"),
        ("network.jitter=1ms", "or jitter"),
        ("cores=1", "all of this machine's CPU cores"),
        ("length=100ms,2s", "a length of at least 1s"),
    ] {
        let refused = Backend::Threads.can(&point("custom", &["multi", changes])).expect_err(changes);
        assert!(refused.contains(why), "{changes}: {refused}");
    }
}

/// The latency of each region shows where the leader is.
#[test]
#[ignore = "long"]
fn the_leader_is_the_one_that_was_asked_for_also_with_leases() {
    let cell = point("regions", &["multi", "leader=4 read=leased workload.arrivals=counted:50"]);
    let expected = shortest(&cell.setting);
    for run in &measure(vec![cell], 20).points[0].runs {
        let mean = statistic("mean")(&[run]);
        assert!(run.verdict.holds() && (mean / expected - 1.0).abs() < 0.01, "seed {}: {mean} ms", run.seed);
    }
}

/// All sessions are in one register, so they take long to open. Afterwards, a write to a new register takes two round
/// trips to the nearest majority. From Singapore, this is 352 ms.
#[test]
#[ignore = "long"]
fn clients_of_registers_use_their_nearest_node() {
    let cell = point("custom", &["cas", "nodes=5 network=regions rate=200 clients=200 workload.local=true"]);
    let slowest = estimate(&measure(vec![cell], 1).points[0], "p99").value;
    assert!((350.0..356.0).contains(&slowest), "{slowest} ms");
}

/// The Raft of the paper elects no leader for a long time, or never, but it loses nothing. A back-off ends such a tie.
#[test]
#[ignore = "long"]
fn timeouts_without_randomness_do_not_make_a_run_void() {
    let changes = "nodes=5 network=7.5ms timing.heartbeat=75ms timing.election=150ms..150ms rate=200 length=3s";
    let is_down = |run: &Run| 2_000.0 < statistic("gap")(&[run]);
    for (protocol, stays_down) in [("raft-2014", true), ("raft", false)] {
        let measured = measure(vec![point("crash", &[protocol, changes])], 25).points.remove(0);
        assert!(measured.holds(), "{}", measured.why());
        assert_eq!(measured.runs.iter().any(is_down), stays_down, "{protocol}");
    }
}
