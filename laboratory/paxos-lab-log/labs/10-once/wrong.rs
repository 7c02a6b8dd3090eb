//! Wrong answers to lab 10, each of which adds one bug to the solution. `src/wrong.rs` lists them, and the `wrong`
//! folder has a run that shows each bug.

use paxos_lab_log::once::Command;

use super::once::{Table, apply};

/// Remembers commands only while this node is the leader.
pub fn leader(table: &mut Table, is_leader: bool, command: Command, text: &mut String) -> Option<String> {
    let mut empty_table = Table::default();
    apply(if is_leader { table } else { &mut empty_table }, is_leader, command, text)
}

/// Only recognises duplicates of a client's latest command.
pub fn equal(table: &mut Table, is_leader: bool, command: Command, text: &mut String) -> Option<String> {
    table.last.retain(|client, (last_number, _)| *client != command.client || *last_number == command.number);
    apply(table, is_leader, command, text)
}

/// Shares one command counter between all clients.
pub fn counter(table: &mut Table, is_leader: bool, command: Command, text: &mut String) -> Option<String> {
    apply(table, is_leader, Command { client: 'A', ..command }, text)
}

/// Replies to a duplicate with the current text instead of the stored reply.
pub fn present(table: &mut Table, is_leader: bool, command: Command, text: &mut String) -> Option<String> {
    apply(table, is_leader, command, text).map(|_| text.clone())
}

/// Omits the client table from the snapshot.
pub fn snapshot(_: &Table, text: &str) -> (Table, String) {
    (Table::default(), text.to_owned())
}
