//! Tests that when the leader's network link is the bottleneck, a replicated log uses at least 95% of its bandwidth for
//! new values.
//!
//! To print the measurements, run `cargo test -p paxos-bench --test full_link -- --nocapture`.

mod common;

use common::{setting_with, simulate_checked};
use paxos_bench::SECOND;

struct Case {
    nodes: u32,
    value_bytes: u32,
    megabits_per_second: u32,
    clients: u32,
}

/// In these cases, a write queues for 2 to 13 heartbeat intervals.
const CASES: [Case; 5] = [
    Case { nodes: 5, value_bytes: 16_000, megabits_per_second: 100, clients: 40 },
    Case { nodes: 5, value_bytes: 4_000, megabits_per_second: 25, clients: 20 },
    Case { nodes: 3, value_bytes: 4_000, megabits_per_second: 10, clients: 40 },
    Case { nodes: 9, value_bytes: 8_000, megabits_per_second: 50, clients: 15 },
    Case { nodes: 5, value_bytes: 4_000, megabits_per_second: 25, clients: 100 },
];

#[test]
fn leader_saturates_its_link() {
    let mut min_utilisation = f64::MAX;
    for Case { nodes, value_bytes, megabits_per_second, clients } in CASES {
        // `costs.wire` is the time to transmit 1 kB, or 8,000 bits.
        let micros_per_kilobyte = 8_000 / megabits_per_second;
        let changes = format!("nodes={nodes} value={value_bytes} costs.wire={micros_per_kilobyte}us clients={clients}");
        let setting = setting_with(&format!("{changes} workload.keys=20 warm_up=1s length=6s"));

        // The leader has to send each value to every follower.
        let bits_per_write = 8 * value_bytes * (nodes - 1);
        let max_rate = f64::from(megabits_per_second) * 1e6 / f64::from(bits_per_write);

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
