//! A node's log: the entries with their terms, and the snapshot that replaces the oldest entries.
//!
//! A *slot* is a log index, counted from 0. A snapshot is identified by `upto`, the first slot that it doesn't cover,
//! and is sent and stored in *parts*. Citations refer to the Raft paper.

use alloc::{sync::Arc, vec::Vec};
use core::ops::Range;

use paxos_messages::{
    Bytes, SharedSlots, Slot,
    multi::{Entry, MAX_PART_BYTES, Output, SnapshotAssembler, SnapshotPart, Snapshots, next_parts},
};
use paxos_process::{NodeSet, Value};

use crate::{Effects, Message, Position, Record, Term};

/// One node's Raft log. Unlike a Multi-Paxos log, it has no holes, and a follower deletes the entries at its end if
/// they conflict with the leader's.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Log<V> {
    /// The position before the first entry in `entries`.
    before: Position,
    entries: SharedSlots<(Term, Entry<V>)>,
    /// The snapshots. The newest one covers at least all the entries that have been discarded.
    snapshots: Snapshots<Position>,
    /// Every member has stored all slots below this one.
    stored_by_all: Slot,
    /// How many slots to keep for lagging nodes even though a snapshot covers them.
    retain: u64,
    /// A snapshot that is being received.
    incoming: SnapshotAssembler,
}

impl<V: Value> Log<V> {
    /// Creates an empty log. For the benefit of lagging nodes, it keeps up to `retain` slots that a snapshot already
    /// covers.
    #[must_use]
    pub const fn new(retain: u64) -> Self {
        Self {
            before: Position::ORIGIN,
            entries: SharedSlots::new(),
            snapshots: Snapshots::new(),
            stored_by_all: Slot(0),
            retain,
            incoming: SnapshotAssembler::new(),
        }
    }

    /// The first slot whose entry is still stored.
    #[must_use]
    pub const fn first(&self) -> Slot {
        self.before.end
    }

    /// The slot after the last entry.
    #[must_use]
    pub fn end(&self) -> Slot {
        self.before.end.max(self.entries.end())
    }

    /// The position at the end of the log. Elections use it to determine which of two logs is more up-to-date.
    #[must_use]
    pub fn last(&self) -> Position {
        self.position(self.end()).unwrap_or(self.before)
    }

    /// The entry in `slot` and its term, if it is stored.
    #[must_use]
    pub fn entry(&self, slot: Slot) -> Option<&(Term, Entry<V>)> {
        self.entries.get(slot)
    }

    /// The entries in `slots`, as chunks of consecutive entries, each paired with its first slot.
    pub(crate) fn entry_chunks(&self, slots: Range<Slot>) -> impl Iterator<Item = (Slot, &[(Term, Entry<V>)])> {
        self.entries.runs(slots)
    }

    /// The position just before slot `end`. Returns `None` if that slot is beyond the end of the log, or if the
    /// preceding entry is no longer stored.
    #[must_use]
    pub fn position(&self, end: Slot) -> Option<Position> {
        if end == self.before.end {
            return Some(self.before);
        }
        let (term, _) = self.entry(Slot(end.0.checked_sub(1)?))?;
        Some(Position { term: *term, end })
    }

    /// Finds the last point at which this log can match another log that contains the position `other`.
    ///
    /// The result is the end of the longest prefix that doesn't extend beyond `other` and doesn't end in a higher term.
    /// A single message can thus skip a whole term of entries that the other log can't have (§5.3). If the result is
    /// before the first stored slot, the other node needs a snapshot.
    #[must_use]
    pub fn match_point(&self, other: Position) -> Slot {
        let mut end = other.end.min(self.end());
        while self.position(end).is_some_and(|position| position.term > other.term) {
            end = Slot(end.0 - 1); // can't underflow, because the term at slot 0 is 0
        }
        end
    }

    /// Writes an entry to `slot`, deleting any existing entry in that slot and all that follow it.
    ///
    /// # Panics
    ///
    /// Panics if the write would leave a hole, or if the slot has already been discarded.
    pub fn write(&mut self, slot: Slot, term: Term, entry: Entry<V>) {
        assert!(
            self.first() <= slot && slot <= self.end(),
            "cannot write {slot}: the writable slots are {} to {}",
            self.first(),
            self.end()
        );

        self.entries.forget_from(slot);
        self.entries.insert(slot, (term, entry));
    }

    /// Appends entries to the end of the log.
    pub(crate) fn extend(&mut self, entries: &Arc<Vec<(Term, Entry<V>)>>) {
        self.entries.insert_all(self.end(), entries);
    }

    /// Delivers the snapshot, if there is one, to the application. Returns the first slot that the snapshot doesn't
    /// cover.
    pub fn deliver(&self, out: &mut Effects<V>) -> Slot {
        if let Some((Position { end, .. }, state)) = self.snapshots.newest() {
            out.emit(Output::Installed { upto: *end, state: state.clone() });
        }
        self.covered()
    }

    /// The first slot that the snapshot doesn't cover.
    #[must_use]
    pub fn covered(&self) -> Slot {
        self.snapshots.covered()
    }

    /// Stores `state` as the snapshot of the application after all slots below `upto`, and discards the entries that
    /// are no longer needed. These slots must be committed.
    ///
    /// Does nothing if the current snapshot already covers them, if `upto` is beyond the end of the log, or if `state`
    /// exceeds 1 GiB and so is too large to send to other nodes.
    pub fn compact(&mut self, upto: Slot, state: Bytes) {
        if upto > self.covered()
            && SnapshotAssembler::fits_size_limit(&state)
            && let Some(position) = self.position(upto)
        {
            self.snapshots.add(position, state);
            self.incoming.discard_if_covered(upto);
            self.discard_compacted_entries();
        }
    }

