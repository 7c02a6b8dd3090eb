//! What ballots and messages prove about the contents of a node's disk.
//!
//! A node's [`Past`] is a summary of what it has stored durably. A message that is sent only after a sync proves part
//! of its sender's past. Nodes use this to detect that one of them has started from an outdated copy of its data.

use paxos_process::Past;

use crate::{Ballot, Slot, multi, single};

impl Ballot {
    /// The past of a node that owns this ballot and has recorded opening it. The [fast ballot](Self::FAST) has no
    /// owner.
    #[must_use]
    pub fn as_opened(self) -> Past {
        if self == Self::FAST { Past::NONE } else { Past::opened(self.round) }
    }

    /// The past of a node that has promised this ballot.
    #[must_use]
    pub const fn as_promised(self) -> Past {
        // A promise is a vote that covers no slots.
        self.as_voted(Slot(0))
    }

    /// The past of a node that has promised this ballot and whose votes end before slot `end`. In a protocol without a
    /// log, a vote ends at [`Slot::END`].
    #[must_use]
    pub const fn as_voted(self, end: Slot) -> Past {
        Past::voted(self.round, Some(self.node), end.0)
    }
}

impl<V> single::Message<V> {
    /// The durable state that the sender must have had in order to send this message. See
    /// [`Process::past_in`](paxos_process::Process::past_in).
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
    /// The durable state that the sender must have had in order to send this message. See
    /// [`Process::past_in`](paxos_process::Process::past_in).
    #[inline]
    pub fn past(&self) -> Past {
        match self {
            Self::Accept { ballot, .. } | Self::Heartbeat { ballot, .. } => ballot.as_opened(),
            Self::AcceptAll { proposals, .. } => proposals.ballot().as_opened(),
            Self::Promise { ballot, .. } => ballot.as_promised(),
            Self::Accepted { ballot, slot } => ballot.as_voted(slot.after(1)),
            Self::AcceptedAll { ballot, until, .. } => ballot.as_voted(*until),
            // A `Prepare` proves nothing, because recovery from a lost disk finds only the ballots in which the node
            // was elected, not every ballot that it opened.
            Self::Prepare { .. }
            // The remaining messages either don't wait for the disk or don't depend on a ballot.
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
            | Self::Remind { .. }
            | Self::Hello(_) => Past::NONE,
        }
    }
}
