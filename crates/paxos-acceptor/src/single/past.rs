//! What an acceptor knows about its own disk and the proposers' disks, for detecting stale copies: see [`Past`].

use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, Past, Value};

use super::Acceptor;

impl<V: Value> Acceptor<V> {
    /// This acceptor's promise, and whether it has voted in that ballot.
    #[must_use]
    pub fn own_past(&self) -> Past {
        let voted = self.accepted.as_ref().map_or(Past::NONE, |vote| vote.ballot.as_voted(Slot::END));
        self.promised.map_or(Past::NONE, Ballot::as_promised).merge(voted)
    }

    /// The highest ballot of `proposer` that this acceptor has stored.
    #[must_use]
    pub fn past_of(&self, proposer: NodeId) -> Past {
        let ballots = [self.promised, self.accepted.as_ref().map(|vote| vote.ballot)];
        ballots.into_iter().flatten().find(|ballot| ballot.node == proposer).map_or(Past::NONE, Ballot::as_opened)
    }
}
