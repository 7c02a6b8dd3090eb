//! Summarises what a node has stored on disk as a [`Past`]. Nodes compare these summaries to detect one that is running
//! on an old copy of its data.
//!
//! Each register has its own ballots, but a [`Past`] holds only one: the highest promise or vote across all registers,
//! including removed ones. As a result, a vote that is missing from a register with lower ballots goes undetected.

use paxos_acceptor::single::Acceptor;
use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, Past, Value};

use crate::{Acceptors, Message};

impl<K: Value, R: Value> Acceptors<K, R> {
    /// Summarises this node's own promises and votes.
    pub(crate) fn own_summary(&self) -> Past {
        // Removed registers count as a vote in the `forgotten` ballot. There is no log, so every vote ends at
        // `Slot::END`.
        let removed_past = self.forgotten().map_or(Past::NONE, |ballot| ballot.as_voted(Slot::END));
        self.by_key.values().map(Acceptor::own_summary).fold(removed_past, Past::merge)
    }

    /// Returns what this node's votes prove about the disk of `proposer`, which only proposes in ballots that its own
    /// acceptor has promised.
    pub(crate) fn summary_of(&self, proposer: NodeId) -> Past {
        let voted_ballots = self.by_key.values().filter_map(|acceptor| Some(acceptor.accepted()?.ballot));
        voted_ballots.filter(|ballot| ballot.node == proposer).max().map_or(Past::NONE, Ballot::as_promised)
    }
}

impl<K, R> Message<K, R> {
    /// Returns what this message proves about its sender's disk.
    pub(crate) const fn past(&self) -> Past {
        match self {
            // A proposer sends an `Accept` only after its own acceptor has durably promised the ballot.
            Self::Promise { ballot, .. } | Self::Accept { ballot, .. } | Self::AcceptEmpty { ballot, .. } => {
                ballot.as_promised()
            }
            Self::Accepted { ballot, .. } => ballot.as_voted(Slot::END),
            // A `Prepare` is sent before its ballot is durable.
            Self::Prepare { .. } | Self::Refused { .. } | Self::Forget { .. } | Self::Settled { .. } => Past::NONE,
        }
    }
}
