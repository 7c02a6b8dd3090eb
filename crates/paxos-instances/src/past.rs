//! What a replica and its messages prove about the disk of a node: see [`Past`].
//!
//! Each slot has its own ballots, and they are forgotten when the slot is learned. So only the last slot counts for
//! which a node has stored anything.

use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, Past, Value};

use crate::{Decision, Message, Replica};

impl<V: Value, D: Decision<Entry<V>>> Replica<D, V> {
    pub(crate) fn past_of(&self, node: NodeId) -> Past {
        if node == self.id {
            return until(self.free);
        }
        let last = self.instances.iter().rfind(|(_, instance)| instance.decision.past(node) != Past::NONE);
        last.map_or(Past::NONE, |(slot, _)| until(slot.after(1)))
    }
}

impl<V> Message<V> {
    pub(crate) fn past(&self) -> Past {
        match self {
            Self::Instance(slot, message) if message.past() != Past::NONE => until(slot.after(1)),
            Self::Instance(..)
            | Self::Ask { .. }
            | Self::Heard { .. }
            | Self::Learned { .. }
            | Self::Fetch { .. }
            | Self::Snapshot(_) => Past::NONE,
        }
    }
}

const fn until(end: Slot) -> Past {
    Past::voted(0, None, end.0)
}
