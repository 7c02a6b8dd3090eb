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

use std::{env, path::Path, process::Command, time::Instant};

use benches::report::{load_average, quantile, verdict};
use paxos_check::{Bounds, Limits, Verdict, check};

fn main() {
    assert_eq!(ours(2, false), (true, 16_668), "the state count should match the test in stateright's example");
    assert!(!ours(2, true).0, "the checker should catch the buggy server");
    if !env::args().any(|argument| argument == "--bench") {
        return;
    }
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("stateright");
    let mut install = Command::new(env!("CARGO"));
    install.args(["install", "stateright@0.31.0", "--example", "paxos", "--root"]).arg(&folder);
    // Use the same compiler options as this benchmark's profile.
    install.env("CARGO_PROFILE_RELEASE_LTO", "fat").env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "1");
    assert!(install.status().expect("cannot run cargo").success(), "cannot install stateright's example");
    let (mut ratios, example) = (Vec::new(), folder.join("bin/paxos"));
    for round in 1..=ROUNDS {
        let ((holds, states), our_time) = timed(|| ours(CLIENTS, false));
        let (output, their_time) = timed(|| Command::new(&example).args(["check", &CLIENTS.to_string()]).output());
        let output = String::from_utf8(output.expect("cannot run stateright's example").stdout)
            .expect("the output should be UTF-8");
        let is_same =
            output.lines().any(|line| line.starts_with("Done.") && line.contains(&format!(" unique={states},")));
        assert!(
            holds && is_same,
            "expected no violation and equal state counts. Our checker visited {states} states, and stateright \
             printed:\n{output}"
        );
        println!("round {round}: {states} states in {our_time:.2} s (stateright: {their_time:.2} s)");
        ratios.push(their_time / our_time);
    }
    let ratio = quantile(ratios, 0.5);
    println!(
        "{ratio:.1} times as fast as stateright (target of 5 times {}); load average: {}",
        verdict(5.0 <= ratio),
        load_average()
    );
}

/// Returns whether all histories are linearizable, and the number of states.
fn ours(clients: usize, forgets: bool) -> (bool, usize) {
    let report = check(&model::world(clients, forgets), &Bounds::requests(Vec::new()), &Limits::default(), |_| {});
    (report.verdict == Verdict::Holds, report.progress.states)
}

/// Returns the result of `work` and how many seconds it took.
fn timed<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let start = Instant::now();
    (work(), start.elapsed().as_secs_f64())
}

/// With two clients the search is too short to time, because the example checks for completion only once a second.
const CLIENTS: usize = 3;
const ROUNDS: usize = 3;
