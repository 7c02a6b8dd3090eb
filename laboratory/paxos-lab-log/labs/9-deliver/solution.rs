//! The solution of lab 9.
//!
//! The mark says that a slot is chosen, but not which value it holds. A leader proposes only one value in each slot, so
//! a vote in the leader's ballot must be for the value whose votes it counted. A vote in an earlier ballot may have
//! lost, so the follower fetches the value, as it does when it has no vote.
//!
//! A node must wait at a slot that it hasn't learned, because other nodes may execute a command there. If it has
//! learned that the slot holds a no-op, it skips the slot.

use paxos_lab_log::deliver::{Ballot, Command, Entry, Log, Slot};

/// Learns the values that this node voted for in the leader's ballot, and returns the slots that it must fetch.
pub fn on_mark(log: &mut Log, leader: Ballot, below: Slot) -> Vec<Slot> {
    let mut fetch = Vec::new();
    for slot in (log.next.0..below.0).map(Slot) {
        match log.votes().get(&slot) {
            Some(vote) if vote.ballot == leader => log.learn(slot, vote.value.clone()),
            _ if log.chosen().contains_key(&slot) => {}
            _ => fetch.push(slot),
        }
    }
    fetch
}

/// Returns the next command to execute, with its slot.
pub fn next_command(log: &mut Log) -> Option<(Slot, Command)> {
    while let Some(value) = log.chosen().get(&log.next).cloned() {
        let slot = log.next;
        log.next = slot.next();
        if let Entry::Command(command) = value {
            return Some((slot, command));
        }
    }
    None
}
