//! Transfers that are interrupted: by a restart, by a new leader, or by a link that drops everything for a moment.

use paxos_protocols::{
    messages::{Bytes, Tuning, multi::PART},
    process::NodeId,
};

use crate::cluster::{Cluster, Link, Log, Multi, N1, N2, N3, Raft};

const PARTS: usize = 60;

/// Each node encodes its snapshot differently, and no two parts are alike.
fn state_of(node: NodeId) -> Bytes {
    let parts: Vec<_> = (0..PARTS as u8).map(|number| vec![number + PARTS as u8 * node.0; PART]).collect();
    parts.concat().into()
}

/// n3 has just returned, and needs a snapshot.
fn transferring<P: Log>(tunings: [Tuning; 3], seed: u64) -> Cluster<P> {
    let mut cluster = Cluster::tuned(&tunings, 64, seed);
    cluster.leave_behind(100);
    for node in [N1, N2] {
        cluster.compact(node, &state_of(node));
    }
    cluster.start(N3);
    cluster
}

/// Waits for n3's snapshot, which must be exactly that of one node.
fn await_snapshot<P: Log>(cluster: &mut Cluster<P>, limit: u64, what: &str) {
    cluster.await_within(limit, what, |cluster| cluster.machines[&N3].state.is_some());
    let state = cluster.machines[&N3].state.clone().unwrap();
    assert!([N1, N2].map(state_of).contains(&state), "{what}: n3 has installed a mixture");
}

/// The parts that n3 has kept beyond a gap must not become part of the next sender's snapshot.
fn survives_a_crash<P: Log>() {
    for seed in 0..20 {
        let mut cluster = transferring::<P>([Tuning::SHIPPED; 3], seed);
        cluster.link = Link { loss_percent: 10, jitter: 10, per_large: 5, ..Link::PERFECT };
        cluster.run(200 + 5 * seed);
        assert!(cluster.machines[&N3].state.is_none(), "seed {seed}: the transfer has ended too early");

        if seed % 2 == 0 {
            cluster.running.remove(&N1);
        } else {
            cluster.start(N3);
        }
        await_snapshot(&mut cluster, 10_000, &format!("crash, seed {seed}"));
    }
}

#[test]
fn a_multi_paxos_snapshot_survives_a_crash_of_either_node() {
    survives_a_crash::<Multi>();
}

#[test]
fn a_raft_snapshot_survives_a_crash_of_either_node() {
    survives_a_crash::<Raft>();
}

/// The clusters of a rolling upgrade, in which either only the leader or only its followers detect loss.
fn partly_upgraded() -> [[Tuning; 3]; 2] {
    let new = Tuning::SHIPPED;
    let mut old = new;
    old.detects_loss = false;
    [[new, old, old], [old, new, new]]
}

/// Loses everything that is sent for a short time, as a connection does when it breaks.
fn break_connections<P: Log>(cluster: &mut Cluster<P>, after: u64) {
    cluster.link.per_large = 2;
    cluster.run(after);
    cluster.link.loss_percent = 100;
    cluster.run(100);
    cluster.link.loss_percent = 0;
}

#[test]
fn nodes_with_and_without_loss_detection_resume_each_others_transfers() {
    for tunings in partly_upgraded() {
        for seed in 0..5 {
            let after = 30 + 20 * seed;

            let mut multi = transferring::<Multi>(tunings, seed);
            break_connections(&mut multi, after);
            await_snapshot(&mut multi, 3_000, &format!("Multi-Paxos, seed {seed}"));

            let mut raft = transferring::<Raft>(tunings, seed);
            break_connections(&mut raft, after);
            await_snapshot(&mut raft, 3_000, &format!("Raft, seed {seed}"));

            let mut log = Cluster::<Multi>::tuned(&tunings, 64, seed);
            log.leave_behind(500);
            log.start(N3);
            break_connections(&mut log, after);
            log.await_within(3_000, &format!("log, seed {seed}"), |log| log.machines[&N1].end <= log.machines[&N3].end);
        }
    }
}
