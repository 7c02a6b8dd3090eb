//! Tests of `paxos backup` and `paxos restore`. Most of the checks are in the transcripts that `run_transcript` runs
//! (see `transcript.rs`). The `paxos-server` tests cover running a restored cluster.

use std::fs;

use crate::{
    diagnostics::assert_reports,
    local::Local,
    support::{EXIT_FAILURE, assert_exit, paxos, succeeds_with_retries},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals and a shell")]
fn backups_and_restores_keep_no_deleted_values() {
    for protocol in ["multi", "raft"] {
        let mut cluster = Local::start_with(&format!("--protocol {protocol}"));
        for write in
            ["put password deleted-secret", "delete password", "put token old-secret", "put token current-value"]
        {
            cluster.kv_succeeds(write);
        }
        cluster.wait_for_convergence();
        cluster.run_transcript("deleted_values", &[]);

        // The directory of a stopped node does contain the values.
        cluster.stop();
        succeeds_with_retries(paxos("backup stopped --data cluster/n1").current_dir(cluster.path()));
        let contents = |file| String::from_utf8_lossy(&fs::read(cluster.path().join(file)).unwrap()).into_owned();
        assert!(contents("cluster/n1/wal").contains("secret"));
        assert!(contents("stopped").contains("current-value") && !contents("stopped").contains("secret"));
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals and a shell")]
fn backups_are_taken_checked_and_restored() {
    let mut cluster = Local::start_with("--protocol raft");
    cluster.kv_succeeds("put colour blue");
    cluster.wait_for_convergence();

    cluster.stop_node("n3");
    cluster.run_transcript("backups", &[]);
    cluster.run_transcript("backup_pipes", &[]);

    cluster.stop_node("n2");
    let mut backup_without_quorum = paxos("backup none --cluster cluster --deadline 300ms");
    assert_exit(backup_without_quorum.current_dir(cluster.path()), EXIT_FAILURE, &["needs a leader with a quorum"]);
    assert_reports(&mut backup_without_quorum, EXIT_FAILURE, &["`--node 1`"], &[]);
}
