//! Simulates a node's log as the bytes in its file. A crash can leave the file incomplete or damaged, and the real
//! recovery code from `paxos-wal` then reads it.
//!
//! After a crash, recovery must return all synced records and a prefix of the unsynced ones, exactly as they were
//! written:
//!
//! ```text
//! written      │ synced records │ unsynced records │
//! recovered    │ all of them    │ the first few    │
//! ```
//!
//! Recovery may reject the log instead, but only if the simulator was allowed to damage this disk. It must never return
//! an incorrect record.
//!
//! A *note* in a separate file stores how many records the log had when it was last opened or replaced, and recovery
//! rejects a log with fewer records. One kind of damage isn't simulated: losing synced records that the note doesn't
//! cover. Such a file looks like the result of a crash during a write, and `paxos-wal` documents that it can't tell the
//! two apart. A disk with this kind of damage has lost data that it reported as synced.

use std::ops::Range;

use chacha20::ChaCha8Rng;
use paxos_wal::{Image, Recovered, WalError};
use rand::{Rng, RngExt};
use serde::Serialize;

use super::{Counts, DiskFaults, Kind, delay::happens_per_mille};

/// A function that reopens a log: either [`Image::reopened`] or a deliberately broken version of it.
pub type Reopen = fn(&Image, Vec<u8>) -> Result<(Image, Recovered), WalError>;

/// The rules that `paxos-wal` and a node follow when they use a disk. Real nodes follow [`SOUND`](Self::SOUND). If you
/// break a rule, some runs end with [`WrongRecord`](super::Violation::WrongRecord), and the faults in those runs show
/// what the rule protects against.
#[derive(Clone, Copy, Debug)]
pub struct Storage {
    /// Opens a log from the bytes found on disk, and returns the new log and its records.
    pub reopen: Reopen,
    /// Whether a process exits when a sync fails. If false, it keeps running although its disk is missing data, because
    /// the operating system marks the pages as written even after a failed sync (Rebello et al., *Can Applications
    /// Recover from fsync Failures?*, ATC 2020).
    pub ends_with_its_disk: bool,
    /// Whether the directory is synced after a new log replaces the old one. If false, a crash can bring the old log
    /// back.
    pub syncs_the_directory: bool,
    /// Whether the records read on startup are rewritten before they are used. If false, some of them may exist only in
    /// a cache, and the next crash can destroy them.
    pub writes_anew: bool,
}

impl Storage {
    /// Storage that follows all the rules.
    pub const SOUND: Self =
        Self { reopen: Image::reopened, ends_with_its_disk: true, syncs_the_directory: true, writes_anew: true };
}

/// A node's log file, and how much of it is durable.
#[derive(Clone, Debug)]
pub(super) struct SimulatedLog {
    pub(super) rules: Storage,
    /// The bytes of the file, including those that aren't synced yet.
    image: Image,
    /// The byte offset at which each record ends.
    record_ends: Vec<usize>,
    /// The number of records that are synced, counting from the start of the log.
    synced_count: usize,
    /// The number of records that the running background sync covers, if there is one.
    syncing_count: Option<usize>,
    /// The number of records that the note covers.
    noted_count: usize,
    at_risk: AtRiskData,
}

/// Data that a node wrongly believes to be durable. There is none unless a storage rule is broken.
#[derive(Clone, Debug, Default)]
struct AtRiskData {
    /// The byte ranges whose sync failed.
    unwritten_ranges: Vec<Range<usize>>,
    /// The log that was replaced, which a crash can bring back.
    old_log: Option<Vec<u8>>,
    /// If the end of the log was only read from a cache, the offset at which that part starts.
    cached_from: Option<usize>,
}

/// The result of reading the disk after a crash.
#[derive(Debug)]
pub(super) enum RecoveryOutcome {
    /// The log was recovered. The last `kept` of its records hadn't been synced.
    Recovered { kept: usize, records: Vec<Vec<u8>> },
    /// The log is damaged, so the node must not start.
    Rejected,
    /// Recovery misbehaved, for example by returning records that differ from those written.
    Incorrect(String),
}

impl SimulatedLog {
    /// Creates an empty log that follows these rules.
    pub(super) fn new(rules: Storage) -> Self {
        Self {
            rules,
            image: Image::new(),
            record_ends: Vec::new(),
            synced_count: 0,
            syncing_count: None,
            noted_count: 0,
            at_risk: AtRiskData::default(),
        }
    }

    /// Appends a record and returns its size in the file.
    pub(super) fn append(&mut self, record: &[u8]) -> usize {
        self.image.append(record).expect("an encoded record is never too long");
        self.record_ends.push(self.image.bytes().len());
        Image::RECORD_HEADER + record.len()
    }

