//! The solution of lab 12.
//!
//! The slots up to s − α determine who votes in slot s. Until the node has learned all of them, it must wait, because a
//! change may still be chosen in one of them, and a change that was only proposed may still be replaced. Later slots
//! make no difference, which allows a leader to have α slots in flight. Chosen values never change, so all nodes
//! compute the same voters.
//!
//! A leader must find any value that may be chosen in a slot, so the nodes that have promised must intersect every
//! majority of that slot's voters. A majority of the voters does, and so does exactly half of them if their number is
//! even.

use paxos_lab_log::members::{Log, NodeSet, Slot, new_voters};

/// Returns the voters of `slot`, or `None` if this node cannot know them yet.
pub fn voters(slot: Slot, log: &Log<'_>, alpha: u64) -> Option<NodeSet> {
    // `last` is the last slot in which a membership change can affect `slot`.
    let Some(last) = slot.0.checked_sub(alpha).map(Slot) else { return Some(log.first_voters) };
    if log.first_hole <= last {
        return None;
    }

    Some(log.chosen.range(..=last).rev().find_map(|(_, entry)| new_voters(entry)).unwrap_or(log.first_voters))
}

/// Returns whether a leader may propose in a slot with these `voters`, which requires promises from a majority of them.
pub fn may_propose(voters: NodeSet, promised: NodeSet) -> bool {
    voters.len() < 2 * promised.intersection(voters).len()
}
