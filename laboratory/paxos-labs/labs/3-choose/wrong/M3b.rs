//! Wrong version M3b for lab 3: the proposer ignores the reported votes and always proposes its own value.

use paxos_labs::choose::Vote;

/// Returns the value to propose.
pub fn choose(_reports: &[Vote], own: char) -> char {
    own
}
