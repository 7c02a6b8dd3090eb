//! What ballots and messages prove about the disk of a node: see [`Past`].

use paxos_process::Past;

use crate::{Ballot, Slot, multi, single};

impl Ballot {
    /// The owner of this ballot has recorded that it has opened it. The [fast ballot](Self::FAST) has no owner.
    #[must_use]
    pub fn as_opened(self) -> Past {
        if self == Self::FAST { Past::NONE } else { Past::opened(self.round) }
    }

    /// A node has promised this ballot.
    #[must_use]
    pub const fn as_promised(self) -> Past {
        self.as_voted(Slot(0))
    }

    /// A node has promised this ballot, and its votes end before the slot `end`. Without a log, a vote ends at
    /// [`Slot::END`].
    #[must_use]
    pub const fn as_voted(self, end: Slot) -> Past {
        Past::voted(self.round, Some(self.node), end.0)
    }
}

impl<V> single::Message<V> {
    /// What this message proves its sender to have stored. See [`Process::past_in`](paxos_process::Process::past_in).
    pub fn past(&self) -> Past {
        match self {
            Self::Prepare { ballot } | Self::Accept { ballot, .. } => ballot.as_opened(),
            Self::Promise { ballot, .. } => ballot.as_promised(),
            Self::Accepted { ballot, .. } => ballot.as_voted(Slot::END),
            Self::Refused { .. } | Self::Learn { .. } => Past::NONE, // these do not wait for the disk
        }
    }
}

impl<V> multi::Message<V> {
    /// What this message proves its sender to have stored. See [`Process::past_in`](paxos_process::Process::past_in).
    #[inline]
    pub fn past(&self) -> Past {
        match self {
            Self::Accept { ballot, .. } | Self::Heartbeat { ballot, .. } => ballot.as_opened(),
            Self::AcceptAll { proposals, .. } => proposals.ballot().as_opened(),
            Self::Promise { ballot, .. } => ballot.as_promised(),
            Self::Accepted { ballot, slot } => ballot.as_voted(slot.after(1)),
            Self::AcceptedAll { ballot, until, .. } => ballot.as_voted(*until),
            // The recovery of a lost disk finds the ballots in which the node was elected, but not all that it has opened.
            Self::Prepare { .. }
            // The other messages do not wait for the disk, or depend on no ballot.
            | Self::Probe { .. }
            | Self::Willing { .. }
            | Self::Campaign
            | Self::Refused { .. }
            | Self::Alive { .. }
            | Self::Fetch { .. }
            | Self::Learn { .. }
            | Self::Snapshot(_)
            | Self::SnapshotAndMembers(..)
            | Self::Recall { .. }
            | Self::Remind { .. } => Past::NONE,
        }
    }
}
