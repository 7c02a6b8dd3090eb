//! What the acceptors and the messages prove about the disk of a node: see [`Past`].
//!
//! Each register has its own ballots, and a [`Past`] has room for one. It is the highest promise or vote in any
//! register, which also stays when its register is removed. So a missing vote in a register with lower ballots is not
//! noticed.

use paxos_acceptor::single::Acceptor;
use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, Past, Value};

use crate::{Acceptors, Message};

impl<K: Value, R: Value> Acceptors<K, R> {
    pub(crate) fn own_past(&self) -> Past {
        let removed = self.forgotten().map_or(Past::NONE, |ballot| ballot.as_voted(Slot::END));
        self.of.values().map(Acceptor::own_past).fold(removed, Past::merge)
    }

    /// A proposer asks for votes only in a ballot that its own acceptor has promised.
    pub(crate) fn past_of(&self, proposer: NodeId) -> Past {
        let votes = self.of.values().filter_map(|acceptor| Some(acceptor.accepted()?.ballot));
        votes.filter(|ballot| ballot.node == proposer).max().map_or(Past::NONE, Ballot::as_promised)
    }
}

impl<K, R> Message<K, R> {
    pub(crate) const fn past(&self) -> Past {
        match self {
            Self::Promise { ballot, .. } | Self::Accept { ballot, .. } | Self::AcceptEmpty { ballot, .. } => {
                ballot.as_promised()
            }
            Self::Accepted { ballot, .. } => ballot.as_voted(Slot::END),
            // A `Prepare` leaves before its ballot is on disk.
            Self::Prepare { .. } | Self::Refused { .. } | Self::Forget { .. } | Self::Settled { .. } => Past::NONE,
        }
    }
}
