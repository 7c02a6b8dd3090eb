//! Retransmission. A leader retransmits entries that were lost, but not entries that are still queued on a saturated
//! link. It uses [`Receipts`] to tell them apart.

use paxos_leader::Receipts;
use paxos_process::{NodeSet, Value};

use crate::{Effects, Replica};

impl<V: Value> Replica<V> {
    /// Enables or disables [`Receipts`]. With receipts, a leader doesn't retransmit entries that are still queued on a
    /// saturated link. Enable them on a real network. They make heartbeats differ from one another, so a model checker
    /// has more states to explore.
    #[must_use]
    pub fn with_receipts(mut self, is_enabled: bool) -> Self {
        self.receipts = if is_enabled { Receipts::ON } else { Receipts::OFF };
        self
    }

    /// Returns the followers whose messages must be retransmitted, or `None` if this node isn't the leader. With
    /// receipts, a heartbeat interval counts for a follower only once that follower has replied. Individual lost parts
    /// of a snapshot are retransmitted right here.
    pub(crate) fn detect_lost_messages(&mut self, out: &mut Effects<V>) -> Option<NodeSet> {
        let missing_receipts = self.receipts.missing();
        let snapshot_receivers = self.snapshot_receivers();
        let leader = self.leader_state_mut()?;
        let awaited = leader.awaited_followers();
        let mut overdue = leader.rewind_overdue(missing_receipts.union(snapshot_receivers));

        for node in snapshot_receivers.difference(missing_receipts).iter() {
            if !self.retransmit_lost_parts(node, out) {
                self.leader_state_mut()?.rewind_snapshot(node);
                overdue.insert(node);
            }
        }

        if self.receipts.are_on() && !awaited.is_empty() {
            self.receipts.ask(awaited.difference(missing_receipts), self.reads.round());
            self.reads.new_round();
        }
        Some(overdue)
    }
}
