//! Egalitarian Paxos uses its links, lets no client wait for its neighbour, and has the limits of a leader.

mod common;

use common::{usual, valid};
use paxos_bench::MILLISECOND;

/// The mean latency in milliseconds.
fn latency(changes: &str) -> f64 {
    let outcome = valid("epaxos", &usual(changes), 1);
    let waits: Vec<_> = outcome.measured_operations().map(|it| it.answered.expect("an answer") - it.intended).collect();
    waits.iter().sum::<u64>() as f64 / waits.len() as f64 / MILLISECOND as f64
}

/// With 30 clients, a request waits longer for its link than the timer that repeats it.
#[test]
fn long_values_fill_the_links() {
    let links = "nodes=5 value=16000 costs.wire=800us workload.keys=100 workload.private=true warm_up=3s length=3s";
    for clients in [10, 30] {
        let shortest = f64::from(clients) / 5.0 * 4.0 * 16.0 * 0.8;
        let share = shortest / latency(&format!("{links} clients={clients}"));
        assert!(0.9 < share, "{clients} clients: {share}");
    }
}

#[test]
fn a_second_client_on_a_key_waits_only_without_a_pipeline() {
    for reads in [0, 100] {
        let hot = format!("network=1ms workload.ask=1 workload.conflict=100 reads={reads} length=100ms");
        let [alone, beside, behind] =
            ["clients=1", "clients=2", "clients=2 pipeline=1"].map(|more| latency(&format!("{hot} disk=2ms {more}")));
        assert!(beside < behind && 1.5 * alone < behind, "{reads} % reads: {alone}, {beside} and {behind} ms");
    }
}

/// Each of 24 clients waits for its turn, and a turn takes a round trip of 2 ms.
#[test]
fn pipeline_and_batch_limit_the_open_operations() {
    for (limits, open) in [("pipeline=1 batch=1", 1.0), ("pipeline=4 batch=1", 4.0), ("pipeline=2 batch=3", 6.0)] {
        for keys in [1, 10_000] {
            let found =
                latency(&format!("network=1ms workload.ask=1 clients=24 length=100ms workload.keys={keys} {limits}"));
            assert!((0.9..1.1).contains(&(found * open / 48.0)), "{limits}, {keys} keys: {found} ms");
        }
    }
}
