//! Tests of `paxos backup` and `paxos restore`. Most of the checks are in the transcripts that `run_transcript` runs
//! (see `transcript.rs`). The `paxos-server` tests cover running a restored cluster.

use crate::{
    diagnostics::assert_reports,
    local::Local,
    support::{EXIT_FAILURE, assert_exit, paxos},
};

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
