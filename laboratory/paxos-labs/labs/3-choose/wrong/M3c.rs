//! Wrong version M3c for lab 3: the proposer follows the vote that was reported last, whatever its ballot.

use paxos_labs::choose::Vote;

/// Returns the value to propose.
pub fn choose(reports: &[Vote], own: char) -> char {
    reports.last().map_or(own, |vote| vote.value)
}
