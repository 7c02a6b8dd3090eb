//! A leader with a lease answers reads without asking. So its followers elect no other leader before the lease has
//! ended.

use paxos_process::{NodeId, Value};

use crate::{Effects, Message, Position, Replica, Term};

/// The `RequestVote` with the highest term that waits for the end of a lease: its term, its sender, and the end of the
/// sender's log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Unanswered(Option<(Term, NodeId, Position)>);

impl Unanswered {
    pub(crate) const NONE: Self = Self(None);
}

impl<V: Value> Replica<V> {
    /// Sets whether this node has leases: see `leased` of `paxos_multi::Replica`.
    #[must_use]
    pub fn leased(mut self, leased: bool) -> Self {
        self.detector.set_leased(leased);
        self.reads.set_leased(leased);
        self
    }

    /// Whether this node may handle a `RequestVote` now. If not, it does not enter the term of the candidate either.
    pub(crate) fn may_vote(&self) -> bool {
        self.detector.may_vote() || self.has_removed_leader()
    }

    /// Keeps a `RequestVote` that this node may not handle yet.
    pub(crate) fn vote_later(&mut self, candidate: NodeId, term: Term, last: Position) {
        self.unanswered.0 = self.unanswered.0.max(Some((term, candidate, last)));
    }

    /// The wait is over: no leader that this node has followed can still have a lease.
    pub(crate) fn answer_waiting_candidate(&mut self, out: &mut Effects<V>) {
        if let Some((term, candidate, last)) = self.unanswered.0.take() {
            self.receive(candidate, Message::RequestVote { term, last }, out);
        }
    }

    /// A leader runs, so a waiting `RequestVote` is dropped. Entries and snapshots count as heartbeats too.
    pub(crate) const fn notify_heartbeat(&mut self) {
        self.unanswered = Unanswered::NONE;
    }

    /// Whether `Behind` may leave at once. If it can confirm a lease, the term must be on disk first. Otherwise, after
    /// a restart, a late `TimeoutNow` of an earlier term would end the wait for this lease.
    pub(crate) const fn may_refuse_before_sync(&self) -> bool {
        !self.detector.is_leased()
    }

    /// A lease of this leader has ended.
    pub(crate) fn on_lease_timeout(&mut self, lease: u64) {
        self.reads.end_lease(lease);
    }
}
