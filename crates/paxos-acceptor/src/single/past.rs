//! Detection of stale disks. A [`Past`] summarises what a node has stored durably. Nodes compare these summaries to
//! find one that has restarted from an old copy of its disk.

use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, Past, Value};

use super::Acceptor;

impl<V: Value> Acceptor<V> {
    /// Summarises what this acceptor has stored: its promise, and whether it has voted in that ballot.
    #[must_use]
    pub fn own_summary(&self) -> Past {
        // Without a log, a vote counts as covering all slots.
        let vote_summary = self.accepted.as_ref().map_or(Past::NONE, |vote| vote.ballot.as_voted(Slot::END));
        self.promised.map_or(Past::NONE, Ballot::as_promised).merge(vote_summary)
    }

    /// Summarises what `proposer` must have stored: the highest of its ballots that this acceptor has promised or voted
    /// in. A proposer records each ballot before it uses it.
    #[must_use]
    pub fn summary_of(&self, proposer: NodeId) -> Past {
        // The promise comes first, because it is never lower than the vote.
        let ballots = [self.promised, self.accepted.as_ref().map(|vote| vote.ballot)];
        ballots.into_iter().flatten().find(|ballot| ballot.node == proposer).map_or(Past::NONE, Ballot::as_opened)
    }
}
