//! Runs under load and with faults: all checks pass, and the numbers are consistent.

mod common;

use common::{usual, valid};
use paxos_bench::{
    Costs, MICROSECOND, MILLISECOND, Machine, Metric, Network, Operation, Outcome, Run, SECOND, Setting, Time, Timing,
    contender, contenders,
};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Approximately the costs of a small machine.
const COSTS: &str = "costs.step=2us costs.send=2us costs.kilobyte=1us costs.wire=800 costs.sync=200us..400us \
                     costs.written=1us ";

/// The usual setting with these changes, and with the costs of a small machine.
fn on_machine(changes: &str) -> Setting {
    usual(&(COSTS.to_owned() + changes))
}

fn run(setting: &Setting, seed: u64, look: impl Fn(&str, &Outcome)) {
    contenders().iter().for_each(|contender| look(contender.name, &valid(contender.name, setting, seed)));
}

/// A run whose checks may fail.
fn simulated(name: &str, setting: &Setting, seed: u64) -> Outcome {
    contender(name).expect("a protocol").simulated(setting, seed)
}

#[test]
fn all_operations_of_an_open_loop_are_answered() {
    run(&on_machine("rate=5000 clients=200 reads=50 workload.zipf=0.9"), 1, |name, outcome| {
        let all: Vec<_> = outcome.measured_operations().collect();
        assert!((4_800..5_200).contains(&all.len()), "{name}: {}", all.len());
        assert!(all.iter().all(|operation| operation.answered.is_some()), "{name}");
        assert!(all.iter().all(|operation| operation.intended <= operation.sent), "{name}");
        // No client gets the answer to a write before the write is chosen. Without a log, this time is unknown.
        let writes = all.iter().filter(|operation| !operation.reads);
        let chosen_first = |write: &&Operation| write.chosen.is_some_and(|chosen| Some(chosen) < write.answered);
        assert!(name == "cas" || writes.clone().all(chosen_first), "{name}");
        assert!(1_000 < writes.count(), "{name}");
    });
}

#[test]
fn a_crash_delays_operations_but_loses_none() {
    let setting = on_machine("workload.arrivals=constant:1000 clients=50 reads=20 length=3s");
    let setting = setting.failing("300ms crash-leader\n1300ms restart").expect("faults");
    let seeds = if std::env::var_os("PAXOS_FULL").is_some() { 20 } else { 5 };
    for seed in 0..seeds {
        run(&setting, seed, |name, outcome| {
            let mut answers: Vec<_> = outcome.operations.iter().filter_map(|operation| operation.answered).collect();
            answers.sort_unstable();
            let (from, until) = outcome.measured;
            answers.retain(|at| (from..until).contains(at));
            let longest = answers.windows(2).map(|pair| pair[1] - pair[0]).max().expect("answers");
            assert!(longest < 2 * SECOND, "{name}, seed {seed}: {longest}");
            let has_leader = contender(name).expect("a contender").protocol.has_leader();
            assert!(
                !has_leader || outcome.did.leaderless.is_some_and(|time| 0 < time),
                "{name}, seed {seed}: no election"
            );
            assert!(outcome.measured_operations().all(|operation| operation.answered.is_some()), "{name}, seed {seed}");
        });
    }
}

#[test]
fn the_same_seed_gives_the_same_run() {
    let setting = on_machine("rate=2000 clients=20 reads=30").failing("1ms crash-leader").expect("a fault");
    run(&setting, 7, |name, outcome| assert_eq!(outcome, &valid(name, &setting, 7), "{name}"));
}

/// Under overload, the time that operations wait for a free client is a part of their latency. It grows as long as the
/// overload lasts.
#[test]
fn waiting_for_a_free_client_is_part_of_the_latency() {
    run(&usual("workload.arrivals=constant:20000 clients=4 warm_up=0 length=100ms"), 1, |name, outcome| {
        let (from, until) = outcome.measured;
        let never_begun = outcome.never_begun.iter().filter(|at| (from..until).contains(at)).count();
        assert_eq!(never_begun, 0, "{name}, of 2000");
        let longest = outcome.measured_operations().filter_map(Operation::latency).max().expect("answers");
        assert!(100 * MILLISECOND < longest, "{name}: {longest}");
    });
}

/// Answers with large values take time on the network link of the node, which limits the number of reads per second.
#[test]
fn large_answers_occupy_the_network_link() {
    let setting = usual("costs.wire=8us clients=64 workload.keys=1 reads=90 value=10000 length=200ms");
    let outcome = valid("multi", &setting, 1);
    // A value takes 80 us, so 2500 values fit into 200 ms. One operation in ten is a write, which needs two more
    // copies.
    let read = outcome.measured_operations().filter(|operation| operation.reads).count();
    assert!(read < 2_500, "{read} values in the time of 2500");
}

/// Under overload, an operation costs as many messages as always: four for a leader with two followers.
#[test]
fn overload_does_not_reduce_the_messages_of_an_operation() {
    let setting = usual("workload.arrivals=constant:100000 clients=500 batch=1 length=50ms");
    let setting = Setting { costs: Costs::SERVER, ..setting };
    let run = Run::new(&setting, 1, &simulated("multi", &setting, 1));
    let [messages, answered] = [Metric::Messages, Metric::Answered].map(|metric| run.number(metric));
    assert!(answered < 70_000.0 && (3.8..4.2).contains(&messages), "{messages} messages, {answered} a second");
}

