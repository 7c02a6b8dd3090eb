//! Tests that errors during a node's startup and shutdown are reported to the operator.

use std::fs;

use paxos_server::cluster::{Events, LocalCluster, Restarter, Supervisor};

use crate::{
    local::Local,
    support::{Cluster, eventually, extra_options, new_cluster_flag},
};

/// A node doesn't start while its data directory contains a `second-cluster` marker file.
#[test]
fn an_unreadable_marker_file_still_prevents_startup() {
    let mut cluster = Cluster::with_protocol("multi");
    assert!(cluster.start_with(1, new_cluster_flag));
    cluster.kill(1);

    let marker_path = cluster.data_dir(1).join("second-cluster");
    // The marker isn't valid UTF-8.
    fs::write(&marker_path, b"\xff").unwrap();
    assert!(!cluster.start(1) && cluster.log(1).contains("may have started a second cluster"), "{}", cluster.log(1));

    // The marker is a directory.
    fs::remove_file(&marker_path).unwrap();
    fs::create_dir(&marker_path).unwrap();
    assert!(!cluster.start(1) && cluster.log(1).contains("prevents the node from starting"), "{}", cluster.log(1));
}

#[test]
fn a_node_rejected_by_its_peers_does_not_advise_starting_them() {
    let mut cluster = Cluster::with_protocol("multi");
    assert!(cluster.start_with(1, extra_options("--new-cluster --name other")));
    assert!((2..=3).all(|node| cluster.start_with(node, new_cluster_flag)));

    let reports_both_rejections = |line: &str| line.matches("is running but rejects this one").count() == 2;
    eventually("n1 names the cause", || cluster.log(1).lines().any(reports_both_rejections));

    let advises_starting_peers = |line: &str| reports_both_rejections(line) && line.contains("Start the other nodes");
    assert!(!cluster.log(1).lines().any(advises_starting_peers));
}

#[test]
fn stopping_a_cluster_reports_the_nodes_that_failed() {
    let fixture = Local::not_started();
    let protocol = paxos_server::Protocol::Multi;
    let cluster = LocalCluster::create(&fixture.directory(), protocol, protocol.quorums(), 1, None).unwrap();
    fs::write(fixture.directory().join("n1/wal"), "this is not the log of a node").unwrap();

    let mut supervisor = Supervisor::new(cluster, Events::new()).unwrap();
    supervisor.program = crate::PROGRAM.into();
    let outcome = Restarter::start(supervisor).unwrap().stop();

    assert!(outcome.killed.is_empty() && outcome.failed.values().any(|reason| reason.contains("wal")), "{outcome:?}");
}
