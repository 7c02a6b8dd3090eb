//! Applies a [`Tuning`], the set of optional optimisations, to a replica and reads it back. Each option belongs to one
//! of the replica's extensions, and `Tuning` documents what it does.

use paxos_leader::LeadershipTransfer;
use paxos_messages::{Tunable, Tuning};
use paxos_process::Value;

use crate::{
    Replica,
    replica::{long_election::LongElection, transfer_lag::LagCheck},
};

impl<V: Value> Tunable for Replica<V> {
    /// Passes each option to the extension that implements it. Options for other protocols and for the stores are
    /// ignored.
    fn tuned(mut self, tuning: Tuning) -> Self {
        self.lag_check = if tuning.measured { LagCheck::ByDriver } else { LagCheck::ByReplica };
        self.leadership_transfer = LeadershipTransfer::new(tuning.catch_up_first).with_backoff(tuning.backs_off);
        self.long_election = LongElection::new(tuning.asks_again);

        self.with_receipts(tuning.receipts)
            .with_loss_detection(tuning.detects_loss)
            .with_delay_tolerance(tuning.tolerates_delays)
            .with_overlapping_reads(tuning.short_waits)
    }
}

impl<V: Value> Replica<V> {
    /// The tuning options that are enabled on this replica.
    #[must_use]
    pub fn tuning(&self) -> Tuning {
        let mut tuning = Tuning::NONE;
        tuning.receipts = self.has_receipts();
        tuning.short_waits = self.has_overlapping_reads();
        tuning.measured = self.lag_check == LagCheck::ByDriver;
        tuning.catch_up_first = self.leadership_transfer.is_enabled();
        tuning.backs_off = self.leadership_transfer.backs_off();
        tuning.asks_again = self.long_election.is_enabled();
        tuning.detects_loss = self.detects_loss();
        tuning.tolerates_delays = self.tolerates_delays();
        tuning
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

        let recovering = Replica::<char>::without_memory(NodeId(1), quorums(), Options::default(), 7);
        assert_eq!(recovering, recovering.clone().tuned(Tuning::SHIPPED));
    }

    #[test]
    fn every_option_can_be_turned_off_again() {
        assert_eq!(new_replica().tuned(Tuning::NONE), Replica::untuned(NodeId(1), quorums(), Options::default()));
    }
}
