//! The solution of lab 10.
//!
//! A client has only one command in progress at a time, so the number of its last command is enough to recognise every
//! duplicate. A duplicate of the last command gets the stored reply, because other clients may have changed the text
//! since. No client is waiting for the reply to a duplicate of an earlier command.
//!
//! The table determines what a command does, which makes it part of the replicated state. Every node maintains it,
//! whether or not it is the leader, and every snapshot includes it.

use std::collections::BTreeMap;

use paxos_lab_log::once::Command;

/// For each client, the number of its last command and the reply.
#[derive(Clone, Default)]
pub struct Table {
    pub last: BTreeMap<char, (u64, String)>,
}

/// Executes a command unless it is a duplicate, and returns its reply.
pub fn apply(table: &mut Table, _is_leader: bool, command: Command, text: &mut String) -> Option<String> {
    match table.last.get(&command.client) {
        Some((last, _)) if command.number < *last => None,
        Some((last, answer)) if command.number == *last => Some(answer.clone()),
        _ => {
            text.push(command.letter);
            table.last.insert(command.client, (command.number, text.clone()));
            Some(text.clone())
        }
    }
}

/// Returns a snapshot, which contains both the table and the text.
pub fn snapshot(table: &Table, text: &str) -> (Table, String) {
    (table.clone(), text.to_owned())
}
