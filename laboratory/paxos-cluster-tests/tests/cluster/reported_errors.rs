//! Tests that errors during a node's startup, operation and shutdown are reported to the operator.

use std::fs;

use paxos_server::cluster::{Events, LocalCluster, Restarter, Supervisor};

use crate::{
    addresses::Machines,
    local::Local,
    support::{Cluster, EXIT_UNKNOWN, eventually, extra_options, new_cluster_flag, paxos, run},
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
    let cluster = LocalCluster::create(None, &fixture.directory(), protocol, protocol.quorums(), 1, None).unwrap();
    fs::write(fixture.directory().join("n1/wal"), "this is not the log of a node").unwrap();

    let mut supervisor = Supervisor::new(cluster, Events::new()).unwrap();
    supervisor.program = crate::PROGRAM.into();
    let outcome = Restarter::start(supervisor).unwrap().stop();

    assert!(outcome.killed.is_empty() && outcome.failed.values().any(|reason| reason.contains("wal")), "{outcome:?}");
}

/// With this delay between the nodes, an election takes longer than the command's deadline.
#[test]
fn a_transfer_that_outlasts_its_deadline_has_an_unknown_outcome() {
    let mut machines = Machines::without_nodes("multi");
    machines.start("1 2", "1 2", "--new-cluster --delay 400ms --election 3s..5s");
    machines.run_ok("kv put key value", 1);
    let addresses = format!("{},{}", machines.address(1), machines.address(2));

    let mut targets = [1, 2].into_iter().cycle();
    eventually("a transfer is requested", || {
        let target = targets.next().unwrap();
        let (code, stdout, stderr) =
            run(&mut paxos(&format!("kv transfer {target} --json --deadline 1s --to {addresses}")));

        let was_requested = stderr.contains("was asked to transfer");
        assert!(!was_requested || (code == EXIT_UNKNOWN && stdout.contains("unknown")), "{code}: {stdout}");
        was_requested
    });
}

#[test]
#[cfg(unix)]
fn a_node_that_must_stay_down_is_not_restarted_even_if_its_log_is_lost() {
    let fixture = Local::not_started();
    let protocol = paxos_server::Protocol::Multi;
    let cluster = LocalCluster::create(None, &fixture.directory(), protocol, protocol.quorums(), 1, None).unwrap();
    fs::write(fixture.directory().join("n1/second-cluster"), "a peer remembers other data").unwrap();
    std::os::unix::fs::symlink("/dev/null", fixture.directory().join("n1.log")).unwrap();

    let mut supervisor = Supervisor::new(cluster, Events::new()).unwrap();
    supervisor.program = crate::PROGRAM.into();
    let event = Restarter::start(supervisor).unwrap().next_event().unwrap();

    assert!(
        matches!(event, paxos_server::cluster::NodeEvent::MustStayDown { why, .. } if why.contains("second cluster"))
    );
}

#[test]
#[cfg(target_os = "linux")]
fn a_cluster_warns_when_a_recording_is_cut_off() {
    let directory = tempfile::tempdir().unwrap();
    let stderr_path = directory.path().join("stderr");
    fs::create_dir(directory.path().join("runs")).unwrap();
    std::os::unix::fs::symlink("/dev/full", directory.path().join("runs/n1.run")).unwrap();

    let mut command = paxos("cluster --nodes 1 --record runs");
    command.current_dir(&directory).stderr(fs::File::create(&stderr_path).unwrap());
    let _cluster = crate::support::Guard::spawn(&mut command);

    let warning = "warning: cannot write the recording of n1: No space left";
    eventually("the warning", || fs::read_to_string(&stderr_path).unwrap().contains(warning));
}
