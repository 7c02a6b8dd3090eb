//! Tests how many disk syncs a request has to wait for. A sync takes much longer than a message here, so the latency is
//! roughly a multiple of the sync time.
//!
//! To print the measurements, run `cargo test -p paxos-bench --test slow_disks -- --nocapture`.

mod common;

use common::{setting_with, simulate_checked};
use paxos_bench::MILLISECOND;

#[derive(PartialEq)]
enum OperationKind {
    Read,
    Write,
}

/// Returns the mean latency of one kind of operation, as a multiple of the 10 ms that a sync takes.
fn latency_in_syncs(protocol: &str, changes: &str, kind: OperationKind) -> f64 {
    let setting =
        setting_with(&format!("costs.sync=10ms..10ms workload.private=true warm_up=400ms length=400ms {changes}"));
    let outcome = simulate_checked(protocol, &setting, 1);

    let selects_reads = kind == OperationKind::Read;
    let operations = outcome.measured_operations().filter(|operation| operation.reads == selects_reads);
    let latencies: Vec<_> = operations.map(|operation| operation.latency().expect("an answer")).collect();

    let syncs = latencies.iter().sum::<u64>() as f64 / latencies.len() as f64 / (10 * MILLISECOND) as f64;
    println!("{protocol:6}{changes}: {syncs:.2}");
    syncs
}

/// After a read, a client's next write misses the sync that the other clients share. It falls back into step with them
/// because the disks pause between syncs.
#[test]
fn write_waits_for_one_sync_even_if_the_leader_has_a_slow_disk() {
    for protocol in ["multi", "raft"] {
        for changes in ["clients=1", "clients=16", "clients=16 slow-disk=1:6", "clients=16 reads=5"] {
            let syncs = latency_in_syncs(protocol, changes, OperationKind::Write);
            assert!((1.0..1.2).contains(&syncs), "{protocol}, {changes}: {syncs}");
        }
    }
}

/// A follower keeps replying to heartbeats while it syncs, so its leader can't tell a slow vote from a lost one. The
/// leader retransmits a proposal after 1, 2, 4, … heartbeats, which are 40 ms apart.
#[test]
fn doubling_the_sync_time_adds_only_one_retransmission() {
    for protocol in ["multi", "raft"] {
        let proposals_per_write = |sync_time| {
            let setting = setting_with(&format!("costs.sync={sync_time}..{sync_time} clients=1 warm_up=2s length=4s"));
            let outcome = simulate_checked(protocol, &setting, 1);

            let leader = &outcome.did.traffic[0];
            let (proposals_sent, _bytes) = leader.sent["propose"];
            proposals_sent as f64 / outcome.measured_operations().count() as f64
        };

        let followers = 2.0;
        let copies_per_follower =
            ["10ms", "200ms", "400ms"].map(|sync_time| (proposals_per_write(sync_time) / followers).round());
        println!("{protocol:6}copies for each follower: {copies_per_follower:?}");

        let [at_10_ms, at_200_ms, at_400_ms] = copies_per_follower;
        assert!(at_10_ms == 1.0 && at_200_ms <= 4.0 && at_400_ms <= 5.0, "{protocol}: {copies_per_follower:?}");
    }
}

#[test]
fn read_does_not_wait_for_the_syncs_of_concurrent_writes() {
    for protocol in ["multi", "raft"] {
        for read_mode in ["confirmed", "leased"] {
            let changes = format!("clients=16 reads=50 read={read_mode}");
            let syncs = latency_in_syncs(protocol, &changes, OperationKind::Read);
            assert!(syncs < 0.1, "{protocol}, {read_mode}: {syncs}");
        }
    }
}
