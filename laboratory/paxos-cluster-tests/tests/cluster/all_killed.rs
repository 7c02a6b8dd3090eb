//! Tests of a store whose nodes are all killed, and then stopped and started again, on each protocol with a log. With
//! `basic` and `fast`, each slot of the log is a separate decision, and there is no leader.

use std::fs;

use crate::{
    local::Local,
    support::{ends_with, eventually, paxos, processes_of},
};

fn a_store_loses_nothing_when_all_its_nodes_are_killed(protocol: &str) {
    let mut local = Local::start_with(&format!("--protocol {protocol}"));
    assert_eq!(local.ok("put colour blue"), "done");
    let description = local.directory().join("cluster.toml");
    let described = fs::read_to_string(&description).unwrap();
    ends_with(paxos("cluster --data").arg(local.directory()), 4, &["another program is already running the cluster"]);
    let has_leader = ["multi", "raft"].contains(&protocol);
    if has_leader {
        assert_eq!(local.ok("transfer 2 --deadline 20s"), "n2 leads");
    } else {
        local.shows(0, "This store has no leader: every node serves clients.");
        eventually("n1 reports that it does not lead", || {
            let status = local.status();
            status["leader"].is_null() && status["nodes"][0]["leads"] == false
        });
        ends_with(&mut local.kv_command("transfer 2"), 2, &["no leader"]);
    }
    local.kill_all();
    assert_eq!(local.ok("get colour --deadline 20s"), "blue");
    local.signal("n1", "TERM");
    // If n1 was the leader, the other nodes must first elect a new one. On a protocol without a leader, they accept
    // commands immediately.
    assert_eq!(local.ok("append colour ish --deadline 20s"), "7 bytes now");
    local.stop();
    assert_eq!(processes_of(local.path()), Vec::<String>::new());

    // The directory stores the members, their addresses and the protocol.
    local.start_again();
    assert_eq!(local.ok("get colour --deadline 20s"), "blueish");
    local.all_equal();
    assert_eq!(fs::read_to_string(&description).unwrap(), described);
    local.stop();
    let uses = format!("uses --protocol {protocol}");
    let members =
        if has_leader { "members` while the cluster is running" } else { "doesn't support membership changes" };
    for (option, why) in [("--protocol cas", uses.as_str()), ("--nodes 5", members)] {
        ends_with(paxos(&format!("cluster {option} --data")).arg(local.directory()), 2, &[why]);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_store_on_multi_paxos_loses_nothing() {
    a_store_loses_nothing_when_all_its_nodes_are_killed("multi");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_store_on_raft_loses_nothing() {
    a_store_loses_nothing_when_all_its_nodes_are_killed("raft");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_store_on_decisions_of_basic_paxos_loses_nothing() {
    a_store_loses_nothing_when_all_its_nodes_are_killed("basic");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_store_on_decisions_of_fast_paxos_loses_nothing() {
    a_store_loses_nothing_when_all_its_nodes_are_killed("fast");
}
