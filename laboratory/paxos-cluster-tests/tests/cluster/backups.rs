//! Tests of `paxos backup` and `paxos restore`. Running a restored cluster is covered by the `paxos-server` tests.

use crate::{
    diagnostics::assert_reports,
    local::Local,
    support::{ends_with, paxos},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals and a shell")]
fn backups_are_taken_checked_and_restored() {
    let mut cluster = Local::start_with("--protocol raft");
    cluster.ok("put colour blue");
    cluster.wait_for_convergence();

    cluster.stop_node("n3");
    cluster.follow("backups", &[]);
    cluster.follow("backup_pipes", &[]);

    cluster.stop_node("n2");
    let mut backup_without_quorum = paxos("backup none --cluster cluster --deadline 300ms");
    ends_with(backup_without_quorum.current_dir(cluster.path()), 4, &["needs a leader with a quorum"]);
    assert_reports(&mut backup_without_quorum, 4, &["`--node 1`"], &[]);
}
