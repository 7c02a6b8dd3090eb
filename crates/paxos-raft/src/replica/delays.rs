//! Tolerates links that reorder messages or queue them for a long time: see
//! [`Tuning::tolerates_delays`](paxos_messages::Tuning::tolerates_delays).
//!
//! An entry that overtakes its predecessor fails the consistency check (§5.3), and the leader normally backs up and
//! sends all later entries again. If a link often reorders messages, those copies are reordered too and soon saturate
//! it. The follower therefore keeps such an *early* message and handles it again once the gap has closed. This is safe
//! because the network could also have delivered a duplicate at that moment.
//!
//! The follower still rejects the early message, which tells the leader that it has arrived. The leader keeps
//! pipelining and retransmits only what appears to be lost (see [`Outstanding`]). It backs up only if the follower
//! turns out not to have kept a message, for example because it has restarted or runs an older version.

use alloc::collections::BTreeMap;
use core::ops::Range;

use paxos_messages::{
    Slot,
    multi::{Entry, Outstanding},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Replica};

/// What a node knows about the gaps that delayed or lost entries have left in the current term.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Delays<V> {
    is_enabled: bool,
    /// On a follower: the early messages and their sender, by the slot of their first entry.
    early_messages: BTreeMap<Slot, (NodeId, Message<V>)>,
    /// On a leader: the entries in flight to each follower.
    pipelines: BTreeMap<NodeId, Pipeline>,
}

/// The entries that are in flight to one follower. This is updated only at heartbeats and rejections, so it adds no
/// work to the replication of a command.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Pipeline {
    /// The slots that the follower has neither acknowledged nor rejected.
    outstanding: Outstanding,
    /// The first slot that `outstanding` hasn't been told about.
    sent_end: Slot,
    /// The highest slot that was retransmitted in response to a rejection.
    retransmitted: Option<Slot>,
    /// The first unacknowledged slot at the previous heartbeat, if the follower had already rejected it.
    stalled_at: Option<Slot>,
}

impl Pipeline {
    fn new() -> Self {
        let mut outstanding = Outstanding::new();
        outstanding.heard(); // the entries may only just have been sent, so this interval isn't a timeout
        Self { outstanding, sent_end: Slot(0), retransmitted: None, stalled_at: None }
    }

    /// Catches up with the entries that were sent and acknowledged since the last call.
    fn update(&mut self, unacknowledged: &Range<Slot>) {
        self.outstanding.arrived_below(unacknowledged.start.0);
        for slot in self.sent_end.max(unacknowledged.start).0..unacknowledged.end.0 {
            self.outstanding.sent(slot);
        }
        self.sent_end = unacknowledged.end;
    }
}

impl<V> Delays<V> {
    pub(crate) const fn new(is_enabled: bool) -> Self {
        Self { is_enabled, early_messages: BTreeMap::new(), pipelines: BTreeMap::new() }
    }
}

impl<V: Value> Replica<V> {
    /// Forgets the gaps of the previous term.
    pub(crate) fn notify_new_term(&mut self) {
        self.delays = Delays::new(self.delays.is_enabled);
    }
}

/// The follower's side.
impl<V: Value> Replica<V> {
    /// Keeps a copy of `message`, which must belong to the current term, if it has commands beyond a gap in the log. A
    /// no-op isn't kept, because it is usually a new leader's probe, after which the leader backs up anyway.
    #[inline]
    pub(crate) fn keep_if_early(&mut self, from: NodeId, message: &Message<V>) {
        let (Message::AppendEntries { before, entry: Some((_, Entry::Command(_))), .. }
        | Message::AppendAll { before, .. }) = message
        else {
            return;
        };
        if !self.delays.is_enabled || before.end <= self.log.end() {
            return;
        }

        // A leader with the same window never pipelines further ahead than this, even with batches.
        let max_distance = self.max_entries_in_flight().saturating_mul(2);
        if before.end.0 - self.log.end().0 <= max_distance {
            // A retransmitted entry must not replace a whole batch that starts in the same slot.
            self.delays.early_messages.entry(before.end).or_insert_with(|| (from, message.clone()));
        }
    }

