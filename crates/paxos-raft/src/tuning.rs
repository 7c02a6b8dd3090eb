//! The switches of a replica, as one value.

use paxos_leader::Handover;
use paxos_messages::{Tunable, Tuning};
use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;

use crate::{Options, Replica, replica::snapshot_gaps::SnapshotGaps};

impl<V: Value> Tunable for Replica<V> {
    fn tuned(mut self, tuning: Tuning) -> Self {
        self.handover = Handover::new(tuning.catch_up_first).backing_off(tuning.backs_off);
        self.snapshot_gaps = SnapshotGaps::new(tuning.detects_loss);
        self.with_receipts(tuning.receipts)
            .with_early_answers(tuning.early_answers)
            .with_overlapping_reads(tuning.short_waits)
    }
}

impl<V: Value> Replica<V> {
    /// Creates the node that real clusters run: it has the default [`Options`], and [`Tuning::SHIPPED`]. For other
    /// options, call [`tuned`](Tunable::tuned) after [`new`](Self::new). After a restart, replay the records of the
    /// node before you use it.
    #[must_use]
    pub fn shipped(id: NodeId, quorums: Quorums) -> Self {
        Self::new(id, quorums, Options::default()).tuned(Tuning::SHIPPED)
    }
}
