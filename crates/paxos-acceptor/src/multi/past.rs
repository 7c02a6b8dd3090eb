//! What an acceptor shows about its own disk, and about the disks of the proposers: see [`Past`].

use paxos_messages::Ballot;
use paxos_process::{NodeId, Past, Value};

use super::Acceptor;

impl<V: Value> Acceptor<V> {
    /// The promise of this acceptor, and the end of its votes in this ballot. Votes in lower ballots do not count, because
    /// they would hide a missing vote in an earlier slot. A slot that is known to be chosen counts as a vote. While the
    /// acceptor recovers, it lacks nothing, because it relies on nothing.
    #[must_use]
    pub fn own_past(&self) -> Past {
        if self.mute {
            return Past::ALL;
        }
        let Some(promised) = self.promised else { return Past::NONE };
        let last = self.votes.iter().filter(|(_, vote)| vote.ballot == promised).last();
        promised.as_voted(last.map_or(self.from, |(slot, _)| slot.next()))
    }

    /// The ballot of the last vote, if it belongs to `proposer`. A promise does not count: after the loss of its disk, a
    /// proposer recovers only the ballots in which it was elected.
    #[must_use]
    pub fn past_of(&self, proposer: NodeId) -> Past {
        self.voted.filter(|ballot| ballot.node == proposer).map_or(Past::NONE, Ballot::as_opened)
    }
}
