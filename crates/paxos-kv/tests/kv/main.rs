//! Integration tests for `paxos-kv`, covering the state machine, the service's responses, the client and whole
//! clusters. This file holds the helper functions that the test modules share.

mod cluster;
mod custom;
mod digests;
mod guards;
mod layouts;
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

/// Applies `commands` as a single batch in the next slot and returns their outcomes.
fn apply<S: State>(machine: &mut Machine<S>, commands: &[Command]) -> Vec<Outcome> {
    let mut outcomes = Vec::new();
    machine.apply(machine.applied(), &Entry::Command(Batch::of(commands)), |outcome| outcomes.push(outcome));
    outcomes
}

/// Converts a string to `Bytes`.
fn bytes(text: &str) -> paxos_messages::Bytes {
    text.as_bytes().into()
}

/// Wraps `operation` in a command from session 1 that acknowledges no responses.
fn command(sequence: u64, operation: Operation) -> Command {
    Command::Do { session: SessionId(1), sequence, acknowledged: 0, operation }
}

fn put(key: &str, value: &str) -> Operation {
    Operation::Put { key: bytes(key), value: bytes(value) }
}

fn append(key: &str, suffix: &str) -> Operation {
    Operation::Append { key: bytes(key), suffix: bytes(suffix) }
}

/// A compare-and-swap that sets `key` to `value` if it currently holds `expected`. `None` means that it must be absent.
fn compare_and_swap(key: &str, expected: Option<&str>, value: &str) -> Operation {
    Operation::CompareAndSwap { key: bytes(key), expected: expected.map(bytes), value: bytes(value) }
}

fn get(key: &str) -> Query {
    Query::Get { key: bytes(key) }
}
