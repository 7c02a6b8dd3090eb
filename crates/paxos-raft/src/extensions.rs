//! Where `replica.rs` and `phases.rs` meet the extensions.
//!
//! | call | answered in |
//! |---|---|
//! | `may_vote`, `vote_later`, `may_refuse_before_sync`, `notify_heartbeat` | `replica/leases.rs` |
//! | `listens_to`, `voters`, `others`, `may_propose`, `notify_proposed`, `notify_written` | `replica/change.rs` |
//! | `answers_early`, `receivers_of_answer` | `replica/early.rs` |
//!
//! The calls in this file concern several extensions, and fix their order.

use paxos_process::{NodeId, Value};

use crate::{Effects, Replica};

impl<V: Value> Replica<V> {
    /// Whether this node may start a term now. The detector comes last, because it schedules a later election if it
    /// says no.
    pub(crate) fn may_campaign(&mut self) -> bool {
        self.may_lead() && self.detector.may_campaign()
    }

    /// Whether this leader may append commands of its application. It may not while it hands over. A removed leader
    /// appends nothing after the final entry either. So all its commands are chosen before it hands over, and none of
    /// its clients waits for a timeout.
    #[inline]
    pub(crate) fn may_append(&self) -> bool {
        !self.transfers() && (self.members.are_fixed() || self.is_voter(self.id))
    }

    /// This leader has counted an answer. A change of members and a transfer can both wait for it.
    #[inline]
    pub(crate) fn notify_counted(&mut self, out: &mut Effects<V>) {
        self.complete_change(out);
        self.ask_transferee(out);
    }

    /// A follower knew no higher term when it received the message with this `round`.
    pub(crate) fn notify_answer(&mut self, from: NodeId, round: u64, out: &mut Effects<V>) {
        if self.leads().is_some() && from != self.id {
            self.detector.alive(from);
            self.receipts.answer(from, round);
            self.confirm_reads(from, round, out);
            self.transfer_if_caught_up(from, out);
        }
    }
}
