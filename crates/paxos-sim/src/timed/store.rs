//! The log of a node, as the bytes of its file. A crash can leave the file incomplete or damaged. The recovery code of
//! `paxos-wal` then reads it.
//!
//! After a crash, recovery must return all synced records and a prefix of the unsynced ones, each as it was written:
//!
//! ```text
//! written      │ synced records │ unsynced records │
//! recovered    │ all of them    │ the first few    │
//! ```
//!
//! Recovery may refuse the log instead only if the simulation allows damage to this disk. It must never return a wrong
//! record.
//!
//! A note in another file contains the number of records that the log had when it was opened or replaced. Recovery
//! refuses a log with fewer records. One kind of damage is not simulated: the loss of synced records that the note does
//! not cover. Such a file looks like the result of a crash during a write, and `paxos-wal` documents that it cannot see
//! the difference. A disk with this damage has lost data that it had reported as synced.

use std::ops::Range;

use chacha20::ChaCha8Rng;
use paxos_wal::{Image, Recovered, WalError};
use rand::{Rng, RngExt};
use serde::Serialize;

use super::{Counts, DiskFaults, Kind, delay::per_mille};

/// A function that opens a log again: [`Image::reopened`], or a wrong version of it.
pub type Reopen = fn(&Image, Vec<u8>) -> Result<(Image, Recovered), WalError>;

/// The rules that `paxos-wal` and the driver of a node follow when they use a disk. A node uses [`SOUND`](Self::SOUND).
/// If you break a rule, some runs end with [`WrongRecord`](super::Violation::WrongRecord). The faults of these runs
/// show what the rule protects against.
#[derive(Clone, Copy, Debug)]
pub struct Storage {
    /// Opens the bytes that are on disk. Returns the new log and its records.
    pub reopen: Reopen,
    /// Whether a process ends when a sync has failed. If this is false, it continues, but its disk does not have the
    /// data that it expects: after a failed sync, the operating system treats the pages as written (Rebello and others,
    /// *Can Applications Recover from fsync Failures?*, ATC 2020).
    pub ends_with_its_disk: bool,
    /// Whether the directory is synced after a new log has replaced the old one. If this is false, a crash can bring
    /// the old one back.
    pub syncs_the_directory: bool,
    /// Whether the records that are read at the start are written again before they are used. If this is false, some of
    /// them may only have been in a cache, and the next crash can destroy them.
    pub writes_anew: bool,
}

impl Storage {
    /// All rules are followed.
    pub const SOUND: Self =
        Self { reopen: Image::reopened, ends_with_its_disk: true, syncs_the_directory: true, writes_anew: true };
}

/// The log of a node, and how much of it is stable.
#[derive(Clone, Debug)]
pub(super) struct Store {
    pub(super) rules: Storage,
    image: Image,
    /// The position in the file at which each record ends, in bytes.
    ends: Vec<usize>,
    /// The number of synced records. They are the first ones.
    synced: usize,
    /// The number of records that the running sync covers, if the node goes on during it.
    syncing: Option<usize>,
    /// The number of records that the note in the other file covers.
    noted: usize,
    /// Data that the node wrongly takes to be stable. There is none unless a rule is broken.
    belief: Belief,
}

/// Data that a node wrongly takes to be stable.
#[derive(Clone, Debug, Default)]
struct Belief {
    /// Bytes whose sync has failed.
    unwritten: Vec<Range<usize>>,
    /// The old log that was replaced. A crash can bring it back.
    replaced: Option<Vec<u8>>,
    /// If the end of the log was only read from a cache, the position where this part begins.
    cached: Option<usize>,
}

/// The result of reading the disk after a crash.
#[derive(Debug)]
pub(super) enum Found {
    /// The records of the log. The last `kept` of them had not been synced.
    Log { kept: usize, records: Vec<Vec<u8>> },
    /// The log is damaged, so the node must not start.
    Refused,
    /// The log contains other records than those that were written.
    Wrong(String),
}

