//! Wrong version M2 for lab 2: voting doesn't raise the acceptor's promise.

use paxos_labs::vote::{Acceptor, Answer, Disk, Vote};

/// Handles an `Accept`, which asks the acceptor to cast `vote`.
pub fn accept(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    if Some(vote.ballot) < acceptor.promised {
        return Answer::Refuse;
    }

    disk.write(vote.clone());
    acceptor.accepted = Some(vote);
    Answer::VoteAfterSync
}
