//! Tests that a store keeps its data when all its nodes are killed, and when it is stopped and restarted. They cover
//! each protocol that has a log. With `basic` and `fast`, each log slot is a separate consensus instance, and there is
//! no leader.

use std::fs;

use crate::{
    local::Local,
    support::{EXIT_FAILURE, EXIT_USAGE, assert_exit, eventually, paxos, processes_mentioning},
};

fn assert_survives_kill_and_restart(protocol: &str) {
    let mut cluster = Local::start_with(&format!("--protocol {protocol}"));
    assert_eq!(cluster.kv_succeeds("put colour blue"), "done");

    let config_path = cluster.directory().join("cluster.toml");
    let original_config = fs::read_to_string(&config_path).unwrap();
    assert_exit(
        paxos("cluster --cluster").arg(cluster.directory()),
        EXIT_FAILURE,
        &["another program is already running the cluster"],
    );

    let has_leader = ["multi", "raft"].contains(&protocol);
    if has_leader {
        assert_eq!(cluster.kv_succeeds("transfer 2 --deadline 20s"), "n2 leads");
    } else {
        cluster.wait_for_status(0, "This store has no leader: every node serves clients.");
        eventually("n1 reports that it does not lead", || {
            let status = cluster.status();
            status["leader"].is_null() && status["nodes"][0]["leads"] == false
        });
        assert_exit(&mut cluster.kv_command("transfer 2"), EXIT_USAGE, &["no leader"]);
    }

    cluster.kill_all();
    assert_eq!(cluster.kv_succeeds("get colour --deadline 20s"), "blue");

    cluster.signal_node("n1", "TERM");
    // If n1 was the leader, the other nodes must elect a new one first. With a leaderless protocol, they accept
    // commands immediately.
    assert_eq!(cluster.kv_succeeds("append colour ish --deadline 20s"), "7 bytes now");

    cluster.stop();
    assert_eq!(processes_mentioning(cluster.path()), Vec::<String>::new());

    // No options are needed for the restart, because the directory stores the members, their addresses and the
    // protocol.
    cluster.restart();
    assert_eq!(cluster.kv_succeeds("get colour --deadline 20s"), "blueish");
    cluster.wait_for_convergence();
    assert_eq!(fs::read_to_string(&config_path).unwrap(), original_config);
    cluster.stop();

    // Options that contradict the stored configuration are rejected.
    let protocol_error = format!("uses --protocol {protocol}");
    let members_error =
        if has_leader { "members` while the cluster is running" } else { "doesn't support membership changes" };
    for (option, reason) in [("--protocol cas", protocol_error.as_str()), ("--nodes 5", members_error)] {
        assert_exit(paxos(&format!("cluster {option} --cluster")).arg(cluster.directory()), EXIT_USAGE, &[reason]);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_multi_paxos_store_loses_nothing() {
    assert_survives_kill_and_restart("multi");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_raft_store_loses_nothing() {
    assert_survives_kill_and_restart("raft");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_basic_paxos_store_loses_nothing() {
    assert_survives_kill_and_restart("basic");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_fast_paxos_store_loses_nothing() {
    assert_survives_kill_and_restart("fast");
}