impl Store {
    /// Creates an empty log that follows these rules.
    pub(super) fn new(rules: Storage) -> Self {
        Self {
            rules,
            image: Image::new(),
            ends: Vec::new(),
            synced: 0,
            syncing: None,
            noted: 0,
            belief: Belief::default(),
        }
    }

    /// Appends a record. Returns its size in the file.
    pub(super) fn append(&mut self, record: &[u8]) -> usize {
        self.image.append(record).expect("an encoded record is never too long");
        self.ends.push(self.image.bytes().len());
        Image::RECORD_HEADER + record.len()
    }

    pub(super) fn begin_sync(&mut self) {
        self.syncing = Some(self.ends.len());
    }

    pub(super) fn synced(&mut self) {
        self.synced = self.syncing.take().unwrap_or(self.ends.len());
        self.belief.cached = None;
    }

    /// This sync has failed, but the node treats its records as stable.
    pub(super) fn fails(&mut self) {
        self.belief.unwritten.push(self.stable()..self.image.bytes().len());
    }

    /// The end of the bytes that the node takes to be stable.
    fn stable(&self) -> usize {
        self.end_of(self.synced)
    }

    /// The end of the first `records` records.
    fn end_of(&self, records: usize) -> usize {
        records.checked_sub(1).map_or(Image::HEADER, |last| self.ends[last])
    }

    /// Whether it is time for a checkpoint.
    pub(super) fn is_long(&self) -> bool {
        LONG < self.image.bytes().len()
    }

    /// Replaces the log, as a checkpoint does.
    pub(super) fn replace(&mut self, records: &[Vec<u8>]) {
        let image = self.image.replaced(records.iter().map(Vec::as_slice)).expect("records of a log fit into a log");
        let old = (!self.rules.syncs_the_directory).then(|| self.image.bytes()[..self.stable()].to_vec());
        self.put_in_place(image, records);
        self.belief.replaced = old;
    }

    fn put_in_place(&mut self, image: Image, records: &[Vec<u8>]) {
        self.image = image;
        let mut end = Image::HEADER;
        self.ends.clear();
        for record in records {
            end += Image::RECORD_HEADER + record.len();
            self.ends.push(end);
        }
        debug_assert_eq!(end, self.image.bytes().len(), "every record is at its expected position");
        (self.noted, self.syncing) = (self.ends.len(), None);
        self.synced();
        self.belief = Belief::default();
    }

    /// The node has crashed. Decides which bytes are on its disk, and reads them as a restarted node would.
    pub(super) fn crash(
        &mut self,
        faults: DiskFaults,
        may_be_refused: bool,
        rng: &mut ChaCha8Rng,
        counts: &mut Counts,
    ) -> Found {
        let bytes = self.left_by_crash(faults, may_be_refused, rng, counts);
        let (image, records) = match (self.rules.reopen)(&self.image, bytes) {
            Ok((image, recovered)) => (image, recovered.records),
            Err(WalError::Corrupt { .. } | WalError::Version { .. }) if may_be_refused => return Found::Refused,
            Err(error) => {
                return Found::Wrong(format!(
                    "the log was rejected after a crash, although the disk wasn't damaged: {error}"
                ));
            }
        };
        if records.len() < self.synced || self.ends.len() < records.len() {
            let (found, synced, all) = (records.len(), self.synced, self.ends.len());
            return Found::Wrong(format!(
                "the log has the wrong number of records after a crash ({found} found, {all} written, {synced} synced)"
            ));
        }
        if let Some(wrong) = (0..records.len()).find(|position| self.record(*position) != records[*position]) {
            return Found::Wrong(format!("record {wrong} differs from the record that was written"));
        }
        let kept = records.len() - self.synced;
        let cached = (0 < kept && !self.rules.writes_anew).then_some(self.synced);
        if 0 < kept {
            counts.add(Kind::Kept);
        }
        counts.add(Kind::Recovered);
        self.put_in_place(image, &records);
        self.belief.cached = cached.map(|records| self.end_of(records));
        Found::Log { kept, records }
    }

    fn record(&self, position: usize) -> &[u8] {
        &self.image.bytes()[self.end_of(position) + Image::RECORD_HEADER..self.ends[position]]
    }

