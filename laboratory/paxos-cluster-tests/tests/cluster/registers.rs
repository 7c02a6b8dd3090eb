//! Tests of the store that is built on CASPaxos registers. It has no leader and no log, but uses the same clients as
//! the other stores.

use std::fs;

use crate::{
    local::Local,
    support::{ends_with, eventually},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_register_store_works_while_one_node_is_down() {
    let mut local = Local::start_with("--protocol cas");
    assert_eq!(local.ok("put colour blue --deadline 20s"), "done");
    assert_eq!(local.ok("append colour ish --deadline 20s"), "7 bytes now");
    local.wait_for_status(0, "This store has no leader: every node serves clients.");

    for node in ["n1", "n2", "n3"] {
        local.signal_node(node, "KILL");
        assert_eq!(local.ok("get colour --deadline 20s"), "blueish", "{node} is dead");
        local.wait_for_event("it is back", |local, _| local.pids.len() == 3);
    }

    for (command, expected_code, reason) in [("range a", 4, "cannot read ranges"), ("transfer 2", 2, "no leader")] {
        ends_with(&mut local.kv_command(command), expected_code, &[reason]);
    }
    local.stop();

    local.start_again();
    assert_eq!(local.ok("get colour --deadline 20s"), "blueish");

    // CASPaxos has no rule for recovering a node that has lost its data, so n3 must stay down.
    fs::remove_dir_all(local.directory().join("n3")).unwrap();
    local.signal_node("n3", "KILL");
    local.wait_for_event("n3 is not restarted", |_, event| event["event"] == "stays away" && event["node"] == "n3");
    assert_eq!(local.ok("put colour green --deadline 20s"), "done", "two of three are a majority");
    local.wait_for_status(0, "n3 has lost its data and must stay down permanently");

    local.stop_node("n1");
    eventually("the status asks for a majority", || {
        let (_, stdout, _) = local.run_kv("status");
        stdout.contains("\nToo few nodes responded.")
    });
    local.stop();
}
