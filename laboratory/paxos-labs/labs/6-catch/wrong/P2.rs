//! An acceptor that has voted never promises another ballot.

use paxos_labs::promise::{Acceptor, Answer, Ballot};

/// Answers `Prepare ballot`.
pub fn prepare(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if Some(ballot) < acceptor.promised || acceptor.accepted.is_some() {
        return Answer::Refuse;
    }
    acceptor.promised = Some(ballot);
    Answer::Promise(None)
}
