//! Lab 12, Members: who votes in this slot?
//!
//! A membership change is a command in the log. If it is chosen in slot i, it sets the voters for slot i + α and later
//! slots. The new voters don't have to overlap with the old ones.
//!
//! All nodes must use the same voters for a given slot, no matter how much of the log each of them knows. A leader
//! should also be able to have up to α slots in flight, so it must not wait longer than necessary.
//!
//! - `log.first_voters` are the voters until a change takes effect.
//! - `log.chosen` is a `BTreeMap<Slot, Entry>` of the values learned so far. `log.first_hole` is the first slot missing
//!   from it.
//! - `log.votes` is a `BTreeMap<Slot, Vote>` of this node's votes.
//! - `new_voters(entry)` returns the new voters if the entry is a membership change. A log can contain several changes.
//! - `Slot(2).0` is 2. A `NodeSet` has the methods `len`, `contains` and `intersection`.
//!
//! Fix both functions, then run `cargo paxos lab check`.

use paxos_lab_log::members::{Log, NodeSet, Slot, new_voters};

/// Returns the voters for `slot`, or `None` if this node can't know them yet. `alpha` is at least 1. A leader calls
/// this before it proposes in the slot, and again when it counts the votes.
pub fn voters(slot: Slot, log: &Log<'_>, alpha: u64) -> Option<NodeSet> {
    // This node uses the most recent voters that it knows of.
    let _ = (slot, alpha);
    Some(log.chosen.values().rev().find_map(new_voters).unwrap_or(log.first_voters))
}

/// Returns whether a leader may propose in a slot with these `voters`. `promised` holds all nodes that have promised
/// the leader's ballot so far, whether or not they vote in this slot.
pub fn may_propose(voters: NodeSet, promised: NodeSet) -> bool {
    voters.len() < 2 * promised.len()
}
