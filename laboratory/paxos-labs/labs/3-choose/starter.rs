//! Lab 3, Choose: which value may a proposer propose?
//!
//! A majority of the acceptors have promised this proposer's ballot, and each promise reports the acceptor's last vote,
//! if it has one. The proposer must now pick the value to send in its `Accept`.
//!
//! A value may already be chosen without this proposer knowing it. However, any two majorities have an acceptor in
//! common, so if a value is chosen, at least one of the promises reports a vote for it.
//!
//! Fix the function below, then run `cargo paxos lab check`.

use paxos_labs::choose::Vote;

/// Returns the value to propose. `reports` holds the votes reported in the promises, in order of arrival, and is empty
/// if none of those acceptors had voted. A vote has the fields `vote.ballot` and `vote.value`. `own` is the value that
/// this proposer's client asked for.
pub fn choose(reports: &[Vote], own: char) -> char {
    // This proposer always proposes what its client wants.
    let _ = reports;
    own
}
