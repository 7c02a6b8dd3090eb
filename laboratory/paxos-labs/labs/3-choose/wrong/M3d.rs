//! Wrong version M3d for lab 3: the proposer follows the vote with the lowest ballot instead of the highest.

use paxos_labs::choose::Vote;

/// Returns the value to propose.
pub fn choose(reports: &[Vote], own: char) -> char {
    reports.iter().min_by_key(|vote| vote.ballot).map_or(own, |vote| vote.value)
}
