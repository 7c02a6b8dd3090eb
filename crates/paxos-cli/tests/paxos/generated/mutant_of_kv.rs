//! Converted from mutant_of_kv.script.
//! 
//! Written by `paxos trace --format test`.
#![cfg_attr(rustfmt, rustfmt_skip)]

use paxos_kv::Options;
use paxos_mutants::{Mutant, WrongService};
use paxos_sim::{Tunable, Tuning};
use paxos_sim::{Invariant, Script, World};

/// The script of the run, with its events.
const SCRIPT: &str = r#"# A store of one node elects its leader.
protocol kv
nodes 1
mutant S1

fire n1 Election
    disk     n1 writes Round b1.1
"#;

#[test]
fn the_run_has_the_same_events() {
    let script = Script::parse(SCRIPT).expect("it is a script");
    let (setting, quorums) = (script.header.setting(), script.header.quorums);
    let world = World::new(setting, |id| -> WrongService { WrongService::new(Some(Mutant::S1), id, quorums, Options { pipeline: 2, batch_commands: 1, compact_after: 60, ..Options::default() }).tuned(Tuning::NONE) });
    let replayed = script.replay_judged(world, &Invariant::ALL, &mut ()).expect("every command can be carried out");
    // The events include the violated invariants.
    assert_eq!(replayed.text, SCRIPT);
}
