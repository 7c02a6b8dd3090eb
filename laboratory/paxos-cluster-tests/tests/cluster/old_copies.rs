//! Tests of nodes that are started with an old copy of their data directory, and have therefore forgotten some of their
//! votes.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};

use crate::{
    local::Local,
    support::{Cluster, EXIT_FAILURE, Guard, eventually, last_message, new_cluster_flag, paxos, succeeds_with_retries},
};

#[test]
fn a_node_with_an_old_copy_stops_and_stays_down() {
    for (protocol, advice) in [
        ("multi", "away and start the node without --new-cluster"),
        ("raft", "`paxos members replace 3 "),
        ("basic", "must stay down permanently"),
        ("fast", "must stay down permanently"),
        ("cas", "must stay down permanently"),
        ("epaxos", "must stay down permanently"),
    ] {
        let mut cluster = start_store(protocol);
        cluster.kill(3);
        let old_copy = copy_data(&cluster.data_dir(3), "old");

        cluster.kill(2); // the next write now needs n3's vote
        assert!(cluster.start(3));
        kv_ok(&cluster, "put colour red");
        cluster.kill(3);
        let latest_copy = copy_data(&cluster.data_dir(3), "last");

        restore_data(&old_copy, &cluster.data_dir(3));
        assert_old_copy_is_rejected(&mut cluster, 3, &["n1 knows that n3 has stored", advice]);
        eventually("n1 reports it too", || cluster.log(1).contains("has an old copy of its data"));

        // The node has left a marker file, so it stays down even when no peer is running.
        cluster.kill(1);
        assert_old_copy_is_rejected(&mut cluster, 3, &["the file `old-copy`", advice]);

        restore_data(&latest_copy, &cluster.data_dir(3));
        assert!(cluster.start(2) && cluster.start(3));
        assert_eq!(kv_ok(&cluster, "get colour"), "red", "{protocol}");
    }
}

/// The copy is missing n1's latest command. With EPaxos, n1 would reuse that command's number for the next write, so it
/// must exit instead.
#[test]
fn restoring_a_copy_that_is_one_write_behind_loses_no_later_write() {
    for protocol in ["multi", "raft", "basic", "fast", "cas", "epaxos"] {
        let mut cluster = start_store(protocol);
        cluster.kill(1);
        let old_copy = copy_data(&cluster.data_dir(1), "old");
        assert!(cluster.start(1));

        // With a leaderless protocol, the client stays with the first node that it contacts.
        let targets =
            if ["multi", "raft"].contains(&protocol) { &cluster.addresses[..] } else { &cluster.addresses[..1] };
        succeeds_with_retries(&mut paxos(&format!("kv put colour red --deadline 20s --to {}", targets.join(","))));

        for node in 1..=3 {
            cluster.kill(node);
        }
        restore_data(&old_copy, &cluster.data_dir(1));
        assert!(cluster.start(1));

        // This client is already waiting at n1 when n1's peers start.
        let mut put = paxos(&format!("kv put colour green --deadline 2s --to {}", cluster.addresses.join(",")));
        let mut client = Guard::spawn(put.stderr(Stdio::null()));
        assert!(cluster.start(2) && cluster.start(3));
        if client.exit_code() != Some(0) {
            kv_ok(&cluster, "put colour green");
        }

        assert_eq!(kv_ok(&cluster, "get colour"), "green", "{protocol}");
        if protocol == "epaxos" {
            assert_eq!(cluster.process(1).exit_code(), Some(EXIT_FAILURE));
            assert!(cluster.log(1).contains("its command number"), "{}", cluster.log(1));
        }
    }
}

#[test]
fn copies_of_all_nodes_can_be_restored_together() {
    for protocol in ["multi", "raft", "basic", "fast", "cas", "epaxos"] {
        let mut cluster = start_store(protocol);
        for node in 1..=3 {
            cluster.kill(node);
        }
        let copies = [1, 2, 3].map(|node| (node, copy_data(&cluster.data_dir(node), "old")));

        assert!((1..=3).all(|node| cluster.start(node)));
        kv_ok(&cluster, "put colour red");

        for node in 1..=3 {
            cluster.kill(node);
        }
        for (node, old_copy) in &copies {
            restore_data(old_copy, &cluster.data_dir(*node));
        }
        assert!((1..=3).all(|node| cluster.start(node)));
        assert_eq!(kv_ok(&cluster, "get colour"), "blue", "{protocol}");

        // No node stops, even after it has been in contact with the others.
        for (node, peer) in [(1, 2), (1, 3), (2, 3)] {
            let connected_message = format!("a peer has connected node=n{node} from=n{peer}");
            eventually(&connected_message, || cluster.log(node).contains(&connected_message));
        }
        assert!((1..=3).all(|node| cluster.process(node).is_running()), "{protocol}");
    }
}

