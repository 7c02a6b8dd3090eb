//! The hooks through which `replica.rs` and `phases.rs` call the extensions.
//!
//! | hook | implemented in |
//! |---|---|
//! | `may_promise`, `defer_prepare` | `replica/leases.rs` |
//! | `listens_to`, `may_propose`, `may_vote_for`, `may_count`, `notify_learned` | `replica/membership.rs` |
//! | `abstains`, `retry_recovery`, `notify_elected` | `replica/recovery.rs` |
//!
//! The hooks in this file each involve several extensions and determine the order in which they run.

use paxos_messages::{Ballot, Slot, multi::Effects};
use paxos_process::{NodeId, Value};

use crate::{Replica, replica::membership::Transition};

impl<V: Value> Replica<V> {
    /// Whether this node may open a ballot now. `may_open_ballot` comes last because, if it returns false, it also
    /// schedules an election for later.
    pub(crate) fn may_campaign(&mut self) -> bool {
        !self.abstains() && self.may_lead() && self.may_open_ballot()
    }

    /// Called when this node has voted for a proposal, which shows that `proposer` is alive.
    #[inline(always)]
    pub(crate) fn notify_voted_for(&mut self, proposer: NodeId, out: &mut Effects<V>) {
        self.detector.voted_for(proposer, out);

        // On a slow link, a new leader's first heartbeat waits behind all the values that it re-proposes.
        if self.detects_loss() && proposer != self.id && self.detector.leader() != Some(proposer) {
            self.detector.election_goes_on(out);
        }
    }

    /// Called when an acceptor has voted in this ballot, in slot `first` and possibly in the following slots.
    #[inline(always)]
    pub(crate) fn notify_vote_received(&mut self, from: NodeId, ballot: Ballot, first: Slot) {
        // On a slow link, heartbeat replies are held up behind proposals, but votes also show that the node is alive.
        if from != self.id && self.proposer.leads() == Some(ballot) {
            self.detector.alive(from);
        }

        self.select_quorum(from, first, ballot);
    }

    /// Called once all three roles know about the newly learned slots. `transition` is the result of `notify_learned`.
    #[inline(always)]
    pub(crate) fn notify_slots_closed(&mut self, transition: Option<Transition>, out: &mut Effects<V>) {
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
