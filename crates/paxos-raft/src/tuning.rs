//! Applies a [`Tuning`] to a replica. A `Tuning` is a set of flags that enable optional behaviour, such as overlapping
//! reads. [`Tuning::SHIPPED`] enables everything that real clusters use.

use paxos_leader::Handover;
use paxos_messages::{Tunable, Tuning};
use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;

use crate::{
    Options, Replica,
    replica::{delays::Delays, snapshot_gaps::SnapshotGaps},
};

impl<V: Value> Tunable for Replica<V> {
    /// Applies the options that concern Raft, and ignores the others.
    fn tuned(mut self, tuning: Tuning) -> Self {
        self.handover = Handover::new(tuning.catch_up_first).backing_off(tuning.backs_off);
        self.snapshot_gaps = SnapshotGaps::new(tuning.detects_loss);
        self.delays = Delays::new(tuning.tolerates_delays);

        self.with_receipts(tuning.receipts)
            .with_early_answers(tuning.early_answers)
            .with_overlapping_reads(tuning.short_waits)
    }
}

impl<V: Value> Replica<V> {
    /// Creates a node configured as in real clusters, with the default [`Options`] and [`Tuning::SHIPPED`]. To use
    /// other options, call [`new`](Self::new) followed by [`tuned`](Tunable::tuned). After a restart, replay the node's
    /// records before using it.
    #[must_use]
    pub fn shipped(id: NodeId, quorums: Quorums) -> Self {
        Self::new(id, quorums, Options::default()).tuned(Tuning::SHIPPED)
    }
}
