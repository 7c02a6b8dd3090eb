//! Keeps the parts of two different snapshots apart.
//!
//! Two snapshots of one slot can have the same state and the same size, but other bytes, such as two encodings of a hash map. A
//! part does not say to which of them it belongs. So unless the application declares that its snapshots are equal:
//!
//! 1. **A receiver takes all parts from the node that has sent the first one.** After a restart, it does not know this node. Each
//!    first part begins the transfer again, because its sender may have restarted.
//! 2. **A sender continues only a transfer that it has begun itself, since its own start.** Otherwise it sends an empty part, and
//!    the receiver asks for the beginning. To send the first part at once would not do: if it were lost, the receiver could join the
//!    later parts to its old ones.
//!
//! A part that arrives after the new first part, although it was sent before its sender restarted, would still be taken. So the
//! documentation of `Request::Compact` asks for a checkpoint if the network can do this.

use alloc::collections::BTreeMap;
use core::hash::{Hash, Hasher};

use paxos_messages::{
    Slot,
    multi::{PART, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet};

/// With whom a learner has begun to transfer a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Transfers {
    /// Whether all snapshots of a slot have the same bytes. Then the other fields are unused.
    pub(super) are_equal: bool,
    /// The node from which the received parts are.
    sender: Option<NodeId>,
    /// For each receiver, the last snapshot whose first part it was sent.
    begun: BTreeMap<NodeId, Slot>,
}

impl Transfers {
    pub(super) const NONE: Self = Self { are_equal: false, sender: None, begun: BTreeMap::new() };

    /// Rule 1: whether one of `nodes` may continue the received parts.
    pub(super) fn may_continue(&self, nodes: NodeSet) -> bool {
        self.are_equal || self.sender.is_some_and(|sender| nodes.contains(sender))
    }

    /// The received parts are from this node. `None` if there are no parts.
    pub(super) fn set_sender(&mut self, sender: Option<NodeId>) {
        self.sender = sender.filter(|_| !self.are_equal);
    }

    /// Rule 2: whether `to` may get the snapshot `upto` from this `offset` on.
    pub(super) fn may_send(&mut self, to: NodeId, upto: Slot, size: usize, offset: u64) -> bool {
        if !self.are_equal && offset == 0 && PART < size {
            self.begun.insert(to, upto);
        }
        self.are_equal || offset == 0 || self.begun.get(&to) == Some(&upto)
    }
}

/// Whether this is the empty part of rule 2.
pub(super) fn asks_to_begin_again(part: &SnapshotPart) -> bool {
    part.part.is_empty() && part.offset == 0 && 0 < part.total
}

/// Adds nothing without a transfer of several parts, because saved searches contain hashes of learners.
impl Hash for Transfers {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if self.sender.is_some() || !self.begun.is_empty() {
            (self.sender, &self.begun).hash(state);
        }
    }
}
