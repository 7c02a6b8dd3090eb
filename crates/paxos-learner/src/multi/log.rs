//! The learned part of the log: a snapshot, the values after it, and some of the values that the snapshot covers.
//!
//! A slot can be removed once a snapshot of the application covers it. It is still *kept* for members that haven't
//! learned it, but only while it is among the last `retain` slots, and no longer than `Snapshots` allows. Members that
//! need older slots receive the snapshot instead. (`paxos-mutants` demonstrates the bug of removing a slot as soon as
//! its command is executed, under the name M21.)
//!
//! The log also replies to `Fetch` requests, one size-limited *page* at a time, and assembles incoming snapshots.

use alloc::vec::Vec;

use paxos_messages::{
    Bytes, SharedSlots, Slot, Vote,
    multi::{
        Effects, Entry, MAX_PART_BYTES, Message, Output, Record, SnapshotAssembler, SnapshotPart, Snapshots, next_parts,
    },
};
use paxos_process::{NodeId, NodeSet, Value};

use super::{held::Held, transfers::Transfers};

/// The values that a learner has learned, and the snapshot that replaces the oldest ones.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(super) struct Log<V> {
    /// The first slot whose value is still stored.
    pub(super) first: Slot,
    /// The learned values, starting at `first`.
    pub(super) values: SharedSlots<Vote<Entry<V>>>,
    /// If `first` is not 0, the newest snapshot covers all slots below `first`.
    snapshots: Snapshots<Slot>,
    /// All members have learned all slots below this one.
    learned_by_all: Slot,
    /// The number of recent slots to keep for slow members even though a snapshot covers them.
    retain: u64,
    /// A snapshot that is being received.
    incoming: SnapshotAssembler,
    /// The slot after the last learned value.
    pub(super) end: Slot,
    /// The snapshot transfers in progress, to and from this node.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(super) transfers: Transfers,
}

impl<V: Value> Log<V> {
    /// Creates an empty log that keeps up to `retain` slots that a snapshot covers.
    pub(super) const fn new(retain: u64) -> Self {
        Self {
            first: Slot(0),
            values: SharedSlots::new(),
            snapshots: Snapshots::new(),
            learned_by_all: Slot(0),
            retain,
            incoming: SnapshotAssembler::new(),
            end: Slot(0),
            transfers: Transfers::NONE,
        }
    }

    /// The learned value of `slot`, if it is still stored.
    pub(super) fn value(&self, slot: Slot) -> Option<&Entry<V>> {
        self.values.get(slot).map(|vote| &vote.value)
    }

    /// The learned values from `slot` onwards.
    fn values_from(&self, slot: Slot) -> impl Iterator<Item = (Slot, Entry<V>)> {
        self.values.iter_from(slot).map(|(slot, vote)| (slot, vote.value.clone()))
    }

    /// Moves the values below `end`, which are now chosen, from `proposed` into the log and delivers them. Also writes
    /// a record for each of them unless `is_recorded` is true.
    pub(super) fn learn(
        &mut self,
        end: Slot,
        is_recorded: bool,
        proposed: &mut SharedSlots<Vote<Entry<V>>>,
        out: &mut Effects<V>,
    ) {
        proposed.move_below(end, &mut self.values, |first, votes| {
            let values = || first.and_later().zip(votes.iter().map(|vote| vote.value.clone()));
            if !is_recorded {
                out.records.extend(values().map(|(slot, value)| Record::Learned(slot, value)));
            }
            out.outputs.extend(values().map(|(slot, value)| Output::Chosen { slot, value }));
        });

        self.end = end;
        self.incoming.discard_if_covered(end); // a snapshot up to here is no longer needed
        if self.partial_snapshot().is_none() {
            self.transfers.set_sender(None);
        }
        self.check_invariants();
    }

    /// Delivers the snapshot and all values after it to the application.
    pub(super) fn deliver_all(&self, out: &mut Effects<V>) {
        if let Some((upto, state)) = self.snapshots.newest() {
            out.emit(Output::Installed { upto: *upto, state: state.clone() });
        }
        out.outputs.extend(self.values_from(self.snapshot_end()).map(|(slot, value)| Output::Chosen { slot, value }));
    }

    /// The first slot that the snapshot doesn't cover.
    fn snapshot_end(&self) -> Slot {
        self.snapshots.covered()
    }

    /// Stores the application's snapshot of the slots below `upto`, unless it is outdated or too large to send.
    pub(super) fn compact(&mut self, upto: Slot, state: Bytes) {
        if upto > self.snapshot_end() && SnapshotAssembler::fits_size_limit(&state) {
            self.snapshots.add(upto, state);
            self.truncate();
        }
    }

    /// Notes that all members have learned the slots below `slot`, and removes those that are no longer needed.
    pub(super) fn note_learned_by_all(&mut self, slot: Slot) {
        if slot > self.learned_by_all {
            self.learned_by_all = slot;
            self.snapshots.note_learned_by_all(slot);
            self.truncate();
        }
    }

    /// Removes slots that the newest snapshot covers, once all members have learned them or they are no longer kept for
    /// slow members.
    fn truncate(&mut self) {
        let snapshot_end = self.snapshot_end();
        // A member that has lost its disk may need slots that it had learned before.
        let keep_from = self.learned_by_all.max(Slot(self.end.0.saturating_sub(self.retain)));
        // `floor` also keeps the slots that a node is currently fetching. Slots beyond the snapshot always stay.
        self.first = self.first.max(snapshot_end.min(self.snapshots.floor(keep_from)));
        self.values.forget_below(self.first);
        self.check_invariants();
    }

