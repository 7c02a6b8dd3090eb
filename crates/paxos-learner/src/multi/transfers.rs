//! Keeps the parts of two different snapshots apart.
//!
//! Two snapshots of one slot can have the same state and the same size, but other bytes, such as two encodings of a hash map. A
//! part does not say to which of them it belongs. So unless the application declares that its snapshots are equal:
//!
//! 1. **A receiver takes all parts from the node that has sent the first one.** After a restart, it does not know this node. Each
//!    first part begins the transfer again, because its sender may have restarted.
//! 2. **A sender continues only a transfer that it has begun itself, since its own start.** Otherwise it sends an empty part, and
//!    the receiver asks for the beginning.
//! 3. **The length of the first part depends on a hash of all bytes**, so the parts of two snapshots begin at other offsets. This
//!    rule is for a message from before the restart of a sender that arrives after it. Such a late part, or the answer to such a late
//!    request, fits with a chance of 1 in 65,535.

use alloc::collections::BTreeMap;
use core::hash::{Hash, Hasher};

use paxos_messages::{
    Bytes, Slot,
    multi::{PART, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet};

/// With whom a learner has begun to transfer a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Transfers {
    /// Whether all snapshots of a slot have the same bytes. Then the other fields are unused.
    pub(super) are_equal: bool,
    /// The node from which the received parts are, and how often it was asked again since its last part.
    sender: Option<(NodeId, u8)>,
    /// For each receiver, the last snapshot whose first part it was sent, and the length of this part.
    begun: BTreeMap<NodeId, (Slot, usize)>,
}

impl Transfers {
    pub(super) const NONE: Self = Self { are_equal: false, sender: None, begun: BTreeMap::new() };

    /// Rule 1: whether one of `nodes` may continue the received parts.
    pub(super) fn may_continue(&self, nodes: NodeSet) -> bool {
        self.are_equal || self.sender.is_some_and(|(sender, _)| nodes.contains(sender))
    }

    /// The received parts are from this node. `None` if there are no parts.
    pub(super) fn set_sender(&mut self, sender: Option<NodeId>) {
        self.sender = sender.filter(|_| !self.are_equal).map(|sender| (sender, 0));
    }

    /// The sender, unless it seems to be down. If each lost part led to another node, a long transfer would hardly ever end.
    pub(super) fn ask_sender_again(&mut self) -> Option<NodeSet> {
        let (sender, asked) = self.sender.as_mut().filter(|(_, asked)| *asked < MOST_ASKED)?;
        *asked += 1;
        Some(NodeSet::only(*sender))
    }

    /// Rules 2 and 3. If `to` cannot get whole parts of this snapshot from `offset` on, returns the only part that it gets.
    pub(super) fn opening(&mut self, to: NodeId, upto: Slot, state: &Bytes, offset: u64) -> Option<SnapshotPart> {
        if self.are_equal || state.len() <= PART {
            return None;
        }
        let begun = self.begun.get(&to).filter(|(slot, _)| *slot == upto).map(|(_, first)| *first);
        let length = match begun {
            Some(first) if offset % PART as u64 == first as u64 => return None,
            _ if offset != 0 => 0,
            Some(first) => first,
            None => {
                let first = first_length(state);
                self.begun.insert(to, (upto, first));
                first
            }
        };
        Some(SnapshotPart { upto, total: state.len() as u64, offset: 0, part: state.slice(0..length) })
    }
}

/// Rule 3: a length from 1 to `PART - 1`. The factor is that of Knuth's multiplicative hashing.
fn first_length(state: &Bytes) -> usize {
    let mix = |hash: u64, word: u64| (hash.rotate_left(29) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let (words, rest) = state.as_slice().as_chunks();
    let words = words.iter().map(|word| u64::from_le_bytes(*word));
    let hash = words.chain(rest.iter().map(|byte| u64::from(*byte))).fold(1, mix);
    1 + (hash >> 32) as usize % (PART - 1)
}

/// Whether this is the only answer to a request, by rule 2 or 3.
pub(super) fn is_opening(part: &SnapshotPart) -> bool {
    part.offset == 0 && part.part.len() < PART && (PART as u64) < part.total
}

/// Adds nothing without a transfer of several parts, because saved searches contain hashes of learners.
impl Hash for Transfers {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if self.sender.is_some() || !self.begun.is_empty() {
            (self.sender, &self.begun).hash(state);
        }
    }
}

/// After this many repeated requests without an answer, a receiver gives up its parts, and asks another node.
const MOST_ASKED: u8 = 3;
