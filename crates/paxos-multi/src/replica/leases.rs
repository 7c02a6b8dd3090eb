//! When a node with leases may help to elect another leader.
//!
//! A node waits until no leader that it has followed can have a lease: see `may_vote` of `paxos-leader`. A change of members
//! needs a new ballot, so each change would stop the log for this time. But a node knows of two kinds of leaders that their
//! leases have ended:
//!
//! - **The candidate itself.** It has ended its lease when it opened a higher ballot.
//! - **A removed node.** It has ended its lease when it learned the change. If the change was chosen in a higher ballot
//!   instead, the election of this ballot has waited for the lease.
//!
//! Neither says anything about a third leader. A heartbeat does not prove that the leases of lower ballots have ended,
//! because its sender may have missed a change, and outdated voters may have elected it (mutant X1). A node has one timer for
//! all its leaders. So if it goes from one leader to the next before this timer fires, it waits at the next change.

use paxos_messages::{Ballot, Slot, multi::Effects};
use paxos_process::{NodeId, Value};

use crate::Replica;

/// With leases and members that can change: the highest ballot whose heartbeat this node has answered.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Followed(Option<Ballot>);

impl Followed {
    pub(crate) const NONE: Self = Self(None);
}

/// The `Prepare` with the highest ballot that waits for the end of a lease: its ballot, its sender and its first slot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Unanswered(Option<(Ballot, NodeId, Slot)>);

impl Unanswered {
    pub(crate) const NONE: Self = Self(None);
}

impl<V: Value> Replica<V> {
    /// Sets whether this node has leases: as the leader, it can then answer most reads at once, and as a follower, it
    /// waits with its votes. By default, a leader asks a quorum before it answers a read.
    ///
    /// With leases, reads are only correct if the clocks of two nodes never run at very different speeds: the timer
    /// `Lease` of a leader must fire before the timer `Suspicion` of a follower that was set at the same time. If a
    /// follower has no leases, the timer `Lease` must fire at once. `Leases` of `paxos-node` takes care of both. The
    /// followers vote for no other node before this timer fires. So `Request::Transfer` takes as long as an election
    /// after a crash, and a follower ignores `Request::Campaign` while it receives heartbeats.
    #[must_use]
    pub fn leased(mut self, leased: bool) -> Self {
        self.detector.set_leased(leased);
        self.reads.set_leased(leased);
        self
    }

    /// Whether this node may answer the `Prepare` of `candidate` now.
    pub(crate) fn may_promise(&self, candidate: NodeId, ballot: Ballot) -> bool {
        // A late `Prepare` does not end the lease of a later ballot.
        let has_ended_own = self.followed.0.is_some_and(|led| led < ballot);
        self.detector.may_vote_without(if has_ended_own {
            self.members.removed().with(candidate)
        } else {
            self.members.removed()
        })
    }

    /// Keeps a `Prepare` that this node may not answer yet.
    pub(crate) fn promise_later(&mut self, candidate: NodeId, ballot: Ballot, first: Slot) {
        self.unanswered.0 = self.unanswered.0.max(Some((ballot, candidate, first)));
    }

    /// The wait is over: no leader that this node has followed can still have a lease.
    pub(crate) fn answer_waiting_prepare(&mut self, out: &mut Effects<V>) {
        if let Some((ballot, candidate, first)) = self.unanswered.0.take() {
            self.on_prepare(candidate, ballot, first, out);
        }
    }

    /// Whether this node may open a ballot now. If not, it does so when the wait is over.
    pub(crate) fn may_open(&mut self) -> bool {
        self.detector.may_vote_without(self.members.removed()) || self.detector.may_campaign()
    }

    /// This node answers a heartbeat, and may confirm a lease with it. A leader runs, so a waiting `Prepare` is dropped.
    pub(crate) fn notify_heartbeat(&mut self, ballot: Ballot) {
        self.unanswered = Unanswered::NONE;
        if self.members.can_change() && self.detector.is_leased() {
            self.followed.0 = self.followed.0.max(Some(ballot));
        }
    }

    /// A lease of this leader has ended.
    pub(crate) fn on_lease_timeout(&mut self, lease: u64) {
        self.reads.end_lease(lease);
    }
}
