//! The bookkeeping for a learner that catches up with loss detection (`selective.rs`): what it has requested, and what
//! it requests next.
//!
//! The learner fetches numbered *items*. These are slots or, while it receives a snapshot, the snapshot's parts. A
//! *page* is the reply to one `Fetch`: up to [`SLOTS_PER_FETCH`] slots or [`PARTS_PER_FETCH`] parts.

use alloc::collections::{BTreeMap, BTreeSet};
use core::hash::{Hash, Hasher};

use paxos_messages::{
    Slot,
    multi::{MAX_PART_BYTES, Outstanding, PARTS_PER_FETCH, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet};

use super::{SLOTS_PER_FETCH, held::Held};

/// The state of a learner's requests for missing items.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Requests {
    /// Whether the learner detects loss. If not, the other fields are unused.
    pub(super) is_enabled: bool,
    /// The nodes from which the learner is fetching.
    pub(super) source: NodeSet,
    /// A leader whose proposals appear to be queued on a slow link, and for how many more intervals to assume so.
    lagging_leader: Option<(NodeId, u8)>,
    /// The snapshot whose parts are the items, or `None` if the items are slots.
    layout: Option<Layout>,
    /// The first item that hasn't been considered for a request yet.
    next_item: u64,
    /// The items that have been requested but haven't arrived.
    outstanding: Outstanding,
    /// The items to request in this step.
    unsent: BTreeSet<u64>,
    /// The parts that have arrived before an earlier one, by offset.
    early_parts: BTreeMap<u64, SnapshotPart>,
}

/// How a snapshot is divided into parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Layout {
    /// The snapshot covers all slots below this one.
    upto: Slot,
    /// The size of the snapshot in bytes.
    total: u64,
    /// The length of the short first part (see `transfers.rs`), or 0. Item `n` starts at byte
    /// `base_offset + n * MAX_PART_BYTES`.
    base_offset: u64,
}

impl Requests {
    pub(super) const fn new(is_enabled: bool) -> Self {
        Self {
            is_enabled,
            source: NodeSet::EMPTY,
            lagging_leader: None,
            layout: None,
            next_item: 0,
            outstanding: Outstanding::new(),
            unsent: BTreeSet::new(),
            early_parts: BTreeMap::new(),
        }
    }

    /// Forgets all requests, but keeps the source and the lagging leader.
    pub(super) fn clear(&mut self) {
        *self = Self { source: self.source, lagging_leader: self.lagging_leader, ..Self::new(self.is_enabled) };
    }

    /// Notes that `leader` is lagging if its proposal for `slot` is late, which means that another node has already
    /// reported the slot as chosen. All slots below `goal` have been reported.
    #[inline]
    pub(super) fn on_proposal(&mut self, leader: NodeId, slot: Slot, goal: Slot) {
        if self.is_enabled && slot < goal {
            self.lagging_leader = Some((leader, LAGGING_INTERVALS));
        }
    }

    /// Whether the source's proposals have recently arrived late, so that its next ones are probably just delayed.
    pub(super) fn are_proposals_late(&self) -> bool {
        self.lagging_leader.is_some_and(|(leader, _)| self.source.contains(leader))
    }

    /// Whether any requested item hasn't arrived yet.
    pub(super) fn is_waiting(&self) -> bool {
        !self.outstanding.is_empty()
    }

    /// Brings the requests up to date with the learner's log, which ends at `learned`. If the learner is receiving a
    /// snapshot, `partial` holds its slot and the bytes received so far, and `total` is its size.
    pub(super) fn sync_with_log(&mut self, learned: Slot, partial: Option<(Slot, u64)>, total: u64) {
        let layout = partial.map(|(upto, bytes)| Layout { upto, total, base_offset: bytes % PART_BYTES });
        let needed_item = partial.map_or(learned.0, |(_, bytes)| bytes / PART_BYTES);

        // If the item that the learner needs next has supposedly arrived, the transfer has restarted.
        let has_restarted = needed_item < self.next_item && !self.outstanding.contains(needed_item);
        if layout != self.layout || has_restarted {
            self.clear();
            self.layout = layout;
        }

        self.outstanding.arrived_below(needed_item);
        self.next_item = self.next_item.max(needed_item);
    }

    /// Records that the value of `slot` has arrived.
    pub(super) fn on_value(&mut self, slot: Slot) {
        if self.layout.is_none() && self.outstanding.contains(slot.0) {
            self.outstanding.arrived(slot.0);
        } else if self.is_waiting() {
            // The value wasn't requested, but it shows that the link isn't silent.
            self.outstanding.heard();
        }
    }

    /// Keeps `part` if it was requested, until [`take_early_part`](Self::take_early_part) asks for it.
    pub(super) fn on_part(&mut self, part: &SnapshotPart) {
        let layout = Layout { upto: part.upto, total: part.total, base_offset: part.offset % PART_BYTES };
        let item = part.offset / PART_BYTES;
        if self.layout == Some(layout) && self.outstanding.contains(item) {
            self.outstanding.arrived(item);
            self.early_parts.insert(part.offset, part.clone());
        }
        self.outstanding.heard();
    }

    /// Removes and returns the part that starts at byte `offset`, if it has arrived.
    pub(super) fn take_early_part(&mut self, offset: u64) -> Option<SnapshotPart> {
        self.early_parts.remove(&offset)
    }

    /// Discards the parts that have arrived early, because they may belong to a different copy of the snapshot.
    pub(super) fn discard_early_parts(&mut self) {
        if !self.early_parts.is_empty() {
            self.clear();
        }
    }

