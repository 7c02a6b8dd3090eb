//! Tests of nodes that are started with an old copy of their data.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};

use crate::{
    local::Local,
    support::{Cluster, Guard, answered, eventually, founding, last_message, paxos},
};

#[test]
fn an_old_copy_stops_and_does_not_start_again() {
    for (protocol, advice) in [
        ("multi", "away and start the node without --new-cluster"),
        ("raft", "`paxos members replace 3 "),
        ("basic", "must stay down permanently"),
        ("fast", "must stay down permanently"),
        ("cas", "must stay down permanently"),
        ("epaxos", "must stay down permanently"),
    ] {
        let mut cluster = founded(protocol);
        cluster.kill(3);
        let old = copy(&cluster.data(3), "old");
        cluster.kill(2); // so the next write needs n3
        assert!(cluster.start(3));
        kv(&cluster, "put colour red");
        cluster.kill(3);
        let last = copy(&cluster.data(3), "last");
        restore(&old, &cluster.data(3));
        stops(&mut cluster, 3, &["n1 knows that n3 has stored", advice]);
        eventually("n1 reports it too", || cluster.log(1).contains("has an old copy of its data"));
        cluster.kill(1);
        stops(&mut cluster, 3, &["the file `old-copy`", advice]);
        restore(&last, &cluster.data(3));
        assert!(cluster.start(2) && cluster.start(3));
        assert_eq!(kv(&cluster, "get colour"), "red", "{protocol}");
    }
}

/// With Egalitarian Paxos, n1 would use the number of the missing command again, for the client that waits.
#[test]
fn copies_that_are_one_write_apart_lose_no_later_write() {
    for protocol in ["multi", "raft", "basic", "fast", "cas", "epaxos"] {
        let mut cluster = founded(protocol);
        cluster.kill(1);
        let old = copy(&cluster.data(1), "old");
        assert!(cluster.start(1));
        // Without a leader, the client stays at the node that it asks first.
        let to = if ["multi", "raft"].contains(&protocol) { &cluster.addresses[..] } else { &cluster.addresses[..1] };
        answered(&mut paxos(&format!("kv put colour red --deadline 20s --to {}", to.join(","))));
        (1..=3).for_each(|node| cluster.kill(node));
        restore(&old, &cluster.data(1));
        assert!(cluster.start(1));
        let mut put = paxos(&format!("kv put colour green --deadline 2s --to {}", cluster.addresses.join(",")));
        let mut client = Guard::spawn(put.stderr(Stdio::null()));
        assert!(cluster.start(2) && cluster.start(3));
        if client.exit_code() != Some(0) {
            kv(&cluster, "put colour green");
        }
        assert_eq!(kv(&cluster, "get colour"), "green", "{protocol}");
        if protocol == "epaxos" {
            assert_eq!(cluster.node(1).exit_code(), Some(4));
            assert!(cluster.log(1).contains("its command number"), "{}", cluster.log(1));
        }
    }
}

#[test]
fn copies_of_all_stopped_nodes_can_be_restored() {
    for protocol in ["multi", "raft", "basic", "fast", "cas", "epaxos"] {
        let mut cluster = founded(protocol);
        (1..=3).for_each(|node| cluster.kill(node));
        let copies = [1, 2, 3].map(|node| (node, copy(&cluster.data(node), "old")));
        assert!((1..=3).all(|node| cluster.start(node)));
        kv(&cluster, "put colour red");
        (1..=3).for_each(|node| cluster.kill(node));
        copies.iter().for_each(|(node, copy)| restore(copy, &cluster.data(*node)));
        assert!((1..=3).all(|node| cluster.start(node)));
        assert_eq!(kv(&cluster, "get colour"), "blue", "{protocol}");
        for (node, peer) in [(1, 2), (1, 3), (2, 3)] {
            let connected = format!("a peer has connected node=n{node} from=n{peer}");
            eventually(&connected, || cluster.log(node).contains(&connected));
        }
        assert!((1..=3).all(|node| cluster.node(node).is_running()), "{protocol}");
    }
}

#[test]
fn a_node_of_a_single_decision_stops_too() {
    let mut cluster = Cluster::start_all();
    eventually("n3 has met n1", || cluster.log(3).contains("a peer has connected node=n3 from=n1"));
    cluster.kill(2);
    cluster.kill(3);
    let old = copy(&cluster.data(3), "old");
    assert!(cluster.start(3));
    cluster.propose(1, "blue");
    cluster.kill(3);
    restore(&old, &cluster.data(3));
    stops(&mut cluster, 3, &["its vote in ballot", "must stay down permanently"]);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_supervisor_leaves_it_down_and_it_recovers_with_an_empty_directory() {
    let mut local = Local::start();
    local.ok("put colour blue");
    local.stop();
    let data = local.directory().join("n3");
    let old = copy(&data, "old");
    local.start_again();
    local.stop_node("n2"); // so the next write needs n3
    local.ok("put colour red");
    // The running node keeps its open files. The supervisor starts the next one with the copy.
    restore(&old, &data);
    local.signal("n3", "KILL");
    let event = local.until("n3 stays down", |_, event| event["event"] == "stays away");
    assert!(event["why"].as_str().unwrap().contains("n3 has an old copy of its data"), "{event}");
    assert!(local.kv("status").1.contains("n3 has an old copy of its data"));
    local.stop();
    fs::remove_dir_all(&data).unwrap();
    local.start_again();
    eventually("n3 has recovered", || {
        fs::read_to_string(local.directory().join("n3.log")).is_ok_and(|log| log.contains("it votes again"))
    });
    assert_eq!(local.ok("get colour"), "red");
    local.stop();
}

/// A new store with one key, whose nodes all know each other.
pub(crate) fn founded(protocol: &'static str) -> Cluster {
    let mut cluster = Cluster::store(protocol);
    assert!((1..=3).all(|node| cluster.start_as(node, founding)));
    let known = |node| fs::read_to_string(cluster.data(node).join("known-nodes")).unwrap();
    eventually("all have met", || (1..=3).all(|node| known(node).lines().count() == 2 + 2));
    kv(&cluster, "put colour blue");
    cluster
}

pub(crate) fn kv(cluster: &Cluster, arguments: &str) -> String {
    answered(&mut cluster.kv(arguments)).trim_end().to_owned()
}

/// Starts a node that must fail because of its old copy, with these words.
fn stops(cluster: &mut Cluster, node: usize, words: &[&str]) {
    cluster.spawn(node, |command| command);
    eventually(&format!("the old copy stops with {:?}", cluster.protocol), || !cluster.node(node).is_running());
    assert_eq!(cluster.node(node).exit_code(), Some(4));
    let log = cluster.log(node);
    let last = last_message(&log, |_| true).unwrap();
    assert!(last.contains("has an old copy of its data") && words.iter().all(|words| last.contains(words)), "{log}");
}

pub(crate) fn copy(data: &Path, name: &str) -> PathBuf {
    let copy = data.with_extension(name);
    fs::create_dir(&copy).unwrap();
    restore(data, &copy);
    copy
}

/// Replaces all files of `data`.
pub(crate) fn restore(copy: &Path, data: &Path) {
    fs::remove_dir_all(data).unwrap();
    fs::create_dir(data).unwrap();
    for file in fs::read_dir(copy).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), data.join(file.file_name())).unwrap();
    }
}
