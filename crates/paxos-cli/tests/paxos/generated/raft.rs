//! Converted from raft.script.
//! 
//! Written by `paxos trace --format test`.
#![cfg_attr(rustfmt, rustfmt_skip)]

use paxos_raft::Replica;
use paxos_sim::{Tunable, Tuning};
use paxos_sim::{Invariant, Script, World};

/// The script of the run, with its events.
const SCRIPT: &str = r#"# A cluster of one node elects its leader.
protocol raft
nodes 1

fire n1 Election
    disk     n1 writes Voted t1 for n1
"#;

#[test]
fn the_run_has_the_same_events() {
    let script = Script::parse(SCRIPT).expect("it is a script");
    let (setting, quorums) = (script.header.setting(), script.header.quorums);
    let world = World::new(setting, |id| -> Replica<String> { Replica::new(id, quorums, paxos_raft::Options { window: 64, retain: 65536 }).tuned(Tuning::NONE) });
    let replayed = script.replay_judged(world, &Invariant::ALL, &mut ()).expect("every command can be carried out");
    // The events include the violated invariants.
    assert_eq!(replayed.text, SCRIPT);
}
