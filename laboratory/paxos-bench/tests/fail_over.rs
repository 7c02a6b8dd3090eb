//! Compares the length of a fail-over with the theory: `cargo test -p paxos-bench --test fail_over -- --nocapture`.

mod common;

use common::{usual, valid};
use paxos_bench::{MILLISECOND, Metric, Run, Timing};

const RUNS: u64 = 100;

/// The longest time without an answer after a crash of the leader, in milliseconds.
fn gap(name: &str, nodes: u8, seed: u64) -> f64 {
    let changes = format!("nodes={nodes} workload.arrivals=constant:250 clients=50 warm_up=0 length=550ms");
    let setting = usual(&changes).failing("100ms crash-leader").expect("a fault");
    Run::new(&setting, seed, &valid(name, &setting, seed)).number(Metric::Gap)
}

/// A fail-over takes as long as the shortest election timer of the remaining nodes.
///
/// The leader sends proposals until it crashes, and each of them restarts the timers of its followers. After that, the
/// first of their timers decides. The smallest of `k` random times between 200 and 400 ms is 200 + 200 / (k + 1) ms on
/// average. The election and the next attempt of a client take a few milliseconds more.
///
/// With two followers, this is 267 ms. If an election waited for the second timer, it would be 333 ms. If only
/// heartbeats restarted the timers, it would be 20 ms less: half of the time between two heartbeats.
#[test]
fn a_fail_over_waits_for_the_first_election_timer() {
    for nodes in [3, 5] {
        let (shortest, longest) = Timing::LAN.election;
        let first = (shortest + (longest - shortest) / u64::from(nodes)) as f64 / MILLISECOND as f64;
        let means = ["multi", "raft"].map(|name| {
            let mean = (0..RUNS).map(|seed| gap(name, nodes, seed)).sum::<f64>() / RUNS as f64;
            println!("{name:6} {nodes} nodes: {mean:.1} ms without an answer, first timer {first:.1} ms");
            mean
        });
        // The standard error of a mean is below 5 ms.
        assert!(means.iter().all(|mean| (first - 12.0..first + 18.0).contains(mean)), "{nodes} nodes: {means:?}");
        assert!((means[0] - means[1]).abs() < 15.0, "{nodes} nodes: {means:?}");
    }
}
