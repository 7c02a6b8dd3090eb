//! A disk that injects faults, for testing how a node reacts to them.
//!
//! [`Faulty`] wraps a [`Store`]. Before it reports an error, it modifies the log file as a failing disk would, so that
//! a restarted node finds the same data as after a real fault. A short write leaves only a prefix of the new records in
//! the file. A failed fsync leaves either all of them or none, because the operating system marks the pages as clean
//! whether or not they reached the disk (Rebello et al., *Can Applications Recover from fsync Failures?*, USENIX ATC
//! 2020).
//!
//! One fault doesn't report an error. A disk that *lies* claims that a sync succeeded, but keeps the data in a cache
//! that is lost when the process exits. No program can be safe on such a disk, and the fault exists to test whether the
//! checkers detect the data loss.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Write},
    path::Path,
    str::FromStr,
    thread,
    time::Duration,
};

use chacha20::{ChaCha8Rng, rand_core::SeedableRng};
use paxos_wal::WalError;
use rand::RngExt;
use serde::{Serialize, de::DeserializeOwned};

use super::{error::StoreError, log::Store};
use crate::Disk;

/// The probability of each kind of disk fault, per sync or checkpoint. It can be parsed from a string such as
/// `fsync:0.001,full:0.001,seed:7`. Faults that aren't listed never occur.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct DiskFaults {
    /// The probability that a sync fails, in which case the data may or may not be on disk.
    pub fsync: f64,
    /// The probability that the disk is full and nothing is written.
    pub full: f64,
    /// The probability of a short write, in which the disk fills up after writing only part of the data.
    pub short: f64,
    /// The probability that a sync is delayed by up to half a second.
    pub slow: f64,
    /// The probability that a sync reports success without writing anything. The data is lost if the process exits
    /// before the next real sync.
    pub lie: f64,
    /// The seed for the random number generator.
    pub seed: u64,
}

const FAULT_SYNTAX_HELP: &str = "FAULT:PROBABILITY, such as slow:0.1, where FAULT is fsync, full, short, slow or lie";

impl FromStr for DiskFaults {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut faults = Self::default();
        for part in text.trim().trim_end_matches(',').split(',').map(str::trim) {
            let (name, value) =
                part.split_once(':').ok_or_else(|| format!("invalid fault {part:?}: expected {FAULT_SYNTAX_HELP}"))?;
            if name == "seed" {
                faults.seed = value.parse().map_err(|_| format!("invalid seed {value:?}: expected a whole number"))?;
                continue;
            }

            let Some(probability) = value.parse().ok().filter(|number| (0.0..=1.0).contains(number)) else {
                return Err(format!("invalid probability {value:?}: expected a number from 0 to 1"));
            };
            match name {
                "fsync" => faults.fsync = probability,
                "full" => faults.full = probability,
                "short" => faults.short = probability,
                "slow" => faults.slow = probability,
                "lie" => faults.lie = probability,
                _ => return Err(format!("invalid fault {name:?}: expected fsync, full, short, slow or lie")),
            }
        }
        Ok(faults)
    }
}

/// A [`Store`] that injects random disk faults.
pub struct Faulty<R> {
    store: Store<R>,
    faults: DiskFaults,
    rng: ChaCha8Rng,
    /// The log's length in bytes after the last real sync.
    durable_len: u64,
}

impl<R: Serialize + DeserializeOwned> Faulty<R> {
    /// Wraps `store` so that its operations fail with the probabilities in `faults`.
    #[must_use]
    pub fn new(store: Store<R>, faults: DiskFaults) -> Self {
        let rng = ChaCha8Rng::seed_from_u64(faults.seed);
        let durable_len = store.len_bytes();
        Self { store, faults, rng, durable_len }
    }

    /// Writes only a prefix of the unsynced records, like a disk that fails in the middle of a write.
    /// `pick_surviving_len` is given the number of unsynced bytes and returns how many of them reach the disk.
    fn write_partially(
        &mut self,
        pick_surviving_len: impl FnOnce(u64, &mut ChaCha8Rng) -> u64,
    ) -> Result<(), StoreError> {
        // A successful sync may record the log's new length in the lock file. A failed sync never does, so restore the
        // file's contents afterwards.
        let lock_file = self.store.path().with_file_name("lock");
        let lock_contents = fs::read(&lock_file);
        self.store.sync()?;
        self.store.poison(); // or closing the log would record that length after all
        if let Ok(contents) = lock_contents {
            let restore = |mut file: File| file.write_all(&contents).and_then(|()| file.set_len(contents.len() as u64));
            File::options()
                .write(true)
                .open(&lock_file)
                .and_then(restore)
                .map_err(|error| io_error("write", &lock_file, error))?;
        }

        // Everything is now in the file, so cut off the part that is meant to be lost.
        let unsynced_bytes = self.store.len_bytes() - self.durable_len;
        let surviving_bytes = pick_surviving_len(unsynced_bytes, &mut self.rng);
        let file = self.store.path();
        let truncation =
            File::options().write(true).open(file).and_then(|log| log.set_len(self.durable_len + surviving_bytes));
        truncation.map_err(|error| io_error("truncate", file, error))
    }

