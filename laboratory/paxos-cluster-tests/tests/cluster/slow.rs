//! Default timers on slow links. `slow.rs` in the tests of `paxos-kv` tries many more cases in virtual time.

use crate::support::{Cluster, eventually, founding, paxos, succeeds, with};

/// A request takes longer than the first attempt of a client, and a message longer than the time between two
/// heartbeats.
fn answers_at_a_round_trip_of_a_second(protocol: &'static str) {
    let mut cluster = Cluster::store(protocol);
    for node in 1..=3 {
        assert!(cluster.start_as(node, |command| with("--delay 500ms")(founding(command))), "{}", cluster.log(node));
    }
    eventually("n1 logs what it has measured", || {
        ["round_trip_ms=", "--election"].iter().all(|word| cluster.log(1).contains(word))
    });
    let kv = |words| succeeds(&mut paxos(&format!("kv {words} --deadline 60s --to {}", cluster.addresses.join(","))));
    kv("put colour blue");
    assert_eq!(kv("get colour").trim(), "blue");
}

#[test]
fn multi_paxos_answers_at_a_round_trip_of_a_second() {
    answers_at_a_round_trip_of_a_second("multi");
}

#[test]
fn raft_answers_at_a_round_trip_of_a_second() {
    answers_at_a_round_trip_of_a_second("raft");
}
