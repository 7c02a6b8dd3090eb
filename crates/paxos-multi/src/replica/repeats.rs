//! A leader repeats values that are lost, but not values that still wait for a full link. [`Receipts`] tell them apart.

use alloc::collections::BTreeMap;
use core::hash::{Hash, Hasher};

use paxos_leader::Receipts;
use paxos_messages::{Slot, multi::Effects};
use paxos_process::{NodeId, NodeSet, Value};

use crate::Replica;

/// What a leader has sent, and may still be on its way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InFlight {
    /// The receipts for proposals. While they are off, the other fields are unused.
    proposals: Receipts,
    /// The receipts for answers to `Fetch`.
    pages: Receipts,
    /// For each node, the slot after the last page that it was sent.
    page_ends: BTreeMap<NodeId, Slot>,
}

impl InFlight {
    pub(crate) const NONE: Self = Self { proposals: Receipts::OFF, pages: Receipts::OFF, page_ends: BTreeMap::new() };
}

impl<V: Value> Replica<V> {
    /// Call this before each regular heartbeat. For the proposer, an interval ends only when a quorum has answered the
    /// heartbeat with which it began. A proposal from before this heartbeat should have its votes by then.
    pub(crate) fn repeat_lost_proposals(&mut self, out: &mut Effects<V>) {
        let (ballot, quorums, others) = (self.proposer.leads(), self.proposer.voters().first, self.others());
        let open = || (self.learner.learned().0..u64::MAX).map_while(|slot| self.proposer.proposed(Slot(slot)));
        let InFlight { proposals: receipts, pages, .. } = &mut self.in_flight;
        receipts.turn_on_for(open());
        let is_idle = self.serves && open().next().is_none() && pages.missing().is_empty();
        let (is_numbered, missing, sent) = (receipts.are_on() && !is_idle, receipts.missing(), out.sends.len());
        if quorums.is_phase2(quorums.members().difference(missing)) {
            // If a thrifty leader has selected a node that is slow or down, only the other nodes need the proposals.
            let served = self.proposer.selected().filter(|selected| !selected.intersection(missing).is_empty());
            self.proposer.again(|slot| self.learner.voters(slot, ballot).union(served.unwrap_or(NodeSet::EMPTY)), out);
            if is_numbered || sent < out.sends.len() {
                receipts.ask(others, self.reads.round());
            }
        }
        if is_numbered {
            self.reads.new_round();
        }
    }

    /// Whether this node answers a `Fetch`. A follower cannot see the queue of its leader, and asks again while the
    /// answer waits there. So the leader sends the same values again only after a receipt.
    pub(crate) fn may_send_page(&mut self, to: NodeId, first: Slot, partial: Option<(Slot, u64)>) -> bool {
        let gets_heartbeats = self.proposer.leads().is_some() && self.others().contains(to);
        let needs_snapshot = first < self.learner.first();
        if !gets_heartbeats || needs_snapshot {
            return true;
        }
        let InFlight { proposals, pages, page_ends } = &mut self.in_flight;
        if pages.missing().contains(to) && page_ends.get(&to).is_some_and(|end| first < *end) {
            return false;
        }
        let end = self.learner.page_end(first, partial);
        proposals.turn_on_for((first.0..end.0).filter_map(|slot| self.learner.chosen(Slot(slot))));
        if proposals.are_on() {
            pages.ask(NodeSet::only(to), self.reads.round());
            page_ends.insert(to, end);
        }
        true
    }

    /// `from` has answered the heartbeat of this round.
    pub(crate) fn note_receipt(&mut self, from: NodeId, round: u64) {
        self.in_flight.proposals.answer(from, round);
        self.in_flight.pages.answer(from, round);
    }

    /// `node` has lost its disk. It answers no heartbeats until it has fetched the values.
    pub(crate) fn expect_no_receipt(&mut self, node: NodeId) {
        self.in_flight.page_ends.remove(&node);
    }
}

/// Adds nothing while the receipts are off, for the same reason as the hash of [`Receipts`].
impl Hash for InFlight {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if self.proposals.are_on() {
            (&self.proposals, &self.pages, &self.page_ends).hash(state);
        }
    }
}
