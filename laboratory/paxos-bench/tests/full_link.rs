//! If the link of the leader is the limit, a log uses at least 95 % of it for new values.
//!
//! This command prints the measurements: `cargo test -p paxos-bench --test full_link -- --nocapture`

mod common;

use common::{usual, valid};
use paxos_bench::SECOND;

/// Nodes, bytes of a value, Mbit/s and clients. A write waits for 2 to 13 heartbeat intervals.
const CASES: [(u32, u32, u32, u32); 5] =
    [(5, 16_000, 100, 40), (5, 4_000, 25, 20), (3, 4_000, 10, 40), (9, 8_000, 50, 15), (5, 4_000, 25, 100)];

#[test]
fn a_leader_uses_its_full_link() {
    let mut worst = f64::MAX;
    for (nodes, value, megabits, clients) in CASES {
        let changes = format!("nodes={nodes} value={value} costs.wire={}us clients={clients}", 8_000 / megabits);
        let setting = usual(&format!("{changes} workload.keys=20 warm_up=1s length=6s"));
        let possible = f64::from(megabits) * 1e6 / f64::from(8 * value * (nodes - 1));
        for log in ["multi", "thrifty", "flexible", "raft"] {
            let outcome = valid(log, &setting, 1);
            // Little's law. A count of the answers would need a longer run, because they arrive in large batches.
            let waits: Vec<_> = outcome.measured_operations().map(|it| it.latency().expect("an answer")).collect();
            let mean = waits.iter().sum::<u64>() as f64 / waits.len() as f64 / SECOND as f64;
            let rate = f64::from(clients) / mean;
            println!("{log:8} {changes}: {rate:.0}/s of {possible:.0}/s");
            assert!(rate.is_finite(), "no write was measured");
            worst = worst.min(rate / possible);
        }
    }
    assert!(0.95 <= worst, "a log uses only {worst:.2} of the link");
}
