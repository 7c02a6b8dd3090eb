//! Tests of nodes that are started one by one: after they have lost their data (with and without --new-cluster), or
//! with host names. The tests of `paxos-node` cover the other ways in which data can be lost, come back, or be
//! exchanged.

use std::{fs, process::Command};

use crate::support::{Cluster, answered, eventually, founding, paxos, run};

/// Starts the first nodes of a new store, and writes a key.
fn found(cluster: &mut Cluster, nodes: usize) {
    for node in 1..=nodes {
        assert!(cluster.start_as(node, founding), "{}", cluster.log(node));
    }
    kv(cluster, "put colour blue");
}

/// Waits until each of the three nodes has been connected with both others.
fn have_met(cluster: &Cluster) {
    let known = |node| fs::read_to_string(cluster.data(node).join("known-nodes")).unwrap();
    eventually("all have met", || (1..=3).all(|node| known(node).lines().count() == 2 + 2));
}

fn kv(cluster: &Cluster, arguments: &str) -> String {
    answered(&mut cluster.kv(arguments)).trim_end().to_owned()
}

#[test]
fn peers_notice_a_lost_disk_also_with_new_cluster() {
    let mut cluster = Cluster::store("multi");
    found(&mut cluster, 3);
    have_met(&cluster);
    cluster.kill(3);
    fs::remove_dir_all(cluster.data(3)).unwrap();
    cluster.kill(2);
    // n2 is down. n1 and n3 are a majority, but n3 has lost its votes. So they must not choose a value before n2
    // answers.
    cluster.spawn(3, founding);
    eventually("n3 has lost its data", || cluster.log(3).contains("won't vote until all other nodes have replied"));
    let why = "n1 remembers it from an earlier run, so n3 has lost its data";
    assert!(cluster.log(3).contains(why), "{}", cluster.log(3));
    cluster.kill(3);
    assert!(cluster.start_as(3, founding), "{}", cluster.log(3)); // like a service that is restarted
    let to = cluster.addresses.join(",");
    let (code, _, stderr) = run(&mut paxos(&format!("kv put shape round --deadline 500ms --to {to}")));
    assert!([3, 4].contains(&code), "{stderr}");
    eventually("the status says what to do", || {
        let (_, stdout, _) = run(&mut paxos(&format!("kv status --to {to}")));
        stdout.contains("n3 has lost its data. It won't vote until all other nodes have replied. Start n2.")
    });
    cluster.spawn(2, founding);
    eventually("n3 votes again", || cluster.log(3).contains("it votes again"));
    assert_eq!(kv(&cluster, "get colour"), "blue");
}

/// The operator has forgotten --new-cluster at the first start. The nodes must not wait for each other permanently.
#[test]
fn a_new_cluster_can_start_again_with_the_forgotten_option() {
    let mut cluster = Cluster::store("multi");
    assert!((1..=3).all(|node| cluster.start(node)));
    have_met(&cluster);
    let to = cluster.addresses.join(",");
    eventually("the status says what to do", || {
        let (_, stdout, _) = run(&mut paxos(&format!("kv status --to {to}")));
        stdout.contains("n1, n2 and n3 have no data") && stdout.contains("start them with --new-cluster")
    });
    (1..=3).for_each(|node| cluster.kill(node));
    found(&mut cluster, 3);
    assert_eq!(kv(&cluster, "get colour"), "blue");
}

#[test]
fn a_node_that_has_lost_its_data_does_not_start_without_a_recovery_rule() {
    let mut cluster = Cluster::store("raft");
    found(&mut cluster, 3);
    have_met(&cluster);
    cluster.kill(3);
    let as_before: fn(Command) -> Command = |command| command;
    for (start, why) in [(founding as _, "it must stay down permanently"), (as_before, "n3 found no data in")] {
        fs::remove_dir_all(cluster.data(3)).unwrap();
        // The node must not start at the second attempt either, although the first one can have created a new log.
        for _ in 0..2 {
            cluster.spawn(3, start);
            assert_eq!(cluster.node(3).exit_code(), Some(4));
            assert!(cluster.log(3).contains(why), "{}", cluster.log(3));
        }
    }
    assert_eq!(kv(&cluster, "get colour"), "blue");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_new_node_that_is_stopped_while_it_starts_can_start_again() {
    let mut cluster = Cluster::store("raft");
    cluster.spawn(1, founding);
    eventually("it has begun", || cluster.data(1).join("lock").exists());
    cluster.node(1).signal("TERM");
    assert_eq!(cluster.node(1).exit_code(), Some(0), "{}", cluster.log(1));
    assert!(cluster.start(1), "{}", cluster.log(1));
}

#[test]
fn one_name_that_cannot_be_resolved_stops_neither_nodes_nor_clients() {
    let mut cluster = Cluster::store("multi");
    for address in &mut cluster.addresses[..2] {
        *address = address.replace("127.0.0.1", "localhost");
    }
    cluster.addresses[2] = "no..such..host:7003".into();
    found(&mut cluster, 2);
    assert_eq!(kv(&cluster, "get colour"), "blue");
}

#[test]
fn a_node_of_a_single_decision_ends_when_it_has_lost_its_data() {
    let mut cluster = Cluster::start_all();
    have_met(&cluster);
    cluster.kill(3);
    fs::remove_dir_all(cluster.data(3)).unwrap();
    cluster.start(3);
    assert_eq!(cluster.node(3).exit_code(), Some(4));
    let why = "so n3 has lost its data\nnote: the node must stay down permanently, because it could vote again";
    assert!(cluster.log(3).contains(why), "{}", cluster.log(3));
    cluster.kill(2);
    fs::remove_file(cluster.data(2).join("wal")).unwrap();
    cluster.start(2);
    assert_eq!(cluster.node(2).exit_code(), Some(4));
    assert!(cluster.log(2).contains("n2 has lost its log"), "{}", cluster.log(2));
}
