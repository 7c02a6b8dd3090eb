//! Repairs the gaps that a lossy network leaves in a snapshot transfer: see
//! [`Tuning::detects_loss`](paxos_messages::Tuning::detects_loss).
//!
//! `Received` reports only the bytes before the first gap. A follower keeps each part that arrives beyond a gap, and
//! reports it with a `Behind`. The leader then knows which parts were overtaken, and retransmits only those.

use alloc::collections::BTreeMap;
use core::hash::{Hash, Hasher};

use paxos_messages::{
    Slot,
    multi::{Outstanding, PART, PARTS, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Position, Replica, Term};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SnapshotGaps {
    is_on: bool,
    /// The term to which the other fields belong. Another leader's snapshot may have different bytes (see `origin.rs`).
    term: Term,
    /// On a leader: for each follower, the slot of its snapshot and the numbers of the parts that are on their way.
    transfers: BTreeMap<NodeId, (Slot, Outstanding)>,
    /// On a follower: the parts of one snapshot that have arrived beyond a gap, by offset.
    early: BTreeMap<u64, SnapshotPart>,
}

impl SnapshotGaps {
    pub(crate) const fn new(is_on: bool) -> Self {
        Self { is_on, term: Term(0), transfers: BTreeMap::new(), early: BTreeMap::new() }
    }

    /// Records that the leader has sent `to` the page that starts with the part `first`.
    pub(crate) fn on_sent(&mut self, to: NodeId, first: &SnapshotPart) {
        let SnapshotPart { upto, total, offset, .. } = *first;
        if !self.is_on {
            return;
        }

        let transfer = self.transfers.entry(to).or_insert((upto, Outstanding::new()));
        if transfer.0 != upto {
            *transfer = (upto, Outstanding::new());
        }

        let parts = total.div_ceil(PART_BYTES).max(1);
        for number in (offset / PART_BYTES..parts).take(PARTS) {
            transfer.1.sent(number);
        }
    }

    /// Records that `from` has the first `bytes` bytes of the snapshot up to slot `upto`.
    pub(crate) fn on_received(&mut self, from: NodeId, upto: Slot, bytes: u64) {
        if let Some((_, outstanding)) = self.transfers.get_mut(&from).filter(|(slot, _)| *slot == upto) {
            outstanding.arrived_below(bytes / PART_BYTES);
            outstanding.heard();
        }
    }

    /// Handles a `Behind`, which may report a part that has arrived beyond a gap.
    pub(crate) fn on_behind(&mut self, from: NodeId, refused: Slot, hint: Position) {
        if refused == NO_ENTRY
            && let Some((_, outstanding)) = self.transfers.get_mut(&from)
            && outstanding.contains(hint.end.0)
        {
            outstanding.arrived(hint.end.0);
        }
    }
}

impl<V: Value> Replica<V> {
    /// The gaps in the current term's transfers.
    pub(crate) fn gaps(&mut self) -> &mut SnapshotGaps {
        let gaps = &mut self.snapshot_gaps;
        if gaps.is_on && gaps.term != self.term {
            *gaps = SnapshotGaps { term: self.term, ..SnapshotGaps::new(true) };
        }
        gaps
    }

    /// If `part` lies beyond a gap, keeps it and reports it to the leader.
    pub(crate) fn keep_early_part(&mut self, leader: NodeId, part: &SnapshotPart, out: &mut Effects<V>) {
        let bytes = self.received_bytes(part.upto);
        let is_early = bytes < part.offset && part.offset - bytes < MAX_EARLY_BYTES;
        if !self.snapshot_gaps.is_on || !is_early {
            return;
        }

        let early = &mut self.gaps().early;
        early.retain(|_, kept| kept.upto == part.upto);
        early.insert(part.offset, part.clone());

        // The report waits for the disk only so that it doesn't overtake the `Received` for an earlier part.
        let hint = Position { term: self.term, end: Slot(part.offset / PART_BYTES) };
        let report = Message::Behind { term: self.term, refused: NO_ENTRY, hint, round: 0 };
        out.send_after_sync(NodeSet::only(leader), report);
    }

    /// Removes and returns the early part that continues the snapshot, if there is one.
    pub(crate) fn take_early_part(&mut self) -> Option<SnapshotPart> {
        let (upto, bytes) = self.log.partial()?;
        let early = &mut self.gaps().early;
        early.retain(|offset, part| part.upto == upto && bytes <= *offset);
        early.remove(&bytes)
    }

    /// The followers whose lost messages this file retransmits, because they are receiving a snapshot.
    pub(crate) fn snapshot_receivers(&mut self) -> NodeSet {
        let Some(receivers) = self.leading().map(|leading| leading.snapshot_receivers()) else { return NodeSet::EMPTY };
        let transfers = &mut self.gaps().transfers;
        transfers.retain(|node, _| receivers.contains(*node));
        transfers.keys().copied().collect()
    }

    /// Call this at each heartbeat, for each of the [`snapshot_receivers`](Self::snapshot_receivers). Returns false if
    /// retransmitting single parts can't complete the transfer, which must then resume after the acknowledged bytes.
    pub(crate) fn retransmit_lost_parts(&mut self, to: NodeId, out: &mut Effects<V>) -> bool {
        let Some((upto, bytes)) = self.leading().and_then(|leading| leading.snapshot_received_by(to)) else {
            return true;
        };
        let Some((_, mut outstanding)) = self.gaps().transfers.remove(&to) else { return true };

        // A follower that has restarted needs parts that it has acknowledged before.
        let is_stalled = outstanding.tick() || outstanding.is_empty();
        if is_stalled && !outstanding.contains(bytes / PART_BYTES) {
            return false;
        }

        while let Some(number) = outstanding.pop_due() {
            let Some((last, part)) = self.log.part(upto, number * PART_BYTES) else { return false };
            out.send(NodeSet::only(to), self.install_snapshot(last, part));
        }
        self.gaps().transfers.insert(to, (upto, outstanding));
        true
    }
}

/// Hashes nothing unless a snapshot is being transferred, because saved searches contain hashes of replicas.
impl Hash for SnapshotGaps {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if !self.transfers.is_empty() || !self.early.is_empty() {
            (self.term, &self.transfers, &self.early).hash(state);
        }
    }
}

const PART_BYTES: u64 = PART as u64;
/// A follower keeps parts up to this far beyond a gap. The leader never sends further ahead than that.
const MAX_EARLY_BYTES: u64 = 4 * PARTS as u64 * PART_BYTES;
/// The `refused` field of a `Behind` that reports a part. No follower can refuse an entry in the first slot, so a
/// leader that doesn't know about these reports ignores them as out of date.
const NO_ENTRY: Slot = Slot(0);