    fn left_by_crash(
        &self,
        faults: DiskFaults,
        may_be_refused: bool,
        rng: &mut ChaCha8Rng,
        counts: &mut Counts,
    ) -> Vec<u8> {
        let (stable, mut bytes) = (self.stable(), self.image.bytes().to_vec());
        if bytes.len() == stable || !(faults.torn || faults.zeros || faults.holes) {
            bytes.truncate(stable);
        } else {
            let cut = rng.random_range(stable..=bytes.len());
            match rng.random_range(0..4) {
                // All unsynced bytes are lost, or all of them are on disk.
                0 => bytes.truncate(stable),
                1 => {}
                2 if faults.zeros => {
                    // The new length of the file is on disk, but the blocks after some record are not.
                    let from = self.ends[self.synced..].iter().copied().filter(|end| *end <= cut).max();
                    bytes[from.unwrap_or(stable)..].fill(0);
                    counts.add(Kind::Zeroed);
                }
                3 if faults.holes && may_be_refused => {
                    let end = rng.random_range(cut..=bytes.len());
                    bytes[cut..end].fill(0);
                    counts.add(Kind::Hole);
                }
                _ if faults.torn => {
                    bytes.truncate(cut);
                    counts.add(Kind::Torn);
                }
                _ => bytes.truncate(stable),
            }
        }
        if may_be_refused && per_mille(rng, faults.damage) {
            damage(&mut bytes, stable, self.end_of(self.noted), rng, counts);
        }
        self.remove_unstable(&mut bytes, rng);
        bytes
    }

    /// Removes data that the node wrongly takes to be stable. If no rule is broken, there is no such data, and no
    /// random number is used.
    fn remove_unstable(&self, bytes: &mut Vec<u8>, rng: &mut ChaCha8Rng) {
        let Belief { unwritten, replaced, cached } = &self.belief;
        for range in unwritten {
            let end = range.end.min(bytes.len());
            bytes[range.start.min(end)..end].fill(0);
        }
        if let Some(old) = replaced.as_ref().filter(|_| rng.random_bool(0.5)) {
            bytes.clone_from(old);
        }
        if let Some(from) = cached.filter(|_| rng.random_bool(0.5)) {
            bytes.truncate(from);
        }
    }
}

/// Damages the synced bytes, which end at `stable`. If bytes before `noted` are missing, recovery notices this.
fn damage(bytes: &mut Vec<u8>, stable: usize, noted: usize, rng: &mut ChaCha8Rng, counts: &mut Counts) {
    match rng.random_range(0..5) {
        // One random number decides: the log is cut to a few bytes, or somewhere before the end that the note covers.
        0 => match rng.random_range(0..Image::HEADER) {
            part if part % 2 == 1 && Image::HEADER < noted => {
                bytes.truncate(Image::HEADER + (noted - Image::HEADER) * part / Image::HEADER);
                counts.add(Kind::CutShort);
            }
            part => {
                bytes.truncate(part);
                counts.add(Kind::Truncated);
            }
        },
        1 if Image::HEADER + BLOCK < stable => {
            // Writes a block of this log over another one. The damage must be completely within the synced bytes.
            let to = rng.random_range(Image::HEADER..stable - BLOCK);
            let from = rng.random_range(0..stable - BLOCK);
            bytes.copy_within(from..from + BLOCK, to);
            counts.add(Kind::Misdirected);
        }
        _ => {
            let at = rng.random_range(0..stable);
            bytes[at] ^= 1 << (rng.next_u32() % 8);
            counts.add(Kind::Flipped);
        }
    }
}

/// The bytes of a record in a log.
pub(super) fn encoded(record: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(96); // enough for most records
    paxos_codec::encode(record, &mut bytes).expect("a record fits into a payload");
    bytes
}

/// A log with more bytes than this gets a checkpoint.
const LONG: usize = 4 << 10;

