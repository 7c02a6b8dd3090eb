//! Helpers for testing how the commands report a panic.

use std::{fs, path::Path};

use paxos_basic::Replica;
use paxos_messages::single::{Effects, Event, Message};
use paxos_process::{NodeId, Process as _};
use paxos_quorums::Quorums;
use paxos_sim::{Invariant, Script, World};

/// Creates a Basic Paxos replica. Node n3 has already learned `z`, so it panics when it hears of the chosen value.
pub(crate) fn misinformed_replica(id: NodeId, quorums: Quorums) -> Replica<char> {
    let mut replica = Replica::new(id, quorums);
    if id == NodeId(3) {
        replica.step(Event::Receive { from: NodeId(1), message: Message::Learn { value: 'z' } }, &mut Effects::new());
    }
    replica
}

pub(crate) fn parse_flags<F: clap::Args>(arguments: &[&str]) -> F {
    let command = F::augment_args(clap::Command::new("test").no_binary_name(true));
    F::from_arg_matches(&command.try_get_matches_from(arguments).unwrap()).unwrap()
}

/// Asserts that the script in `file` makes a [`misinformed_replica`] panic.
pub(crate) fn assert_script_panics(file: &Path) {
    let script = Script::parse(&fs::read_to_string(file).unwrap()).unwrap();
    let world = World::new(script.header.setting(), |id| misinformed_replica(id, script.header.quorums));

    let (replayed, panic) = script.replay_until_panic(world, &Invariant::ALL, &mut ()).unwrap();
    assert!(panic.is_some_and(|panic| panic.what.contains("learned both 'z'")), "{}", replayed.text);
}
