//! A leader repeats entries that are lost, but not entries that still wait for a full link. [`Receipts`] tell them
//! apart.

use paxos_leader::Receipts;
use paxos_process::{NodeSet, Value};

use crate::{Effects, Replica};

impl<V: Value> Replica<V> {
    /// With `true`, a leader does not repeat values that still wait for a full link: see [`Receipts`]. Use this on a
    /// real network. Its heartbeats then differ from each other, so a model checker has more states to search.
    #[must_use]
    pub fn with_receipts(mut self, receipts: bool) -> Self {
        self.receipts = if receipts { Receipts::ON } else { Receipts::OFF };
        self
    }

    /// If this node leads, returns the followers that need their messages again. With receipts, an interval ends for a
    /// follower only when it has answered. Single parts of a snapshot are retransmitted here.
    pub(crate) fn find_lost_messages(&mut self, out: &mut Effects<V>) -> Option<NodeSet> {
        let missing = self.receipts.missing();
        let receivers = self.snapshot_receivers();
        let leading = self.leading()?;
        let awaited = leading.awaited();
        let mut overdue = leading.rewind_overdue(missing.union(receivers));

        for node in receivers.difference(missing).iter() {
            if !self.retransmit_lost_parts(node, out) {
                self.leading()?.rewind_snapshot(node);
                overdue.insert(node);
            }
        }

        if self.receipts.are_on() && !awaited.is_empty() {
            self.receipts.ask(awaited.difference(missing), self.reads.round());
            self.reads.new_round();
        }
        Some(overdue)
    }
}
