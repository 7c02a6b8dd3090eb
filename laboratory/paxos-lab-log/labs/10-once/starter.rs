//! Lab 10, Once: how do you execute a retried command only once?
//!
//! The replicated state is a piece of text, and each command appends a letter to it. A client that gets no reply
//! retries its command, possibly with a new leader, so the log can contain the same command twice.
//!
//! Each client numbers its commands, starting at 1: `A2:y` is client A's second command. A client sends its next
//! command only after it has received the reply to the previous one. However, the network can delay a duplicate for
//! arbitrarily long.
//!
//! Add the fields that you need to `Table` and fix both functions, then run `cargo paxos lab check`.

use paxos_lab_log::once::Command;

/// What a node remembers about its clients. It must implement `Clone` and `Default`.
#[derive(Clone, Default)]
pub struct Table {}

/// Every node calls this for each command in the log, in order. A command has a `client` (a `char`), a `number` (a
/// `u64`) and a `letter`.
///
/// Returns the reply, which is the text as it was right after this command was executed. Only the leader sends the
/// reply. Return `None` if the client can no longer be waiting for one.
pub fn apply(table: &mut Table, is_leader: bool, command: Command, text: &mut String) -> Option<String> {
    // This node executes whatever the log contains.
    let _ = (table, is_leader);
    text.push(command.letter);
    Some(text.clone())
}

/// Returns a snapshot. A node that resumes from it starts with this table and this text, and never sees the earlier
/// commands.
pub fn snapshot(table: &Table, text: &str) -> (Table, String) {
    let _ = table;
    (Table::default(), text.to_owned())
}