/// A client sends reads that may return old values to its nearest node, even if it knows the leader. So all nodes
/// answer some of them.
#[test]
fn stale_reads_go_to_all_nodes() {
    let outcome = simulated("multi", &on_machine("clients=30 reads=90 read=stale"), 1);
    let answers: Vec<u64> = outcome.did.traffic.iter().map(|node| node.answers).collect();
    assert!(answers.iter().all(|some| answers.iter().sum::<u64>() < 5 * some), "{answers:?}");
}

/// A leader with a lease answers reads without asking. When it loses its links, another node is elected, and no client
/// reads an old value. Clients that wait for a write go to the new leader, and the others stay with the old one.
#[test]
fn a_lease_ends_before_another_node_is_elected() {
    let load = "workload.arrivals=constant:2000 clients=50 workload.keys=2 reads=95 read=leased";
    let cut = |at: u64| format!("{at}ms cut 1 2\n{at}ms cut 1 3\n{}ms heal", at + 700);
    let faults = [300, 1_310, 2_325].map(cut).join("\n");
    let setting = on_machine(&format!("{load} timing.patience=50ms length=3s")).failing(&faults).expect("faults");
    for (name, seed) in ["multi", "raft"].into_iter().flat_map(|name| (1..=5).map(move |seed| (name, seed))) {
        valid(name, &setting, seed);
    }
}

/// Operations without an answer count in every percentile. Otherwise a store that answers only half of them would look
/// fast.
#[test]
fn operations_without_an_answer_are_part_of_every_percentile() {
    let setting = Setting::default();
    let mut outcome = simulated("multi", &setting, 1);
    outcome.operations.iter_mut().step_by(2).for_each(|operation| operation.answered = None);
    outcome.given_up = outcome.measured.1 + 10 * SECOND;
    let run = Run::new(&setting, 1, &outcome);
    let [quick, slow] = [0.4, 0.6].map(|quantile| run.latency.value_at_quantile(quantile) * MICROSECOND);
    assert!(quick < SECOND && 10 * SECOND <= slow, "{quick} {slow}");
}

/// A protocol that loses acknowledged writes is detected under every load. New writes after the crash must not hide the
/// loss.
#[test]
fn lost_writes_are_detected_under_every_load() {
    let closed = ["clients=1", "clients=2000", "workload.arrivals=counted:1000 clients=10"];
    for load in closed.into_iter().chain(["rate=2000 clients=100", "workload.arrivals=constant:40000 clients=10"]) {
        assert_detected(&on_machine(&format!("{load} length=200ms")), load);
    }
}

/// A lost write is detected even if a request was on its way when all nodes crashed. One client is near, and its last
/// write is lost. The other client is far away. If it sent its request again, it would replace the lost value.
#[test]
fn a_request_during_the_crash_does_not_hide_a_lost_write() {
    for length in ["200ms", "220ms", "240ms", "260ms"] {
        let setting = on_machine(&format!("clients=2 workload.keys=1 length={length}"));
        let far = Setting { clients: vec![0, 3], network: Network::five_regions(4), ..setting };
        assert_detected(&far, &format!("two clients, {length}"));
    }
}

/// Idle nodes sync their disks, as real nodes do. So a process that does not wait for its disk loses only its last
/// writes.
#[test]
fn idle_nodes_sync_their_records() {
    let counted = usual("workload.arrivals=counted:100");
    let after = |way| {
        let setting = Setting { timing: Timing::NEVER, network: Network::lan(way), ..counted.clone() };
        simulated("hasty", &setting, 1).verdict.linearizable == Some(true)
    };
    // Before the crash, nodes are idle for some tens of message delays. Only the longer delay gives them time for a
    // sync.
    assert!(after(MILLISECOND) && !after(MILLISECOND / 20));
}

/// Checks that a run of Multi-Paxos is valid, and that the runs of both incorrect protocols are void.
fn assert_detected(setting: &Setting, load: &str) {
    for (name, holds) in [("multi", true), ("hasty", false), ("forgetful", false)] {
        let verdict = simulated(name, setting, 1).verdict;
        assert_eq!(verdict.holds(), holds, "{name}, {load}: {:?}", verdict.why);
    }
}

/// If the runs come from a simulated machine, the model finds the known costs of this machine.
#[test]
fn the_model_finds_the_known_costs() {
    let contender = contender("multi").expect("a contender");
    let costs = "costs.step=8us costs.send=8us costs.kilobyte=5us costs.sync=300us..300us costs.written=10us \
                 costs.flush=40us costs.client=6us";
    let costs = usual(costs).costs;
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let known = Machine { costs, way: 30 * MICROSECOND, cores, crowded: 2.0 };
    let loads = ["clients=1", "clients=40", "clients=20 value=4000"].map(usual);
    let runs = loads.map(|load| (known.predict(contender, &load, 1), load));
    let runs: Vec<_> = runs.iter().map(|(run, load)| (load, run)).collect();
    let found = Machine::of_runs(contender, &runs);
    let near = |found: Time, known: Time| assert!(found.abs_diff(known) * 10 <= known, "{found} for {known}");
    let all = |it: &Costs| [it.step, it.kilobyte, it.sync.0, it.written, it.flush, it.client];
    all(&found.costs).into_iter().zip(all(&costs)).for_each(|(found, known)| near(found, known));
    near((found.crowded * 100.0) as Time, 200);
    assert!(found.way.abs_diff(known.way) < 20 * MICROSECOND, "{found:?}");
}
