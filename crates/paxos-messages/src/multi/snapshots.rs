//! A log's snapshots: the newest one, and the one that a slow node is still receiving.
//!
//! For the sake of slow nodes, the log keeps some slots that the newest snapshot already covers. The *floor* is the
//! first slot that it keeps:
//!
//! ```text
//! 0          floor            newest             end
//! ├────────────┼─────────────────┼─────────────────┤
//! │ in the     │ in the snapshot │ only in the log │
//! │ snapshot   │ and in the log  │                 │
//! ```

use super::{MAX_PART_BYTES, PARTS_PER_FETCH, SnapshotPart};
use crate::{Bytes, Slot};

/// The snapshots of a log. `P` is a snapshot's position, which consists of the first slot that it doesn't cover and
/// anything else that the protocol stores with it.
///
/// While a slow node is catching up, the application keeps taking snapshots, each of which could discard the data that
/// the node needs next. The node would then have to start over repeatedly and would never catch up. To prevent this,
/// the log registers the node as a *reader*. For as long as the reader keeps asking for data, the log retains the
/// snapshot that it is receiving and all later slots.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Snapshots<P> {
    /// The newest snapshot's position and bytes.
    newest: Option<(P, Bytes)>,
    /// Whether a node is receiving the newest snapshot, so that it must be retained when a newer one is added.
    is_read: bool,
    /// The slow node for which older data is retained, if there is one.
    reader: Option<Reader<P>>,
    /// For each of the snapshots preceding the newest one, the first slot that it doesn't cover, oldest first.
    before: [Slot; RETAINED_GENERATIONS],
}

/// A slow node that is catching up from data that the newest snapshot has superseded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
struct Reader<P> {
    /// The snapshot that the reader is receiving, if a newer one has superseded it.
    snapshot: Option<(P, Bytes)>,
    /// The first slot that the reader needs.
    from: Slot,
    /// Whether the reader is still active, meaning that it has requested data since the last snapshot was taken.
    goes_on: bool,
    /// The number of snapshots taken since the reader started.
    newer: u8,
}

impl<P: Copy + Into<Slot>> Snapshots<P> {
    /// Creates an empty set of snapshots.
    #[must_use]
    pub const fn new() -> Self {
        Self { newest: None, is_read: false, reader: None, before: [Slot(0); RETAINED_GENERATIONS] }
    }

    /// The newest snapshot and its position.
    #[must_use]
    pub const fn newest(&self) -> Option<&(P, Bytes)> {
        self.newest.as_ref()
    }

    /// The first slot that is not in the newest snapshot.
    #[must_use]
    pub fn covered(&self) -> Slot {
        self.newest.as_ref().map_or(Slot(0), |(position, _)| (*position).into())
    }

    /// Adds a snapshot that the application has taken, which becomes the newest one.
    pub fn add(&mut self, position: P, state: Bytes) {
        let previous_end = self.covered();
        self.before.rotate_left(1);
        self.before[RETAINED_GENERATIONS - 1] = previous_end;

        // Retain the previous snapshot only if a node is receiving it, and drop a reader that is idle or too slow.
        let in_transfer = self.newest.replace((position, state)).filter(|_| core::mem::take(&mut self.is_read));
        let reader = self.reader.take().filter(|reader| reader.goes_on && reader.newer < MAX_SNAPSHOTS_DURING_CATCH_UP);
        self.reader = match (reader, in_transfer) {
            (Some(reader), in_transfer) => {
                // The reader must request more data before the next snapshot in order to stay active.
                let snapshot = reader.snapshot.or(in_transfer);
                Some(Reader { snapshot, goes_on: false, newer: reader.newer + 1, ..reader })
            }
            // The node that is receiving the superseded snapshot becomes the reader.
            (None, Some(snapshot)) => {
                Some(Reader { snapshot: Some(snapshot), from: previous_end, goes_on: true, newer: 1 })
            }
            (None, None) => None,
        };
    }

    /// Selects the snapshot to send to a node that needs one, and returns its position, its bytes and the offset at
    /// which to resume the transfer. `partial` identifies the snapshot that the node has partly received and how many
    /// bytes of it have arrived. If that snapshot is no longer stored, the newest one is sent from its start.
    #[must_use]
    pub fn select(&self, partial: Option<(Slot, u64)>) -> Option<(P, &Bytes, u64)> {
        let stored_snapshots = self.reader.iter().filter_map(|reader| reader.snapshot.as_ref()).chain(&self.newest);
        let resumable = stored_snapshots.filter_map(|(position, state)| {
            let (_, bytes) = partial.filter(|(upto, bytes)| *bytes > 0 && *upto == (*position).into())?;
            Some((*position, state, bytes))
        });

        let newest_from_start = || self.newest.as_ref().map(|(position, state)| (*position, state, 0));
        resumable.last().or_else(newest_from_start)
    }

    /// Records that a node is receiving the snapshot up to slot `upto`.
    pub fn note_snapshot_fetch(&mut self, upto: Slot) {
        if upto == self.covered() {
            self.is_read = true;
        } else {
            self.note_log_fetch(upto);
        }
    }

    /// Records that a node is receiving the slots from `first_slot` on. If the newest snapshot covers that slot, the
    /// node becomes the reader or keeps the existing one active.
    pub fn note_log_fetch(&mut self, first_slot: Slot) {
        if first_slot < self.covered() {
            let new_reader = Reader { snapshot: None, from: first_slot, goes_on: true, newer: 0 };
            self.reader.get_or_insert(new_reader).goes_on = true;
        }
    }

