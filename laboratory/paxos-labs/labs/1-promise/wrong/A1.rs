//! Wrong version A1 for lab 1: the acceptor promises every ballot, even one that is lower than its current promise.

use paxos_labs::promise::{Acceptor, Answer, Ballot};

/// Handles `Prepare ballot`.
pub fn prepare(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    acceptor.promised = Some(ballot);
    Answer::Promise(acceptor.accepted.clone())
}
