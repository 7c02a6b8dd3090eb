//! The solution of lab 2.
//!
//! - The acceptor keeps its promise by refusing any ballot lower than the highest one that it has promised.
//! - A vote also counts as a promise. If voting didn't raise the promise, the acceptor could later vote in a lower
//!   ballot, and that vote would replace the higher one.
//! - The vote is sent only after the sync. Otherwise a crash could destroy a vote that had already been counted.

use paxos_labs::vote::{Acceptor, Answer, Disk, Vote};

/// Handles an `Accept`, which asks the acceptor to cast `vote`.
pub fn accept(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    if Some(vote.ballot) < acceptor.promised {
        return Answer::Refuse;
    }

    disk.write(vote.clone());
    acceptor.promised = Some(vote.ballot);
    acceptor.accepted = Some(vote);
    Answer::VoteAfterSync
}
