//! What the acceptors and the messages prove about the disk of a node: see [`Past`].
//!
//! Each register has its own ballots, and a [`Past`] has room for one. It is the highest promise in any register, which also
//! stays when its register is removed. So a missing vote in a register with lower ballots is not noticed.

use paxos_messages::Ballot;
use paxos_process::{NodeId, Past, Value};

use crate::{Acceptors, Message};

impl<K: Value, R: Value> Acceptors<K, R> {
    pub(crate) fn own_past(&self) -> Past {
        let promises = self.of.values().filter_map(|acceptor| acceptor.promised());
        promises.chain(self.forgotten()).max().map_or(Past::NONE, Ballot::as_promised)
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
            Self::Promise { ballot, .. }
            | Self::Accept { ballot, .. }
            | Self::AcceptEmpty { ballot, .. }
            | Self::Accepted { ballot, .. } => ballot.as_promised(),
            // A `Prepare` leaves before its ballot is on disk.
            Self::Prepare { .. } | Self::Refused { .. } | Self::Forget { .. } | Self::Settled { .. } => Past::NONE,
        }
    }
}
