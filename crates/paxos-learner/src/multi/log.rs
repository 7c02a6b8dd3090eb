//! The learned part of the log: a snapshot, the values after it, and some of the values that the snapshot covers.
//!
//! A slot can be removed once a snapshot of the application covers it. It is still *kept* for members that haven't
//! learned it, but only while it is among the last `retain` slots, and no longer than `Snapshots` allows. Members that
//! need older slots receive the snapshot instead. (Mutant M21 in `paxos-mutants` is a node that removes a slot as soon
//! as it has executed the command.)

use alloc::vec::Vec;

use paxos_messages::{
    Bytes, SharedSlots, Slot, Vote,
    multi::{Effects, Entry, Incoming, Message, Output, PART, Record, SnapshotPart, Snapshots, next_parts},
};
use paxos_process::{NodeId, NodeSet, Value};

use super::{held::Held, transfers::Transfers};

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
    everywhere: Slot,
    retain: u64,
    /// A snapshot that is being received.
    incoming: Incoming,
    /// The slot after the last learned value.
    pub(super) end: Slot,
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(super) transfers: Transfers,
}

impl<V: Value> Log<V> {
    pub(super) const fn new(retain: u64) -> Self {
        Self {
            first: Slot(0),
            values: SharedSlots::new(),
            snapshots: Snapshots::new(),
            everywhere: Slot(0),
            retain,
            incoming: Incoming::new(),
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
        self.values.from(slot).map(|(slot, vote)| (slot, vote.value.clone()))
    }

    /// Learns the proposed values below `end`, which are now chosen. `recorded` is true if they are already recorded.
    pub(super) fn learn(
        &mut self,
        end: Slot,
        recorded: bool,
        proposed: &mut SharedSlots<Vote<Entry<V>>>,
        out: &mut Effects<V>,
    ) {
        proposed.move_below(end, &mut self.values, |first, votes| {
            let values = || first.and_later().zip(votes.iter().map(|vote| vote.value.clone()));
            if !recorded {
                out.records.extend(values().map(|(slot, value)| Record::Learned(slot, value)));
            }
            out.outputs.extend(values().map(|(slot, value)| Output::Chosen { slot, value }));
        });
        self.end = end;
        self.incoming.forget_to(end); // a snapshot up to here is no longer needed
        if self.partial().is_none() {
            self.transfers.set_sender(None);
        }
        self.check_invariants();
    }

    /// Delivers the snapshot and all values after it to the application.
    pub(super) fn tell(&self, out: &mut Effects<V>) {
        if let Some((upto, state)) = self.snapshots.newest() {
            out.emit(Output::Installed { upto: *upto, state: state.clone() });
        }
        out.outputs.extend(self.values_from(self.covered()).map(|(slot, value)| Output::Chosen { slot, value }));
    }

    /// The first slot that the snapshot doesn't cover.
    fn covered(&self) -> Slot {
        self.snapshots.covered()
    }

    pub(super) fn compact(&mut self, upto: Slot, state: Bytes) {
        if self.covered() < upto && Incoming::may_travel(&state) {
            self.snapshots.add(upto, state);
            self.truncate();
        }
    }

    pub(super) fn everywhere(&mut self, slot: Slot) {
        if self.everywhere < slot {
            self.everywhere = slot;
            self.snapshots.learned_by_all(slot);
            self.truncate();
        }
    }

    /// Removes slots that the newest snapshot covers, once all members have learned them or they are no longer kept for
    /// slow members.
    fn truncate(&mut self) {
        let covered = self.covered();
        // A member that has lost its disk may need slots that it had learned before.
        let recent = self.everywhere.max(Slot(self.end.0.saturating_sub(self.retain)));
        self.first = self.first.max(covered.min(self.snapshots.floor(recent)));
        self.values.forget_below(self.first);
        self.check_invariants();
    }

    /// Every function that adds or removes a value ends with this check that the values extend from `first` to `end`
    /// and that the snapshot covers all earlier slots.
    fn check_invariants(&self) {
        let is_stored = |slot| self.end <= slot || self.values.get(slot).is_some();
        let last = Slot(self.end.0.saturating_sub(1));
        debug_assert!(is_stored(self.first) && (last < self.first || is_stored(last)), "the log has a gap");
        debug_assert!(self.first <= self.covered(), "a slot below {} was removed without a snapshot", self.first);
    }

    /// Replies to a `Fetch` with values, or with parts of a snapshot if the log starts after the requested slot.
    /// Replies are limited in size, so the other node must ask again for the rest. `message` wraps a snapshot part.
    pub(super) fn page(
        &mut self,
        receiver: NodeId,
        from: Slot,
        partial: Option<(Slot, u64)>,
        message: impl Fn(SnapshotPart) -> Message<V>,
        out: &mut Effects<V>,
    ) {
        let to = NodeSet::only(receiver);
        if from < self.first
            && let Some((upto, state, offset)) = self.snapshots.select(partial)
        {
            match self.transfers.opening(receiver, upto, state, offset) {
                Some(part) => out.send(to, message(part)),
                None => next_parts(upto, state, offset).for_each(|part| out.send(to, message(part))),
            }
            return self.snapshots.read(upto);
        }
        self.snapshots.read_log(from);
        for slot in (from.0..self.page_end(from, partial).0).map(Slot) {
            if let Some(value) = self.value(slot) {
                out.send(to, Message::Learn { slot, value: value.clone() });
            }
        }
    }

    /// The slot after the page of values that starts at `from`.
    pub(super) fn page_end(&self, from: Slot, partial: Option<(Slot, u64)>) -> Slot {
        let end = match Held::from_field(partial) {
            Held::Value(slot) => slot,
            Held::Nothing | Held::Snapshot { .. } => Slot::END,
        };
        self.end.min(end).min(Slot(from.0.saturating_add(PAGE)))
    }

    /// The slot of the snapshot that is being received, and the number of bytes that have arrived.
    pub(super) fn partial(&self) -> Option<(Slot, u64)> {
        self.incoming.partial()
    }

    /// Discards the parts received so far.
    pub(super) fn forget_partial(&mut self) {
        self.incoming = Incoming::new();
        self.transfers.set_sender(None);
    }

    /// Whether there is a partly received snapshot that none of `nodes` may continue.
    pub(super) fn is_foreign_to(&self, nodes: NodeSet) -> bool {
        self.partial().is_some() && !self.transfers.may_continue(nodes)
    }

    /// The size of the snapshot that is being received.
    pub(super) fn total(&self) -> u64 {
        self.incoming.total()
    }

    /// Adds `part` if this node needs the snapshot and the part follows on from the previous ones. Returns whether it
    /// was added.
    pub(super) fn take(&mut self, part: &SnapshotPart) -> bool {
        self.end < part.upto && self.incoming.take(part)
    }

    /// If the incoming snapshot is complete, installs it in place of the old snapshot and all values. Returns whether
    /// it was complete.
    pub(super) fn install(&mut self) -> bool {
        let Some((upto, state)) = self.incoming.complete() else { return false };
        self.snapshots = Snapshots::new();
        self.snapshots.add(upto, state);
        (self.first, self.end) = (upto, upto);
        self.values = SharedSlots::new();
        self.check_invariants();
        true
    }

    /// The checkpoint includes the parts of an incomplete snapshot received so far, because later records contain only
    /// the remaining parts.
    pub(super) fn checkpoint(&self) -> Vec<Record<V>> {
        let snapshot = self.snapshots.newest().into_iter();
        let parts = snapshot.flat_map(|(upto, state)| SnapshotPart::cut(*upto, state, 0, PART));
        let values = self.values_from(self.covered()).map(|(slot, value)| Record::Learned(slot, value));
        let partial = self.incoming.parts().map(Record::Snapshot);
        parts.map(Record::Snapshot).chain(values).chain(partial).collect()
    }
}

/// The maximum number of slots in the reply to one `Fetch`. By default, a leader keeps the same number of slots in
/// flight, so a node that fetches one page at a time can keep up with it.
pub const PAGE: u64 = 64;
