//! Wrong answers to lab 9, each of which adds one bug to the solution. `src/wrong.rs` lists them, and the `wrong`
//! folder has a run that shows each bug.

use paxos_lab_log::deliver::{Ballot, Command, Entry, Log, Slot};

use super::{deliver, deliver_starter};

/// Learns a value from its own vote even if that vote is from a different ballot.
pub fn old_vote(log: &mut Log, leader: Ballot, below: Slot) -> Vec<Slot> {
    deliver_starter::on_mark(log, leader, below);
    deliver::on_mark(log, leader, below)
}

/// Treats the mark as inclusive, so it also considers slot `below` chosen.
pub fn mark(log: &mut Log, leader: Ballot, below: Slot) -> Vec<Slot> {
    deliver::on_mark(log, leader, below.next())
}

/// Never fetches the values that it is missing.
pub fn no_fetch(log: &mut Log, leader: Ballot, below: Slot) -> Vec<Slot> {
    deliver::on_mark(log, leader, below);
    Vec::new()
}

/// Waits at a no-op as if the slot hadn't been learned.
pub fn no_op(log: &mut Log) -> Option<(Slot, Command)> {
    if log.chosen().get(&log.next) == Some(&Entry::Noop) { None } else { deliver::next_command(log) }
}
