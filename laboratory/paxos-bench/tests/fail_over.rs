//! Compares the simulated failover time after a leader crash with what the election timeouts predict, and checks that
//! slow messages alone don't cause an election.
//!
//! To print the measurements, run `cargo test -p paxos-bench --test fail_over -- --nocapture`.

mod common;

use common::{setting_with, simulate_checked};
use paxos_bench::{MILLISECOND, Metric, Run, Timing};

const RUNS: u64 = 100;

/// Simulates a leader crash `runs` times, and returns each run's *gap* in ascending order. The gap is the longest time,
/// in milliseconds, during which no client received a response.
fn sorted_gaps(protocol: &str, changes: &str, runs: u64) -> Vec<f64> {
    let setting = setting_with(&format!("workload.arrivals=constant:250 clients=50 warm_up=0 length=550ms {changes}"));
    let setting = setting.failing("100ms crash-leader").expect("a fault");

    let gap_for_seed = |seed| Run::new(&setting, seed, &simulate_checked(protocol, &setting, seed)).number(Metric::Gap);
    let mut gaps: Vec<_> = (0..runs).map(gap_for_seed).collect();
    gaps.sort_by(f64::total_cmp);
    gaps
}

/// A failover lasts until the first election timer fires on one of the surviving nodes.
///
/// The crash closes the leader's connections, so each follower waits for a random time of at most 100 ms. The minimum
/// of `k` such times averages 100 / (k + 1) ms. The election and the client's retry add a few milliseconds.
///
/// With leases, a follower waits for 200 to 400 ms after the last proposal, so the first of two timers fires after 267
/// ms on average. The mean would be 333 ms if the election had to wait for the second timer, and 20 ms below the
/// expected value if only heartbeats restarted the timers.
#[test]
fn failover_waits_for_the_first_election_timer() {
    let (default_min, default_max) = Timing::LAN.election;
    let timeout_after_disconnect = (0, (default_max - default_min) / 2);

    let cases = [
        ("confirmed", 3, timeout_after_disconnect),
        ("confirmed", 5, timeout_after_disconnect),
        ("leased", 3, Timing::LAN.election),
    ];
    for (read_mode, nodes, (min_timeout, max_timeout)) in cases {
        let expected_ms = (min_timeout + (max_timeout - min_timeout) / nodes) as f64 / MILLISECOND as f64;

        for protocol in ["multi", "raft"] {
            let gaps = sorted_gaps(protocol, &format!("nodes={nodes} read={read_mode}"), RUNS);
            let mean = gaps.iter().sum::<f64>() / RUNS as f64;
            println!(
                "{protocol:6} {nodes} nodes, reads {read_mode}: {mean:.1} ms without an answer, first timer \
                 {expected_ms:.1} ms"
            );

            // The standard error of the mean is below 5 ms.
            let allowed_ms = expected_ms - 12.0..expected_ms + 18.0;
            assert!(allowed_ms.contains(&mean), "{protocol}, {nodes} nodes, reads {read_mode}: {mean}");
        }
    }
}

/// On slow links, most of the failover time goes on the three round trips for the election and the first command.
#[test]
fn closed_connections_speed_up_failover_on_slow_links_too() {
    for protocol in ["multi", "raft"] {
        let median_gap = |read_mode| {
            let changes = format!("network=5ms network.jitter=2ms length=1s read={read_mode}");
            let gaps = sorted_gaps(protocol, &changes, 41);
            gaps[gaps.len() / 2]
        };

        let without_leases = median_gap("confirmed");
        let with_leases = median_gap("leased");

        println!("{protocol:6} {without_leases:.0} ms without an answer, {with_leases:.0} ms with leases");
        assert!(without_leases < 150.0 && with_leases > 250.0, "{protocol}: {without_leases} and {with_leases} ms");
    }
}

/// No node fails during this simulated hour, but some messages take longer than the shortest election timeout. Timers
/// that adapt to the measured delays keep the leader in place. With leases, the timers are fixed and can't adapt.
#[test]
fn adaptive_timeouts_prevent_spurious_elections() {
    for protocol in ["multi", "raft"] {
        let leaderless_ms = |read_mode, seed| {
            let jittery_network = "network=20ms network.jitter=40ms workload.arrivals=constant:1 clients=5 warm_up=5s";
            let setting = setting_with(&format!("{jittery_network} length=3600s read={read_mode}"));
            Run::new(&setting, seed, &simulate_checked(protocol, &setting, seed)).number(Metric::Leaderless)
        };

        // Not every seed produces a long enough delay, so look for one with which fixed timers lose the leader.
        let mut leased_runs = (1..=5).map(|seed| (seed, leaderless_ms("leased", seed)));
        let (seed, with_fixed_timers) = leased_runs.find(|(_, time)| *time > 0.0).expect("fixed timers lose a leader");

        let with_adaptive_timers = leaderless_ms("confirmed", seed);
        println!(
            "{protocol:6} at most {with_adaptive_timers:.0} ms without a leader, {with_fixed_timers:.0} ms with fixed \
             timers"
        );
        assert!(with_adaptive_timers == 0.0, "{protocol}: {with_adaptive_timers} and {with_fixed_timers} ms");
    }
}
