//! A leader retransmits values that were lost, but not values that are still queued on a saturated link. It uses
//! [`Receipts`] to tell them apart.

use alloc::collections::BTreeMap;
use core::hash::{Hash, Hasher};

use paxos_leader::Receipts;
use paxos_messages::{Slot, multi::Effects};
use paxos_process::{NodeId, NodeSet, Value};

use crate::Replica;

/// What a leader has sent that may still be in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InFlight {
    /// The receipts for proposals. If these are disabled, the other fields are unused.
    proposals: Receipts,
    /// The receipts for replies to `Fetch`.
    pages: Receipts,
    /// For each node, the first slot after the last page sent to it.
    page_ends: BTreeMap<NodeId, Slot>,
    /// See [`Tuning::detects_loss`](paxos_messages::Tuning::detects_loss).
    detects_loss: bool,
}

impl InFlight {
    pub(crate) const NONE: Self =
        Self { proposals: Receipts::OFF, pages: Receipts::OFF, page_ends: BTreeMap::new(), detects_loss: false };
}

impl<V: Value> Replica<V> {
    /// If `true`, a leader doesn't retransmit values that are still queued on a saturated link: see [`Receipts`].
    /// Enable this on a real network. It makes heartbeats differ from one another, so a model checker has more states
    /// to explore.
    #[must_use]
    pub fn with_receipts(mut self, receipts: bool) -> Self {
        let receipts = if receipts { Receipts::ON } else { Receipts::OFF };
        self.in_flight =
            InFlight { proposals: receipts.clone(), pages: receipts, page_ends: BTreeMap::new(), ..self.in_flight };
        self
    }

    pub(crate) const fn has_receipts(&self) -> bool {
        self.in_flight.proposals.are_on()
    }

    pub(crate) fn with_loss_detection(mut self, is_on: bool) -> Self {
        self.in_flight.detects_loss = is_on;
        Self { learner: self.learner.with_loss_detection(is_on), ..self }
    }

    pub(crate) const fn detects_loss(&self) -> bool {
        self.in_flight.detects_loss
    }

    /// Whether all that holds up this leader is a proposal of its own. Retransmitting it is faster than a new election.
    pub(crate) fn only_awaits_votes(&self) -> bool {
        self.detects_loss() && !self.learner.is_behind() && self.proposer.proposed(self.learner.learned()).is_some()
    }

    /// Call this before each regular heartbeat. For the proposer, a heartbeat interval ends only when a quorum has
    /// replied to the heartbeat that started it. By then, any proposal sent before that heartbeat should have received
    /// its votes.
    pub(crate) fn repeat_lost_proposals(&mut self, out: &mut Effects<V>) {
        let (ballot, quorums, others) = (self.proposer.leads(), self.proposer.voters().first, self.others());
        let has_proposals = self.proposer.proposed(self.learner.learned()).is_some();
        let InFlight { proposals: receipts, pages, detects_loss, .. } = &mut self.in_flight;
        let is_idle = self.serves && !has_proposals && pages.missing().is_empty();
        let (missing, sent) = (receipts.missing(), out.sends.len());
        if quorums.is_phase2(quorums.members().difference(missing)) {
            // If a thrifty leader has selected a node that is slow or down, only the other nodes need the proposals.
            let served = self.proposer.selected().filter(|selected| !selected.intersection(missing).is_empty());
            let voted = |slot| self.learner.voters(slot, ballot).union(served.unwrap_or(NodeSet::EMPTY));
            if *detects_loss {
                self.proposer.retransmit_lost(voted, out);
            } else {
                self.proposer.again(voted, out);
            }
            if !is_idle || sent < out.sends.len() {
                receipts.ask(others, self.reads.round());
            }
        }
        if receipts.are_on() && (!is_idle || sent < out.sends.len()) {
            self.reads.new_round();
        }
    }

    /// Whether this node replies to a `Fetch`. A follower can't see its leader's send queue and asks again while the
    /// reply is still waiting there, so the leader resends the same values only after it has a receipt.
    pub(crate) fn may_send_page(&mut self, to: NodeId, first: Slot, partial: Option<(Slot, u64)>) -> bool {
        let gets_heartbeats = self.proposer.leads().is_some() && self.others().contains(to);
        let needs_snapshot = first < self.learner.first();
        // A learner that detects loss asks for exact ranges and limits its own retries, which a missing receipt would
        // only delay. A request doesn't show whether its sender does, so this node assumes the same option as its own.
        // However, each request for slots that a snapshot has replaced would start that snapshot again.
        let needs_receipt = match partial {
            _ if !self.detects_loss() => !needs_snapshot,
            Some((_, 0)) => needs_snapshot,
            Some(_) => false,
            None => true,
        };
        if !self.has_receipts() || !gets_heartbeats || !needs_receipt {
            return true;
        }
        let end = if needs_snapshot { self.learner.first() } else { self.learner.page_end(first, partial) };
        let InFlight { pages, page_ends, .. } = &mut self.in_flight;
        // A node that has lost its disk doesn't reply to heartbeats, so its receipt would never arrive.
        let is_awaited = self.detector.is_alive(to) && pages.missing().contains(to);
        if is_awaited && page_ends.get(&to).is_some_and(|end| first < *end) {
            return false;
        }
        pages.ask(NodeSet::only(to), self.reads.round());
        page_ends.insert(to, end);
        true
    }

    /// Records that `from` has replied to the heartbeat of this round.
    pub(crate) fn note_receipt(&mut self, from: NodeId, round: u64) {
        self.in_flight.proposals.answer(from, round);
        self.in_flight.pages.answer(from, round);
    }

    /// Called when `node` has lost its disk. It won't reply to heartbeats until it has fetched the values.
    pub(crate) fn expect_no_receipt(&mut self, node: NodeId) {
        self.in_flight.page_ends.remove(&node);
    }
}

/// Hashes nothing if receipts are disabled, for the same reason as the hash of [`Receipts`].
impl Hash for InFlight {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if self.proposals.are_on() {
            (&self.proposals, &self.pages, &self.page_ends).hash(state);
        }
    }
}
