//! Wrong version M9 for lab 4: the learner counts messages instead of acceptors, so a duplicated vote counts twice.

use paxos_labs::count::{NodeId, Vote};

/// Returns the chosen value, or `None` if no value is known to be chosen.
pub fn count(arrived: &[(NodeId, Vote)], nodes: usize) -> Option<char> {
    let count_messages = |vote: &Vote| arrived.iter().filter(|(_, other)| other == vote).count();
    arrived.iter().map(|(_, vote)| vote).find(|vote| nodes < 2 * count_messages(vote)).map(|vote| vote.value)
}
