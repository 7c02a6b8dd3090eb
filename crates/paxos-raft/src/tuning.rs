//! The switches of a replica, as one value.

use paxos_messages::{Tunable, Tuning};
use paxos_process::Value;

use crate::Replica;

impl<V: Value> Tunable for Replica<V> {
    fn tuned(self, tuning: Tuning) -> Self {
        self.with_receipts(tuning.receipts)
            .with_early_answers(tuning.early_answers)
            .with_overlapping_reads(tuning.short_waits)
    }
}