    /// Checks that the values extend from `first` to `end` and that the snapshot covers all earlier slots. Every
    /// function that adds or removes a value ends with this check.
    fn check_invariants(&self) {
        let is_stored = |slot| slot >= self.end || self.values.get(slot).is_some();
        let last = Slot(self.end.0.saturating_sub(1));
        debug_assert!(is_stored(self.first) && (last < self.first || is_stored(last)), "the log has a gap");
        debug_assert!(self.first <= self.snapshot_end(), "a slot below {} was removed without a snapshot", self.first);
    }

    /// Replies to a `Fetch` with values, or with parts of a snapshot if the log starts after the requested slot.
    /// Replies are limited in size, so the other node must ask again for the rest. `make_message` wraps a snapshot
    /// part.
    pub(super) fn send_page(
        &mut self,
        receiver: NodeId,
        first_slot: Slot,
        partial: Option<(Slot, u64)>,
        make_message: impl Fn(SnapshotPart) -> Message<V>,
        out: &mut Effects<V>,
    ) {
        let to = NodeSet::only(receiver);
        if first_slot < self.first
            && let Some((upto, state, offset)) = self.snapshots.select(partial)
        {
            // A transfer may have to start with a single short part: see `transfers.rs`.
            match self.transfers.opening_part(receiver, upto, state, offset) {
                Some(part) => out.send(to, make_message(part)),
                None => {
                    for part in next_parts(upto, state, offset) {
                        out.send(to, make_message(part));
                    }
                }
            }
            // Record that a node is receiving this snapshot, so that a newer one doesn't replace it too early.
            return self.snapshots.note_snapshot_fetch(upto);
        }

        // Record which slots a node is receiving, so that they aren't removed.
        self.snapshots.note_log_fetch(first_slot);
        for slot in (first_slot.0..self.page_end(first_slot, partial).0).map(Slot) {
            if let Some(value) = self.value(slot) {
                out.send(to, Message::Learn { slot, value: value.clone() });
            }
        }
    }

    /// The slot after the page of values that starts at `first_slot`. The page ends with the log, after
    /// [`SLOTS_PER_FETCH`] slots, or at a value that the requester already has, whichever comes first.
    pub(super) fn page_end(&self, first_slot: Slot, partial: Option<(Slot, u64)>) -> Slot {
        let end = match Held::from_partial(partial) {
            Held::Value(slot) => slot,
            Held::Nothing | Held::Snapshot { .. } => Slot::END,
        };
        self.end.min(end).min(Slot(first_slot.0.saturating_add(SLOTS_PER_FETCH)))
    }

    /// The slot of the snapshot that is being received, and the number of bytes that have arrived.
    pub(super) fn partial_snapshot(&self) -> Option<(Slot, u64)> {
        self.incoming.partial()
    }

    /// Discards the parts received so far.
    pub(super) fn discard_partial_snapshot(&mut self) {
        self.incoming = SnapshotAssembler::new();
        self.transfers.set_sender(None);
    }

    /// Whether there is a partly received snapshot that none of `nodes` may continue.
    pub(super) fn cannot_resume_from(&self, nodes: NodeSet) -> bool {
        self.partial_snapshot().is_some() && !self.transfers.may_continue(nodes)
    }

    /// The size of the snapshot that is being received.
    pub(super) fn incoming_size(&self) -> u64 {
        self.incoming.total()
    }

    /// Adds `part` if this node needs the snapshot and the part follows on from the previous ones. Returns whether it
    /// was added.
    pub(super) fn add_part(&mut self, part: &SnapshotPart) -> bool {
        part.upto > self.end && self.incoming.add_part(part)
    }

    /// If the incoming snapshot is complete, installs it in place of the old snapshot and all values. Returns whether
    /// it was complete.
    pub(super) fn install_if_complete(&mut self) -> bool {
        let Some((upto, state)) = self.incoming.take_if_complete() else { return false };

        self.snapshots = Snapshots::new();
        self.snapshots.add(upto, state);
        self.first = upto;
        self.end = upto;
        self.values = SharedSlots::new();

        self.check_invariants();
        true
    }

    /// Returns records from which the log can be restored. They include the parts of an incomplete snapshot received so
    /// far, because later records contain only the remaining parts.
    pub(super) fn checkpoint(&self) -> Vec<Record<V>> {
        let snapshot = self.snapshots.newest().into_iter();
        let snapshot_parts = snapshot.flat_map(|(upto, state)| SnapshotPart::split(*upto, state, 0, MAX_PART_BYTES));
        let values = self.values_from(self.snapshot_end()).map(|(slot, value)| Record::Learned(slot, value));
        let incoming_parts = self.incoming.parts().map(Record::Snapshot);
        snapshot_parts.map(Record::Snapshot).chain(values).chain(incoming_parts).collect()
    }
}

/// The maximum number of slots in the reply to one `Fetch`. By default, a leader keeps the same number of slots in
/// flight, so a node that fetches one page at a time can keep up with it.
pub const SLOTS_PER_FETCH: u64 = 64;
