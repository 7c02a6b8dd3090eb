//! Summarises what a node has stored as a [`Past`]. Nodes compare these summaries to detect one that was started from
//! an outdated copy of its data.
//!
//! Each slot has its own ballots, which are forgotten once the slot is learned. A node's past therefore consists only
//! of the highest slot for which it has stored anything.

use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, Past, Value};

use crate::{Decision, Message, Replica};

impl<V: Value, D: Decision<Entry<V>>> Replica<D, V> {
    /// Returns what this node knows `node` to have stored.
    pub(crate) fn summary_of(&self, node: NodeId) -> Past {
        if node == self.id {
            return past_ending_at(self.next_free_slot);
        }

        // Find the highest slot whose instance has evidence that `node` stored something.
        let last_instance = self.instances.iter().rfind(|(_, instance)| instance.protocol.past(node) != Past::NONE);
        last_instance.map_or(Past::NONE, |(slot, _)| past_ending_at(slot.after(1)))
    }
}

impl<V> Message<V> {
    /// Returns what this message proves that its sender has stored.
    pub(crate) fn past(&self) -> Past {
        match self {
            Self::Instance(slot, message) if message.past() != Past::NONE => past_ending_at(slot.after(1)),
            Self::Instance(..)
            | Self::Ask { .. }
            | Self::Heard { .. }
            | Self::Learned { .. }
            | Self::Fetch { .. }
            | Self::Snapshot(_) => Past::NONE,
        }
    }
}

/// Returns the past of a node whose stored state ends just before slot `end`.
const fn past_ending_at(end: Slot) -> Past {
    // The slots don't share a ballot, which `Past` expresses as round 0 with no owner.
    Past::voted(0, None, end.0)
}
