//! Wrong version M6b for lab 5: after a restart, the proposer has forgotten its last ballot and can reuse it.

use paxos_labs::decide::{Parts, Record};

/// Replays one record from disk after a restart.
pub fn replay(node: &mut Parts, record: Record) {
    match record {
        Record::Round(_) => {}
        Record::Promised(ballot) => node.acceptor.replay_promise(ballot),
        Record::Accepted(vote) => node.acceptor.replay_vote(vote),
    }
}