    /// Returns an I/O error for the log file, with a message that marks it as injected.
    fn injected_error(&self, action: &'static str, kind: ErrorKind, description: &str) -> StoreError {
        io_error(action, self.store.path(), io::Error::new(kind, format!("{description} (injected by --disk-faults)")))
    }

    /// Truncates the new log to half its length, as if a full disk had interrupted the checkpoint.
    fn truncate_new_log(&self) -> io::Result<()> {
        let new_log = File::options().write(true).open(self.store.path().with_extension("new"))?;
        new_log.set_len(new_log.metadata()?.len() / 2)
    }
}

impl<R: Serialize + DeserializeOwned> Disk<R> for Faulty<R> {
    type Error = StoreError;

    fn append(&mut self, record: &R) -> Result<(), StoreError> {
        self.store.append(record)
    }

    fn accepts_joined(&self, record: &R) -> bool {
        self.store.accepts_joined(record)
    }

    fn bytes_of(record: &R) -> u64 {
        Store::bytes_of(record)
    }

    /// Syncs the store, or injects a fault instead. A slow sync can be combined with any of the other faults.
    fn sync(&mut self) -> Result<(), StoreError> {
        if self.rng.random_bool(self.faults.slow) {
            thread::sleep(MAX_SYNC_DELAY.mul_f64(self.rng.random()));
        }

        if self.rng.random_bool(self.faults.fsync) {
            self.write_partially(|unsynced_bytes, rng| if rng.random() { unsynced_bytes } else { 0 })?;
            return Err(self.injected_error("sync", ErrorKind::Other, "input/output error"));
        }
        if self.rng.random_bool(self.faults.full) {
            return Err(self.injected_error("append to", ErrorKind::StorageFull, DISK_FULL_MESSAGE));
        }
        if self.rng.random_bool(self.faults.short) {
            self.write_partially(|unsynced_bytes, rng| rng.random_range(0..=unsynced_bytes))?;
            return Err(self.injected_error("append to", ErrorKind::StorageFull, DISK_FULL_MESSAGE));
        }

        // Report success but skip the sync.
        if self.rng.random_bool(self.faults.lie) {
            return Ok(());
        }

        self.store.sync()?;
        self.durable_len = self.store.len_bytes();
        Ok(())
    }

    fn is_long(&self) -> bool {
        self.store.is_long()
    }

    fn take_snapshot_request(&mut self) -> bool {
        self.store.take_snapshot_request()
    }

    fn expect_shorter_checkpoint(&mut self) {
        self.store.expect_shorter_checkpoint();
    }

    fn raise_version(&mut self) -> Result<(), StoreError> {
        self.store.raise_version()
    }

    fn len_bytes(&self) -> u64 {
        self.store.len_bytes()
    }

    fn checkpoint(&mut self, records: Vec<R>) -> Result<(), StoreError> {
        self.store.checkpoint(records)?;
        self.durable_len = self.store.len_bytes();
        Ok(())
    }

    fn begin_checkpoint(&mut self, records: Vec<R>) -> Result<Option<Vec<R>>, StoreError> {
        self.store.begin_checkpoint(records)
    }

    fn has_checkpoint(&self) -> bool {
        self.store.has_checkpoint()
    }

    fn continue_checkpoint(&mut self) -> Result<Option<usize>, StoreError> {
        self.store.continue_checkpoint()
    }

    /// Replaces the log, unless a full disk or a failed sync is injected. A short write counts as a full disk here.
    fn end_checkpoint(&mut self) -> Result<(), StoreError> {
        if self.rng.random_bool((self.faults.full + self.faults.short).min(1.0)) {
            self.truncate_new_log().map_err(|error| io_error("write", self.store.path(), error))?;
            return Err(self.injected_error("write", ErrorKind::StorageFull, DISK_FULL_MESSAGE));
        }

        if self.rng.random_bool(self.faults.fsync) {
            // The fault can strike either before or after the new log replaces the old one.
            if self.rng.random() {
                self.store.end_checkpoint()?;
            }
            return Err(self.injected_error("replace", ErrorKind::Other, "input/output error"));
        }

        self.store.end_checkpoint()?;
        self.durable_len = self.store.len_bytes();
        Ok(())
    }
}

fn io_error(action: &'static str, path: &Path, error: io::Error) -> StoreError {
    WalError::Io { action, path: path.to_owned(), error }.into()
}

/// The longest delay that the `slow` fault adds to a sync.
const MAX_SYNC_DELAY: Duration = Duration::from_millis(500);
const DISK_FULL_MESSAGE: &str = "no space left on device";

#[cfg(test)]
mod tests {
    use paxos_process::NodeId;

    use super::*;
    use crate::Identity;

