//! Log replication on the leader (§5.3): tracks how much of the log each follower has, and decides what to send it
//! next.
//!
//! The leader first *probes* a follower by sending one entry at a time, until it finds the point at which their logs
//! match. From then on, it pipelines entries without waiting for replies. A follower that needs entries that the leader
//! has already discarded receives the snapshot first, one *page* (a fixed number of parts) at a time.

use alloc::{collections::BTreeMap, vec::Vec};
use core::ops::Range;

use paxos_messages::{
    Slot,
    multi::{MAX_PART_BYTES, PARTS_PER_FETCH, RetryBackoff},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Replica, replica::Role, transfer::PendingTransfer};

/// The volatile state that only a leader keeps (Figure 2).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(crate) struct LeaderState {
    /// The nodes that elected this leader.
    pub(crate) votes: NodeSet,
    /// The leader's own match index: all slots below this one are on its disk.
    own: Slot,
    followers: BTreeMap<NodeId, FollowerProgress>,
    /// The leadership transfer in progress, if any.
    pub(crate) transferee: PendingTransfer,
}

/// The leader's view of one follower's log, and how it is replicating to that follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
struct FollowerProgress {
    /// Raft's `matchIndex`: the follower's log matches the leader's in all slots below this one.
    matched: Slot,
    /// Raft's `nextIndex`: the slot of the next entry to send. While the leader is probing, this entry may already be
    /// in flight.
    next: Slot,
    state: ProgressState,
    /// Whether the follower has made progress since the last heartbeat.
    progressed: bool,
    /// The retransmission backoff, which decides how many heartbeat intervals to wait for progress.
    backoff: RetryBackoff,
}

/// How the leader is currently replicating to a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
enum ProgressState {
    /// The leader doesn't know yet whether the logs match before `next`.
    Probe,
    /// The logs match below `matched`, and the leader sends further entries without waiting for replies.
    Replicate,
    /// The follower needs entries that the leader has discarded, so it is receiving the snapshot up to slot `upto`. It
    /// has acknowledged the first `bytes` bytes, and the leader has sent the first `sent` bytes.
    Snapshot { upto: Slot, bytes: u64, sent: u64 },
}

impl FollowerProgress {
    /// Starts probing a follower at `log_end`, the end of the leader's log.
    fn new(log_end: Slot) -> Self {
        Self {
            matched: Slot(0),
            next: log_end,
            state: ProgressState::Probe,
            progressed: true,
            backoff: RetryBackoff::default(),
        }
    }
}

impl LeaderState {
    /// Creates the state of a newly elected leader, which knows nothing about the other nodes' logs yet.
    pub(crate) fn new(votes: NodeSet, others: NodeSet, log_end: Slot) -> Self {
        let followers = others.iter().map(|node| (node, FollowerProgress::new(log_end))).collect();
        Self { votes, own: Slot(0), followers, transferee: PendingTransfer::NONE }
    }

    /// Each follower with its match index, which is the first slot that it may be missing.
    pub(crate) fn match_indexes(&self) -> impl Iterator<Item = (NodeId, Slot)> {
        self.followers.iter().map(|(node, follower)| (*node, follower.matched))
    }

    /// Keeps only the followers for which `keep` returns true, given their ID and match index.
    pub(crate) fn retain_followers(&mut self, keep: impl Fn(NodeId, Slot) -> bool) {
        self.followers.retain(|node, follower| keep(*node, follower.matched));
    }

    /// The nodes that have all slots below `slot` on disk, possibly including the leader itself.
    pub(crate) fn nodes_storing(&self, leader_id: NodeId, slot: Slot) -> NodeSet {
        let followers: NodeSet =
            self.match_indexes().filter(|(_, matched)| *matched >= slot).map(|(node, _)| node).collect();
        if self.own >= slot { followers.with(leader_id) } else { followers }
    }

    /// The match index of `node`, or `None` if it isn't a follower.
    pub(crate) fn match_index_of(&self, node: NodeId) -> Option<Slot> {
        self.followers.get(&node).map(|follower| follower.matched)
    }

    /// The match indexes of all nodes, including the leader, from highest to lowest.
    #[inline]
    pub(crate) fn match_indexes_descending(&self) -> Vec<Slot> {
        let mut indexes: Vec<Slot> =
            self.followers.values().map(|follower| follower.matched).chain([self.own]).collect();
        indexes.sort_unstable_by(|a, b| b.cmp(a));
        indexes
    }

    /// The lowest match index. Every member has stored all slots below it.
    fn min_match_index(&self) -> Slot {
        self.followers.values().map(|follower| follower.matched).fold(self.own, Slot::min)
    }

    /// Records that the leader has all slots below `matched` on its own disk.
    #[inline]
    pub(crate) fn record_own_match(&mut self, matched: Slot) {
        self.own = self.own.max(matched);
    }

