//! Runs in real time, on threads. The tests check what the clients see, but not how long anything takes.

use std::thread;

use paxos_bench::{Contender, MILLISECOND, Outcome, Setting, contenders};

fn usual(changes: &str) -> Setting {
    Setting::default().with_all(changes).expect("changes that are possible")
}

/// Runs all protocols, two at the same time, because a cluster mostly waits.
fn run(setting: &Setting, look: impl Fn(&str, &Outcome) + Sync) {
    let one = |contender: &Contender| {
        let (name, outcome) = (contender.name, contender.on_threads(setting, 1).expect("threads can use this"));
        assert!(outcome.verdict.holds(), "{name}: {:?}", outcome.verdict);
        // Nodes of Egalitarian Paxos report their digests only when they are at rest.
        assert!(name == "epaxos" || outcome.verdict.digests == (name != "cas").then_some(true), "{name}");
        look(name, &outcome);
    };
    for pair in contenders().chunks(2) {
        thread::scope(|scope| pair.iter().for_each(|contender| drop(scope.spawn(|| one(contender)))));
    }
}

#[test]
fn threads_answer_all_operations_and_count_their_work() {
    // At the end, a run waits for eight times the patience. A busy machine needs this time for the queued operations.
    run(&usual("rate=500 clients=50 reads=50 read=logged timing.patience=10s"), |name, outcome| {
        let all: Vec<_> = outcome.measured_operations().collect();
        assert!(300 < all.len(), "{name}: an operation has its due time, also if its client is late: {}", all.len());
        assert!(all.iter().all(|operation| operation.answered.is_some()), "{name}");
        let leader = outcome.did.traffic.iter().max_by_key(|node| node.sent["propose"].0).expect("nodes");
        let (messages, bytes) = leader.sent["propose"];
        assert!(0 < messages && messages <= bytes, "{name}: {leader:?}");
        assert!(0 < leader.syncs && 0 < leader.written && 0 < leader.answers, "{name}: {leader:?}");
        assert!(leader.busy.is_none_or(|busy| 0 < busy), "{name}: {leader:?}");
    });
}

#[test]
fn a_crash_on_threads_delays_operations_but_loses_none() {
    let setting = usual("workload.arrivals=constant:200 clients=5 reads=20 length=2s");
    let setting = setting.failing("100ms crash-leader\n600ms restart").expect("faults");
    // The run takes two seconds, because a log without a leader needs time after a crash: the unfinished slots of the
    // crashed node wait for two timers, and all later slots wait for these slots.
    run(&setting, |name, outcome| {
        // The measurement begins later than the workload, so these operations were due after the restart.
        let restarted = outcome.measured.0 + 600 * MILLISECOND;
        let mut after = outcome.measured_operations().filter(|operation| restarted < operation.intended);
        assert!(after.any(|operation| !operation.reads && operation.answered.is_some()), "{name}");
    });
}

#[test]
fn threads_refuse_settings_that_only_the_simulator_supports() {
    let refused =
        |setting: &Setting| contenders()[0].on_threads(setting, 1).expect_err("threads refuse this").to_string();
    assert!(refused(&usual("").failing("1s cut 1 2").expect("a fault")).contains("`cut 1 2`"));
    assert!(refused(&usual("network=regions")).contains("span 3 locations"));
}
