//! Leases while the nodes get other settings, one after the other.

use paxos_testbed::poll;

use crate::support::{Cluster, answered, founding, paxos, run, with};

/// The followers of a leader with long leases restart with short election timeouts and without leases. They also move
/// to other addresses, so the old leader is cut off. When they have acknowledged a write, the old leader must not
/// answer a read from its lease.
fn no_read_is_old(protocol: &'static str) {
    let mut cluster = Cluster::store(protocol);
    for node in 1..=3 {
        let leased = with("--leases --election 3s..4s");
        assert!(cluster.start_as(node, |command| leased(founding(command))), "{}", cluster.log(node));
    }
    answered(&mut cluster.kv("put colour old"));
    // If the machine has stalled, the leader can be missing in one status.
    let leader: usize = poll(|| {
        let status: serde_json::Value = serde_json::from_str(&run(&mut cluster.kv("status --json")).1).unwrap();
        status["leader"].as_str().map(|name| name[1..].parse().unwrap()).ok_or("a node leads")
    });
    let old = std::mem::replace(&mut cluster.addresses, Cluster::store(protocol).addresses);
    let followers = (1..=3).filter(|node| *node != leader).collect::<Vec<_>>();
    for node in &followers {
        cluster.kill(*node);
        assert!(cluster.start_as(*node, with("--election 100ms..200ms")), "{}", cluster.log(*node));
    }
    let to = followers.iter().map(|node| &*cluster.addresses[node - 1]).collect::<Vec<_>>().join(",");
    answered(&mut paxos(&format!("kv put colour new --deadline 20s --to {to}")));
    let (code, read, _) = run(&mut paxos(&format!("kv get colour --deadline 300ms --to {}", old[leader - 1])));
    assert!(code != 0 && read.is_empty(), "{protocol}: the old leader answers {read:?}");
}

#[test]
fn leases_of_multi_paxos_end_before_their_followers_vote_with_other_settings() {
    no_read_is_old("multi");
}

#[test]
fn leases_of_raft_end_before_their_followers_vote_with_other_settings() {
    no_read_is_old("raft");
}
