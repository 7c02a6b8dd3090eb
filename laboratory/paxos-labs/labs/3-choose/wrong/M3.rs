//! Wrong version M3 for lab 3: the proposer picks the most frequently reported value, ignoring the ballots.

use std::collections::BTreeMap;

use paxos_labs::choose::Vote;

/// Returns the value to propose.
pub fn choose(reports: &[Vote], own: char) -> char {
    let mut counts = BTreeMap::<char, usize>::new();
    for vote in reports {
        *counts.entry(vote.value).or_default() += 1;
    }
    counts.into_iter().rev().max_by_key(|(_, count)| *count).map_or(own, |(value, _)| value)
}
