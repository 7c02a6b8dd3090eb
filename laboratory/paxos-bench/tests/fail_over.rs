//! Compares the length of a fail-over with the theory: `cargo test -p paxos-bench --test fail_over -- --nocapture`.

mod common;

use common::{usual, valid};
use paxos_bench::{MILLISECOND, Metric, Run, Timing};

const RUNS: u64 = 100;

/// The longest times without an answer after a crash of the leader, in milliseconds, from the shortest to the longest.
fn gaps(name: &str, changes: &str, runs: u64) -> Vec<f64> {
    let setting = usual(&format!("workload.arrivals=constant:250 clients=50 warm_up=0 length=550ms {changes}"));
    let setting = setting.failing("100ms crash-leader").expect("a fault");
    let gap = |seed| Run::new(&setting, seed, &valid(name, &setting, seed)).number(Metric::Gap);
    let mut gaps: Vec<_> = (0..runs).map(gap).collect();
    gaps.sort_by(f64::total_cmp);
    gaps
}

/// A fail-over takes as long as the shortest election timer of the remaining nodes.
///
/// The connections of the leader are closed, so each follower waits for a random time of up to 100 ms. The smallest of
/// `k` such times is 100 / (k + 1) ms on average. The election and the next attempt of a client take a few milliseconds
/// more.
///
/// With leases, a follower waits for 200 to 400 ms after the last proposal, and the first of two timers fires after 267
/// ms. If an election waited for the second timer, it would be 333 ms. If only heartbeats restarted the timers, it
/// would be 20 ms less.
#[test]
fn a_fail_over_waits_for_the_first_election_timer() {
    let (shortest, longest) = Timing::LAN.election;
    let hurried = (0, (longest - shortest) / 2);
    for (read, nodes, (shortest, longest)) in
        [("confirmed", 3, hurried), ("confirmed", 5, hurried), ("leased", 3, Timing::LAN.election)]
    {
        let first = (shortest + (longest - shortest) / nodes) as f64 / MILLISECOND as f64;
        for name in ["multi", "raft"] {
            let gaps = gaps(name, &format!("nodes={nodes} read={read}"), RUNS);
            let mean = gaps.iter().sum::<f64>() / RUNS as f64;
            println!("{name:6} {nodes} nodes, reads {read}: {mean:.1} ms without an answer, first timer {first:.1} ms");
            // The standard error of a mean is below 5 ms.
            assert!((first - 12.0..first + 18.0).contains(&mean), "{name}, {nodes} nodes, reads {read}: {mean}");
        }
    }
}

/// On slow links, the three round trips of the election and of the first command take most of the time.
#[test]
fn a_closed_connection_also_helps_on_slow_links() {
    for name in ["multi", "raft"] {
        let median = |read| gaps(name, &format!("network=5ms network.jitter=2ms length=1s read={read}"), 41)[20];
        let (hinted, waited) = (median("confirmed"), median("leased"));
        println!("{name:6} {hinted:.0} ms without an answer, {waited:.0} ms with leases");
        assert!(hinted < 150.0 && 250.0 < waited, "{name}: {hinted} and {waited} ms");
    }
}

/// No node fails in an hour, but some messages take longer than the shortest election timeout. With leases, the timers
/// are fixed.
#[test]
fn measured_delays_prevent_false_elections() {
    for name in ["multi", "raft"] {
        let leaderless = |read, seed| {
            let links = "network=20ms network.jitter=40ms workload.arrivals=constant:1 clients=5 warm_up=5s";
            let setting = usual(&format!("{links} length=3600s read={read}"));
            Run::new(&setting, seed, &valid(name, &setting, seed)).number(Metric::Leaderless)
        };
        // Not every hour has a delay that is long enough.
        let mut hours = (1..=5).map(|seed| (seed, leaderless("leased", seed)));
        let (seed, fixed) = hours.find(|(_, fixed)| 0.0 < *fixed).expect("fixed timers lose a leader");
        let measured = leaderless("confirmed", seed);
        println!("{name:6} at most {measured:.0} ms without a leader, {fixed:.0} ms with fixed timers");
        assert!(measured == 0.0, "{name}: {measured} and {fixed} ms");
    }
}
