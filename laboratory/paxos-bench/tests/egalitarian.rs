//! Tests the benchmark's Egalitarian Paxos store. It must saturate its links, let clients that share a key proceed in
//! parallel, and obey the same pipeline and batch limits as a leader.
//!
//! In the settings, `workload.ask=1` sends all clients to n1, and `costs.wire` is the time to transmit 1 kB.

mod common;

use common::{setting_with, simulate_checked};
use paxos_bench::MILLISECOND;

/// Simulates Egalitarian Paxos with these changes to the default setting, and returns the mean latency.
fn mean_latency_ms(changes: &str) -> f64 {
    let outcome = simulate_checked("epaxos", &setting_with(changes), 1);
    let latencies: Vec<_> =
        outcome.measured_operations().map(|operation| operation.latency().expect("an answer")).collect();
    latencies.iter().sum::<u64>() as f64 / latencies.len() as f64 / MILLISECOND as f64
}

/// With 30 clients, a request queues for its link for longer than the retransmission timeout, so needless
/// retransmissions would waste bandwidth.
#[test]
fn large_values_saturate_the_links() {
    let slow_links =
        "nodes=5 value=16000 costs.wire=800us workload.keys=100 workload.private=true warm_up=3s length=3s";

    for clients in [10, 30] {
        // Each of the 5 nodes serves a fifth of the clients and sends every 16 kB value to 4 peers, at 0.8 ms per kB.
        let min_latency_ms = f64::from(clients) / 5.0 * 4.0 * 16.0 * 0.8;
        let utilisation = min_latency_ms / mean_latency_ms(&format!("{slow_links} clients={clients}"));
        assert!(utilisation > 0.9, "{clients} clients: {utilisation}");
    }
}

#[test]
fn second_client_on_a_key_waits_only_without_pipelining() {
    for read_percent in [0, 100] {
        let hot_key = format!("network=1ms workload.ask=1 workload.conflict=100 reads={read_percent} length=100ms");
        let [one_client, pipelined, unpipelined] = ["clients=1", "clients=2", "clients=2 pipeline=1"]
            .map(|load| mean_latency_ms(&format!("{hot_key} disk=2ms {load}")));

        assert!(
            pipelined < unpipelined && 1.5 * one_client < unpipelined,
            "{read_percent} % reads: {one_client}, {pipelined} and {unpipelined} ms"
        );
    }
}

/// The 24 clients take turns, and each turn lasts one round trip of 2 ms. The mean latency is therefore 48 ms divided
/// by the number of operations that may be in flight at once.
#[test]
fn pipeline_and_batch_limit_the_operations_in_flight() {
    for (limits, in_flight) in [("pipeline=1 batch=1", 1.0), ("pipeline=4 batch=1", 4.0), ("pipeline=2 batch=3", 6.0)] {
        for keys in [1, 10_000] {
            let changes = format!("network=1ms workload.ask=1 clients=24 length=100ms workload.keys={keys} {limits}");
            let latency_ms = mean_latency_ms(&changes);

            let ratio_to_expected = latency_ms * in_flight / 48.0;
            assert!((0.9..1.1).contains(&ratio_to_expected), "{limits}, {keys} keys: {latency_ms} ms");
        }
    }
}
