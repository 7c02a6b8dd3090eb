//! Lab 1, Promise: how does an acceptor reply to a `Prepare`?
//!
//! A proposer sends `Prepare b` to all acceptors, asking each of them to promise: "I will not vote in a ballot lower
//! than b." The promise also reports the acceptor's last vote, so that the proposer can find any value that may already
//! be chosen. The proposer is elected once it has promises from a majority.
//!
//! Ballots are ordered. `b1.2` means round 1 of node 2, which is higher than `b1.1` and lower than `b2.1`. In Rust, you
//! can compare ballots with `<`, and `None < Some(ballot)` holds for every ballot.
//!
//! Your function returns one of two answers:
//!
//! - `Answer::Promise`, with the last vote. The node sends it as a `Promise` message.
//! - `Answer::Refuse`. The node sends `Refused` with its highest promise, so that the proposer can retry with a higher
//!   ballot.
//!
//! The same `Prepare` can arrive twice. In that case `ballot` equals the highest promise, and either answer is correct:
//! the node sends the same promise again, or it sends nothing. If it has already voted in this ballot, it never
//! replies, because the election is over.
//!
//! Fix the function below, then run `cargo paxos lab check`.

use paxos_labs::promise::{Acceptor, Answer, Ballot};

/// Handles `Prepare ballot`. The grader writes `acceptor` to disk before the promise is sent.
pub fn prepare(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    // This acceptor promises every ballot it sees. What is such a promise worth?
    acceptor.promised = Some(ballot);
    Answer::Promise(acceptor.accepted.clone())
}
