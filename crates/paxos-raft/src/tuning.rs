//! Applies a [`Tuning`] to a replica. A `Tuning` is a set of flags that enable optional behaviour, such as overlapping
//! reads. [`Tuning::SHIPPED`] enables everything that real clusters use.

use paxos_leader::LeadershipTransfer;
use paxos_messages::{Tunable, Tuning};
use paxos_process::Value;

use crate::{
    Replica,
    replica::{delays::Delays, snapshot_gaps::SnapshotGaps},
};

impl<V: Value> Tunable for Replica<V> {
    /// Applies the options that concern Raft, and ignores the others.
    fn tuned(mut self, tuning: Tuning) -> Self {
        self.leadership_transfer = LeadershipTransfer::new(tuning.catch_up_first).with_backoff(tuning.backs_off);
        self.snapshot_gaps = SnapshotGaps::new(tuning.detects_loss);
        self.delays = Delays::new(tuning.tolerates_delays);

        self.with_receipts(tuning.receipts)
            .with_early_answers(tuning.early_answers)
            .with_overlapping_reads(tuning.short_waits)
    }
}

#[cfg(test)]
mod tests {
    use paxos_process::{NodeId, NodeSet};
    use paxos_quorums::Quorums;

    use super::*;
    use crate::Options;

    fn quorums() -> Quorums {
        Quorums::majority(NodeSet::first(3)).unwrap()
    }

    fn new_replica() -> Replica<char> {
        Replica::new(NodeId(1), quorums(), Options::default())
    }

    #[test]
    fn the_constructors_enable_the_shipped_tuning() {
        assert_eq!(new_replica(), new_replica().tuned(Tuning::SHIPPED));
        assert_eq!(new_replica(), Replica::shipped(NodeId(1), quorums()));
    }

    #[test]
    fn every_option_can_be_turned_off_again() {
        assert_eq!(new_replica().tuned(Tuning::NONE), Replica::untuned(NodeId(1), quorums(), Options::default()));
    }
}
