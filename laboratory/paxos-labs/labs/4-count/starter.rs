//! Lab 4, Count: when may a learner report a value as chosen?
//!
//! Each acceptor sends its votes to the learner. A value is chosen when a majority of the nodes have voted for it in
//! the same ballot. The client relies on a value as soon as the learner reports it, so the report must never be wrong.
//!
//! The network can deliver a message twice, and messages from different ballots can arrive in any order. A later vote
//! doesn't cancel an earlier one, so report the value as soon as the list shows a majority.
//!
//! Fix the function below, then run `cargo paxos lab check`.

use paxos_labs::count::{NodeId, Vote};

/// Returns the chosen value, or `None` if no value is known to be chosen. `arrived` holds every vote message received
/// so far, together with its sender. The list is sorted by sender rather than by arrival. `nodes` is the number of
/// nodes in the cluster.
pub fn count(arrived: &[(NodeId, Vote)], nodes: usize) -> Option<char> {
    // This learner believes the first vote in the list.
    let _ = nodes;
    arrived.first().map(|(_, vote)| vote.value)
}