    /// Starts a sync that covers only the records appended so far.
    pub(super) fn start_background_sync(&mut self) {
        self.syncing_count = Some(self.record_ends.len());
    }

    /// Completes the background sync if there is one, and otherwise syncs all records.
    pub(super) fn finish_sync(&mut self) {
        self.synced_count = self.syncing_count.take().unwrap_or(self.record_ends.len());
        self.at_risk.cached_from = None;
    }

    /// Records that the current sync has failed, although the node will treat its records as durable.
    pub(super) fn fail_sync_silently(&mut self) {
        self.at_risk.unwritten_ranges.push(self.durable_len()..self.image.bytes().len());
    }

    /// The length of the prefix that the node believes to be durable, in bytes.
    fn durable_len(&self) -> usize {
        self.offset_after(self.synced_count)
    }

    /// The offset at which the first `count` records end.
    fn offset_after(&self, count: usize) -> usize {
        count.checked_sub(1).map_or(Image::HEADER, |last| self.record_ends[last])
    }

    pub(super) fn needs_checkpoint(&self) -> bool {
        self.image.bytes().len() > CHECKPOINT_THRESHOLD_BYTES
    }

    /// Replaces the log with `records`, as a checkpoint does.
    pub(super) fn replace(&mut self, records: &[Vec<u8>]) {
        let image = self.image.replaced(records.iter().map(Vec::as_slice)).expect("records of a log fit into a log");
        let old_log = (!self.rules.syncs_the_directory).then(|| self.image.bytes()[..self.durable_len()].to_vec());
        self.install(image, records);
        self.at_risk.old_log = old_log;
    }

    /// Switches to `image`, which contains exactly `records`, and treats all of them as synced.
    fn install(&mut self, image: Image, records: &[Vec<u8>]) {
        self.image = image;
        let mut end = Image::HEADER;
        self.record_ends.clear();
        for record in records {
            end += Image::RECORD_HEADER + record.len();
            self.record_ends.push(end);
        }
        debug_assert_eq!(end, self.image.bytes().len(), "every record is at its expected position");

        self.noted_count = self.record_ends.len();
        self.syncing_count = None;
        self.finish_sync();
        self.at_risk = AtRiskData::default();
    }

    /// Simulates a crash. Decides which bytes survive on disk, reads them as a restarted node would, and checks the
    /// result. Synced data can be damaged only if `may_lose_disk` is true.
    pub(super) fn crash(
        &mut self,
        faults: DiskFaults,
        may_lose_disk: bool,
        rng: &mut ChaCha8Rng,
        counts: &mut Counts,
    ) -> RecoveryOutcome {
        let bytes = self.bytes_after_crash(faults, may_lose_disk, rng, counts);
        let (image, records) = match (self.rules.reopen)(&self.image, bytes) {
            Ok((image, recovered)) => (image, recovered.records),
            Err(WalError::Corrupt { .. } | WalError::Version { .. }) if may_lose_disk => {
                return RecoveryOutcome::Rejected;
            }
            Err(error) => {
                return RecoveryOutcome::Incorrect(format!(
                    "the log was rejected after a crash, although the disk wasn't damaged: {error}"
                ));
            }
        };

        // Recovery must return all synced records and a prefix of the rest, unchanged.
        if records.len() < self.synced_count || records.len() > self.record_ends.len() {
            let found = records.len();
            let synced = self.synced_count;
            let all = self.record_ends.len();
            return RecoveryOutcome::Incorrect(format!(
                "the log has the wrong number of records after a crash ({found} found, {all} written, {synced} synced)"
            ));
        }
        if let Some(mismatch) = (0..records.len()).find(|index| self.record(*index) != records[*index]) {
            return RecoveryOutcome::Incorrect(format!("record {mismatch} differs from the record that was written"));
        }

        let kept = records.len() - self.synced_count;
        // Unless the log is rewritten on startup, the surviving unsynced records may exist only in a cache.
        let records_on_disk = (kept > 0 && !self.rules.writes_anew).then_some(self.synced_count);
        if kept > 0 {
            counts.increment(Kind::Kept);
        }
        counts.increment(Kind::Recovered);
        self.install(image, &records);
        self.at_risk.cached_from = records_on_disk.map(|count| self.offset_after(count));
        RecoveryOutcome::Recovered { kept, records }
    }

    /// Returns the payload of the record at `index`, as it was written.
    fn record(&self, index: usize) -> &[u8] {
        &self.image.bytes()[self.offset_after(index) + Image::RECORD_HEADER..self.record_ends[index]]
    }

