//! Repairs the gaps that a lossy network leaves in a snapshot transfer: see
//! [`Tuning::detects_loss`](paxos_messages::Tuning::detects_loss).
//!
//! A snapshot is sent in numbered *parts*, several at a time (a *page*). A follower's acknowledgement, `Received`,
//! reports only the bytes before the first gap. The follower keeps each *early* part, which arrives beyond a gap, and
//! reports it by reusing the rejection message, `Behind`. The leader then knows which parts were overtaken, and
//! retransmits only those.

use alloc::collections::BTreeMap;
use core::hash::{Hash, Hasher};

use paxos_messages::{
    Slot,
    multi::{MAX_PART_BYTES, Outstanding, PARTS_PER_FETCH, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Position, Replica, Term};

/// The state needed to detect and repair gaps in snapshot transfers, on both the leader and its followers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SnapshotGaps {
    is_enabled: bool,
    /// The term to which the other fields belong. Another leader's snapshot may have different bytes (see
    /// `snapshot_origin.rs`).
    term: Term,
    /// On a leader: the transfer to each follower that is receiving a snapshot.
    transfers: BTreeMap<NodeId, Transfer>,
    /// On a follower: the parts of one snapshot that have arrived beyond a gap, by offset.
    early_parts: BTreeMap<u64, SnapshotPart>,
}

/// The transfer of a snapshot to one follower.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Transfer {
    /// Identifies the snapshot by the first slot that it doesn't cover.
    upto: Slot,
    /// The numbers of the parts in flight.
    outstanding: Outstanding,
}

impl SnapshotGaps {
    pub(crate) const fn new(is_enabled: bool) -> Self {
        Self { is_enabled, term: Term(0), transfers: BTreeMap::new(), early_parts: BTreeMap::new() }
    }

    /// Records that the leader has sent a follower the page that starts with `first_part`.
    pub(crate) fn on_sent(&mut self, follower: NodeId, first_part: &SnapshotPart) {
        if !self.is_enabled {
            return;
        }
        let SnapshotPart { upto, total: total_bytes, offset, .. } = *first_part;

        // A different snapshot starts a new transfer.
        let new_transfer = || Transfer { upto, outstanding: Outstanding::new() };
        let transfer = self.transfers.entry(follower).or_insert_with(new_transfer);
        if transfer.upto != upto {
            *transfer = new_transfer();
        }

        let part_count = total_bytes.div_ceil(PART_BYTES).max(1); // even an empty snapshot has one part
        for part_number in (offset / PART_BYTES..part_count).take(PARTS_PER_FETCH) {
            transfer.outstanding.sent(part_number);
        }
    }

    /// Records that `from` has the first `bytes` bytes of the snapshot up to slot `upto`.
    pub(crate) fn on_received(&mut self, from: NodeId, upto: Slot, bytes: u64) {
        if let Some(transfer) = self.transfers.get_mut(&from).filter(|transfer| transfer.upto == upto) {
            transfer.outstanding.arrived_below(bytes / PART_BYTES);
            transfer.outstanding.heard(); // even a reply with nothing new shows that the link works
        }
    }

    /// Handles a `Behind`. If it reports a part that has arrived beyond a gap, `hint.end` holds the part's number.
    pub(crate) fn on_behind(&mut self, from: NodeId, refused: Slot, hint: Position) {
        let part_number = hint.end.0;
        if refused == PART_REPORT_MARKER
            && let Some(transfer) = self.transfers.get_mut(&from)
            && transfer.outstanding.contains(part_number)
        {
            transfer.outstanding.arrived(part_number);
        }
    }
}

impl<V: Value> Replica<V> {
    /// Returns the state of the current term's transfers, discarding any from an earlier term.
    pub(crate) fn current_gaps(&mut self) -> &mut SnapshotGaps {
        let gaps = &mut self.snapshot_gaps;
        if gaps.is_enabled && gaps.term != self.term {
            *gaps = SnapshotGaps { term: self.term, ..SnapshotGaps::new(true) };
        }
        gaps
    }

