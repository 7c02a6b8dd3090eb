//! Tests that an unfinished creation or restore never costs data.

use std::{fs, process::Stdio};

use crate::{
    local::Local,
    support::{EXIT_FAILURE, Guard, assert_exit, paxos, succeeds, succeeds_with_retries},
};

const CREATING_MARKER: &str =
    "A cluster is being founded here. If it is not finished, `paxos cluster` removes it and begins anew.\n";
const RESTORING_MARKER: &str = "A backup is being restored here. If it is not finished, repeat `paxos restore`.\n";

/// Returns a stopped cluster that has acknowledged a write, with a backup in the file `saved`.
fn cluster_with_backup(protocol: &str) -> Local {
    let mut cluster = Local::start_with(&format!("--protocol {protocol}"));
    cluster.kv_succeeds("put key precious");
    succeeds_with_retries(paxos("backup saved --cluster cluster --deadline 20s").current_dir(cluster.path()));
    cluster.stop();
    cluster
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_cluster_marked_as_unfinished_is_replaced_only_if_it_has_never_run() {
    for protocol in ["multi", "raft"] {
        let mut cluster = cluster_with_backup(protocol);
        let path = cluster.path().to_owned();

        fs::rename(path.join("cluster/cluster.toml"), path.join("moved")).unwrap();
        for (marker, command) in [(RESTORING_MARKER, "restore saved"), (CREATING_MARKER, "cluster")] {
            fs::write(path.join("cluster/unfinished"), marker).unwrap();
            let mut command = paxos(&format!("{command} --cluster cluster"));
            assert_exit(command.current_dir(&path), EXIT_FAILURE, &["may hold acknowledged writes"]);
        }

        fs::rename(path.join("moved"), path.join("cluster/cluster.toml")).unwrap();
        cluster.restart();
        assert_eq!(cluster.kv_succeeds("get key"), "precious");

        // This restore is interrupted just before its last step.
        let mut restore = paxos(&format!("restore saved --cluster second --protocol {protocol}"));
        succeeds(restore.current_dir(&path));
        fs::remove_file(path.join("second/cluster.toml")).unwrap();
        fs::write(path.join("second/unfinished"), RESTORING_MARKER).unwrap();
        succeeds(&mut restore);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_node_does_not_start_on_an_interrupted_restore() {
    let cluster = cluster_with_backup("multi");
    let options = "--data new --id 1 --peers 1=127.0.0.1:0 --name second";
    let staging = cluster.path().join("new/unfinished-restore");
    fs::create_dir_all(&staging).unwrap();

    for command in ["node", "node --new-cluster", "node --join"] {
        let mut node = paxos(&format!("{command} {options} --stop-with-stdin"));
        assert_exit(node.current_dir(cluster.path()), EXIT_FAILURE, &["run the restore again"]);
    }
    succeeds(paxos(&format!("restore saved {options}")).current_dir(cluster.path()));

    // Once the log is in place, a leftover staging directory is harmless.
    fs::create_dir(&staging).unwrap();
    let mut node = paxos(&format!("node {options} --stop-with-stdin"));
    let node = Guard::spawn(node.current_dir(cluster.path()).stdin(Stdio::piped()));
    while !node.line().expect("the node starts").contains("ready") {}
    assert!(!staging.exists());
}
