//! Wrong version M7 for lab 4: the learner reports a value as chosen after a single vote.

use paxos_labs::count::{NodeId, Vote};

/// Returns the chosen value, or `None` if no value is known to be chosen.
pub fn count(arrived: &[(NodeId, Vote)], _nodes: usize) -> Option<char> {
    arrived.first().map(|(_, vote)| vote.value)
}
