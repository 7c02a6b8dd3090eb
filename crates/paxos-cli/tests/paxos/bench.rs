//! Tests the benchmark with real processes. Every run must be correct, even if the leader is killed, and must not leave
//! any processes or files behind. A *contender* is one of the protocols that the benchmark compares.

use std::{fs, path::Path, thread};

use paxos_bench::{
    Arrivals, Fault, MILLISECOND, Outcome, Processes, Setting, Storage, Traffic, Workload, contender, contenders,
};

use crate::{local::transcript::run_transcript, support::processes_mentioning};

/// Benchmarks the contender called `name`, and asserts that the run was correct and cleaned up after itself.
fn run_and_verify(directory: &Path, name: &str, setting: &Setting) -> Outcome {
    let processes = Processes { program: crate::PROGRAM.into(), place: directory.to_owned(), optimised: true };
    let outcome = processes.run(contender(name).expect("a contender"), setting, 1).expect("processes can do that");
    assert!(outcome.verdict.holds(), "{name}: {:?}", outcome.verdict);

    // The nodes of a log-based protocol must have matching state digests. CASPaxos has no log, and EPaxos is exempt
    // because its nodes report a digest only when they have executed all known commands.
    let digests_match = outcome.verdict.digests;
    let has_log = name != "cas";
    assert!(name == "epaxos" || digests_match == has_log.then_some(true), "{name}: only logs have a common prefix");

    assert_eq!(fs::read_dir(directory).expect("it is there").count(), 0, "{name}: a file is left");
    assert_eq!(processes_mentioning(directory), Vec::<String>::new(), "{name}");
    outcome
}

#[test]
fn traffic_is_counted_for_every_contender() {
    let workload = Workload { arrivals: Arrivals::Counted(200), clients: 20, reads: 50.0, ..Workload::default() };
    // The run waits for its last response, and its warm-up never ends, so all of its work is counted however slow the
    // machine is.
    let setting = Setting { workload, warm_up: 3_600_000 * MILLISECOND, ..Setting::default() };

    let check_contender = |name: &str| {
        let directory = tempfile::tempdir().expect("a directory");
        let outcome = run_and_verify(directory.path(), name, &setting);

        let total = |counter: fn(&Traffic) -> u64| outcome.did.traffic.iter().map(counter).sum::<u64>();
        let counters: [fn(&Traffic) -> u64; 5] =
            [Traffic::messages, Traffic::bytes, |node| node.syncs, |node| node.written, |node| node.answers];
        // `did` holds the work that was done during the measurement.
        assert!(counters.iter().all(|counter| total(*counter) > 0), "{name}: {:?}", outcome.did.traffic);
        assert!(outcome.operations[..200].iter().all(|operation| operation.answered.is_some()), "{name}");
    };

    // A cluster uses the CPU for only a small part of the time, so run four clusters at once.
    let contender_names: Vec<_> =
        contenders().iter().filter(|entry| entry.cluster.is_some()).map(|entry| entry.name).collect();
    for group in contender_names.chunks(4) {
        thread::scope(|scope| {
            for name in group {
                scope.spawn(|| check_contender(name));
            }
        });
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn killing_the_leader_loses_no_writes() {
    let parent = Processes::in_memory().unwrap_or_else(std::env::temp_dir);
    let directory = tempfile::tempdir_in(parent).expect("a directory");
    let workload = Workload { clients: 5, reads: 20.0, ..Workload::default() };
    let faults = vec![(300 * MILLISECOND, Fault::CrashLeader)];

    let outcome = run_and_verify(directory.path(), "multi", &Setting { workload, faults, ..Setting::default() });
    assert!(outcome.storage == Storage::Memory || Processes::in_memory().is_none());

    // No response arrives during the failover, which shows that the leader was really killed.
    let mut response_times: Vec<_> = outcome.operations.iter().filter_map(|operation| operation.answered).collect();
    response_times.sort_unstable();
    let longest_gap = response_times.windows(2).map(|pair| pair[1] - pair[0]).max().expect("answers");
    assert!(longest_gap > Setting::default().timing.heartbeat, "there is no leader until a timer fires: {longest_gap}");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn files_that_the_benchmark_did_not_write_are_left_alone() {
    run_transcript("bench_files");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn options_apply_to_every_output_or_are_rejected() {
    run_transcript("bench_options");
}

#[test]
fn impossible_settings_are_rejected_before_any_process_starts() {
    let unstartable = Processes { program: "no-program".into(), place: "no-place".into(), optimised: true };
    let error_for = |name: &str, setting: &Setting| {
        unstartable.run(contender(name).expect("a contender"), setting, 1).expect_err("it cannot be done").to_string()
    };

    let with_slow_fault = Setting { faults: vec![(0, Fault::Slow(1, 10))], ..Setting::default() };
    assert!(error_for("multi", &with_slow_fault).contains("`slow 1 10`"));
    assert!(error_for("raft", &Setting { batch: 1, ..Setting::default() }).contains("at most 4096 commands"));
    assert!(error_for("forgetful", &Setting::default()).contains("Multi-Paxos that loses its data can't run"));
    assert!(error_for("multi", &Setting::default()).contains("no-place"));
}