/// The block size of the disk. It is small, because the logs in a simulation are small.
const BLOCK: usize = 64;

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    const EVERYTHING: DiskFaults = DiskFaults { torn: true, zeros: true, holes: true, damage: 500 };

    fn store(synced: u8, unsynced: u8) -> Store {
        let mut store = Store::new(Storage::SOUND);
        (0..synced).for_each(|number| _ = store.append(&[number; 7]));
        store.synced();
        (synced..synced + unsynced).for_each(|number| _ = store.append(&[number; 9]));
        store
    }

    #[test]
    fn a_crash_keeps_all_synced_records_and_maybe_others() {
        let (mut rng, mut counts, mut kept_so_many) = (ChaCha8Rng::seed_from_u64(1), Counts::new(), [0; 4]);
        for _ in 0..2_000 {
            let found = store(5, 3).crash(EVERYTHING, false, &mut rng, &mut counts);
            let Found::Log { kept, records } = found else { panic!("{found:?}") };
            assert_eq!(records.len(), 5 + kept);
            kept_so_many[kept] += 1;
        }
        assert!(kept_so_many.iter().all(|times| 0 < *times), "{kept_so_many:?}");
        assert!(0 < counts.of(Kind::Torn) && 0 < counts.of(Kind::Zeroed) && counts.of(Kind::Hole) == 0, "{counts:?}");
    }

    #[test]
    fn a_damaged_log_is_refused_or_complete() {
        let (mut rng, mut counts, mut refused) = (ChaCha8Rng::seed_from_u64(2), Counts::new(), 0);
        for _ in 0..5_000 {
            let mut store = store(5, 3);
            // The log was replaced, so the note covers some of its records.
            store.replace(&[vec![8; 7], vec![9; 7]]);
            (0..3).for_each(|number| _ = store.append(&[number; 7]));
            store.synced();
            store.append(&[3; 9]);
            let found = store.crash(EVERYTHING, true, &mut rng, &mut counts);
            assert!(!matches!(found, Found::Wrong(_)), "{found:?}");
            refused += usize::from(matches!(found, Found::Refused));
        }
        for kind in [Kind::Hole, Kind::Flipped, Kind::Misdirected, Kind::Truncated, Kind::CutShort] {
            assert!(0 < counts.of(kind), "{kind}");
        }
        assert!(1_000 < refused, "{refused}");
    }

    /// Whether a store with these rules returns other records than those that were written. With `damage`, the disk can
    /// damage synced data.
    fn is_wrong(rules: Storage, damage: bool) -> bool {
        let (mut rng, mut counts) = (ChaCha8Rng::seed_from_u64(4), Counts::new());
        (0..200).any(|_| {
            let mut store = Store { rules, ..store(3, 2) };
            (0..12).any(|turn| {
                store.append(&[turn; 5]);
                match rng.random_range(0..4) {
                    0 if !rules.ends_with_its_disk => {
                        store.fails();
                        store.synced();
                    }
                    0 | 1 => store.synced(),
                    2 => store.replace(&[vec![turn; 6], vec![turn; 7]]),
                    _ => return matches!(store.crash(EVERYTHING, damage, &mut rng, &mut counts), Found::Wrong(_)),
                }
                false
            })
        })
    }

    #[test]
    fn a_broken_storage_rule_is_detected() {
        let sound = Storage::SOUND;
        let cuts = |image: &Image, bytes: Vec<u8>| match image.reopened(bytes.clone()) {
            Err(WalError::Corrupt { offset, .. }) => Image::new().reopened(bytes[..offset as usize].to_vec()),
            other => other,
        };
        assert!(!is_wrong(sound, false) && !is_wrong(sound, true));
        for (broken, damage) in [
            (Storage { ends_with_its_disk: false, ..sound }, false),
            // This mistake needs a disk without damage. Recovery refuses the old log, because the log ends before the
            // position in the note. If the disk could be damaged, this would count as a correct result.
            (Storage { syncs_the_directory: false, ..sound }, false),
            (Storage { writes_anew: false, ..sound }, false),
            (Storage { reopen: cuts, ..sound }, true),
        ] {
            assert!(is_wrong(broken, damage), "{broken:?}");
        }
    }
}
