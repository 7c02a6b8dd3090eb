//! Wrong version M10 for lab 4: the learner treats half of the nodes, rounded down, as a majority.

use std::collections::BTreeSet;

use paxos_labs::count::{NodeId, Vote};

/// Returns the chosen value, or `None` if no value is known to be chosen.
pub fn count(arrived: &[(NodeId, Vote)], nodes: usize) -> Option<char> {
    let is_chosen = |vote: &Vote| {
        let voters: BTreeSet<NodeId> =
            arrived.iter().filter(|(_, other)| other == vote).map(|(from, _)| *from).collect();
        nodes / 2 <= voters.len()
    };
    arrived.iter().map(|(_, vote)| vote).find(|vote| is_chosen(vote)).map(|vote| vote.value)
}
