//! Converted from kv.script.
//! 
//! Written by `paxos trace --format test`.
#![cfg_attr(rustfmt, rustfmt_skip)]

use paxos_kv::{Batch, Options, Service};
use paxos_multi::Replica;
use paxos_sim::{Tunable, Tuning};
use paxos_sim::{Invariant, Script, World};

/// The script of the run, with its events.
const SCRIPT: &str = r#"# A store of one node opens a session. No client has proposed the batch with this command.
protocol kv
nodes 1
disk at-once
loopback at-once

request n1 campaign
    disk     n1 writes Round b1.1
    elect    n1 → n1  Prepare b1.1 from s0
    disk     n1 writes Promised b1.1
    elect    n1 → n1  Promise b1.1 s0.., chosen below s0
    output   n1 leads in b1.1
request n1 7 open 1
    propose  n1 → n1  Accept b1.1 s0 open 1, chosen below s0
    disk     n1 writes Accepted b1.1 s0 open 1
    decide   n1 → n1  Accepted b1.1 s0
    output   n1 7: Done(Opened(SessionId(1)))
    output   n1 s0 is open 1
"#;

#[test]
fn the_run_has_the_same_events() {
    let script = Script::parse(SCRIPT).expect("it is a script");
    let (setting, quorums) = (script.header.setting(), script.header.quorums);
    let world = World::new(setting, |id| -> Service<Replica<Batch>> { Service::new(Replica::new(id, quorums, paxos_multi::Options { window: 64, retain: 65536 }).with_equal_snapshots(true), Options { pipeline: 4, batch_bytes: 262144, batch_commands: 4096, queue_bytes: 8388608, compact_after: 8388608 }).tuned(Tuning::NONE) });
    let replayed = script.replay_judged(world, &Invariant::ALL.map(|all| if all == Invariant::Validity { Invariant::Agreement } else { all }), &mut ()).expect("every command can be carried out");
    // The events include the violated invariants.
    assert_eq!(replayed.text, SCRIPT);
}
