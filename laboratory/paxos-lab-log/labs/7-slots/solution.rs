//! The solution of lab 7.
//!
//! A promise that reports no vote in a slot allows the leader to propose any command there, at any later time. The
//! promise must therefore cover that slot too, even though no leader has used it yet. Storing one promised ballot for
//! the whole log covers all slots at once.
//!
//! Each slot keeps its own vote even after a promise has reported it, because the next leader will need it again.
//! Voting also raises the promise. Otherwise a delayed `Accept` from a lower ballot could replace the vote for a chosen
//! value.

use std::collections::BTreeMap;

use paxos_lab_log::slots::{Ballot, Slot, Vote};

/// An acceptor's state: one promise that covers all slots, and the latest vote in each slot.
#[derive(Clone, Default)]
pub struct Acceptor {
    pub promised: Option<Ballot>,
    pub votes: BTreeMap<Slot, Vote>,
}

/// Handles a `Prepare`. Returns the votes from slot `from` on, or `None` to refuse.
pub fn prepare(acceptor: &mut Acceptor, ballot: Ballot, from: Slot) -> Option<Vec<(Slot, Vote)>> {
    if Some(ballot) < acceptor.promised {
        return None;
    }

    acceptor.promised = Some(ballot);
    Some(acceptor.votes.range(from..).map(|(slot, vote)| (*slot, vote.clone())).collect())
}

/// Handles an `Accept`, and returns whether the acceptor votes.
pub fn accept(acceptor: &mut Acceptor, slot: Slot, vote: Vote) -> bool {
    if Some(vote.ballot) < acceptor.promised {
        return false;
    }

    acceptor.promised = Some(vote.ballot);
    acceptor.votes.insert(slot, vote);
    true
}
