//! A log's snapshots: the newest one, and the one that a slow node is still receiving.
//!
//! ```text
//! 0          floor            newest             end
//! ├────────────┼─────────────────┼─────────────────┤
//! │ in the     │ in the snapshot │ only in the log │
//! │ snapshot   │ and in the log  │                 │
//! ```

use super::{PART, PARTS, SnapshotPart};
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
    newest: Option<(P, Bytes)>,
    /// Whether a node is receiving the newest snapshot.
    is_read: bool,
    reader: Option<Reader<P>>,
    /// For each of the snapshots preceding the newest one, the first slot that it doesn't cover, oldest first.
    before: [Slot; KEPT],
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
struct Reader<P> {
    /// The snapshot that the reader is receiving, if a newer one has superseded it.
    snapshot: Option<(P, Bytes)>,
    /// The first slot that the reader needs.
    from: Slot,
    /// Whether the reader has asked for data since the last snapshot was taken.
    goes_on: bool,
    /// The number of snapshots taken since the reader started.
    newer: u8,
}

impl<P: Copy + Into<Slot>> Snapshots<P> {
    /// Creates a value that doesn't hold any snapshots yet.
    #[must_use]
    pub const fn new() -> Self {
        Self { newest: None, is_read: false, reader: None, before: [Slot(0); KEPT] }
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

    /// Adds a snapshot that the application has taken.
    pub fn add(&mut self, position: P, state: Bytes) {
        let covered = self.covered();
        self.before.rotate_left(1);
        self.before[KEPT - 1] = covered;
        let replaced = self.newest.replace((position, state)).filter(|_| core::mem::take(&mut self.is_read));
        let reader = self.reader.take().filter(|reader| reader.goes_on && reader.newer < LONGEST);
        self.reader = match (reader, replaced) {
            (Some(reader), replaced) => {
                let snapshot = reader.snapshot.or(replaced);
                Some(Reader { snapshot, goes_on: false, newer: reader.newer + 1, ..reader })
            }
            (None, Some(replaced)) => Some(Reader { snapshot: Some(replaced), from: covered, goes_on: true, newer: 1 }),
            (None, None) => None,
        };
    }

    /// Selects the snapshot to send to a node that needs one, and the byte offset at which to resume the transfer.
    /// `partial` identifies the snapshot that the node has partly received and how many bytes of it have arrived.
    #[must_use]
    pub fn select(&self, partial: Option<(Slot, u64)>) -> Option<(P, &Bytes, u64)> {
        let all = self.reader.iter().filter_map(|reader| reader.snapshot.as_ref()).chain(&self.newest);
        let begun = all.filter_map(|(position, state)| {
            let (_, bytes) = partial.filter(|(upto, bytes)| 0 < *bytes && *upto == (*position).into())?;
            Some((*position, state, bytes))
        });
        let newest = || self.newest.as_ref().map(|(position, state)| (*position, state, 0));
        begun.last().or_else(newest)
    }

    /// Records that a node is receiving the snapshot up to slot `upto`.
    pub fn read(&mut self, upto: Slot) {
        if upto == self.covered() {
            self.is_read = true;
        } else {
            self.read_log(upto);
        }
    }

    /// Records that a node is receiving the slots from `from` on.
    pub fn read_log(&mut self, from: Slot) {
        if from < self.covered() {
            let new = Reader { snapshot: None, from, goes_on: true, newer: 0 };
            self.reader.get_or_insert(new).goes_on = true;
        }
    }

    /// Records that all members have learned every slot below `slot`. If the newest snapshot doesn't go beyond that
    /// point, no node needs an older one.
    pub fn learned_by_all(&mut self, slot: Slot) {
        if self.covered() <= slot {
            self.reader = None;
        }
    }

    /// The first slot that the log retains for slow members even though the newest snapshot covers it. `recent` is the
    /// start of the range of recent slots that the log is allowed to retain. If there is a reader, the log retains
    /// every slot that the reader needs, regardless of that limit.
    #[must_use]
    pub fn floor(&self, recent: Slot) -> Slot {
        let floor = recent.max(self.before[0]);
        self.reader.as_ref().map_or(floor, |reader| floor.min(reader.from))
    }
}

impl<P: Copy + Into<Slot>> Default for Snapshots<P> {
    fn default() -> Self {
        Self::new()
    }
}

/// The parts of a snapshot to send in response to one request, starting at byte `offset`.
pub fn next_parts(upto: Slot, state: &Bytes, offset: u64) -> impl Iterator<Item = SnapshotPart> + use<> {
    SnapshotPart::cut(upto, state, offset, PART).take(PARTS)
}

/// For slow members, the log retains the slots that follow this many older snapshots. An application takes a snapshot
/// when the log since the previous one reaches its memory budget, so these slots use at most this many times that
/// budget.
const KEPT: usize = 2;
/// The maximum number of snapshots that may be taken while a reader is catching up. A reader that takes longer must
/// start over, because the slots retained for it use more and more memory. The store in `paxos-kv` takes a snapshot
/// after writing a third of its own size, so this limit is enough for a node that receives a fifth of what its link
/// carries.
const LONGEST: u8 = 12;

#[cfg(test)]
mod tests {
    use super::*;

