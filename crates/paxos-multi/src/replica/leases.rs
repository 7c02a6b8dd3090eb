//! Decides when a node in a cluster with leases may help to elect another leader.
//!
//! A node waits until no leader that it has followed can still hold a lease: see `may_vote` in `paxos-leader`. Since a
//! membership change requires a new ballot, every change would stall the log for that long. There are two kinds of
//! leader, however, whose leases are known to have ended:
//!
//! - **The candidate itself.** It gave up its lease when it opened a higher ballot.
//! - **A removed node.** It gave up its lease when it learned of the change. If the change was chosen in a higher
//!   ballot instead, that ballot's election has already waited for the lease to expire.
//!
//! Neither case says anything about a third leader. A heartbeat doesn't prove that the leases of lower ballots have
//! ended, because its sender may have missed a change and been elected by outdated voters (mutant X1). A node uses a
//! single timer for all the leaders it has followed, so if it moves from one leader to the next before that timer
//! fires, it has to wait at the next change.

use paxos_messages::{Ballot, Slot, multi::Effects};
use paxos_process::{NodeId, Value};

use crate::Replica;

/// The highest ballot whose heartbeat this node has replied to. Used only with both leases and membership changes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct FollowedBallot(Option<Ballot>);

impl FollowedBallot {
    pub(crate) const NONE: Self = Self(None);
}

/// The ballot, sender and first slot of the highest `Prepare` that is waiting for a lease to expire.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct DeferredPrepare(Option<(Ballot, NodeId, Slot)>);

impl DeferredPrepare {
    pub(crate) const NONE: Self = Self(None);
}

impl<V: Value> Replica<V> {
    /// Enables or disables leases. With leases, a leader can serve most reads immediately, and a follower delays its
    /// votes in elections. By default, a leader checks with a quorum before it serves a read.
    ///
    /// With leases, reads are correct only if the clocks of any two nodes never run at very different rates: a leader's
    /// `Lease` timer must fire before a follower's `Suspicion` timer that was set at the same moment. If any follower
    /// runs without leases, the `Lease` timer must fire immediately. `Leases` in `paxos-node` takes care of both
    /// conditions. Followers don't vote for another node until their `Suspicion` timer fires. As a result,
    /// `Request::Transfer` takes as long as an election after a crash, and a follower ignores `Request::Campaign` while
    /// it is receiving heartbeats.
    #[must_use]
    pub fn leased(mut self, leased: bool) -> Self {
        self.detector.set_leased(leased);
        self.reads.set_leased(leased);
        self
    }

    /// Whether this node may reply to a `Prepare` from `candidate` now.
    pub(crate) fn may_promise(&self, candidate: NodeId, ballot: Ballot) -> bool {
        // A delayed `Prepare` doesn't end the lease of a later ballot.
        let candidate_ended_lease = self.followed.0.is_some_and(|followed| followed < ballot);
        let removed = self.members.removed();
        let without_lease = if candidate_ended_lease { removed.with(candidate) } else { removed };

        self.detector.may_vote_without(without_lease)
    }

    /// Defers a `Prepare` that this node may not reply to yet.
    pub(crate) fn defer_prepare(&mut self, candidate: NodeId, ballot: Ballot, first: Slot) {
        self.unanswered.0 = self.unanswered.0.max(Some((ballot, candidate, first)));
    }

    /// Handles the deferred `Prepare`, now that no leader that this node has followed can still hold a lease.
    pub(crate) fn handle_deferred_prepare(&mut self, out: &mut Effects<V>) {
        if let Some((ballot, candidate, first)) = self.unanswered.0.take() {
            self.on_prepare(candidate, ballot, first, out);
        }
    }

    /// Whether this node may open a ballot now. If not, it does so when the wait is over.
    pub(crate) fn may_open_ballot(&mut self) -> bool {
        self.detector.may_vote_without(self.members.removed()) || self.detector.may_campaign()
    }

    /// Called when this node replies to a heartbeat, which may confirm a lease. A leader is alive, so any deferred
    /// `Prepare` is dropped.
    pub(crate) fn notify_heartbeat(&mut self, ballot: Ballot) {
        self.unanswered = DeferredPrepare::NONE;
        if self.members.can_change() && self.detector.is_leased() {
            self.followed.0 = self.followed.0.max(Some(ballot));
        }
    }

    /// Called when one of this leader's leases expires.
    pub(crate) fn on_lease_timeout(&mut self, lease: u64) {
        self.reads.end_lease(lease);
    }
}