    /// Records that the rest of a snapshot's first page is in flight, in reply to a request for slots.
    pub(super) fn expect_first_page(&mut self) {
        let Some(layout) = self.layout else { return };
        while self.next_item < layout.item_count().min(PARTS_PER_FETCH as u64) {
            self.outstanding.sent(self.next_item);
            self.next_item += 1;
        }
    }

    /// Advances the timeouts by one interval. Returns whether the source seems to be silent: see [`Outstanding::tick`].
    pub(super) fn tick(&mut self) -> bool {
        self.lagging_leader = match self.lagging_leader {
            Some((leader, intervals)) if intervals > 1 => Some((leader, intervals - 1)),
            Some(_) | None => None,
        };
        self.outstanding.tick()
    }

    /// Requests all outstanding items again.
    pub(super) fn retry_all(&mut self) {
        self.outstanding.retry_all();
    }

    /// Returns the next slot below `goal` that the learner may [request](Self::request_slot). The learner keeps at most
    /// a page of slots in flight, not counting those that appear to be lost.
    pub(super) fn next_slot(&mut self, goal: Slot) -> Option<Slot> {
        let in_flight = self.outstanding.in_flight() as u64;
        let unsent = self.unsent.len() as u64;
        let has_capacity = in_flight + MIN_BATCH_SLOTS <= SLOTS_PER_FETCH
            && in_flight + unsent < SLOTS_PER_FETCH
            && self.outstanding.items().len() <= MAX_OUTSTANDING_SLOTS;
        if self.layout.is_some() || !has_capacity || self.next_item >= goal.0 {
            return None;
        }

        self.next_item += 1;
        Some(Slot(self.next_item - 1))
    }

    /// Adds a missing slot to this step's requests.
    pub(super) fn request_slot(&mut self, slot: Slot) {
        self.unsent.insert(slot.0);
    }

    /// Returns the `from` and `partial` fields of the next `Fetch` to send, and records its items as sent. `was_idle`
    /// is true if no items were outstanding before this step.
    pub(super) fn next_fetch(&mut self, learned: Slot, was_idle: bool) -> Option<(Slot, Option<(Slot, u64)>)> {
        // Add the items that are due for a retry.
        while let Some(item) = self.outstanding.pop_due() {
            self.unsent.insert(item);
        }

        if let Some(layout) = self.layout {
            let offset = layout.base_offset + self.next_page_of_parts(layout)? * PART_BYTES;
            return Some((learned, Held::Snapshot { upto: layout.upto, bytes: offset }.to_partial()));
        }

        // One `Fetch` covers a run of consecutive slots.
        let first = *self.unsent.first()?;
        let mut end = first;
        while self.unsent.remove(&end) {
            self.outstanding.sent(end);
            end += 1;
        }

        // The last of a transfer's first requests may as well include the values that have been chosen meanwhile.
        let held = if was_idle && end == self.next_item { Held::Nothing } else { Held::Value(Slot(end)) };
        Some((Slot(first), held.to_partial()))
    }

    /// Returns the first part of the next page to request. A request for parts has no end, so its reply is always a
    /// whole page, which may include parts that have already arrived.
    fn next_page_of_parts(&mut self, layout: Layout) -> Option<u64> {
        let has_capacity = self.outstanding.items().len() + PARTS_PER_FETCH <= MAX_PARTS_IN_FLIGHT
            && self.early_parts.len() < MAX_EARLY_PARTS;
        // Lost parts come first. New ones are requested only within the limits.
        let first = match self.unsent.first() {
            Some(lost_item) => *lost_item,
            None if has_capacity && self.next_item < layout.item_count() => self.next_item,
            None => return None,
        };

        let end = layout.item_count().min(first + PARTS_PER_FETCH as u64);
        for item in first..end {
            self.unsent.remove(&item);
            if item >= self.next_item || self.outstanding.contains(item) {
                self.outstanding.sent(item);
            }
        }
        self.next_item = self.next_item.max(end);
        Some(first)
    }
}

impl Layout {
    /// The number of parts, not counting the short first one.
    const fn item_count(self) -> u64 {
        (self.total - self.base_offset).div_ceil(PART_BYTES)
    }
}

/// Hashes nothing unless the learner is fetching.
impl Hash for Requests {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // `unsent` is empty between steps.
        let Self { is_enabled, source, lagging_leader, layout, next_item, outstanding, unsent: _, early_parts } = self;

        if *self != Self::new(*is_enabled) {
            (source, lagging_leader, layout, next_item, outstanding, early_parts).hash(state);
        }
    }
}

/// The learner waits until it has capacity for this many slots before it requests more. With several requests in
/// flight, a lost one is overtaken by the next instead of causing a timeout.
const MIN_BATCH_SLOTS: u64 = SLOTS_PER_FETCH / 4;
/// The learner requests no further slots while more than this many are outstanding, including the overtaken ones.
const MAX_OUTSTANDING_SLOTS: usize = 3 * SLOTS_PER_FETCH as usize;
/// For how many heartbeat intervals a leader counts as lagging after a late proposal. With the default timeouts, that
/// is about one election timeout.
const LAGGING_INTERVALS: u8 = 8;
const PART_BYTES: u64 = MAX_PART_BYTES as u64;
/// The maximum number of snapshot parts that have been requested but haven't arrived.
const MAX_PARTS_IN_FLIGHT: usize = 4 * PARTS_PER_FETCH;
/// The learner requests no further parts while this many wait behind a gap, because it writes them all in one step.
const MAX_EARLY_PARTS: usize = 4 * MAX_PARTS_IN_FLIGHT;
