//! Lab 9, Deliver: what may a follower execute?
//!
//! Only the leader counts votes. Its heartbeats carry a *mark*, such as `chosen below s2`, which tells the followers
//! how much of the log is chosen but not what the values are. A follower may know a value from its own vote, and must
//! fetch the others. Slots can be learned in any order, but all nodes must execute the same commands in the same order.
//!
//! - `log.votes()` is a `BTreeMap<Slot, Vote>` of this node's last vote in each slot. A vote has a `ballot` and a
//!   `value`.
//! - `log.chosen()` is a `BTreeMap<Slot, Entry>` of the values learned so far, and `log.learn(slot, value)` adds one.
//! - `log.next` is the first slot that has not been executed. Only your functions change it.
//!
//! Fix both functions, then run `cargo paxos lab check`.

use paxos_lab_log::deliver::{Ballot, Command, Entry, Log, Slot};

/// Handles a mark: the leader of ballot `leader` reports that all slots below `below` are chosen. Learn the values that
/// this node can be sure of, and return the slots whose values it must fetch. A heartbeat can be delayed, so `below`
/// may be less than `log.next`.
pub fn on_mark(log: &mut Log, leader: Ballot, below: Slot) -> Vec<Slot> {
    // This follower assumes that every value it voted for was chosen.
    let _ = leader;
    for slot in (log.next.0..below.0).map(Slot) {
        if let Some(vote) = log.votes().get(&slot) {
            log.learn(slot, vote.value.clone());
        }
    }
    Vec::new()
}

/// Returns the next command to execute together with its slot, and advances `log.next` past it. Returns `None` if the
/// node must wait. Every node, including the leader, calls this after each event, and keeps calling it as long as
/// `log.next` advances.
pub fn next_command(log: &mut Log) -> Option<(Slot, Command)> {
    // This node takes the next command that it happens to know.
    let (slot, command) = log.chosen().range(log.next..).find_map(|(slot, value)| match value {
        Entry::Command(command) => Some((*slot, *command)),
        Entry::Noop => None,
    })?;
    log.next = slot.next();
    Some((slot, command))
}
