//! Tests of the benchmark with real processes. Every run must be correct, even if the leader is killed, and must leave
//! no process and no file.

use std::{fs, path::Path, thread};

use paxos_bench::{
    Arrivals, Fault, MILLISECOND, Outcome, Processes, Setting, Storage, Traffic, Workload, contender, contenders,
};

use crate::support::processes_of;

fn run(place: &Path, name: &str, setting: &Setting) -> Outcome {
    let processes = Processes { program: crate::PROGRAM.into(), place: place.to_owned(), optimised: true };
    let outcome = processes.run(contender(name).expect("a contender"), setting, 1).expect("processes can do that");
    assert!(outcome.verdict.holds(), "{name}: {:?}", outcome.verdict);
    // Nodes of Egalitarian Paxos report their digests only when they are at rest.
    let (digests, has_log) = (outcome.verdict.digests, name != "cas");
    assert!(name == "epaxos" || digests == has_log.then_some(true), "{name}: only logs have a common prefix");
    assert_eq!(fs::read_dir(place).expect("it is there").count(), 0, "{name}: a file is left");
    assert_eq!(processes_of(place), Vec::<String>::new(), "{name}");
    outcome
}

#[test]
fn the_work_of_processes_is_counted() {
    let workload = Workload { arrivals: Arrivals::Counted(200), clients: 20, reads: 50.0, ..Workload::default() };
    // This run waits for its last answer. Its warm-up never ends, so all its work counts. Neither depends on the speed
    // of the machine.
    let setting = Setting { workload, warm_up: 3_600_000 * MILLISECOND, ..Setting::default() };
    let check = |name: &str| {
        let place = tempfile::tempdir().expect("a directory");
        let outcome = run(place.path(), name, &setting);
        let sum = |of: fn(&Traffic) -> u64| outcome.did.traffic.iter().map(of).sum::<u64>();
        let counted: [fn(&Traffic) -> u64; 5] =
            [Traffic::messages, Traffic::bytes, |node| node.syncs, |node| node.written, |node| node.answers];
        assert!(counted.iter().all(|of| 0 < sum(*of)), "{name}: {:?}", outcome.did.traffic);
        assert!(outcome.operations[..200].iter().all(|operation| operation.answered.is_some()), "{name}");
    };
    // A cluster uses the processor only for a small part of the time, so four clusters run at the same time.
    let names: Vec<_> = contenders().iter().filter(|it| it.cluster.is_some()).map(|it| it.name).collect();
    for some in names.chunks(4) {
        thread::scope(|scope| {
            for name in some {
                scope.spawn(|| check(name));
            }
        });
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_killed_leader_loses_no_write() {
    let place = Processes::in_memory().unwrap_or_else(std::env::temp_dir);
    let place = tempfile::tempdir_in(place).expect("a directory");
    let workload = Workload { clients: 5, reads: 20.0, ..Workload::default() };
    let faults = vec![(300 * MILLISECOND, Fault::CrashLeader)];
    let outcome = run(place.path(), "multi", &Setting { workload, faults, ..Setting::default() });
    assert!(outcome.storage == Storage::Memory || Processes::in_memory().is_none());
    let mut answers: Vec<_> = outcome.operations.iter().filter_map(|operation| operation.answered).collect();
    answers.sort_unstable();
    let longest = answers.windows(2).map(|pair| pair[1] - pair[0]).max().expect("answers");
    assert!(Setting::default().timing.heartbeat < longest, "there is no leader until a timer fires: {longest}");
}

#[test]
fn impossible_settings_are_refused_before_a_process_starts() {
    let nowhere = Processes { program: "no-program".into(), place: "no-place".into(), optimised: true };
    let refused = |name: &str, setting: &Setting| {
        nowhere.run(contender(name).expect("a contender"), setting, 1).expect_err("it cannot be done").to_string()
    };
    let slow = Setting { faults: vec![(0, Fault::Slow(1, 10))], ..Setting::default() };
    assert!(refused("multi", &slow).contains("`slow 1 10`"));
    assert!(refused("raft", &Setting { batch: 1, ..Setting::default() }).contains("at most 4096 commands"));
    assert!(refused("forgetful", &Setting::default()).contains("Multi-Paxos that loses its data can't run"));
    assert!(refused("multi", &Setting::default()).contains("no-place"));
}
