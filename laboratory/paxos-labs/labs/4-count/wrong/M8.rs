//! Wrong version M8 for lab 4: the learner adds up votes from different ballots.

use std::collections::BTreeSet;

use paxos_labs::count::{NodeId, Vote};

/// Returns the chosen value, or `None` if no value is known to be chosen.
pub fn count(arrived: &[(NodeId, Vote)], nodes: usize) -> Option<char> {
    let voters: BTreeSet<NodeId> = arrived.iter().map(|(from, _)| *from).collect();
    let highest_vote = arrived.iter().map(|(_, vote)| vote).max()?;
    (nodes < 2 * voters.len()).then_some(highest_vote.value)
}
