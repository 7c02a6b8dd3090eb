//! Where `replica.rs` and `phases.rs` meet the extensions.
//!
//! | call | answered in |
//! |---|---|
//! | `may_promise`, `promise_later` | `replica/leases.rs` |
//! | `listens_to`, `may_propose`, `may_vote_for`, `may_count`, `notify_learned` | `replica/change.rs` |
//! | `abstains`, `retry_rejoining`, `notify_elected` | `replica/recovery.rs` |
//!
//! The calls in this file concern several extensions, and fix their order.

use paxos_messages::{Ballot, Slot, multi::Effects};
use paxos_process::{NodeId, Value};

use crate::{Replica, replica::change::Transition};

impl<V: Value> Replica<V> {
    /// Whether this node may open a ballot now. `may_open` comes last, because it schedules a later election if it says no.
    pub(crate) fn may_campaign(&mut self) -> bool {
        !self.abstains() && self.may_lead() && self.may_open()
    }

    /// An acceptor has voted in this ballot, in `first` and perhaps in the slots after it.
    #[inline(always)]
    pub(crate) fn notify_vote(&mut self, from: NodeId, ballot: Ballot, first: Slot) {
        // On a slow link, the answers to heartbeats wait behind proposals, but the votes show that the node runs.
        if from != self.id && self.proposer.leads() == Some(ballot) {
            self.detector.alive(from);
        }
        self.spare(from, first, ballot);
    }

    /// All three roles know about the newly learned slots. `transition` is the result of `notify_learned`.
    #[inline(always)]
    pub(crate) fn notify_closed(&mut self, transition: Option<Transition>, out: &mut Effects<V>) {
        if let Some(transition) = transition {
            self.announce_change(transition, out);
        }
        if self.abstains() {
            self.continue_recovery(out);
        }
        if self.members.can_change() {
            self.complete_change(out);
        }
    }
}