    /// Picks the bytes that a crash leaves on disk.
    fn bytes_after_crash(
        &self,
        faults: DiskFaults,
        may_lose_disk: bool,
        rng: &mut ChaCha8Rng,
        counts: &mut Counts,
    ) -> Vec<u8> {
        let durable_len = self.durable_len();
        let mut bytes = self.image.bytes().to_vec();

        if bytes.len() == durable_len || !(faults.torn || faults.zeros || faults.holes) {
            bytes.truncate(durable_len);
        } else {
            let cut_at = rng.random_range(durable_len..=bytes.len());
            match rng.random_range(0..4) {
                // The unsynced bytes are either all lost or all kept.
                0 => bytes.truncate(durable_len),
                1 => {}
                2 if faults.zeros => {
                    // The file's new length reached the disk, but the blocks after one of the records didn't.
                    let zeros_from =
                        self.record_ends[self.synced_count..].iter().copied().filter(|end| *end <= cut_at).max();
                    bytes[zeros_from.unwrap_or(durable_len)..].fill(0);
                    counts.increment(Kind::Zeroed);
                }
                3 if faults.holes && may_lose_disk => {
                    // Later bytes reached the disk, but a range before them didn't.
                    let end = rng.random_range(cut_at..=bytes.len());
                    bytes[cut_at..end].fill(0);
                    counts.increment(Kind::Hole);
                }
                _ if faults.torn => {
                    // The write was interrupted at an arbitrary byte.
                    bytes.truncate(cut_at);
                    counts.increment(Kind::Torn);
                }
                _ => bytes.truncate(durable_len),
            }
        }

        if may_lose_disk && happens_per_mille(rng, faults.damage) {
            corrupt(&mut bytes, durable_len, self.offset_after(self.noted_count), rng, counts);
        }
        self.lose_at_risk_data(&mut bytes, rng);
        bytes
    }

    /// Removes data that the node wrongly believes to be durable. If no rule is broken, there is no such data, and this
    /// doesn't consume any random numbers.
    fn lose_at_risk_data(&self, bytes: &mut Vec<u8>, rng: &mut ChaCha8Rng) {
        let AtRiskData { unwritten_ranges: unwritten, old_log, cached_from } = &self.at_risk;
        for range in unwritten {
            let end = range.end.min(bytes.len());
            bytes[range.start.min(end)..end].fill(0);
        }

        if let Some(old_log) = old_log
            && rng.random_bool(0.5)
        {
            bytes.clone_from(old_log);
        }
        if let Some(offset) = *cached_from
            && rng.random_bool(0.5)
        {
            bytes.truncate(offset);
        }
    }
}

/// Corrupts the first `durable_len` bytes, which are synced. Recovery notices a truncation only within the first
/// `noted_len` bytes.
fn corrupt(bytes: &mut Vec<u8>, durable_len: usize, noted_len: usize, rng: &mut ChaCha8Rng, counts: &mut Counts) {
    match rng.random_range(0..5) {
        // Truncate the log, either to a few bytes or at some point in the part that the note covers. A single random
        // number decides both the case and the length.
        0 => match rng.random_range(0..Image::HEADER) {
            sample if sample % 2 == 1 && noted_len > Image::HEADER => {
                bytes.truncate(Image::HEADER + (noted_len - Image::HEADER) * sample / Image::HEADER);
                counts.increment(Kind::CutShort);
            }
            len => {
                bytes.truncate(len);
                counts.increment(Kind::Truncated);
            }
        },
        1 if durable_len > Image::HEADER + BLOCK_BYTES => {
            // Overwrite one block of the log with another. The damage must lie entirely within the synced bytes.
            let target_offset = rng.random_range(Image::HEADER..durable_len - BLOCK_BYTES);
            let source_offset = rng.random_range(0..durable_len - BLOCK_BYTES);
            bytes.copy_within(source_offset..source_offset + BLOCK_BYTES, target_offset);
            counts.increment(Kind::Misdirected);
        }
        _ => {
            // Flip a single bit.
            let offset = rng.random_range(0..durable_len);
            bytes[offset] ^= 1 << (rng.next_u32() % 8);
            counts.increment(Kind::Flipped);
        }
    }
}

/// Encodes a record for the log.
pub(super) fn encode_record(record: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(96); // enough for most records
    paxos_codec::encode(record, &mut bytes).expect("a record fits into a payload");
    bytes
}

/// A log that grows beyond this size is replaced by a checkpoint.
const CHECKPOINT_THRESHOLD_BYTES: usize = 4 << 10;

