//! The solution of lab 1.
//!
//! A promise rules out all lower ballots, so the acceptor must compare each `Prepare` with its highest promise and
//! refuse a lower ballot. Otherwise the later promise would cancel the earlier one, and a proposer relying on the
//! earlier promise would miss a vote. An equal ballot asks for the same promise, so the acceptor may repeat it.
//!
//! The promise reports the last vote together with the ballot in which it was cast. The proposer compares these ballots
//! to find the value that may be chosen.

use paxos_labs::promise::{Acceptor, Answer, Ballot};

/// Handles `Prepare ballot`.
pub fn prepare(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if Some(ballot) < acceptor.promised {
        return Answer::Refuse;
    }

    acceptor.promised = Some(ballot);
    Answer::Promise(acceptor.accepted.clone())
}
