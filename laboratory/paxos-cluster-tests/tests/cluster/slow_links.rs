//! Tests that the default timeouts work on slow links. `slow.rs` in the `paxos-kv` tests and `retries` in the
//! `paxos-protocols` tests cover many more cases in virtual time.

use std::thread;

use crate::support::{Cluster, eventually, extra_options, new_cluster_flag, paxos, succeeds};

/// Checks that a store serves requests when every message is delayed by 500 ms. A request then takes longer than a
/// client's first attempt lasts, and a message takes longer than the heartbeat interval.
fn assert_works_with_a_one_second_round_trip(protocol: &'static str) {
    let mut cluster = Cluster::with_protocol(protocol);
    let with_delay = extra_options("--delay 500ms");
    for node in 1..=3 {
        assert!(cluster.start_with(node, |command| with_delay(new_cluster_flag(command))), "{}", cluster.log(node));
    }

    let run_kv = |arguments| {
        succeeds(&mut paxos(&format!("kv {arguments} --deadline 60s --to {}", cluster.addresses.join(","))))
    };
    run_kv("put colour blue");
    assert_eq!(run_kv("get colour").trim(), "blue");

    eventually("a node logs what it has measured", || {
        (1..=3).any(|node| ["round_trip_ms=", "use --election"].iter().all(|word| cluster.log(node).contains(word)))
    });
}

#[test]
fn multi_paxos_works_with_a_one_second_round_trip() {
    assert_works_with_a_one_second_round_trip("multi");
}

#[test]
fn raft_works_with_a_one_second_round_trip() {
    assert_works_with_a_one_second_round_trip("raft");
}

#[test]
fn the_basic_paxos_log_works_with_a_one_second_round_trip() {
    assert_works_with_a_one_second_round_trip("basic");
}

#[test]
fn two_competing_proposers_decide_with_a_one_second_round_trip() {
    for protocol in ["basic", "fast"] {
        let mut cluster = Cluster::single_decree();
        let with_delay = format!("--new-cluster --protocol {protocol} --delay 500ms");
        for node in 1..=3 {
            assert!(cluster.start_with(node, extra_options(&with_delay)), "{}", cluster.log(node));
        }

        let propose =
            |address: &str, value| succeeds(&mut paxos(&format!("propose --to {address} --deadline 60s {value}")));
        let outputs = thread::scope(|scope| {
            let addresses = &cluster.addresses;
            let rival = scope.spawn(move || propose(&addresses[1], "green"));
            [propose(&addresses[0], "blue"), rival.join().unwrap()]
        });
        assert!(outputs[0].starts_with("chosen: "), "{outputs:?}");
        assert_eq!(outputs[0].lines().next(), outputs[1].lines().next());
    }
}

#[test]
fn a_single_decree_node_suggests_a_longer_retry_timeout() {
    let mut cluster = Cluster::single_decree();
    for node in 1..=3 {
        assert!(cluster.start_with(node, extra_options("--new-cluster --delay 200ms")), "{}", cluster.log(node));
    }

    eventually("n1 logs what it has measured", || {
        succeeds(&mut paxos(&format!("learn --to {} --deadline 60s", cluster.addresses[0])));
        ["round_trip_ms=", "use --retry"].iter().all(|word| cluster.log(1).contains(word))
    });
}
