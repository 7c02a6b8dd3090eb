//! Tests benchmark runs in real time, with each node on its own thread. The tests check what the clients observe, but
//! not how long anything takes.

use std::thread;

use paxos_bench::{Contender, MILLISECOND, Outcome, Setting, Traffic, contender, contenders};

/// Returns the default setting with `changes` applied. These are `--set` arguments separated by spaces.
fn setting_with(changes: &str) -> Setting {
    Setting::default().with_all(changes).expect("changes that are possible")
}

/// Runs every protocol, checks that its run is valid, and passes its name and outcome to `check`. Two protocols run at
/// a time, because a cluster spends most of its time waiting.
fn run_each_protocol(setting: &Setting, check: impl Fn(&str, &Outcome) + Sync) {
    let run_one = |contender: &Contender| {
        let name = contender.name;
        let outcome = contender.on_threads(setting, 1).expect("threads can use this");
        assert!(outcome.verdict.holds(), "{name}: {:?}", outcome.verdict);

        // EPaxos nodes report their state digests only when they are idle, and CASPaxos has no log to compare.
        let expected_digest_verdict = if name == "cas" { None } else { Some(true) };
        assert!(name == "epaxos" || outcome.verdict.digests == expected_digest_verdict, "{name}");
        check(name, &outcome);
    };

    for pair in contenders().chunks(2) {
        thread::scope(|scope| {
            for contender in pair {
                scope.spawn(|| run_one(contender));
            }
        });
    }
}

#[test]
fn threads_complete_all_operations_and_count_their_work() {
    // At its end, a run waits for up to eight client timeouts (`patience`). A busy machine needs that long to finish
    // the queued operations.
    let setting = setting_with("rate=500 clients=50 reads=50 read=logged timing.patience=10s");

    run_each_protocol(&setting, |name, outcome| {
        let operations: Vec<_> = outcome.measured_operations().collect();
        assert!(
            operations.len() > 300,
            "{name}: an operation has its due time, also if its client is late: {}",
            operations.len()
        );
        assert!(operations.iter().all(|operation| operation.answered.is_some()), "{name}");

        // Treat the node that has sent the most proposals as the leader.
        let proposals_sent = |node: &&Traffic| {
            let (count, _bytes) = node.sent["propose"];
            count
        };
        let leader = outcome.did.traffic.iter().max_by_key(proposals_sent).expect("nodes");

        let (messages, bytes) = leader.sent["propose"];
        assert!(messages > 0 && messages <= bytes, "{name}: {leader:?}");
        assert!(leader.syncs > 0 && leader.written > 0 && leader.answers > 0, "{name}: {leader:?}");
        assert!(leader.busy.is_none_or(|cpu_time| cpu_time > 0), "{name}: {leader:?}");
    });
}

/// With no second node to compare its state with, the run must not wait a minute for one.
#[test]
fn a_single_node_goes_straight_to_the_final_reads() {
    let multi = contender("multi").expect("a contender");
    let outcome = multi.on_threads(&setting_with("nodes=1 rate=100 clients=2"), 1).expect("threads can use this");
    assert!(outcome.verdict.holds(), "{:?}", outcome.verdict);

    let last_request = outcome.operations.iter().map(|operation| operation.sent).max().expect("operations");
    assert!(last_request < outcome.given_up + 50_000 * MILLISECOND);
}

#[test]
fn crash_delays_operations_but_loses_none() {
    let setting = setting_with("workload.arrivals=constant:200 clients=5 reads=20 length=2s");
    let setting = setting.failing("100ms crash-leader\n600ms restart").expect("faults");

    // The run lasts two seconds because a leaderless log recovers slowly: the crashed node's unfinished slots wait for
    // two timeouts, and all later slots wait for them.
    run_each_protocol(&setting, |name, outcome| {
        // The measurement starts after the workload does, so these operations were certainly due after the restart.
        let (measurement_start, _) = outcome.measured;
        let restart_time = measurement_start + 600 * MILLISECOND;
        let mut after_restart = outcome.measured_operations().filter(|operation| operation.intended > restart_time);
        assert!(after_restart.any(|operation| !operation.reads && operation.answered.is_some()), "{name}");
    });
}

#[test]
fn threads_reject_settings_that_only_the_simulator_supports() {
    let rejection =
        |setting: &Setting| contenders()[0].on_threads(setting, 1).expect_err("threads refuse this").to_string();

    let with_cut_link = setting_with("").failing("1s cut 1 2").expect("a fault");
    assert!(rejection(&with_cut_link).contains("`cut 1 2`"));
    assert!(rejection(&setting_with("network=regions")).contains("span 3 locations"));
}