    fn identity() -> Identity {
        Identity {
            node: NodeId(1),
            cluster: "test".into(),
            membership: "{n1} 1 of 1".into(),
            protocol: "words/1".into(),
        }
    }

    fn open_store(directory: &Path) -> (Store<String>, Vec<String>) {
        Store::open(directory, identity()).unwrap()
    }

    fn store_with_one_synced_record(directory: &Path) -> Store<String> {
        let mut store = Store::create(directory, identity()).unwrap();
        store.append(&"stable".into()).unwrap();
        store.sync().unwrap();
        store
    }

    /// Syncs one record normally, and then two more with `faults`. Returns whether the second sync reported success,
    /// and the records that are recovered after a restart.
    fn sync_and_restart(faults: &str) -> (bool, Vec<String>) {
        let directory = tempfile::tempdir().unwrap();
        let mut disk = Faulty::new(store_with_one_synced_record(directory.path()), faults.parse().unwrap());
        disk.append(&"b".into()).unwrap();
        disk.append(&"c".into()).unwrap();

        let error = disk.sync().err().map(|error| error.to_string());
        assert!(error.iter().all(|error| error.contains("injected") && error.contains("wal")), "{error:?}");

        drop(disk);
        let (_, recovered) = open_store(directory.path());
        (error.is_none(), recovered)
    }

    #[test]
    fn synced_records_survive_every_reported_fault() {
        let mut outcomes = std::collections::BTreeSet::new();
        let all_records = ["stable", "b", "c"];
        for seed in 0..64 {
            for fault in ["fsync", "full", "short"] {
                let (succeeded, recovered) = sync_and_restart(&format!("{fault}:1,seed:{seed}"));
                assert!(
                    !succeeded && recovered == all_records[..recovered.len()] && !recovered.is_empty(),
                    "{fault} {seed}: {recovered:?}"
                );
                outcomes.insert((fault, recovered.len()));
            }
        }

        // A full disk keeps only the first record, and a failed fsync keeps either one record or all three.
        let short_write_outcomes = outcomes.iter().filter(|(fault, _)| *fault == "short").count();
        assert!(
            outcomes.contains(&("full", 1)) && outcomes.contains(&("fsync", 1)) && outcomes.contains(&("fsync", 3))
        );
        assert!(short_write_outcomes >= 2, "a short write ends anywhere: {outcomes:?}");

        assert_eq!(sync_and_restart("slow:1"), (true, all_records.map(str::to_owned).to_vec()));
    }

    /// Runs only on Unix, because Windows cannot read the lock file while it is locked.
    #[cfg(unix)]
    #[test]
    fn the_log_reopens_after_a_short_write_of_large_records() {
        let directory = tempfile::tempdir().unwrap();
        let mut disk = Faulty::new(store_with_one_synced_record(directory.path()), "short:1".parse().unwrap());
        for _ in 0..3 {
            disk.append(&"x".repeat(500_000)).unwrap();
        }

        assert!(disk.sync().is_err());
        drop(disk);
        let (_, recovered) = open_store(directory.path());
        assert!((1..4).contains(&recovered.len()));
    }

    #[test]
    fn a_disk_that_lies_reports_success_and_loses_the_records() {
        assert_eq!(sync_and_restart("lie:1"), (true, vec!["stable".to_owned()]));
        assert_eq!(sync_and_restart("lie:0"), (true, ["stable", "b", "c"].map(str::to_owned).to_vec()));
    }

    #[test]
    fn a_failed_checkpoint_leaves_either_the_old_log_or_the_new_one() {
        for (seed, fault) in (0..16).flat_map(|seed| ["full", "short", "fsync"].map(|fault| (seed, fault))) {
            let directory = tempfile::tempdir().unwrap();
            let store = store_with_one_synced_record(directory.path());
            let mut disk =
                Faulty::new(store.with_checkpoint_threshold(0), format!("{fault}:1,seed:{seed}").parse().unwrap());

            assert_eq!(disk.begin_checkpoint(vec!["new".into()]).unwrap(), None);
            assert_eq!(disk.continue_checkpoint().unwrap(), Some(1));
            assert!(disk.end_checkpoint().is_err());

            drop(disk);
            let (_, recovered) = open_store(directory.path());
            assert!(
                recovered == ["stable"] || (fault == "fsync" && recovered == ["new"]),
                "{fault} {seed}: {recovered:?}"
            );
        }
    }

    #[test]
    fn faults_are_parsed_from_text() {
        let parsed = "fsync:0.5, short:1,seed:9,".parse();
        assert_eq!(parsed, Ok(DiskFaults { fsync: 0.5, short: 1.0, seed: 9, ..DiskFaults::default() }));

        for invalid in ["", "fsync", "fsync:2", "fsync:-1", "fsync:x", "smoke:0.1", "seed:x", "lie:NaN"] {
            assert!(invalid.parse::<DiskFaults>().is_err(), "{invalid}");
        }
    }
}
