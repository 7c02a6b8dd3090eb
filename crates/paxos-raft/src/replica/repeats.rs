//! A leader repeats entries that are lost, but not entries that still wait for a full link. [`Receipts`] tell them
//! apart.

use paxos_leader::Receipts;
use paxos_process::{NodeSet, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    /// With `true`, a leader does not repeat values that still wait for a full link: see [`Receipts`]. Use this on a
    /// real network. Its heartbeats then differ from each other, so a model checker has more states to search.
    #[must_use]
    pub fn with_receipts(mut self, receipts: bool) -> Self {
        self.receipts = if receipts { Receipts::ON } else { Receipts::OFF };
        self
    }

    /// If this node leads, returns the followers that need their messages again. With receipts, an interval ends for a
    /// follower only when it has answered.
    pub(crate) fn find_lost_messages(&mut self) -> Option<NodeSet> {
        let missing = self.receipts.missing();
        let leading = self.leading()?;
        let (awaited, overdue) = (leading.awaited(), leading.rewind_overdue(missing));
        if self.receipts.are_on() && !awaited.is_empty() {
            self.receipts.ask(awaited.difference(missing), self.reads.round());
            self.reads.new_round();
        }
        Some(overdue)
    }
}
