//! Counts the syncs for which a request waits, if a sync takes much longer than a message.
//!
//! This command prints them: `cargo test -p paxos-bench --test slow_disks -- --nocapture`

mod common;

use common::{usual, valid};
use paxos_bench::MILLISECOND;

/// The mean number of syncs in the latency of a read, or of a write.
fn syncs(log: &str, changes: &str, reads: bool) -> f64 {
    let setting = usual(&format!("costs.sync=10ms..10ms workload.private=true warm_up=400ms length=400ms {changes}"));
    let outcome = valid(log, &setting, 1);
    let operations = outcome.measured_operations().filter(|operation| operation.reads == reads);
    let waits: Vec<_> = operations.map(|operation| operation.latency().expect("an answer")).collect();
    let syncs = waits.iter().sum::<u64>() as f64 / waits.len() as f64 / (10 * MILLISECOND) as f64;
    println!("{log:6}{changes}: {syncs:.2}");
    syncs
}

/// After a read, the next write of a client misses the sync of the others. It joins them again because the disks pause.
#[test]
fn a_write_waits_for_one_sync_and_not_for_that_of_a_slow_leader() {
    for log in ["multi", "raft"] {
        for changes in ["clients=1", "clients=16", "clients=16 slow-disk=1:6", "clients=16 reads=5"] {
            let syncs = syncs(log, changes, false);
            assert!((1.0..1.2).contains(&syncs), "{log}, {changes}: {syncs}");
        }
    }
}

/// A follower answers heartbeats during its sync, so its leader cannot tell a slow vote from a lost one. It repeats a
/// proposal after 1, 2, 4, … heartbeats, which are 40 ms apart.
#[test]
fn a_sync_that_is_twice_as_long_causes_only_one_more_copy_of_a_proposal() {
    for log in ["multi", "raft"] {
        let proposals = |sync| {
            let outcome = valid(log, &usual(&format!("costs.sync={sync}..{sync} clients=1 warm_up=2s length=4s")), 1);
            outcome.did.traffic[0].sent["propose"].0 as f64 / outcome.measured_operations().count() as f64
        };
        let copies = ["10ms", "200ms", "400ms"].map(|sync| (proposals(sync) / 2.0).round());
        println!("{log:6}copies for each follower: {copies:?}");
        assert!(copies[0] == 1.0 && copies[1] <= 4.0 && copies[2] <= 5.0, "{log}: {copies:?}");
    }
}

#[test]
fn a_read_beside_writes_waits_for_no_sync() {
    for log in ["multi", "raft"] {
        for read in ["confirmed", "leased"] {
            let syncs = syncs(log, &format!("clients=16 reads=50 read={read}"), true);
            assert!(syncs < 0.1, "{log}, {read}: {syncs}");
        }
    }
}