    /// Handles the early messages that the log has now reached.
    #[inline]
    pub(crate) fn handle_early_messages(&mut self, out: &mut Effects<V>) {
        while let Some(first) = self.delays.early_messages.first_entry()
            && *first.key() <= self.log.end()
        {
            let (from, message) = first.remove();
            self.handle_message(from, message, out);
        }
    }
}

/// The leader's side.
impl<V: Value> Replica<V> {
    /// Handles a follower's report that the entry in `rejected` has arrived before the one in `missing`. Returns false
    /// if the leader must back up instead, as it does while it is probing.
    pub(crate) fn try_fill_gap(&mut self, from: NodeId, missing: Slot, rejected: Slot, out: &mut Effects<V>) -> bool {
        if !self.delays.is_enabled {
            return false;
        }
        let Some(in_flight) = self.leader_state_mut().and_then(|leader| leader.pipelined_slots(from)) else {
            return false;
        };

        let is_current = missing < rejected && in_flight.contains(&missing) && in_flight.contains(&rejected);
        if !is_current {
            return true;
        }
        // If the leader has discarded the entry, the follower needs the snapshot.
        let Some(before) = self.log.position(missing) else { return false };

        let pipeline = self.delays.pipelines.entry(from).or_insert_with(Pipeline::new);
        pipeline.update(&in_flight);
        pipeline.outstanding.arrived(rejected.0);

        // The first missing entry holds up all the others, so it is worth one copy even if it is only late.
        if pipeline.retransmitted < Some(missing) && pipeline.outstanding.contains(missing.0) {
            pipeline.retransmitted = Some(missing);
            pipeline.outstanding.sent(missing.0);
            out.send(NodeSet::only(from), self.append_entries_message(before, true));
        }
        true
    }

    /// Returns the followers whose pipelined entries are tracked here, and forgets those that have none in flight.
    pub(crate) fn entry_receivers(&mut self) -> NodeSet {
        if !self.delays.is_enabled {
            return NodeSet::EMPTY;
        }
        let Some(leader) = self.leader_state_mut() else { return NodeSet::EMPTY };

        let awaited = leader.awaited_followers();
        let receivers: NodeSet = awaited.iter().filter(|node| leader.pipelined_slots(*node).is_some()).collect();
        self.delays.pipelines.retain(|node, _| receivers.contains(*node));
        receivers
    }

    /// Retransmits the entries that a follower has lost. Call this at each heartbeat for each of the
    /// [`entry_receivers`](Self::entry_receivers). Returns false if that isn't enough and the leader must back up.
    pub(crate) fn retransmit_lost_entries(&mut self, follower: NodeId, out: &mut Effects<V>) -> bool {
        let Some(in_flight) = self.leader_state_mut().and_then(|leader| leader.pipelined_slots(follower)) else {
            return true;
        };
        let mut pipeline = self.delays.pipelines.remove(&follower).unwrap_or_else(Pipeline::new);
        pipeline.update(&in_flight);

        // A follower that had kept this entry would have acknowledged it right after its predecessor.
        if pipeline.stalled_at == Some(in_flight.start) {
            return false;
        }
        let was_rejected = !pipeline.outstanding.contains(in_flight.start.0);
        pipeline.stalled_at = was_rejected.then_some(in_flight.start);

        pipeline.outstanding.tick();
        while let Some(slot) = pipeline.outstanding.pop_due() {
            let Some(before) = self.log.position(Slot(slot)) else { return false };
            out.send(NodeSet::only(follower), self.append_entries_message(before, true));
        }
        self.delays.pipelines.insert(follower, pipeline);
        true
    }

    /// Counts a follower's acknowledgement of a snapshot part as a sign of life. On a slow link, a heartbeat can wait
    /// behind the parts for longer than an election timeout, and the leader would step down. The acknowledgement has no
    /// heartbeat round, so it doesn't confirm reads or renew a lease.
    pub(crate) fn notify_part_acknowledged(&mut self, from: NodeId) {
        if self.delays.is_enabled && self.leads().is_some() {
            self.detector.on_heartbeat_reply(from);
        }
    }
}
