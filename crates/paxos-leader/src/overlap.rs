//! Overlapping heartbeat rounds, which let a read complete in one round trip instead of first waiting for an earlier
//! round to end. A *round* is a numbered heartbeat with which a leader confirms that it still leads.
//!
//! The rule in `reads.rs` still applies: a reply counts towards a read only if its heartbeat was sent after the read
//! arrived.

use alloc::collections::VecDeque;

use paxos_process::{NodeId, NodeSet};

/// The pending reads, oldest first, or `None` if rounds don't overlap.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct OverlappingReads(Option<VecDeque<PendingRead>>);

/// A read that is waiting for a quorum to confirm the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct PendingRead {
    id: u64,
    /// The round that was started for this read.
    round: u64,
    /// The nodes that have replied in this round or a later one.
    confirmed_by: NodeSet,
}

impl OverlappingReads {
    pub(crate) const fn new(is_enabled: bool) -> Self {
        Self(if is_enabled { Some(VecDeque::new()) } else { None })
    }

    pub(crate) const fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// If rounds overlap, queues the read, advances `current_round` to start a round for it, and returns true.
    /// Otherwise returns false.
    pub(crate) fn try_push(&mut self, read_id: u64, current_round: &mut u64) -> bool {
        let Some(pending) = &mut self.0 else { return false };
        *current_round += 1;
        pending.push_back(PendingRead { id: read_id, round: *current_round, confirmed_by: NodeSet::EMPTY });
        true
    }

    /// Records a reply to the heartbeat of `round`. It also counts for earlier rounds, whose replies may have been
    /// lost.
    pub(crate) fn on_heartbeat_reply(&mut self, from: NodeId, round: u64) {
        let Some(pending) = &mut self.0 else { return };
        for read in pending.iter_mut().take_while(|read| read.round <= round) {
            read.confirmed_by.insert(from);
        }
    }

    /// Removes the reads that a quorum has confirmed and yields their IDs, oldest first.
    pub(crate) fn take_confirmed(&mut self, is_quorum: impl Fn(NodeSet) -> bool) -> impl Iterator<Item = u64> {
        core::iter::from_fn(move || {
            let pending = self.0.as_mut()?;
            if !is_quorum(pending.front()?.confirmed_by) {
                return None;
            }
            pending.pop_front().map(|oldest| oldest.id)
        })
    }
}