    /// Records that all members have learned every slot below `slot`. If the newest snapshot doesn't go beyond that
    /// point, no node needs an older one.
    pub fn note_learned_by_all(&mut self, slot: Slot) {
        if self.covered() <= slot {
            self.reader = None;
        }
    }

    /// The first slot that the log retains for slow members even though the newest snapshot covers it. The result is
    /// normally no lower than `earliest_allowed`. If there is a reader, however, the log retains every slot that the
    /// reader needs.
    #[must_use]
    pub fn floor(&self, earliest_allowed: Slot) -> Slot {
        let floor = earliest_allowed.max(self.before[0]);
        self.reader.as_ref().map_or(floor, |reader| floor.min(reader.from))
    }
}

impl<P: Copy + Into<Slot>> Default for Snapshots<P> {
    fn default() -> Self {
        Self::new()
    }
}

/// The parts of a snapshot to send in response to one request, starting at byte `offset`.
#[doc(hidden)]
pub fn next_parts(upto: Slot, state: &Bytes, offset: u64) -> impl Iterator<Item = SnapshotPart> + use<> {
    SnapshotPart::split(upto, state, offset, MAX_PART_BYTES).take(PARTS_PER_FETCH)
}

/// The number of older snapshots whose following slots the log retains for slow members. An application takes a
/// snapshot when the log since the previous one reaches its memory budget, so these slots use at most this many times
/// that budget.
const RETAINED_GENERATIONS: usize = 2;
/// The maximum number of snapshots that may be taken while a reader is catching up. A reader that takes longer must
/// start over, because the slots retained for it use more and more memory. The store in `paxos-kv` takes a snapshot
/// after writing a third of its own size, so this limit is enough for a node that receives a fifth of what its link
/// carries.
const MAX_SNAPSHOTS_DURING_CATCH_UP: u8 = 12;

#[cfg(test)]
mod tests {
    use super::*;

    /// A three-byte application state that identifies `slot`.
    fn state_at(slot: u64) -> Bytes {
        [slot as u8; 3].as_slice().into()
    }

    /// The snapshots of an application that takes one every ten slots.
    fn snapshots_upto(upto: u64) -> Snapshots<Slot> {
        let mut snapshots = Snapshots::new();
        for slot in (10..=upto).step_by(10) {
            snapshots.add(Slot(slot), state_at(slot));
        }
        snapshots
    }

    /// Simulates a node that has 2 bytes of the snapshot up to `upto` and asks for more. Returns the slot of the
    /// snapshot it is sent and the offset at which the transfer resumes.
    fn resume_transfer(snapshots: &mut Snapshots<Slot>, upto: u64) -> Option<(u64, u64)> {
        let (slot, state, offset) = snapshots.select(Some((Slot(upto), 2)))?;
        assert_eq!(*state, state_at(slot.0));
        snapshots.note_snapshot_fetch(slot);
        Some((slot.0, offset))
    }

    #[test]
    fn a_transfer_survives_a_limited_number_of_newer_snapshots() {
        let mut snapshots = snapshots_upto(30);
        assert_eq!(
            resume_transfer(&mut snapshots, 20),
            Some((30, 0)),
            "the older one is gone, because no node was receiving it"
        );

        for newer_slot in (1..=u64::from(MAX_SNAPSHOTS_DURING_CATCH_UP)).map(|count| 30 + 10 * count) {
            snapshots.add(Slot(newer_slot), state_at(newer_slot));
            assert_eq!((resume_transfer(&mut snapshots, 30), snapshots.floor(Slot(99))), (Some((30, 2)), Slot(30)));
            assert_eq!(snapshots.select(None).map(|(slot, ..)| slot.0), Some(newer_slot), "for another node");
        }

        snapshots.add(Slot(200), state_at(200));
        assert_eq!(resume_transfer(&mut snapshots, 30), Some((200, 0)), "the transfer has taken too long");
    }

    /// The reader either fetches slots from the log directly, or receives a snapshot and needs the slots after it.
    #[test]
    fn slots_are_retained_only_for_an_active_reader() {
        for (is_active, reads_snapshot) in [(false, false), (true, false), (false, true), (true, true)] {
            let mut snapshots = snapshots_upto(10);
            if reads_snapshot {
                resume_transfer(&mut snapshots, 10);
            } else {
                snapshots.note_log_fetch(Slot(7));
            }

            let first_needed = if reads_snapshot { 10 } else { 7 };
            snapshots.add(Slot(20), state_at(20));
            assert_eq!(snapshots.floor(Slot(99)), Slot(first_needed));

            for (read_slot, newer_slot) in [(12, 30), (15, 40)] {
                if is_active {
                    snapshots.note_log_fetch(Slot(read_slot));
                }
                snapshots.add(Slot(newer_slot), state_at(newer_slot));
            }
            assert_eq!(snapshots.floor(Slot(99)), Slot(if is_active { first_needed } else { 99 }), "{reads_snapshot}");

            snapshots.note_learned_by_all(Slot(39));
            assert_eq!(snapshots.floor(Slot(99)), Slot(if is_active { first_needed } else { 99 }), "a node lacks s39");
            snapshots.note_learned_by_all(Slot(40));
            assert_eq!(snapshots.floor(Slot(99)), Slot(99));
        }
    }

    #[test]
    fn the_log_retains_the_slots_after_recent_snapshots() {
        let floors = [10, 20, 30, 40].map(|upto| snapshots_upto(upto).floor(Slot(0)));
        assert_eq!(floors, [0, 0, 10, 20].map(Slot));
        assert_eq!(snapshots_upto(40).floor(Slot(35)), Slot(35), "and at most as many slots as its options say");
    }
}
