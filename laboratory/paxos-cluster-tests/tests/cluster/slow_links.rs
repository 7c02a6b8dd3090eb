//! Tests that the default timeouts work on slow links. `slow.rs` in the `paxos-kv` tests covers many more cases in
//! virtual time.

use crate::support::{Cluster, eventually, extra_options, new_cluster_flag, paxos, succeeds};

/// Checks that a store serves requests when every message is delayed by 500 ms. A request then takes longer than a
/// client's first attempt lasts, and a message takes longer than the heartbeat interval.
fn assert_works_with_a_one_second_round_trip(protocol: &'static str) {
    let mut cluster = Cluster::with_protocol(protocol);
    let with_delay = extra_options("--delay 500ms");
    for node in 1..=3 {
        assert!(cluster.start_with(node, |command| with_delay(new_cluster_flag(command))), "{}", cluster.log(node));
    }

    eventually("n1 logs what it has measured", || {
        ["round_trip_ms=", "--election"].iter().all(|word| cluster.log(1).contains(word))
    });

    let run_kv = |arguments| {
        succeeds(&mut paxos(&format!("kv {arguments} --deadline 60s --to {}", cluster.addresses.join(","))))
    };
    run_kv("put colour blue");
    assert_eq!(run_kv("get colour").trim(), "blue");
}

#[test]
fn multi_paxos_works_with_a_one_second_round_trip() {
    assert_works_with_a_one_second_round_trip("multi");
}

#[test]
fn raft_works_with_a_one_second_round_trip() {
    assert_works_with_a_one_second_round_trip("raft");
}
