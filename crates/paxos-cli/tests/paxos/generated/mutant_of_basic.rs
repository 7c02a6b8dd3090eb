//! Converted from mutant_of_basic.script.
//! 
//! Written by `paxos trace --format test`.
#![cfg_attr(rustfmt, rustfmt_skip)]

use paxos_mutants::{Mutant, Wrong};
use paxos_sim::{Invariant, Script, World};

/// The script of the run, with its events.
const SCRIPT: &str = r#"# A driver sends a promise before it is on disk.
protocol basic
nodes 1
mutant B1

request n1 propose a
    elect    n1 → n1  Prepare b1.1
    disk     n1 writes Round b1.1
deliver
    elect    n1 ← n1  Prepare b1.1
    elect    n1 → n1  Promise b1.1
    disk     n1 writes Promised b1.1
    violates DurableBeforeVote
"#;

#[test]
fn the_run_has_the_same_events() {
    let script = Script::parse(SCRIPT).expect("it is a script");
    let (setting, quorums) = (script.header.setting(), script.header.quorums);
    let world = World::new(setting, |id| -> Wrong<String> { Wrong::new(Some(Mutant::B1), id, quorums) });
    let replayed = script.replay_judged(world, &Invariant::ALL, &mut ()).expect("every command can be carried out");
    // The events include the violated invariants.
    assert_eq!(replayed.text, SCRIPT);
}
