//! Wrong version P2 for lab 6: once the acceptor has voted, it never promises another ballot. This is safe, but it can
//! prevent progress.

use paxos_labs::promise::{Acceptor, Answer, Ballot};

/// Handles `Prepare ballot`.
pub fn prepare(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if Some(ballot) < acceptor.promised || acceptor.accepted.is_some() {
        return Answer::Refuse;
    }

    acceptor.promised = Some(ballot);
    Answer::Promise(None)
}
