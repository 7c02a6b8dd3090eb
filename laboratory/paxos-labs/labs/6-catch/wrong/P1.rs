//! Wrong version P1 for lab 6: the acceptor votes only in the exact ballot that it has promised. This is safe, but it
//! can prevent progress.

use paxos_labs::vote::{Acceptor, Answer, Disk, Vote};

/// Handles an `Accept`, which asks the acceptor to cast `vote`.
pub fn accept(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    if acceptor.promised != Some(vote.ballot) {
        return Answer::Refuse;
    }

    disk.write(vote.clone());
    acceptor.accepted = Some(vote);
    Answer::VoteAfterSync
}
