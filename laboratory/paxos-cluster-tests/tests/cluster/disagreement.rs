//! Tests of a node that stops because its peers contradict a value that it knows to be chosen. The node records this in
//! a `disagreement` file and prints advice on saving its data, which the tests follow.

use std::fs;

use paxos_server::cluster::LocalCluster;
use serde_json::Value;

use crate::{
    local::Local,
    old_copies::{copy_data, kv_ok, restore_data, start_store},
    support::{
        Cluster, EXIT_FAILURE, EXIT_NEGATIVE, Guard, assert_exit, eventually, last_message, paxos, run, succeeds,
        succeeds_with_retries,
    },
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_only_node_with_the_correct_log_keeps_it_and_explains_how_to_save_it() {
    let mut cluster = start_store("raft");
    for node in 1..=3 {
        cluster.kill(node);
    }
    let copies = [1, 2].map(|node| (node, copy_data(&cluster.data_dir(node), "old")));

    assert!((1..=3).all(|node| cluster.start(node)));
    for number in 0..8 {
        kv_ok(&cluster, &format!("put count {number}"));
    }
    eventually("n3 has all writes", || stale_range(&cluster, 3).contains("count\t7"));

    let last_good_term = highest_term(&cluster);
    cluster.process(3).signal("TERM");
    assert_eq!(cluster.process(3).exit_code(), Some(0));
    for node in 1..=3 {
        cluster.kill(node);
    }

    // Roll n1 and n2 back, and restart them until their term is higher than n3's. While stopping, n3 may have started
    // one more term by transferring leadership.
    for (node, old_copy) in &copies {
        restore_data(old_copy, &cluster.data_dir(*node));
    }
    eventually("the old copies have a later term", || {
        for node in 1..=2 {
            cluster.kill(node);
        }
        (1..=2).all(|node| cluster.start(node)) && highest_term(&cluster) > last_good_term + 1
    });

    let advice = start_and_expect_advice(&mut cluster, 3);
    assert!(advice.contains("Agreement: "), "{advice}");

    // The `chosen` file is never synced, so it can be lost. n3 must still stay down, because without the file it would
    // let the leader overwrite its entries.
    fs::remove_file(cluster.data_dir(3).join("chosen")).unwrap();
    let wal_before = fs::read(cluster.data_dir(3).join("wal")).unwrap();
    assert_eq!(start_and_expect_advice(&mut cluster, 3), advice);
    assert_eq!(save_as_advised(&advice), "colour\tblue\ncount\t7\n");
    assert!(wal_before == fs::read(cluster.data_dir(3).join("wal")).unwrap());
}

#[test]
fn the_advice_also_works_for_multi_paxos_and_basic_paxos() {
    for protocol in ["multi", "basic"] {
        let mut cluster = start_store(protocol);
        // n3 only records that the first write is chosen along with its next vote, so it has to learn that write before
        // the second one is made.
        eventually("n3 has the first write", || stale_range(&cluster, 3).contains("colour\tblue"));
        kv_ok(&cluster, "put count 7");
        eventually("n3 has all writes", || stale_range(&cluster, 3).contains("count\t7"));

        for node in 1..=3 {
            cluster.kill(node);
        }
        fs::write(cluster.data_dir(3).join("disagreement"), DISAGREEMENT_MESSAGE).unwrap();
        let advice = start_and_expect_advice(&mut cluster, 3);

        if protocol == "multi" {
            assert!(save_as_advised(&advice).contains("colour\tblue"));
            continue;
        }

        assert!(advice.contains("remove the file `disagreement` from its copy"), "{advice}");
        copy_data(&cluster.data_dir(3), "kept");
        fs::remove_file(cluster.data_dir(3).join("disagreement")).unwrap();
        assert!(cluster.start(3));
        assert!(stale_range(&cluster, 3).contains("colour\tblue"));
    }
}

#[test]
fn a_single_decree_node_stays_down_too() {
    let mut cluster = Cluster::start_single_decree();
    cluster.kill(3);
    fs::write(cluster.data_dir(3).join("disagreement"), DISAGREEMENT_MESSAGE).unwrap();
    start_and_expect_advice(&mut cluster, 3);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_supervisor_leaves_the_node_down_and_the_status_repeats_the_advice() {
    let mut cluster = Local::start();
    fs::write(cluster.directory().join("n3/disagreement"), DISAGREEMENT_MESSAGE).unwrap();
    cluster.signal_node("n3", "KILL");

    let event = cluster.wait_for_event("n3 stays down", |_, event| event["event"] == "stays away");
    assert!(event["why"].as_str().unwrap().contains(ONLY_COPY_WARNING), "{event}");
    let (code, status, _) = cluster.run_kv("status");
    assert!(
        code == EXIT_NEGATIVE && status.contains(ONLY_COPY_WARNING) && !status.contains("members replace"),
        "{status}"
    );

    // The node still prints its advice after it has been removed from the cluster.
    succeeds_with_retries(paxos("members remove 3 --cluster").arg(cluster.directory()));
    let config_path = cluster.directory().join("cluster.toml");
    eventually("the removal is stored", || LocalCluster::open(&cluster.directory()).unwrap().removed().len() == 1);
    assert_exit(paxos("node --id 3 --config").arg(config_path), EXIT_FAILURE, &[ONLY_COPY_WARNING]);
    cluster.stop();
}

/// Starts a node, asserts that it exits with the advice to save its data, and returns its error message.
fn start_and_expect_advice(cluster: &mut Cluster, node: usize) -> String {
    cluster.spawn(node, |command| command);
    assert_eq!(cluster.process(node).exit_code(), Some(EXIT_FAILURE));

    let log = cluster.log(node);
    let error = last_message(&log, |line| line.starts_with("error"));
    error.filter(|error| error.contains(ONLY_COPY_WARNING)).unwrap_or_else(|| panic!("{log}"))
}

/// Runs the commands in `advice`, starts the cluster that they create, and returns its keys and values.
fn save_as_advised(advice: &str) -> String {
    let temp_dir = tempfile::tempdir().unwrap();
    for command in advice.split('`').filter_map(|text| text.strip_prefix("paxos ")) {
        succeeds(paxos(command).current_dir(&temp_dir));
    }

    let mut supervisor = paxos("cluster --cluster saved-n3 --stop-with-stdin");
    let _supervisor = Guard::spawn(supervisor.current_dir(&temp_dir).stdin(std::process::Stdio::piped()));
    succeeds_with_retries(paxos("kv range --cluster saved-n3 --deadline 20s").current_dir(&temp_dir))
}

/// Returns the keys and values that `node` has applied, using a stale read.
fn stale_range(cluster: &Cluster, node: usize) -> String {
    let mut range = paxos(&format!("kv range --stale --deadline 20s --to {}", cluster.addresses[node - 1]));
    let (_, stdout, _) = run(&mut range);
    stdout
}

/// Waits until a leader responds, and then returns the highest term of any node.
fn highest_term(cluster: &Cluster) -> u64 {
    kv_ok(cluster, "get colour");
    let (_, stdout, _) = run(&mut cluster.kv_command("status --json"));
    let status: Value = serde_json::from_str(&stdout).unwrap();

    // A ballot such as `b7.2` stands for term 7.
    let parse_term = |ballot: &str| ballot[1..].split('.').next().unwrap().parse().unwrap();
    let ballots = status["nodes"].as_array().unwrap().iter().filter_map(|node| node["ballot"].as_str());
    ballots.map(parse_term).max().unwrap_or(0)
}

/// The contents of the `disagreement` files that the tests create.
const DISAGREEMENT_MESSAGE: &str = "Agreement: s1 is Noop, but is now reported as Command";
const ONLY_COPY_WARNING: &str = "may have the only copy of acknowledged writes";