/// The disk's block size. It is small because simulated logs are small.
const BLOCK_BYTES: usize = 64;

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    const ALL_FAULTS: DiskFaults = DiskFaults { torn: true, zeros: true, holes: true, damage: 500 };

    /// Creates a log with the given numbers of synced and unsynced records.
    fn log_with(synced: u8, unsynced: u8) -> SimulatedLog {
        let mut log = SimulatedLog::new(Storage::SOUND);
        for number in 0..synced {
            log.append(&[number; 7]);
        }
        log.finish_sync();

        for number in synced..synced + unsynced {
            log.append(&[number; 9]);
        }
        log
    }

    #[test]
    fn crash_keeps_all_synced_records_and_a_prefix_of_the_rest() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut counts = Counts::new();
        let mut kept_histogram = [0; 4];

        for _ in 0..2_000 {
            let may_lose_disk = false;
            let outcome = log_with(5, 3).crash(ALL_FAULTS, may_lose_disk, &mut rng, &mut counts);
            let RecoveryOutcome::Recovered { kept, records } = outcome else { panic!("{outcome:?}") };
            assert_eq!(records.len(), 5 + kept);
            kept_histogram[kept] += 1;
        }

        assert!(kept_histogram.iter().all(|crashes| *crashes > 0), "{kept_histogram:?}");
        assert!(counts.of(Kind::Torn) > 0 && counts.of(Kind::Zeroed) > 0 && counts.of(Kind::Hole) == 0, "{counts:?}");
    }

    #[test]
    fn damaged_log_is_either_rejected_or_complete() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        let mut counts = Counts::new();
        let mut rejections = 0;

        for _ in 0..5_000 {
            let mut log = log_with(5, 3);
            // Replace the log, so that the note covers some of its records.
            log.replace(&[vec![8; 7], vec![9; 7]]);
            for number in 0..3 {
                log.append(&[number; 7]);
            }
            log.finish_sync();
            log.append(&[3; 9]);

            let may_lose_disk = true;
            let outcome = log.crash(ALL_FAULTS, may_lose_disk, &mut rng, &mut counts);
            assert!(!matches!(outcome, RecoveryOutcome::Incorrect(_)), "{outcome:?}");
            rejections += usize::from(matches!(outcome, RecoveryOutcome::Rejected));
        }

        for kind in [Kind::Hole, Kind::Flipped, Kind::Misdirected, Kind::Truncated, Kind::CutShort] {
            assert!(counts.of(kind) > 0, "{kind}");
        }
        assert!(rejections > 1_000, "{rejections}");
    }

    /// Whether random operations on a log with these rules ever lead to an incorrect recovery. `allow_damage` lets
    /// crashes corrupt synced data.
    fn ever_recovers_incorrectly(rules: Storage, allow_damage: bool) -> bool {
        let mut rng = ChaCha8Rng::seed_from_u64(4);
        let mut counts = Counts::new();

        // Try 200 logs. After each append, randomly fail a sync, sync, replace the log or crash.
        (0..200).any(|_| {
            let mut log = SimulatedLog { rules, ..log_with(3, 2) };
            (0..12).any(|step| {
                log.append(&[step; 5]);
                match rng.random_range(0..4) {
                    0 if !rules.ends_with_its_disk => {
                        log.fail_sync_silently();
                        log.finish_sync();
                    }
                    0 | 1 => log.finish_sync(),
                    2 => log.replace(&[vec![step; 6], vec![step; 7]]),
                    _ => {
                        return matches!(
                            log.crash(ALL_FAULTS, allow_damage, &mut rng, &mut counts),
                            RecoveryOutcome::Incorrect(_)
                        );
                    }
                }
                false
            })
        })
    }

    #[test]
    fn each_broken_storage_rule_is_detected() {
        let sound = Storage::SOUND;
        // A faulty recovery that silently drops everything from the first corrupt byte on.
        let truncate_at_corruption = |image: &Image, bytes: Vec<u8>| match image.reopened(bytes.clone()) {
            Err(WalError::Corrupt { offset, .. }) => Image::new().reopened(bytes[..offset as usize].to_vec()),
            other => other,
        };
        assert!(!ever_recovers_incorrectly(sound, false) && !ever_recovers_incorrectly(sound, true));

        for (broken_rules, allow_damage) in [
            (Storage { ends_with_its_disk: false, ..sound }, false),
            // This bug only shows on an undamaged disk. Recovery rejects the old log because it ends before the
            // position in the note, and that would count as a correct result if the disk could be damaged.
            (Storage { syncs_the_directory: false, ..sound }, false),
            (Storage { writes_anew: false, ..sound }, false),
            (Storage { reopen: truncate_at_corruption, ..sound }, true),
        ] {
            assert!(ever_recovers_incorrectly(broken_rules, allow_damage), "{broken_rules:?}");
        }
    }
}
