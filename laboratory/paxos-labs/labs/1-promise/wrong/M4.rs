//! Wrong version M4 for lab 1: the acceptor reports its last vote with the ballot that it is promising, instead of the
//! ballot in which it voted.

use paxos_labs::promise::{Acceptor, Answer, Ballot, Vote};

/// Handles `Prepare ballot`.
pub fn prepare(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if Some(ballot) < acceptor.promised {
        return Answer::Refuse;
    }

    acceptor.promised = Some(ballot);
    Answer::Promise(acceptor.accepted.as_ref().map(|vote| Vote { ballot, value: vote.value }))
}
