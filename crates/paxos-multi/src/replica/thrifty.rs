//! A leader that sends its proposals to no more acceptors than necessary: see [`Replica::thrifty`].

use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, Value};

use crate::Replica;

/// Whether a node, as the leader, asks only as many acceptors for votes as it needs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Thrifty(bool);

impl Thrifty {
    pub(crate) const OFF: Self = Self(false);
}

impl<V: Value> Replica<V> {
    /// Sets whether this node, when it is the leader, asks only as many acceptors for votes as it needs. By default it
    /// asks all.
    ///
    /// A quorum is enough to choose a value. Every further acceptor costs two messages and a disk sync, and usually
    /// does not make the decision faster. So a *thrifty* leader works like this:
    ///
    /// - A new leader asks all acceptors. When it has a quorum of votes for a slot, including its own, it only asks
    ///   these acceptors from then on.
    /// - If one of them does not answer for longer than a heartbeat interval, the leader asks all acceptors again, also
    ///   for the proposals in progress. Then it again selects the first acceptors that answer. With receipts, an
    ///   interval lasts until a quorum has answered its heartbeat.
    /// - The other nodes learn from the heartbeat how far the log is chosen, and fetch the values. This costs one
    ///   message for each command and one request for each page, instead of two messages for each command.
    ///
    /// This has disadvantages. Each command waits for the slowest of the selected acceptors. After a failure, commands
    /// can wait for up to two heartbeat intervals. The other nodes are behind by up to one interval, so they have more
    /// to learn before they can lead.
    #[must_use]
    pub const fn thrifty(mut self, thrifty: bool) -> Self {
        self.thrifty = Thrifty(thrifty);
        self
    }

    // ANCHOR: spare
    /// `from` has voted in `slot`. If this leader and the acceptors that have voted there are a quorum, the leader
    /// sends no more proposals to the other acceptors. Votes in slots that are already learned do not matter.
    pub(crate) fn spare(&mut self, from: NodeId, slot: Slot, ballot: Ballot) {
        if self.thrifty.0 && self.proposer.leads() == Some(ballot) && self.learner.learned() <= slot {
            let quorums = self.proposer.voters().first;
            let voters = self.learner.voters(slot, Some(ballot)).with(from);
            if quorums.is_phase2(voters.with(self.id)) {
                // With a grid or with weights, some of these votes may not be needed.
                let asked = voters.without(self.id).iter().fold(voters.with(self.id), |asked, voter| {
                    let fewer = asked.without(voter);
                    if quorums.is_phase2(fewer) { fewer } else { asked }
                });
                self.proposer.spare(quorums.members().difference(asked));
            }
        }
    }
    // ANCHOR_END: spare
}
