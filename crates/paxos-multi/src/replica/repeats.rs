//! A leader retransmits values that were lost, but not values that are still queued on a saturated link. It uses
//! [`Receipts`] to tell them apart.

use alloc::{collections::BTreeMap, vec::Vec};
use core::hash::{Hash, Hasher};

use paxos_leader::Receipts;
use paxos_messages::{
    Slot,
    multi::{Effects, PART, PARTS},
};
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
    /// With loss detection, this replaces `page_ends`: for each node, the replies to `Fetch` that have no receipt yet.
    replies: BTreeMap<NodeId, Vec<Reply>>,
}

/// A range of slots, or of a snapshot's bytes, that a leader has sent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Reply {
    /// The slot of the snapshot, or `None` for a range of slots.
    snapshot: Option<Slot>,
    start: u64,
    end: u64,
    /// The round of the last heartbeat before this reply.
    round: u64,
}

impl InFlight {
    pub(crate) const NONE: Self = Self {
        proposals: Receipts::OFF,
        pages: Receipts::OFF,
        page_ends: BTreeMap::new(),
        detects_loss: false,
        replies: BTreeMap::new(),
    };
}

impl<V: Value> Replica<V> {
    /// If `true`, a leader doesn't retransmit values that are still queued on a saturated link: see [`Receipts`].
    /// Enable this on a real network. It makes heartbeats differ from one another, so a model checker has more states
    /// to explore.
    #[must_use]
    pub fn with_receipts(mut self, receipts: bool) -> Self {
        let receipts = if receipts { Receipts::ON } else { Receipts::OFF };
        self.in_flight.proposals = receipts.clone();
        self.in_flight.pages = receipts;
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
        if !self.has_receipts() || !gets_heartbeats {
            return true;
        }
        if self.detects_loss() {
            return self.may_send_range(to, first, partial);
        }
        if first < self.learner.first() {
            return true; // the node needs a snapshot
        }
        let InFlight { pages, page_ends, .. } = &mut self.in_flight;
        // A node that has lost its disk doesn't reply to heartbeats, so its receipt would never arrive.
        let is_awaited = self.detector.is_alive(to) && pages.missing().contains(to);
        if is_awaited && page_ends.get(&to).is_some_and(|end| first < *end) {
            return false;
        }
        pages.ask(NodeSet::only(to), self.reads.round());
        page_ends.insert(to, self.learner.page_end(first, partial));
        true
    }

    /// Like `may_send_page`, but tracks each reply separately, including those with parts of a snapshot. A learner that
    /// detects loss retries an early gap while later pages are still on their way, and must not have to wait for them.
    fn may_send_range(&mut self, to: NodeId, first: Slot, partial: Option<(Slot, u64)>) -> bool {
        let (snapshot, start, end) = match partial {
            _ if self.learner.first() <= first => (None, first.0, self.learner.page_end(first, partial).0),
            Some((upto, bytes)) if 0 < bytes => (Some(upto), bytes, bytes.saturating_add((PART * PARTS) as u64)),
            // A request for any slot that the snapshot has replaced gets the snapshot's beginning.
            Some(_) | None => (None, 0, self.learner.first().0),
        };
        let replies = self.in_flight.replies.entry(to).or_default();
        let is_sent =
            replies.iter().any(|reply| reply.snapshot == snapshot && reply.start <= start && start < reply.end);
        if is_sent && self.detector.is_alive(to) {
            return false;
        }

        if replies.len() == MAX_REPLIES {
            replies.remove(0);
        }
        let round = self.reads.round();
        replies.push(Reply { snapshot, start, end, round });
        self.in_flight.pages.ask(NodeSet::only(to), round);
        true
    }

    /// Records that `from` has replied to the heartbeat of this round.
    pub(crate) fn note_receipt(&mut self, from: NodeId, round: u64) {
        self.in_flight.proposals.answer(from, round);
        self.in_flight.pages.answer(from, round);
        if let Some(replies) = self.in_flight.replies.get_mut(&from) {
            replies.retain(|reply| round <= reply.round);
        }
    }

    /// Called when `node` has lost its disk. It won't reply to heartbeats until it has fetched the values.
    pub(crate) fn expect_no_receipt(&mut self, node: NodeId) {
        self.in_flight.page_ends.remove(&node);
        self.in_flight.replies.remove(&node);
    }
}

/// The most replies that a leader remembers for one node. After losing its disk, a node fetches but sends no receipts.
const MAX_REPLIES: usize = 256;

/// Hashes nothing if receipts are disabled, for the same reason as the hash of [`Receipts`].
impl Hash for InFlight {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if self.proposals.are_on() {
            (&self.proposals, &self.pages, &self.page_ends).hash(state);
        }
        if !self.replies.is_empty() {
            self.replies.hash(state);
        }
    }
}
