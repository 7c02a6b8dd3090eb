//! Tests of the recorded runs of real nodes: the checkers must accept them, and `paxos trace` must write them as
//! scripts.

use std::fs;

use crate::{
    local::Local,
    support::{ends_with, paxos, succeeds},
};

/// The run of three processes, all of which were killed, must also be a run of the simulated cluster. Lamport's
/// specification must allow it, but only for Multi-Paxos: it does not allow all correct runs of the other protocols.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell and signals")]
fn recorded_runs_can_be_replayed_and_judged() {
    for (protocol, world, word) in [
        ("multi", "kv", "Accept b"),
        ("raft", "kv-raft", "RequestVote"),
        ("basic", "kv-basic", "s0 Accept"),
        ("fast", "kv-fast", "s0 Accept"),
    ] {
        let mut local = Local::start_with(&format!("--protocol {protocol}"));
        assert_eq!(local.ok("put colour blue --deadline 20s"), "done");
        local.kill_all();
        assert_eq!(local.ok("append colour ish --deadline 20s"), "7 bytes now");
        local.stop();
        local.follow("recorded", &[("WORLD", world), ("WORD", word)]);
        let mut tla = paxos("trace --format tla runs/n1.run runs/n2.run runs/n3.run");
        let file = local.path().join("trace");
        tla.current_dir(local.path());
        if protocol == "multi" {
            fs::write(&file, ends_with(&mut tla, 0, &["held: every invariant"])).unwrap();
            assert!(succeeds(paxos("judge").arg(&file)).starts_with("allowed: "));
        } else {
            ends_with(&mut tla, 2, &["does not allow every run of Raft"]);
        }
    }
}
