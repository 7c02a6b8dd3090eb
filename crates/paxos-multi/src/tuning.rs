//! The switches of a replica, as one value.

use paxos_leader::Handover;
use paxos_messages::{Tunable, Tuning};
use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;

use crate::{
    Options, Replica,
    replica::{long_election::LongElection, near::Near},
};

impl<V: Value> Tunable for Replica<V> {
    fn tuned(mut self, tuning: Tuning) -> Self {
        self.near = if tuning.measured { Near::Measured } else { Near::Guessed };
        self.handover = Handover::new(tuning.catch_up_first).backing_off(tuning.backs_off);
        self.long_election = LongElection::new(tuning.asks_again);
        self.with_receipts(tuning.receipts).with_overlapping_reads(tuning.short_waits)
    }
}

impl<V: Value> Replica<V> {
    /// Creates the node that real clusters run: it has the default [`Options`], and [`Tuning::SHIPPED`]. For other options, call
    /// [`tuned`](Tunable::tuned) after [`new`](Self::new). After a restart, replay the records of the node before you use it.
    #[must_use]
    pub fn shipped(id: NodeId, quorums: Quorums) -> Self {
        Self::new(id, quorums, Options::default()).tuned(Tuning::SHIPPED)
    }

    /// The switches of this replica that are on.
    #[must_use]
    pub fn tuning(&self) -> Tuning {
        let mut tuning = Tuning::NONE;
        tuning.receipts = self.has_receipts();
        tuning.short_waits = self.has_overlapping_reads();
        tuning.measured = self.near == Near::Measured;
        tuning.catch_up_first = self.handover.is_on();
        tuning.backs_off = self.handover.backs_off();
        tuning.asks_again = self.long_election.is_on();
        tuning
    }
}