#[test]
fn a_single_decree_node_with_an_old_copy_stops_too() {
    let mut cluster = Cluster::start_single_decree();
    eventually("n3 has met n1", || cluster.log(3).contains("a peer has connected node=n3 from=n1"));
    cluster.kill(2);
    cluster.kill(3);
    let old_copy = copy_data(&cluster.data_dir(3), "old");

    assert!(cluster.start(3));
    cluster.propose(1, "blue");

    cluster.kill(3);
    restore_data(&old_copy, &cluster.data_dir(3));
    assert_old_copy_is_rejected(&mut cluster, 3, &["its vote in ballot", "must stay down permanently"]);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_supervisor_leaves_the_node_down_until_its_old_copy_is_deleted() {
    let mut cluster = Local::start();
    cluster.kv_succeeds("put colour blue");
    cluster.stop();
    let data_dir = cluster.directory().join("n3");
    let old_copy = copy_data(&data_dir, "old");

    cluster.restart();
    cluster.stop_node("n2"); // the next write now needs n3's vote
    cluster.kv_succeeds("put colour red");

    // The running node keeps using the files that it has open. It only sees the copy once the supervisor restarts it.
    restore_data(&old_copy, &data_dir);
    cluster.signal_node("n3", "KILL");
    let event = cluster.wait_for_event("n3 stays down", |_, event| event["event"] == "stays away");
    assert!(event["why"].as_str().unwrap().contains("n3 has an old copy of its data"), "{event}");
    let (_, status, _) = cluster.run_kv("status");
    assert!(status.contains("n3 has an old copy of its data"));

    cluster.stop();
    fs::remove_dir_all(&data_dir).unwrap();
    cluster.restart();
    eventually("n3 has recovered", || {
        fs::read_to_string(cluster.directory().join("n3.log")).is_ok_and(|log| log.contains("it votes again"))
    });
    assert_eq!(cluster.kv_succeeds("get colour"), "red");
    cluster.stop();
}

/// Starts a new store, waits until all its nodes know each other, and writes one key.
pub(crate) fn start_store(protocol: &'static str) -> Cluster {
    let mut cluster = Cluster::with_protocol(protocol);
    assert!((1..=3).all(|node| cluster.start_with(node, new_cluster_flag)));

    // The file has a header line, a line for the node itself, and a line for each of its two peers.
    let known_nodes = |node| fs::read_to_string(cluster.data_dir(node).join("known-nodes")).unwrap();
    eventually("all have met", || (1..=3).all(|node| known_nodes(node).lines().count() == 4));

    kv_ok(&cluster, "put colour blue");
    cluster
}

/// Runs a `paxos kv` command that must succeed, and returns its trimmed stdout.
pub(crate) fn kv_ok(cluster: &Cluster, arguments: &str) -> String {
    succeeds_with_retries(&mut cluster.kv_command(arguments)).trim_end().to_owned()
}

/// Starts a node, and asserts that it exits because of its old copy with an error that contains all of
/// `expected_texts`.
fn assert_old_copy_is_rejected(cluster: &mut Cluster, node: usize, expected_texts: &[&str]) {
    cluster.spawn(node, |command| command);
    eventually(&format!("the old copy stops with {:?}", cluster.protocol), || !cluster.process(node).is_running());
    assert_eq!(cluster.process(node).exit_code(), Some(EXIT_FAILURE));

    let log = cluster.log(node);
    let error = last_message(&log, |_| true).unwrap();
    let has_expected_texts = expected_texts.iter().all(|text| error.contains(text));
    assert!(error.contains("has an old copy of its data") && has_expected_texts, "{log}");
}

/// Copies `data_dir` to a sibling directory with the given `extension`, and returns the path of the copy.
pub(crate) fn copy_data(data_dir: &Path, extension: &str) -> PathBuf {
    let copy_dir = data_dir.with_extension(extension);
    fs::create_dir(&copy_dir).unwrap();
    restore_data(data_dir, &copy_dir);
    copy_dir
}

/// Replaces the contents of `data_dir` with those of `source_dir`.
pub(crate) fn restore_data(source_dir: &Path, data_dir: &Path) {
    fs::remove_dir_all(data_dir).unwrap();
    fs::create_dir(data_dir).unwrap();
    for file in fs::read_dir(source_dir).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), data_dir.join(file.file_name())).unwrap();
    }
}
