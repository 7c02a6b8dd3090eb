//! Tests of the store that is built on CASPaxos registers. It has no leader and no log, but uses the same clients as
//! the other stores.

use std::fs;

use crate::{
    local::Local,
    support::{EXIT_FAILURE, EXIT_USAGE, assert_exit, eventually},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_register_store_works_while_one_node_is_down() {
    let mut cluster = Local::start_with("--protocol cas");
    assert_eq!(cluster.kv_succeeds("put colour blue --deadline 20s"), "done");
    assert_eq!(cluster.kv_succeeds("append colour ish --deadline 20s"), "7 bytes now");
    cluster.wait_for_status(0, "This store has no leader: every node serves clients.");

    for node in ["n1", "n2", "n3"] {
        cluster.signal_node(node, "KILL");
        assert_eq!(cluster.kv_succeeds("get colour --deadline 20s"), "blueish", "{node} is dead");
        cluster.wait_for_event("it is back", |cluster, _| cluster.pids.len() == 3);
    }

    assert_exit(&mut cluster.kv_command("range a"), EXIT_FAILURE, &["cannot read ranges"]);
    assert_exit(&mut cluster.kv_command("transfer 2"), EXIT_USAGE, &["no leader"]);
    cluster.stop();

    cluster.restart();
    assert_eq!(cluster.kv_succeeds("get colour --deadline 20s"), "blueish");

    // CASPaxos has no rule for recovering a node that has lost its data, so n3 must stay down.
    fs::remove_dir_all(cluster.directory().join("n3")).unwrap();
    cluster.signal_node("n3", "KILL");
    cluster.wait_for_event("n3 is not restarted", |_, event| event["event"] == "stays away" && event["node"] == "n3");
    assert_eq!(cluster.kv_succeeds("put colour green --deadline 20s"), "done", "two of three are a majority");
    cluster.wait_for_status(0, "n3 has lost its data and must stay down permanently");

    cluster.stop_node("n1");
    eventually("the status asks for a majority", || {
        let (_, stdout, _) = cluster.run_kv("status");
        stdout.contains("\nToo few nodes responded.")
    });
    cluster.stop();
}
