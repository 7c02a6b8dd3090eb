//! Lab 2, Vote: when may an acceptor vote, and what must be on disk before the vote is sent?
//!
//! Once elected, a proposer sends `Accept` with its ballot and a value, asking each acceptor to vote for that value. If
//! a majority votes for it in the same ballot, the value is chosen, and it must stay chosen forever.
//!
//! A proposer needs only a majority of the acceptors to be elected, so an `Accept` can reach an acceptor that never
//! received the `Prepare` for that ballot. That acceptor's vote is needed too. If the same `Accept` arrives twice, the
//! acceptor may either repeat its vote or refuse.
//!
//! A node can crash at any moment, losing everything that is not on its disk. `disk.write(vote)` only starts a write:
//! the vote becomes durable at the next sync (`fsync`). After a restart, the acceptor recovers its last promise and its
//! last vote from disk. The grader already writes the promises from lab 1 for you.
//!
//! Return `Answer::Vote`, `Answer::VoteAfterSync` or `Answer::Refuse`. `Vote` is sent immediately, whereas
//! `VoteAfterSync` is held back until everything written so far is on disk.
//!
//! Fix the function below, then run `cargo paxos lab check`.

use paxos_labs::vote::{Acceptor, Answer, Disk, Vote};

/// Handles an `Accept`, which asks the acceptor to cast `vote`. A vote has the fields `vote.ballot` and `vote.value`.
/// As in lab 1, an acceptor has the fields `acceptor.promised` and `acceptor.accepted`.
pub fn accept(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    // This acceptor votes whenever a proposer asks. Two of its lines also belong in a correct answer.
    disk.write(vote.clone());
    acceptor.accepted = Some(vote);
    Answer::Vote
}
