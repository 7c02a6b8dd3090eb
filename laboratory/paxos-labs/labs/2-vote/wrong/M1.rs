//! Wrong version M1 for lab 2: the acceptor sends its vote before the vote is durable.

use paxos_labs::vote::{Acceptor, Answer, Disk, Vote};

/// Handles an `Accept`, which asks the acceptor to cast `vote`.
pub fn accept(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    if Some(vote.ballot) < acceptor.promised {
        return Answer::Refuse;
    }

    disk.write(vote.clone());
    acceptor.promised = Some(vote.ballot);
    acceptor.accepted = Some(vote);
    Answer::Vote
}
