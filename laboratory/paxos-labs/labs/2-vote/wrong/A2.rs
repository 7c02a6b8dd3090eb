//! Wrong version A2 for lab 2: the acceptor votes in every ballot, even if it has promised a higher one.

use paxos_labs::vote::{Acceptor, Answer, Disk, Vote};

/// Handles an `Accept`, which asks the acceptor to cast `vote`.
pub fn accept(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    disk.write(vote.clone());
    acceptor.promised = acceptor.promised.max(Some(vote.ballot));
    acceptor.accepted = Some(vote);
    Answer::VoteAfterSync
}
