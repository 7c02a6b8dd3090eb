//! Tests that leader leases stay safe while the nodes are restarted one by one with different settings.

use paxos_testbed::poll;

use crate::support::{Cluster, extra_options, new_cluster_flag, paxos, run, succeeds_with_retries};

/// Checks that a deposed leader doesn't serve a stale read from its lease.
///
/// The leader holds a long lease. Its followers restart with short election timeouts and without leases, and also move
/// to new addresses, which cuts off the old leader. Once they have acknowledged a write, the old leader must no longer
/// serve reads.
fn assert_no_stale_reads(protocol: &'static str) {
    let mut cluster = Cluster::with_protocol(protocol);
    for node in 1..=3 {
        let lease_options = extra_options("--leases --election 3s..4s");
        assert!(cluster.start_with(node, |command| lease_options(new_cluster_flag(command))), "{}", cluster.log(node));
    }
    succeeds_with_retries(&mut cluster.kv_command("put colour old"));

    // Retry, because the leader may be missing from the status if the machine stalls.
    let leader: usize = poll(|| {
        let (_, stdout, _) = run(&mut cluster.kv_command("status --json"));
        let status: serde_json::Value = serde_json::from_str(&stdout).unwrap();
        status["leader"].as_str().map(|name| name[1..].parse().unwrap()).ok_or("a node leads")
    });

    let old_addresses = std::mem::replace(&mut cluster.addresses, Cluster::with_protocol(protocol).addresses);
    let followers = (1..=3).filter(|node| *node != leader).collect::<Vec<_>>();
    for node in &followers {
        cluster.kill(*node);
        assert!(cluster.start_with(*node, extra_options("--election 100ms..200ms")), "{}", cluster.log(*node));
    }

    let follower_addresses = followers.iter().map(|node| &*cluster.addresses[node - 1]).collect::<Vec<_>>().join(",");
    succeeds_with_retries(&mut paxos(&format!("kv put colour new --deadline 20s --to {follower_addresses}")));

    let mut get_from_old_leader = paxos(&format!("kv get colour --deadline 300ms --to {}", old_addresses[leader - 1]));
    let (code, stdout, _) = run(&mut get_from_old_leader);
    assert!(code != 0 && stdout.is_empty(), "{protocol}: the old leader answers {stdout:?}");
}

#[test]
fn a_multi_paxos_lease_expires_before_reconfigured_followers_vote() {
    assert_no_stale_reads("multi");
}

#[test]
fn a_raft_lease_expires_before_reconfigured_followers_vote() {
    assert_no_stale_reads("raft");
}
