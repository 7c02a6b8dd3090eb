//! Tests the public interface: the state machine, the service's replies, the client and whole clusters.

mod cluster;
mod custom;
mod guards;
mod machine;
mod map;
mod members;
mod nodes;
mod overload;
mod scripted;
mod service;
mod slow;
mod tuning;
mod versions;

use paxos_kv::{Batch, Command, Machine, Operation, Outcome, Query, SessionId, State};
use paxos_messages::multi::Entry;

/// Applies these commands as one batch, and returns their outcomes.
fn apply<S: State>(machine: &mut Machine<S>, commands: &[Command]) -> Vec<Outcome> {
    let mut outcomes = Vec::new();
    machine.apply(machine.applied(), &Entry::Command(Batch::of(commands)), |outcome| outcomes.push(outcome));
    outcomes
}

/// The bytes of a text.
fn bytes(text: &str) -> paxos_messages::Bytes {
    text.as_bytes().into()
}

/// A command that executes this operation in the first session.
fn command(sequence: u64, operation: Operation) -> Command {
    Command::Do { session: SessionId(1), sequence, acknowledged: 0, operation }
}

fn put(key: &str, value: &str) -> Operation {
    Operation::Put { key: bytes(key), value: bytes(value) }
}

fn append(key: &str, suffix: &str) -> Operation {
    Operation::Append { key: bytes(key), suffix: bytes(suffix) }
}

fn swap(key: &str, expected: Option<&str>, value: &str) -> Operation {
    Operation::CompareAndSwap { key: bytes(key), expected: expected.map(bytes), value: bytes(value) }
}

fn get(key: &str) -> Query {
    Query::Get { key: bytes(key) }
}