    /// Records that a follower has stored all slots below `matched`, and returns whether it is ready for more entries.
    /// `stored_slots` is the range of slots whose entries the leader still has.
    #[inline]
    pub(crate) fn record_match(&mut self, node: NodeId, matched: Slot, stored_slots: Range<Slot>) -> bool {
        let Some(follower) = self.followers.get_mut(&node) else { return false };
        // A follower can't have more of the leader's log than the leader does.
        if matched > stored_slots.end {
            return false;
        }

        follower.progressed |= matched > follower.matched;
        follower.matched = follower.matched.max(matched);

        // Pipelining starts once the probe has succeeded, or once the follower no longer needs the snapshot.
        let can_replicate = match follower.state {
            ProgressState::Replicate => true,
            ProgressState::Probe => follower.matched >= follower.next,
            ProgressState::Snapshot { .. } => follower.matched >= stored_slots.start,
        };
        if can_replicate {
            follower.state = ProgressState::Replicate;
            follower.next = follower.next.max(follower.matched);
        }
        can_replicate
    }

    /// Handles a follower's rejection of the entry in `rejected_slot`, given that the logs may still match below
    /// `possible_match`. Returns whether the leader now probes an earlier slot, which it doesn't if the rejection is
    /// stale.
    pub(crate) fn decrease_next_index(&mut self, node: NodeId, rejected_slot: Slot, possible_match: Slot) -> bool {
        let Some(follower) = self.followers.get_mut(&node) else { return false };

        let is_current = match follower.state {
            ProgressState::Probe => rejected_slot == follower.next,
            ProgressState::Replicate => follower.matched < rejected_slot && rejected_slot <= follower.next,
            ProgressState::Snapshot { .. } => false,
        };

        let next = possible_match.max(follower.matched);
        let should_back_up = is_current && next < rejected_slot;
        if should_back_up {
            follower.state = ProgressState::Probe;
            follower.next = next;
        }
        should_back_up
    }

    /// The slots that were sent to `node` but aren't acknowledged yet, or `None` if the leader isn't pipelining to it.
    pub(crate) fn pipelined_slots(&self, node: NodeId) -> Option<Range<Slot>> {
        let follower = self.followers.get(&node)?;
        (follower.state == ProgressState::Replicate).then_some(follower.matched..follower.next)
    }

    /// Treats all entries that `node` hasn't acknowledged as lost.
    pub(crate) fn rewind(&mut self, node: NodeId) {
        if let Some(follower) = self.followers.get_mut(&node) {
            follower.state = ProgressState::Probe;
            follower.next = follower.matched;
        }
    }

    /// The followers that are receiving a snapshot.
    pub(crate) fn snapshot_receivers(&self) -> NodeSet {
        self.followers.keys().copied().filter(|node| self.snapshot_progress(*node).is_some()).collect()
    }

    /// The slot of the snapshot that `node` is receiving, and the number of bytes that it has acknowledged.
    pub(crate) fn snapshot_progress(&self, node: NodeId) -> Option<(Slot, u64)> {
        match self.followers.get(&node)?.state {
            ProgressState::Snapshot { upto, bytes, .. } => Some((upto, bytes)),
            ProgressState::Probe | ProgressState::Replicate => None,
        }
    }

    /// Treats all parts of a snapshot that `node` hasn't acknowledged as lost.
    pub(crate) fn rewind_snapshot(&mut self, node: NodeId) {
        if let Some(follower) = self.followers.get_mut(&node)
            && let ProgressState::Snapshot { bytes: acknowledged, sent, .. } = &mut follower.state
        {
            *sent = *acknowledged;
        }
    }

    /// The followers that haven't acknowledged everything that was sent to them.
    pub(crate) fn awaited_followers(&self) -> NodeSet {
        let is_awaited = |follower: &FollowerProgress| {
            follower.state != ProgressState::Replicate || follower.matched < follower.next
        };
        self.followers.iter().filter(|(_, follower)| is_awaited(follower)).map(|(node, _)| *node).collect()
    }

    /// Returns the followers that have made no progress for too long (see [`RetryBackoff`]), and treats their in-flight
    /// messages as lost. Call this at each heartbeat. The interval doesn't count for the followers in `paused`.
    pub(crate) fn rewind_overdue(&mut self, paused: NodeSet) -> NodeSet {
        let awaited = self.awaited_followers();
        let mut overdue = NodeSet::EMPTY;

        for (node, follower) in &mut self.followers {
            if !awaited.contains(*node) {
                follower.backoff = RetryBackoff::default();
            } else if !paused.contains(*node)
                && follower.backoff.should_retry(core::mem::take(&mut follower.progressed))
            {
                match &mut follower.state {
                    ProgressState::Replicate => {
                        follower.state = ProgressState::Probe;
                        follower.next = follower.matched;
                    }
                    ProgressState::Snapshot { bytes: acknowledged, sent, .. } => *sent = *acknowledged,
                    ProgressState::Probe => {}
                }
                overdue.insert(*node);
            }
        }

        overdue
    }

