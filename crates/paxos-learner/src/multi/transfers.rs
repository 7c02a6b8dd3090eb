//! Prevents parts of two different snapshots from being mixed during a transfer. A snapshot is sent in parts of up to
//! [`MAX_PART_BYTES`] bytes.
//!
//! Two snapshots of the same slot can have the same state and size but different bytes, such as two encodings of a hash
//! map. A part doesn't identify which of them it belongs to. Unless the application declares that its snapshots are
//! equal, three rules therefore apply:
//!
//! 1. **A receiver takes all parts from the node that sent the first one.** After a restart, it no longer knows which
//!    node that was. Every first part restarts the transfer, because its sender may have restarted.
//! 2. **A sender continues a transfer only if it started that transfer itself, since its last restart.** Otherwise it
//!    sends an empty part, and the receiver asks for the snapshot from the beginning.
//! 3. **The length of the first part depends on a hash of the whole snapshot**, so the parts of two snapshots start at
//!    different offsets. This guards against a message that was sent before the sender restarted but arrives
//!    afterwards. Such a late part, or the reply to such a late request, has a 1 in 65,535 chance of fitting.

use alloc::collections::BTreeMap;

use paxos_messages::{
    Bytes, Slot,
    multi::{MAX_PART_BYTES, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet};

/// The nodes with which a learner has started snapshot transfers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Transfers {
    /// Whether all snapshots of a slot are byte-identical. If so, the other fields are unused.
    pub(super) snapshots_are_equal: bool,
    /// The node that sent the parts received so far, and the number of retries since its last part.
    sender: Option<(NodeId, u8)>,
    /// For each receiver, the last snapshot whose first part was sent to it, and the length of that part.
    started: BTreeMap<NodeId, (Slot, usize)>,
}

impl Transfers {
    /// The initial state, with no transfers.
    pub(super) const NONE: Self = Self { snapshots_are_equal: false, sender: None, started: BTreeMap::new() };

    /// Rule 1: whether one of `nodes` may continue the transfer in progress.
    pub(super) fn may_continue(&self, nodes: NodeSet) -> bool {
        self.snapshots_are_equal || self.sender.is_some_and(|(sender, _)| nodes.contains(sender))
    }

    /// Sets the node that sent the parts received so far, or `None` if there aren't any.
    pub(super) fn set_sender(&mut self, sender: Option<NodeId>) {
        self.sender = sender.filter(|_| !self.snapshots_are_equal).map(|sender| (sender, 0));
    }

    /// Counts a retry and returns the current sender, unless it seems to be down. If every lost part caused a switch to
    /// another node, a long transfer would hardly ever finish.
    pub(super) fn retry_sender(&mut self) -> Option<NodeSet> {
        let (sender, retries) = self.sender.as_mut().filter(|(_, retries)| *retries < MAX_RETRIES)?;
        *retries += 1;
        Some(NodeSet::only(*sender))
    }

    /// Applies rules 2 and 3. Returns `None` if `receiver` can be sent full-size parts of this snapshot starting at
    /// `offset`. Otherwise returns the *opening part* to send instead, which is a short or empty first part.
    pub(super) fn opening_part(
        &mut self,
        receiver: NodeId,
        upto: Slot,
        state: &Bytes,
        offset: u64,
    ) -> Option<SnapshotPart> {
        if self.snapshots_are_equal || state.len() <= MAX_PART_BYTES {
            return None;
        }

        let sent_length = self.started.get(&receiver).filter(|(slot, _)| *slot == upto).map(|(_, length)| *length);
        let length = match sent_length {
            // The offset lines up with the first part that this node sent, so the transfer continues.
            Some(length) if offset % MAX_PART_BYTES as u64 == length as u64 => return None,
            _ if offset != 0 => 0, // rule 2: an empty part makes the receiver start over
            // The receiver is starting from the beginning, so send or resend the first part (rule 3).
            Some(length) => length,
            None => {
                let length = first_length(state);
                self.started.insert(receiver, (upto, length));
                length
            }
        };
        Some(SnapshotPart { upto, total: state.len() as u64, offset: 0, part: state.slice(0..length) })
    }
}

/// Rule 3: returns the length of a snapshot's first part, from 1 to `MAX_PART_BYTES - 1`. The multiplier comes from
/// Knuth's multiplicative hashing.
fn first_length(state: &Bytes) -> usize {
    let mix = |hash: u64, word: u64| (hash.rotate_left(29) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    // Hash the snapshot eight bytes at a time, followed by the remaining bytes.
    let (words, remaining_bytes) = state.as_slice().as_chunks();
    let words = words.iter().map(|word| u64::from_le_bytes(*word));
    let hash = words.chain(remaining_bytes.iter().map(|byte| u64::from(*byte))).fold(1, mix);
    // Use the upper half of the hash, which the multiplication mixes best.
    1 + (hash >> 32) as usize % (MAX_PART_BYTES - 1)
}

/// Whether this is an opening part: a short or empty first part that is the entire reply to a request (rules 2 and 3).
pub(super) fn is_opening_part(part: &SnapshotPart) -> bool {
    part.offset == 0 && part.part.len() < MAX_PART_BYTES && part.total > MAX_PART_BYTES as u64
}

/// After this many unanswered retries, a receiver discards its parts and asks another node.
const MAX_RETRIES: u8 = 3;
