//! The solution of lab 3.
//!
//! Once a value is chosen, every later proposer must propose it again. A majority voted for it in some ballot, so one
//! of the promises reports it. Acceptors may have voted for other values in lower ballots, but in higher ballots they
//! can only have voted for the chosen value. The proposer must therefore follow the vote with the highest ballot. The
//! number of votes and their order of arrival are irrelevant.
//!
//! If no vote was reported, no value has been chosen in a lower ballot and none ever will be, so the proposer is free
//! to propose its own value.

use paxos_labs::choose::Vote;

/// Returns the value to propose.
pub fn choose(reports: &[Vote], own: char) -> char {
    reports.iter().max_by_key(|vote| vote.ballot).map_or(own, |vote| vote.value)
}