    /// Records that every member has stored all slots below `slot`, and discards the entries that are no longer needed.
    pub fn note_learned_by_all(&mut self, slot: Slot) {
        if slot > self.stored_by_all {
            self.stored_by_all = slot;
            self.snapshots.note_learned_by_all(slot);
            self.discard_compacted_entries();
        }
    }

    /// Discards the entries that the newest snapshot covers, except those that are retained for lagging members.
    fn discard_compacted_entries(&mut self) {
        // Retain the last `retain` slots, except those that every member has already stored.
        let recent_start = Slot(self.end().0.saturating_sub(self.retain));
        let first_retained = self.snapshots.floor(self.stored_by_all.max(recent_start));
        let discard_below = self.covered().min(first_retained);

        if let Some(new_start) = self.position(discard_below)
            && new_start.end > self.before.end
        {
            self.entries.forget_below(new_start.end);
            self.before = new_start;
        }
    }

    /// Sends the next parts of a snapshot. `partial` identifies the snapshot that the recipient has partly received and
    /// how many of its bytes it has. Returns the slot of the snapshot being sent and the byte offset at which these
    /// parts start, or `None` if there is nothing to send.
    ///
    /// `make_message` wraps each part, and receives the term of the snapshot's last entry.
    pub(crate) fn send_parts(
        &self,
        to: NodeSet,
        partial: Option<(Slot, u64)>,
        make_message: impl Fn(Term, SnapshotPart) -> Message<V>,
        out: &mut Effects<V>,
    ) -> Option<(Slot, u64)> {
        let (Position { term: last_term, end: upto }, state, offset) = self.snapshots.select(partial)?;
        if offset > 0 && offset >= state.len() as u64 {
            return None; // all parts have already been sent
        }

        for part in next_parts(upto, state, offset) {
            out.send(to, make_message(last_term, part));
        }
        Some((upto, offset))
    }

    /// The part that starts at byte `offset` of the snapshot up to slot `upto`, and the snapshot's last term. Returns
    /// `None` if the log no longer has that snapshot.
    pub(crate) fn snapshot_part(&self, upto: Slot, offset: u64) -> Option<(Term, SnapshotPart)> {
        // `select` returns an older snapshot only to a node that already has some of it, so claim to have one byte.
        let (position, state, _) = self.snapshots.select(Some((upto, 1)))?;
        let part = SnapshotPart::split(position.end, state, offset, MAX_PART_BYTES).next()?;
        (position.end == upto).then_some((position.term, part))
    }

    /// Records that a node is receiving the snapshot up to slot `upto`. The log keeps that snapshot for as long as the
    /// transfer continues.
    pub fn note_snapshot_fetch(&mut self, upto: Slot) {
        self.snapshots.note_snapshot_fetch(upto);
    }

    /// Records that a node is receiving the entries from `first_slot` on. The log keeps them for as long as the
    /// transfer continues.
    pub fn note_log_fetch(&mut self, first_slot: Slot) {
        self.snapshots.note_log_fetch(first_slot);
    }

    /// The slot of the snapshot that is being received, and the number of bytes that have arrived.
    #[must_use]
    pub fn partial(&self) -> Option<(Slot, u64)> {
        self.incoming.partial()
    }

    /// Discards the parts of the incoming snapshot that have arrived so far.
    pub(crate) fn discard_partial_snapshot(&mut self) {
        self.incoming = SnapshotAssembler::new();
    }

    /// Adds a part to the incoming snapshot if it directly follows those already received. Returns whether it was
    /// added.
    pub fn add_part(&mut self, part: &SnapshotPart) -> bool {
        self.incoming.add_part(part)
    }

    /// Installs the incoming snapshot if all its parts have arrived, and returns the first slot that it doesn't cover.
    /// `last_term` is the term of the last entry that it covers.
    ///
    /// The snapshot replaces all entries before its slot. Later entries are kept only if this log contains the
    /// snapshot's last entry (Figure 13, step 6).
    pub fn install(&mut self, last_term: Term) -> Option<Slot> {
        let (upto, state) = self.incoming.take_if_complete()?;
        let position = Position { term: last_term, end: upto };

        if self.position(upto) == Some(position) {
            self.snapshots.add(position, state);
            self.discard_compacted_entries();
        } else {
            // This log is too short or conflicts with the snapshot, so none of it can be kept.
            self.before = position;
            self.snapshots = Snapshots::new();
            self.snapshots.add(position, state);
            self.entries = SharedSlots::new();
        }

        Some(upto)
    }

    /// Returns the records that restore this log: the snapshot, the entries after it, and any parts of a new snapshot
    /// that have arrived.
    pub fn checkpoint(&self) -> Vec<Record<V>> {
        let snapshot = self.snapshots.newest().into_iter();
        let snapshot_records = snapshot.flat_map(|(position, state)| {
            SnapshotPart::split(position.end, state, 0, MAX_PART_BYTES)
                .map(|part| Record::Snapshot(position.term, part))
        });

        let slots = (self.covered().0..self.end().0).map(Slot);
        let entry_records =
            slots.filter_map(|slot| self.entry(slot).map(|(term, entry)| Record::Appended(slot, *term, entry.clone())));

        // Replay uses only the term in the record of a snapshot's last part. That part hasn't arrived yet, so any term
        // will do here.
        let partial_records = self.incoming.parts().map(|part| Record::Snapshot(Term(0), part));

        snapshot_records.chain(entry_records).chain(partial_records).collect()
    }
}