    /// If `part` lies beyond a gap, keeps it and reports it to the leader.
    pub(crate) fn keep_early_part(&mut self, leader: NodeId, part: &SnapshotPart, out: &mut Effects<V>) {
        let received_bytes = self.received_bytes(part.upto);
        let is_early = part.offset > received_bytes && part.offset - received_bytes < MAX_EARLY_BYTES;
        if !self.snapshot_gaps.is_enabled || !is_early {
            return;
        }

        let early_parts = &mut self.current_gaps().early_parts;
        early_parts.retain(|_, kept| kept.upto == part.upto);
        early_parts.insert(part.offset, part.clone());

        // The report waits for the disk only so that it doesn't overtake the `Received` for an earlier part.
        let hint = Position { term: self.term, end: Slot(part.offset / PART_BYTES) };
        let report = Message::Behind { term: self.term, refused: PART_REPORT_MARKER, hint, round: 0 };
        out.send_after_sync(NodeSet::only(leader), report);
    }

    /// Removes and returns the early part that continues the snapshot, if there is one.
    pub(crate) fn take_early_part(&mut self) -> Option<SnapshotPart> {
        let (upto, received_bytes) = self.log.partial()?;
        let early_parts = &mut self.current_gaps().early_parts;
        early_parts.retain(|offset, part| part.upto == upto && *offset >= received_bytes);
        early_parts.remove(&received_bytes)
    }

    /// Returns the followers whose snapshot transfers are tracked here, and forgets the transfers that have ended.
    pub(crate) fn snapshot_receivers(&mut self) -> NodeSet {
        let Some(leader) = self.leader_state_mut() else { return NodeSet::EMPTY };
        let receivers = leader.snapshot_receivers();

        let transfers = &mut self.current_gaps().transfers;
        transfers.retain(|node, _| receivers.contains(*node));
        transfers.keys().copied().collect()
    }

    /// Retransmits the parts that a follower has lost. Call this at each heartbeat for each of the
    /// [`snapshot_receivers`](Self::snapshot_receivers). Returns false if retransmitting individual parts can't
    /// complete the transfer, which must then resume after the acknowledged bytes.
    pub(crate) fn retransmit_lost_parts(&mut self, follower: NodeId, out: &mut Effects<V>) -> bool {
        let Some((upto, acknowledged_bytes)) =
            self.leader_state_mut().and_then(|leader| leader.snapshot_progress(follower))
        else {
            return true;
        };
        let Some(Transfer { mut outstanding, .. }) = self.current_gaps().transfers.remove(&follower) else {
            return true;
        };

        // A follower that has restarted may need parts that it had already acknowledged.
        let is_stalled = outstanding.tick() || outstanding.is_empty();
        if is_stalled && !outstanding.contains(acknowledged_bytes / PART_BYTES) {
            return false;
        }

        while let Some(part_number) = outstanding.pop_due() {
            let Some((last_term, part)) = self.log.snapshot_part(upto, part_number * PART_BYTES) else { return false };
            out.send(NodeSet::only(follower), self.install_snapshot_message(last_term, part));
        }
        self.current_gaps().transfers.insert(follower, Transfer { upto, outstanding });
        true
    }
}

/// Hashes nothing unless a snapshot is being transferred, so that the model checker merges states that differ only in
/// the `term` of a finished transfer.
impl Hash for SnapshotGaps {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { is_enabled: _, term, transfers, early_parts } = self;
        if !transfers.is_empty() || !early_parts.is_empty() {
            (term, transfers, early_parts).hash(state);
        }
    }
}

/// The size of every part of a snapshot except the last.
const PART_BYTES: u64 = MAX_PART_BYTES as u64;
/// A follower keeps parts up to this far beyond a gap. The leader never sends further ahead than that.
const MAX_EARLY_BYTES: u64 = 4 * PARTS_PER_FETCH as u64 * PART_BYTES;
/// The `refused` field of a `Behind` that reports a part. No follower can reject an entry in the first slot, so a
/// leader that doesn't know about these reports ignores them as stale.
const PART_REPORT_MARKER: Slot = Slot(0);
