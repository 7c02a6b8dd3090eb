//! The log: its entries with their terms, and the snapshot that replaces the entries before them.

use alloc::{sync::Arc, vec::Vec};
use core::ops::Range;

use paxos_messages::{
    Bytes, SharedSlots, Slot,
    multi::{Entry, Incoming, Output, PART, SnapshotPart, Snapshots, next_parts},
};
use paxos_process::{NodeSet, Value};

use crate::{Effects, Message, Position, Record, Term};

/// The log of one node. In contrast to a log of Multi-Paxos, it has no holes, and a follower removes its last entries
/// if the leader has others there.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Log<V> {
    /// The position before the first entry in `entries`.
    before: Position,
    entries: SharedSlots<(Term, Entry<V>)>,
    /// If entries were removed, the newest snapshot covers at least all of them.
    snapshots: Snapshots<Position>,
    /// All members have stored all slots below this one.
    everywhere: Slot,
    retain: u64,
    /// A snapshot that is being received.
    incoming: Incoming,
}

impl<V: Value> Log<V> {
    /// Creates an empty log. For nodes that are behind, it keeps at most `retain` slots that a snapshot already covers.
    #[must_use]
    pub const fn new(retain: u64) -> Self {
        Self {
            before: Position::ORIGIN,
            entries: SharedSlots::new(),
            snapshots: Snapshots::new(),
            everywhere: Slot(0),
            retain,
            incoming: Incoming::new(),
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

    /// The position at the end of the log. Elections compare it.
    #[must_use]
    pub fn last(&self) -> Position {
        self.position(self.end()).unwrap_or(self.before)
    }

    /// The entry in `slot` and its term, if it is stored.
    #[must_use]
    pub fn entry(&self, slot: Slot) -> Option<&(Term, Entry<V>)> {
        self.entries.get(slot)
    }

    /// The entries of the slots in this range, as lists for neighbouring slots.
    pub(crate) fn lists(&self, slots: Range<Slot>) -> impl Iterator<Item = (Slot, &[(Term, Entry<V>)])> {
        self.entries.lists(slots)
    }

    /// The position before slot `end`. `None` if the slot is after the end of the log, or if the entry before it is no
    /// longer stored.
    #[must_use]
    pub fn position(&self, end: Slot) -> Option<Position> {
        if end == self.before.end {
            return Some(self.before);
        }
        let (term, _) = self.entry(Slot(end.0.checked_sub(1)?))?;
        Some(Position { term: *term, end })
    }

    /// Up to which slot this log and a log with the position `there` can be equal. This is the longest prefix that ends
    /// neither in a higher term nor after `there`. So one message is enough to skip all entries of a term that the
    /// other log cannot have (§5.3). The result can be before the first stored slot. Then the other node needs a
    /// snapshot.
    #[must_use]
    pub fn meet(&self, there: Position) -> Slot {
        let mut end = there.end.min(self.end());
        while self.position(end).is_some_and(|here| there.term < here.term) {
            end = Slot(end.0 - 1); // never below slot 0, because the term there is 0
        }
        end
    }

    /// Writes an entry into `slot`, and removes the old entry there and all entries after it.
    ///
    /// # Panics
    ///
    /// If this would leave a hole, or if the slot is no longer stored.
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

    /// Adds entries at the end of the log.
    pub(crate) fn extend(&mut self, entries: &Arc<Vec<(Term, Entry<V>)>>) {
        self.entries.insert_all(self.end(), entries);
    }

    /// Delivers the snapshot to the application, if there is one. Returns the first slot that the application does not
    /// know yet.
    pub fn tell(&self, out: &mut Effects<V>) -> Slot {
        if let Some((Position { end, .. }, state)) = self.snapshots.newest() {
            out.emit(Output::Installed { upto: *end, state: state.clone() });
        }
        self.covered()
    }

    /// The first slot that is not in the snapshot.
    #[must_use]
    pub fn covered(&self) -> Slot {
        self.snapshots.covered()
    }

    /// Stores `state`, the application's state after all slots below `upto`. These slots must be chosen.
    pub fn compact(&mut self, upto: Slot, state: Bytes) {
        if let (true, Some(position)) = (self.covered() < upto && Incoming::may_travel(&state), self.position(upto)) {
            self.snapshots.add(position, state);
            self.incoming.forget_to(upto);
            self.truncate();
        }
    }

    /// Notes that all members have stored all slots below `slot`. Removes slots that are no longer needed.
    pub fn learned_by_all(&mut self, slot: Slot) {
        if self.everywhere < slot {
            self.everywhere = slot;
            self.snapshots.learned_by_all(slot);
            self.truncate();
        }
    }

    /// Removes slots that the newest snapshot covers, if all members have stored them or if they are no longer kept for
    /// slow members.
    fn truncate(&mut self) {
        let recent = self.everywhere.max(Slot(self.end().0.saturating_sub(self.retain)));
        if let Some(before) = self.position(self.covered().min(self.snapshots.floor(recent)))
            && self.before.end < before.end
        {
            self.entries.forget_below(before.end);
            self.before = before;
        }
    }

    /// The earlier name of [`learned_by_all`](Self::learned_by_all).
    #[deprecated(note = "renamed to `learned_by_all`")]
    pub fn everywhere(&mut self, slot: Slot) {
        self.learned_by_all(slot);
    }

    /// Sends the next parts of a snapshot to a node. `partial` is the snapshot of which the node has received a part,
    /// and the number of its bytes. Returns the slot of the snapshot, and where the transfer continues.
    pub fn send_parts(
        &self,
        to: NodeSet,
        term: Term,
        partial: Option<(Slot, u64)>,
        out: &mut Effects<V>,
    ) -> Option<(Slot, u64)> {
        self.send_parts_as(to, partial, |last, part| Message::InstallSnapshot { term, last, part }, out)
    }

    /// The same, with the messages that `message` makes from the last term of the snapshot and a part.
    pub(crate) fn send_parts_as(
        &self,
        to: NodeSet,
        partial: Option<(Slot, u64)>,
        message: impl Fn(Term, SnapshotPart) -> Message<V>,
        out: &mut Effects<V>,
    ) -> Option<(Slot, u64)> {
        let (Position { term: last, end }, state, offset) = self.snapshots.select(partial)?;
        if 0 < offset && state.len() as u64 <= offset {
            return None; // all parts are on their way
        }
        next_parts(end, state, offset).for_each(|part| out.send(to, message(last, part)));
        Some((end, offset))
    }

    /// The part that starts at byte `offset` of the snapshot up to slot `upto`, and the snapshot's last term. Returns
    /// `None` if the log no longer has that snapshot.
    pub(crate) fn part(&self, upto: Slot, offset: u64) -> Option<(Term, SnapshotPart)> {
        // `select` returns an older snapshot only to a node that already has some of it.
        let (position, state, _) = self.snapshots.select(Some((upto, 1)))?;
        let part = SnapshotPart::cut(position.end, state, offset, PART).next()?;
        (position.end == upto).then_some((position.term, part))
    }

    /// Sends parts of the newest snapshot from byte `offset` on, if there is a snapshot.
    #[deprecated = "use `send_parts`"]
    pub fn send_snapshot(&self, to: NodeSet, term: Term, offset: u64, out: &mut Effects<V>) {
        self.send_parts(to, term, Some((self.covered(), offset)), out);
    }

    /// A node is receiving the snapshot up to slot `upto`, so it is kept as long as the node goes on.
    pub fn read_snapshot(&mut self, upto: Slot) {
        self.snapshots.read(upto);
    }

    /// A node is receiving the slots from `from` on, so they are kept as long as the node goes on.
    pub fn read(&mut self, from: Slot) {
        self.snapshots.read_log(from);
    }

    /// The slot of the snapshot that is being received, and the number of bytes that have arrived.
    #[must_use]
    pub fn partial(&self) -> Option<(Slot, u64)> {
        self.incoming.partial()
    }

    /// Drops the received parts.
    pub(crate) fn forget_partial(&mut self) {
        self.incoming = Incoming::new();
    }

    /// Adds a part of a snapshot, if it continues the parts before it. Returns whether it was added.
    pub fn take(&mut self, part: &SnapshotPart) -> bool {
        self.incoming.take(part)
    }

    /// If all parts of a snapshot have arrived, replaces everything before its slot. The entries after it are kept only
    /// if this log contains the last entry that the snapshot covers (Figure 13, step 6). Returns the first slot that is
    /// not in the snapshot.
    pub fn install(&mut self, last: Term) -> Option<Slot> {
        let (upto, state) = self.incoming.complete()?;
        let position = Position { term: last, end: upto };
        if self.position(upto) == Some(position) {
            self.snapshots.add(position, state);
            self.truncate();
        } else {
            (self.before, self.snapshots) = (position, Snapshots::new());
            self.snapshots.add(position, state);
            self.entries = SharedSlots::new();
        }
        Some(upto)
    }

    /// The records that restore this log, without the slots that the snapshot covers. They include the received parts
    /// of a new snapshot.
    pub fn checkpoint(&self) -> Vec<Record<V>> {
        let snapshot = self.snapshots.newest().into_iter();
        let parts = snapshot.flat_map(|(position, state)| {
            SnapshotPart::cut(position.end, state, 0, PART).map(|part| Record::Snapshot(position.term, part))
        });
        let slots = (self.covered().0..self.end().0).map(Slot);
        let entries =
            slots.filter_map(|slot| self.entry(slot).map(|(term, entry)| Record::Appended(slot, *term, entry.clone())));
        // Only the term in the record of the last part is used. This part has not arrived yet, so the terms here do not
        // matter.
        let partial = self.incoming.parts().map(|part| Record::Snapshot(Term(0), part));
        parts.chain(entries).chain(partial).collect()
    }
}
