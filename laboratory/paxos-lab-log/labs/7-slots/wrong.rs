//! Wrong answers to lab 7, each of which adds one bug to the solution. `src/wrong.rs` lists them, and the `wrong`
//! folder has a run that shows each bug.

use paxos_lab_log::slots::{Ballot, Slot, Vote};

use super::slots::{Acceptor, prepare};

/// Reports only the vote in the highest slot.
pub fn one_vote(acceptor: &mut Acceptor, ballot: Ballot, from: Slot) -> Option<Vec<(Slot, Vote)>> {
    Some(prepare(acceptor, ballot, from)?.pop().into_iter().collect())
}

/// Forgets its votes once a promise has reported them.
pub fn clears(acceptor: &mut Acceptor, ballot: Ballot, from: Slot) -> Option<Vec<(Slot, Vote)>> {
    prepare(acceptor, ballot, from).inspect(|_| acceptor.votes.clear())
}

/// Votes without raising its promise, so a lower ballot can overwrite the vote.
pub fn no_raise(acceptor: &mut Acceptor, slot: Slot, vote: Vote) -> bool {
    if Some(vote.ballot) < acceptor.promised {
        return false;
    }
    acceptor.votes.insert(slot, vote);
    true
}
