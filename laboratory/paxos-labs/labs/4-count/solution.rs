//! The solution of lab 4.
//!
//! The learner counts acceptors rather than messages, because a message can arrive twice. It also counts each ballot
//! separately: one vote in `b1.1` and one in `b2.1` don't add up to a majority. A majority is more than half of the
//! nodes, which guarantees that any two majorities have a node in common.

use std::collections::BTreeSet;

use paxos_labs::count::{NodeId, Vote};

/// Returns the chosen value, or `None` if no value is known to be chosen.
pub fn count(arrived: &[(NodeId, Vote)], nodes: usize) -> Option<char> {
    let is_chosen = |vote: &Vote| {
        let voters: BTreeSet<NodeId> =
            arrived.iter().filter(|(_, other)| other == vote).map(|(from, _)| *from).collect();
        nodes < 2 * voters.len()
    };
    arrived.iter().map(|(_, vote)| vote).find(|vote| is_chosen(vote)).map(|vote| vote.value)
}
