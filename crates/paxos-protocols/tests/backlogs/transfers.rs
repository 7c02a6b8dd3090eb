//! Tests that snapshot and log transfers finish after being interrupted by a restart, a leader change or a brief
//! network outage. In each test, n3 has fallen behind and catches up from the other two nodes. Times are in simulated
//! milliseconds.

use paxos_protocols::{
    messages::{Bytes, Tuning, multi::MAX_PART_BYTES},
    process::NodeId,
};

use crate::cluster::{Cluster, Link, LogReplica, MultiPaxos, N1, N2, N3, Raft};

const SNAPSHOT_PARTS: usize = 60;
/// The maximum number of slots that a leader may have open.
const WINDOW: u64 = 64;

/// Returns a node's snapshot. Every part differs from all other parts on every node, so a mixture of two snapshots can
/// be detected.
fn snapshot_of(node: NodeId) -> Bytes {
    let parts: Vec<_> =
        (0..SNAPSHOT_PARTS as u8).map(|index| vec![index + SNAPSHOT_PARTS as u8 * node.0; MAX_PART_BYTES]).collect();
    parts.concat().into()
}

/// Returns a cluster in which n3 has just restarted and needs a snapshot. `tunings` selects each node's optimisations.
fn start_snapshot_transfer<P: LogReplica>(tunings: [Tuning; 3], seed: u64) -> Cluster<P> {
    let mut cluster = Cluster::with_tunings(&tunings, WINDOW, seed);
    cluster.leave_n3_behind(100);
    for node in [N1, N2] {
        cluster.compact(node, &snapshot_of(node));
    }
    cluster.start(N3);
    cluster
}

/// Waits for n3 to install a snapshot and checks that all of its parts came from the same node.
fn await_snapshot<P: LogReplica>(cluster: &mut Cluster<P>, timeout: u64, description: &str) {
    cluster.run_until(timeout, description, |cluster| cluster.machines[&N3].snapshot.is_some());
    let snapshot = cluster.machines[&N3].snapshot.clone().unwrap();
    assert!([N1, N2].map(snapshot_of).contains(&snapshot), "{description}: n3 has installed a mixture");
}

/// Crashes the sender (even seeds) or restarts the receiver (odd seeds) during a transfer. Any parts that n3 has
/// buffered beyond a gap must not end up in the next sender's snapshot.
fn assert_transfer_survives_a_crash<P: LogReplica>() {
    for seed in 0..20 {
        let mut cluster = start_snapshot_transfer::<P>([Tuning::SHIPPED; 3], seed);
        cluster.link = Link { loss_percent: 10, jitter: 10, transmit_time: 5, ..Link::PERFECT };
        cluster.run_for(200 + 5 * seed);
        assert!(cluster.machines[&N3].snapshot.is_none(), "seed {seed}: the transfer has ended too early");

        if seed % 2 == 0 {
            cluster.running.remove(&N1);
        } else {
            cluster.start(N3);
        }
        await_snapshot(&mut cluster, 10_000, &format!("crash, seed {seed}"));
    }
}

#[test]
fn a_multi_paxos_snapshot_transfer_survives_either_node_crashing() {
    assert_transfer_survives_a_crash::<MultiPaxos>();
}

#[test]
fn a_raft_snapshot_transfer_survives_either_node_crashing() {
    assert_transfer_survives_a_crash::<Raft>();
}

/// A Multi-Paxos node stays with its snapshot's sender after an election, but must soon give up on one that has
/// crashed.
#[test]
fn a_slow_transfer_switches_to_another_sender_after_a_crash() {
    for seed in 0..5 {
        let mut cluster = start_snapshot_transfer::<MultiPaxos>([Tuning::SHIPPED; 3], seed);
        cluster.link.transmit_time = 50;
        cluster.run_for(300);
        cluster.running.remove(&N1);

        // Sending the snapshot takes 3 s, and the crashed node's queue drains first.
        await_snapshot(&mut cluster, 10_000, &format!("slow link, seed {seed}"));
    }
}

/// Returns the tunings of two clusters in the middle of a rolling upgrade. Upgraded nodes detect a lost message as soon
/// as a later one overtakes it. Only the leader does so in the first cluster, and only the followers do in the second.
fn rolling_upgrade_tunings() -> [[Tuning; 3]; 2] {
    let upgraded = Tuning::SHIPPED;
    let mut outdated = upgraded;
    outdated.detects_loss = false;
    outdated.tolerates_delays = false;
    [[upgraded, outdated, outdated], [outdated, upgraded, upgraded]]
}

/// Runs the cluster for `outage_delay` ms and then drops every message for 100 ms, as a broken connection would.
fn break_connections<P: LogReplica>(cluster: &mut Cluster<P>, outage_delay: u64) {
    cluster.link.transmit_time = 2;
    cluster.run_for(outage_delay);

    cluster.link.loss_percent = 100;
    cluster.run_for(100);
    cluster.link.loss_percent = 0;
}

#[test]
fn nodes_with_and_without_loss_detection_resume_each_others_transfers() {
    for tunings in rolling_upgrade_tunings() {
        for seed in 0..5 {
            let outage_delay = 30 + 20 * seed;

            let mut multi_cluster = start_snapshot_transfer::<MultiPaxos>(tunings, seed);
            break_connections(&mut multi_cluster, outage_delay);
            await_snapshot(&mut multi_cluster, 3_000, &format!("Multi-Paxos, seed {seed}"));

            let mut raft_cluster = start_snapshot_transfer::<Raft>(tunings, seed);
            break_connections(&mut raft_cluster, outage_delay);
            await_snapshot(&mut raft_cluster, 3_000, &format!("Raft, seed {seed}"));

            assert_log_transfer_resumes::<MultiPaxos>(tunings, seed, outage_delay);
            assert_log_transfer_resumes::<Raft>(tunings, seed, outage_delay);
        }
    }
}

fn assert_log_transfer_resumes<P: LogReplica>(tunings: [Tuning; 3], seed: u64, outage_delay: u64) {
    let mut cluster = Cluster::<P>::with_tunings(&tunings, WINDOW, seed);
    cluster.leave_n3_behind(500);
    cluster.start(N3);

    break_connections(&mut cluster, outage_delay);
    cluster.run_until(3_000, &format!("log, seed {seed}"), |cluster| {
        cluster.machines[&N3].next_slot >= cluster.machines[&N1].next_slot
    });
}
