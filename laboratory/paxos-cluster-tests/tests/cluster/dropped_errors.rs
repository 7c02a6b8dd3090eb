//! Tests of errors at the start and the stop of a node that must reach the operator.

use std::fs;

use paxos_server::cluster::{Events, LocalCluster, Restarter, Supervisor};

use crate::{
    local::Local,
    support::{Cluster, eventually, founding, with},
};

#[test]
fn a_mark_that_cannot_be_read_still_forbids_the_start() {
    let mut cluster = Cluster::store("multi");
    assert!(cluster.start_as(1, founding));
    cluster.kill(1);
    let mark = cluster.data(1).join("second-cluster");
    fs::write(&mark, b"\xff").unwrap();
    assert!(!cluster.start(1) && cluster.log(1).contains("may have started a second cluster"), "{}", cluster.log(1));
    fs::remove_file(&mark).unwrap();
    fs::create_dir(&mark).unwrap();
    assert!(!cluster.start(1) && cluster.log(1).contains("prevents the node from starting"), "{}", cluster.log(1));
}

#[test]
fn a_node_that_its_peers_refuse_is_not_told_to_start_them() {
    let mut cluster = Cluster::store("multi");
    assert!(cluster.start_as(1, with("--new-cluster --name other")));
    assert!((2..=3).all(|node| cluster.start_as(node, founding)));
    let has_both = |line: &str| line.matches("is running but rejects this one").count() == 2;
    eventually("n1 names the cause", || cluster.log(1).lines().any(has_both));
    assert!(!cluster.log(1).lines().any(|line| has_both(line) && line.contains("Start the other nodes")));
}

#[test]
fn a_cluster_reports_a_node_that_fails_while_it_stops() {
    let local = Local::not_started();
    let protocol = paxos_server::Protocol::Multi;
    let cluster = LocalCluster::create(&local.directory(), protocol, protocol.quorums(), 1, None).unwrap();
    fs::write(local.directory().join("n1/wal"), "this is not the log of a node").unwrap();
    let mut supervisor = Supervisor::new(cluster, Events::new()).unwrap();
    supervisor.program = crate::PROGRAM.into();
    let stopped = Restarter::start(supervisor).unwrap().stop();
    assert!(stopped.killed.is_empty() && stopped.failed.values().any(|why| why.contains("wal")), "{stopped:?}");
}
