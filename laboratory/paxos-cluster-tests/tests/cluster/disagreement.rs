//! Tests of a node that stops because the others contradict what it knows to be chosen. They follow its advice.

use std::fs;

use paxos_server::cluster::LocalCluster;
use serde_json::Value;

use crate::{
    local::Local,
    old_copies::{copy, founded, kv, restore},
    support::{Cluster, Guard, answered, ends_with, eventually, last_message, paxos, run, succeeds},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_only_node_with_the_right_log_says_how_to_save_it_and_keeps_it() {
    let mut cluster = founded("raft");
    (1..=3).for_each(|node| cluster.kill(node));
    let copies = [1, 2].map(|node| (node, copy(&cluster.data(node), "old")));
    assert!((1..=3).all(|node| cluster.start(node)));
    (0..8).for_each(|number| _ = kv(&cluster, &format!("put count {number}")));
    eventually("n3 has all writes", || stale(&cluster, 3).contains("count\t7"));
    let right = term(&cluster);
    cluster.node(3).signal("TERM");
    assert_eq!(cluster.node(3).exit_code(), Some(0));
    (1..=3).for_each(|node| cluster.kill(node));
    copies.iter().for_each(|(node, copy)| restore(copy, &cluster.data(*node)));
    // A handover of n3 can have begun one more term.
    eventually("the old copies have a later term", || {
        (1..=2).for_each(|node| cluster.kill(node));
        (1..=2).all(|node| cluster.start(node)) && right + 1 < term(&cluster)
    });
    let advice = stops(&mut cluster, 3);
    assert!(advice.contains("Agreement: "), "{advice}");

    // This file is never synced. Without it, n3 would let the leader replace its entries.
    fs::remove_file(cluster.data(3).join("chosen")).unwrap();
    let log = fs::read(cluster.data(3).join("wal")).unwrap();
    assert_eq!(stops(&mut cluster, 3), advice);
    assert_eq!(saved(&advice), "colour\tblue\ncount\t7\n");
    assert!(log == fs::read(cluster.data(3).join("wal")).unwrap());
}

#[test]
fn the_advice_works_with_the_other_logs() {
    for protocol in ["multi", "basic"] {
        let mut cluster = founded(protocol);
        // n3 stores that the first write is chosen only with its next vote. So it must learn this before the second
        // write.
        eventually("n3 has the first write", || stale(&cluster, 3).contains("colour\tblue"));
        kv(&cluster, "put count 7");
        eventually("n3 has all writes", || stale(&cluster, 3).contains("count\t7"));
        (1..=3).for_each(|node| cluster.kill(node));
        fs::write(cluster.data(3).join("disagreement"), PANIC).unwrap();
        let advice = stops(&mut cluster, 3);
        if protocol == "multi" {
            assert!(saved(&advice).contains("colour\tblue"));
            continue;
        }
        assert!(advice.contains("remove the file `disagreement` from its copy"), "{advice}");
        copy(&cluster.data(3), "kept");
        fs::remove_file(cluster.data(3).join("disagreement")).unwrap();
        assert!(cluster.start(3));
        assert!(stale(&cluster, 3).contains("colour\tblue"));
    }
}

#[test]
fn a_node_of_a_single_decision_stays_down_too() {
    let mut cluster = Cluster::start_all();
    cluster.kill(3);
    fs::write(cluster.data(3).join("disagreement"), PANIC).unwrap();
    stops(&mut cluster, 3);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_supervisor_leaves_it_down_and_the_status_repeats_the_advice() {
    let mut local = Local::start();
    fs::write(local.directory().join("n3/disagreement"), PANIC).unwrap();
    local.signal("n3", "KILL");
    let event = local.until("n3 stays down", |_, event| event["event"] == "stays away");
    assert!(event["why"].as_str().unwrap().contains(ONLY_COPY), "{event}");
    let (code, status, _) = local.kv("status");
    assert!(code == 1 && status.contains(ONLY_COPY) && !status.contains("members replace"), "{status}");

    answered(paxos("members remove 3 --cluster").arg(local.directory()));
    let description = local.directory().join("cluster.toml");
    eventually("the removal is stored", || LocalCluster::open(&local.directory()).unwrap().removed().len() == 1);
    ends_with(paxos("node --id 3 --config").arg(description), 4, &[ONLY_COPY]);
    local.stop();
}

/// Starts a node that must fail with the advice, and returns its error.
fn stops(cluster: &mut Cluster, node: usize) -> String {
    cluster.spawn(node, |command| command);
    assert_eq!(cluster.node(node).exit_code(), Some(4));
    let log = cluster.log(node);
    let error = last_message(&log, |line| line.starts_with("error"));
    error.filter(|error| error.contains(ONLY_COPY)).unwrap_or_else(|| panic!("{log}"))
}

/// Runs the commands in `advice`, starts the cluster that they create, and returns its keys.
fn saved(advice: &str) -> String {
    let place = tempfile::tempdir().unwrap();
    for command in advice.split('`').filter_map(|text| text.strip_prefix("paxos ")) {
        succeeds(paxos(command).current_dir(&place));
    }
    let mut supervisor = paxos("cluster --cluster saved-n3 --stop-with-stdin");
    let _supervisor = Guard::spawn(supervisor.current_dir(&place).stdin(std::process::Stdio::piped()));
    answered(paxos("kv range --cluster saved-n3 --deadline 20s").current_dir(&place))
}

fn stale(cluster: &Cluster, node: usize) -> String {
    run(&mut paxos(&format!("kv range --stale --deadline 20s --to {}", cluster.addresses[node - 1]))).1
}

/// The highest term of the nodes, after a leader has answered.
fn term(cluster: &Cluster) -> u64 {
    kv(cluster, "get colour");
    let status: Value = serde_json::from_str(&run(&mut cluster.kv("status --json")).1).unwrap();
    let ballots = status["nodes"].as_array().unwrap().iter().filter_map(|node| node["ballot"].as_str());
    ballots.map(|ballot| ballot[1..].split('.').next().unwrap().parse().unwrap()).max().unwrap_or(0)
}

const PANIC: &str = "Agreement: s1 is Noop, but is now reported as Command";
const ONLY_COPY: &str = "may have the only copy of acknowledged writes";
