//! Tests that when the leader's network link is the bottleneck, a replicated log uses at least 95% of its bandwidth for
//! new values.
//!
//! To print the measurements, run `cargo test -p paxos-bench --test full_link -- --nocapture`.

mod common;

use common::{setting_with, simulate_checked};
use paxos_bench::SECOND;

/// The number of nodes, the value size in bytes, the bandwidth in Mbit/s and the number of clients. In these cases, a
/// write queues for 2 to 13 heartbeat intervals.
const CASES: [(u32, u32, u32, u32); 5] =
    [(5, 16_000, 100, 40), (5, 4_000, 25, 20), (3, 4_000, 10, 40), (9, 8_000, 50, 15), (5, 4_000, 25, 100)];

#[test]
fn leader_saturates_its_link() {
    let mut min_utilisation = f64::MAX;
    for (nodes, value_bytes, megabits, clients) in CASES {
        // `costs.wire` is the time to transmit 1 kB, or 8,000 bits.
        let changes = format!("nodes={nodes} value={value_bytes} costs.wire={}us clients={clients}", 8_000 / megabits);
        let setting = setting_with(&format!("{changes} workload.keys=20 warm_up=1s length=6s"));

        // The leader has to send each value to every follower.
        let max_rate = f64::from(megabits) * 1e6 / f64::from(8 * value_bytes * (nodes - 1));

        for protocol in ["multi", "thrifty", "flexible", "raft"] {
            let outcome = simulate_checked(protocol, &setting, 1);
            // Derive the throughput from the latency by Little's law. Counting responses would need a longer run,
            // because they arrive in large batches.
            let latencies: Vec<_> =
                outcome.measured_operations().map(|operation| operation.latency().expect("an answer")).collect();
            let mean_seconds = latencies.iter().sum::<u64>() as f64 / latencies.len() as f64 / SECOND as f64;
            let rate = f64::from(clients) / mean_seconds;

            println!("{protocol:8} {changes}: {rate:.0}/s of {max_rate:.0}/s");
            assert!(rate.is_finite(), "no write was measured");
            min_utilisation = min_utilisation.min(rate / max_rate);
        }
    }

    assert!(min_utilisation >= 0.95, "a log uses only {min_utilisation:.2} of the link");
}