    /// Records that a follower has the first `received_bytes` bytes of the snapshot up to `upto`, and returns whether
    /// it is ready for more. The leader sends more before all parts in flight have arrived, so that the link is never
    /// idle.
    pub(crate) fn record_snapshot_ack(&mut self, node: NodeId, upto: Slot, received_bytes: u64) -> bool {
        let Some(follower) = self.followers.get_mut(&node) else { return false };

        if let ProgressState::Snapshot { upto: current_upto, bytes: acknowledged, sent } = &mut follower.state
            && *current_upto == upto
        {
            // A duplicated part is acknowledged twice, but only the first acknowledgement triggers more parts.
            let is_progress = received_bytes > *acknowledged;
            follower.progressed |= is_progress;
            *acknowledged = received_bytes;
            return is_progress && *sent <= received_bytes.saturating_add(SEND_AHEAD_BYTES);
        }
        false
    }
}

impl<V: Value> Replica<V> {
    /// If this node leads, starts replicating its log to `node`, unless it already does.
    pub(crate) fn add_follower(&mut self, node: NodeId, out: &mut Effects<V>) {
        let log_end = self.log.end();

        if node != self.id
            && let Some(leader) = self.leader_state_mut()
            && !leader.followers.contains_key(&node)
        {
            leader.followers.insert(node, FollowerProgress::new(log_end));
            self.replicate_to(node, out);
        }
    }

    /// The slot below which every member is known to have stored the log. Only a leader tracks this, so other nodes
    /// return slot 0.
    pub(crate) fn stored_by_all(&self) -> Slot {
        if let Role::Leader(leader) = &self.role { leader.min_match_index() } else { Slot(0) }
    }

    /// The maximum number of unacknowledged entries per follower. It is at least the *window*, the limit on uncommitted
    /// entries, because a lower value would make a large window pointless.
    pub(crate) fn max_entries_in_flight(&self) -> u64 {
        MIN_IN_FLIGHT_LIMIT.max(self.options.window)
    }

    /// Returns the followers that have been sent every entry before `slot` and have fewer than `max_in_flight` of them
    /// unacknowledged. It marks the rest of the log as sent to them, so the caller must send it in one message.
    pub(crate) fn advance_ready_followers(&mut self, slot: Slot, max_in_flight: u64) -> NodeSet {
        let log_end = self.log.end();
        let Some(leader) = self.leader_state_mut() else { return NodeSet::EMPTY };

        let mut ready = NodeSet::EMPTY;
        for (node, follower) in &mut leader.followers {
            if follower.state == ProgressState::Replicate
                && follower.next == slot
                && follower.next.0 - follower.matched.0 < max_in_flight
            {
                ready.insert(*node);
                follower.next = log_end;
            }
        }
        ready
    }

    /// Sends a follower its next entries, or the next parts of the snapshot if the leader has already discarded them.
    pub(crate) fn replicate_to(&mut self, node: NodeId, out: &mut Effects<V>) {
        let first_stored = self.log.first();
        let log_end = self.log.end();
        let Some(leader) = self.leader_state_mut() else { return };
        // Work on a copy, because sending needs to borrow the whole replica. It is written back at the end.
        let Some(mut follower) = leader.followers.get(&node).copied() else { return };

        let to = NodeSet::only(node);
        let resume_at = match follower.state {
            ProgressState::Snapshot { upto, sent, .. } => Some((upto, sent)),
            ProgressState::Probe | ProgressState::Replicate => None,
        };

        if resume_at.is_some() || follower.next < first_stored {
            // Send the next page of the snapshot. If it is a different snapshot, nothing is acknowledged yet.
            if let Some((upto, offset)) = self.send_snapshot_parts(to, resume_at, out) {
                let acknowledged_bytes = match follower.state {
                    ProgressState::Snapshot { upto: current_upto, bytes, .. } if current_upto == upto => bytes,
                    _ => 0,
                };
                follower.state = ProgressState::Snapshot {
                    upto,
                    bytes: acknowledged_bytes,
                    sent: offset.saturating_add(PAGE_BYTES),
                };
            }
        } else if follower.state == ProgressState::Probe {
            // Probe with a single entry, and wait for the reply.
            if let Some(before) = self.log.position(follower.next) {
                out.send(to, self.append_entries_message(before, true));
            }
        } else {
            // Pipeline as many entries as the limit allows, and have the log keep them while the follower catches up.
            self.log.note_log_fetch(follower.next);
            while follower.next < log_end
                && follower.next.0 - follower.matched.0 < self.max_entries_in_flight()
                && let Some(before) = self.log.position(follower.next)
            {
                out.send(to, self.append_entries_message(before, true));
                follower.next = follower.next.next();
            }
        }

        if let Some(leader) = self.leader_state_mut() {
            leader.followers.insert(node, follower);
        }
    }
}

/// The number of unacknowledged entries that a leader may always send to a follower, even if its window is smaller.
pub(crate) const MIN_IN_FLIGHT_LIMIT: u64 = 64;
/// The number of snapshot bytes that the leader sends at a time.
const PAGE_BYTES: u64 = (MAX_PART_BYTES * PARTS_PER_FETCH) as u64;
/// The leader sends the next page of a snapshot as soon as no more than this many bytes are in flight.
const SEND_AHEAD_BYTES: u64 = 3 * PAGE_BYTES;