    fn state(slot: u64) -> Bytes {
        [slot as u8; 3].as_slice().into()
    }

    /// The snapshots of an application that takes one every ten slots.
    fn snapshots(upto: u64) -> Snapshots<Slot> {
        let mut snapshots = Snapshots::new();
        (10..=upto).step_by(10).for_each(|slot| snapshots.add(Slot(slot), state(slot)));
        snapshots
    }

    /// Simulates a node that has 2 bytes of the snapshot up to `upto` and asks for more. Returns the slot of the
    /// snapshot it is sent and the offset at which the transfer resumes.
    fn ask(snapshots: &mut Snapshots<Slot>, upto: u64) -> Option<(u64, u64)> {
        let (slot, state, from) = snapshots.select(Some((Slot(upto), 2)))?;
        assert_eq!(*state, self::state(slot.0));
        snapshots.read(slot);
        Some((slot.0, from))
    }

    #[test]
    fn a_transfer_continues_although_there_are_newer_snapshots() {
        let mut snapshots = snapshots(30);
        assert_eq!(ask(&mut snapshots, 20), Some((30, 0)), "the older one is gone, because no node was receiving it");
        for newer in (1..=u64::from(LONGEST)).map(|count| 30 + 10 * count) {
            snapshots.add(Slot(newer), state(newer));
            assert_eq!((ask(&mut snapshots, 30), snapshots.floor(Slot(99))), (Some((30, 2)), Slot(30)));
            assert_eq!(snapshots.select(None).map(|(slot, ..)| slot.0), Some(newer), "for another node");
        }
        snapshots.add(Slot(200), state(200));
        assert_eq!(ask(&mut snapshots, 30), Some((200, 0)), "the transfer has taken too long");
    }

    /// A reader needs slots from the log, either from the beginning or after a snapshot.
    #[test]
    fn slots_are_kept_for_a_reader_that_goes_on() {
        for (goes_on, has_snapshot) in [(false, false), (true, false), (false, true), (true, true)] {
            let mut snapshots = snapshots(10);
            if has_snapshot {
                ask(&mut snapshots, 10);
            } else {
                snapshots.read_log(Slot(7));
            }
            let from = if has_snapshot { 10 } else { 7 };
            snapshots.add(Slot(20), state(20));
            assert_eq!(snapshots.floor(Slot(99)), Slot(from));
            for (read, newer) in [(12, 30), (15, 40)] {
                if goes_on {
                    snapshots.read_log(Slot(read));
                }
                snapshots.add(Slot(newer), state(newer));
            }
            assert_eq!(snapshots.floor(Slot(99)), Slot(if goes_on { from } else { 99 }), "{has_snapshot}");
            snapshots.learned_by_all(Slot(39));
            assert_eq!(snapshots.floor(Slot(99)), Slot(if goes_on { from } else { 99 }), "a node lacks s39");
            snapshots.learned_by_all(Slot(40));
            assert_eq!(snapshots.floor(Slot(99)), Slot(99));
        }
    }

    #[test]
    fn a_log_keeps_the_slots_after_the_last_snapshots() {
        let floors = [10, 20, 30, 40].map(|upto| snapshots(upto).floor(Slot(0)));
        assert_eq!(floors, [0, 0, 10, 20].map(Slot));
        assert_eq!(snapshots(40).floor(Slot(35)), Slot(35), "and at most as many slots as its options say");
    }
}
