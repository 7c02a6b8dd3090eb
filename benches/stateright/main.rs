//! Compares our model checker with stateright, using stateright's own Paxos example.
//!
//! ```text
//! cargo bench -p benches --bench stateright
//! ```
//!
//! Cargo installs the example into `target/tmp`, exactly as its authors published it. `model.rs` describes the same
//! system for our checker. The two checkers run alternately, each using all cores, and must find the same number of
//! states.

mod model;

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    time::Instant,
};

use benches::report::{load_average, quantile, verdict};
use paxos_check::{Bounds, Limits, check};

fn main() {
    assert_eq!(
        run_our_checker(2, Servers::Correct),
        SearchResult { is_linearizable: true, states: 16_668 },
        "the state count should match the test in stateright's example"
    );
    let buggy_is_linearizable = run_our_checker(2, Servers::Buggy).is_linearizable;
    assert!(!buggy_is_linearizable, "the checker should catch the buggy server");

    // Under `cargo test`, which doesn't pass `--bench`, only the checks above run.
    if !env::args().any(|argument| argument == "--bench") {
        return;
    }

    let example = install_example();
    let mut speedups = Vec::new();
    for round in 1..=ROUNDS {
        let (SearchResult { is_linearizable, states }, our_time) = timed(|| run_our_checker(CLIENTS, Servers::Correct));
        let (output, their_time) = timed(|| Command::new(&example).args(["check", &CLIENTS.to_string()]).output());
        let output = String::from_utf8(output.expect("cannot run stateright's example").stdout)
            .expect("the output should be UTF-8");

        let has_same_state_count =
            output.lines().any(|line| line.starts_with("Done.") && line.contains(&format!(" unique={states},")));
        assert!(
            is_linearizable && has_same_state_count,
            "expected no violation and equal state counts. Our checker visited {states} states, and stateright \
             printed:\n{output}"
        );

        println!("round {round}: {states} states in {our_time:.2} s (stateright: {their_time:.2} s)");
        speedups.push(their_time / our_time);
    }

    let median_speedup = quantile(speedups, 0.5);
    println!(
        "{median_speedup:.1} times as fast as stateright (target of 5 times {}); load average: {}",
        verdict(median_speedup >= 5.0),
        load_average()
    );
}

/// Installs stateright's Paxos example, and returns the path of its binary.
fn install_example() -> PathBuf {
    let install_dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("stateright");
    let mut install = Command::new(env!("CARGO"));
    install.args(["install", "stateright@0.31.0", "--example", "paxos", "--root"]).arg(&install_dir);
    // Use the same compiler options as this benchmark's profile.
    install.env("CARGO_PROFILE_RELEASE_LTO", "fat").env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "1");

    assert!(install.status().expect("cannot run cargo").success(), "cannot install stateright's example");
    install_dir.join("bin/paxos")
}

#[derive(PartialEq)]
enum Servers {
    Correct,
    /// The servers ignore the votes reported in phase 1.
    Buggy,
}

#[derive(Debug, PartialEq)]
struct SearchResult {
    /// Whether every client history is linearizable.
    is_linearizable: bool,
    states: usize,
}

fn run_our_checker(clients: usize, servers: Servers) -> SearchResult {
    let world = model::world(clients, servers == Servers::Buggy);
    let report = check(&world, &Bounds::requests(Vec::new()), &Limits::default(), |_| {});

    // This model reports no votes, so the checker can't see that a value is chosen and never says that Agreement holds.
    SearchResult { is_linearizable: report.has_explored_every_run(), states: report.progress.states }
}

/// Returns the result of `work` and how many seconds it took.
fn timed<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let start = Instant::now();
    (work(), start.elapsed().as_secs_f64())
}

/// The number of clients in the timed searches. With two, the search is too short to time, because the example checks
/// for completion only once a second.
const CLIENTS: usize = 3;
/// How many times each checker is timed.
const ROUNDS: usize = 3;
