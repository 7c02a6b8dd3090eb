//! A disk with injected faults, for testing how a node reacts to them.
//!
//! [`Faulty`] wraps a [`Store`]. Before it reports an error, it changes the file as a failing disk would. After a short
//! write, the file contains only the beginning of the written records. After a failed fsync, it contains all of them or
//! none: the operating system marks the pages as clean, so the data may reach the disk or not (Rebello et al., *Can
//! Applications Recover from fsync Failures?*, USENIX ATC 2020). So after a restart, a node finds the same data as
//! after a real fault.
//!
//! One fault is different. A disk that *lies* reports a successful sync, but keeps the data in a cache that is lost
//! when the process ends. No program can be safe on such a disk. This fault exists to test whether the checkers detect
//! the lost data.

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

/// The faults of a disk, each as a probability for one sync or one checkpoint. Parsed from text such as
/// `fsync:0.001,full:0.001,seed:7`. Faults without a value do not happen.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct DiskFaults {
    /// A sync fails, and it is unknown whether the data is on disk.
    pub fsync: f64,
    /// The disk is full, and nothing is written.
    pub full: f64,
    /// The disk becomes full during a write, so only the first part is written.
    pub short: f64,
    /// A sync takes up to half a second.
    pub slow: f64,
    /// A sync reports success without writing. The data is lost if the process ends before the next correct sync.
    pub lie: f64,
    /// The seed of the random numbers.
    pub seed: u64,
}

const FORM: &str = "FAULT:PROBABILITY, such as slow:0.1, where FAULT is fsync, full, short, slow or lie";

impl FromStr for DiskFaults {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut faults = Self::default();
        for part in text.trim().trim_end_matches(',').split(',').map(str::trim) {
            let (name, value) =
                part.split_once(':').ok_or_else(|| format!("invalid fault {part:?}: expected {FORM}"))?;
            if name == "seed" {
                faults.seed = value.parse().map_err(|_| format!("invalid seed {value:?}: expected a whole number"))?;
                continue;
            }
            let probability = value.parse().ok().filter(|chance| (0.0..=1.0).contains(chance));
            let probability =
                probability.ok_or_else(|| format!("invalid probability {value:?}: expected a number from 0 to 1"))?;
            *match name {
                "fsync" => &mut faults.fsync,
                "full" => &mut faults.full,
                "short" => &mut faults.short,
                "slow" => &mut faults.slow,
                "lie" => &mut faults.lie,
                _ => return Err(format!("invalid fault {name:?}: expected fsync, full, short, slow or lie")),
            } = probability;
        }
        Ok(faults)
    }
}

/// A store on a disk with faults.
pub struct Faulty<R> {
    store: Store<R>,
    faults: DiskFaults,
    rng: ChaCha8Rng,
    /// The length of the log after its last real sync.
    stable: u64,
}

impl<R: Serialize + DeserializeOwned> Faulty<R> {
    /// Adds `faults` to the disk of `store`.
    #[must_use]
    pub fn new(store: Store<R>, faults: DiskFaults) -> Self {
        let (rng, stable) = (ChaCha8Rng::seed_from_u64(faults.seed), store.len_bytes());
        Self { store, faults, rng, stable }
    }

    /// Writes only a part of the appended records, like a disk that fails during the write. `part` returns the number
    /// of bytes that are written.
    fn write_in_part(&mut self, part: impl FnOnce(u64, &mut ChaCha8Rng) -> u64) -> Result<(), StoreError> {
        // A sync can note the new length of the log in this file. One that fails never does.
        let lock = self.store.path().with_file_name("lock");
        let note = fs::read(&lock);
        self.store.sync()?;
        if let Ok(note) = note {
            let restore = |mut file: File| file.write_all(&note).and_then(|()| file.set_len(note.len() as u64));
            File::options().write(true).open(&lock).and_then(restore).map_err(|error| failed("write", &lock, error))?;
        }
        let added = self.store.len_bytes() - self.stable;
        let arrives = part(added, &mut self.rng);
        let file = self.store.path();
        let cut = File::options().write(true).open(file).and_then(|log| log.set_len(self.stable + arrives));
        cut.map_err(|error| failed("truncate", file, error))
    }

    fn injected(&self, action: &'static str, kind: ErrorKind, what: &str) -> StoreError {
        failed(action, self.store.path(), io::Error::new(kind, format!("{what} (injected by --disk-faults)")))
    }

    /// Leaves half of a new log beside the old one, like a checkpoint that was interrupted by a full disk.
    fn leave_half_a_log(&self) -> io::Result<()> {
        let new = File::options().write(true).open(self.store.path().with_extension("new"))?;
        new.set_len(new.metadata()?.len() / 2)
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

    fn sync(&mut self) -> Result<(), StoreError> {
        if self.rng.random_bool(self.faults.slow) {
            thread::sleep(SLOWEST.mul_f64(self.rng.random()));
        }
        if self.rng.random_bool(self.faults.fsync) {
            self.write_in_part(|added, rng| if rng.random() { added } else { 0 })?;
            return Err(self.injected("sync", ErrorKind::Other, "input/output error"));
        }
        if self.rng.random_bool(self.faults.full) {
            return Err(self.injected("append to", ErrorKind::StorageFull, FULL));
        }
        if self.rng.random_bool(self.faults.short) {
            self.write_in_part(|added, rng| rng.random_range(0..=added))?;
            return Err(self.injected("append to", ErrorKind::StorageFull, FULL));
        }
        if self.rng.random_bool(self.faults.lie) {
            return Ok(());
        }
        self.store.sync()?;
        self.stable = self.store.len_bytes();
        Ok(())
    }

    fn is_long(&self) -> bool {
        self.store.is_long()
    }

    fn wants_snapshot(&mut self) -> bool {
        self.store.wants_snapshot()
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
        self.stable = self.store.len_bytes();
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

    fn end_checkpoint(&mut self) -> Result<(), StoreError> {
        if self.rng.random_bool((self.faults.full + self.faults.short).min(1.0)) {
            let half = self.leave_half_a_log();
            half.map_err(|error| failed("write", self.store.path(), error))?;
            return Err(self.injected("write", ErrorKind::StorageFull, FULL));
        }
        if self.rng.random_bool(self.faults.fsync) {
            // The fault can happen before or after the new log has replaced the old one.
            if self.rng.random() {
                self.store.end_checkpoint()?;
            }
            return Err(self.injected("replace", ErrorKind::Other, "input/output error"));
        }
        self.store.end_checkpoint()?;
        self.stable = self.store.len_bytes();
        Ok(())
    }
}

fn failed(action: &'static str, path: &Path, error: io::Error) -> StoreError {
    WalError::Io { action, path: path.to_owned(), error }.into()
}

/// The longest duration of a slow sync.
const SLOWEST: Duration = Duration::from_millis(500);
const FULL: &str = "no space left on device";

#[cfg(test)]
mod tests {
    use paxos_process::NodeId;

    use super::*;
    use crate::Identity;

    fn open(directory: &Path) -> (Store<String>, Vec<String>) {
        let (cluster, membership, protocol) = ("test".into(), "{n1} 1 of 1".into(), "words/1".into());
        Store::open(directory, Identity { node: NodeId(1), cluster, membership, protocol }).unwrap()
    }

    /// A log with one synced record.
    fn stable(directory: &Path) -> Store<String> {
        let (mut store, _) = open(directory);
        store.append(&"stable".into()).unwrap();
        store.sync().unwrap();
        store
    }

    /// Syncs one record correctly, and then two more records with `faults`. Returns whether the second sync reported
    /// success, and the records that the next start finds.
    fn after(faults: &str) -> (bool, Vec<String>) {
        let directory = tempfile::tempdir().unwrap();
        let mut disk = Faulty::new(stable(directory.path()), faults.parse().unwrap());
        disk.append(&"b".into()).unwrap();
        disk.append(&"c".into()).unwrap();
        let error = disk.sync().err().map(|error| error.to_string());
        assert!(error.iter().all(|error| error.contains("injected") && error.contains("wal")), "{error:?}");
        drop(disk);
        (error.is_none(), open(directory.path()).1)
    }

    #[test]
    fn synced_records_survive_every_reported_fault() {
        let (mut lengths, all) = (std::collections::BTreeSet::new(), ["stable", "b", "c"]);
        for seed in 0..64 {
            for fault in ["fsync", "full", "short"] {
                let (done, found) = after(&format!("{fault}:1,seed:{seed}"));
                assert!(!done && found == all[..found.len()] && !found.is_empty(), "{fault} {seed}: {found:?}");
                lengths.insert((fault, found.len()));
            }
        }
        let short = lengths.iter().filter(|(fault, _)| *fault == "short").count();
        assert!(lengths.contains(&("full", 1)) && lengths.contains(&("fsync", 1)) && lengths.contains(&("fsync", 3)));
        assert!(2 <= short, "a short write ends anywhere: {lengths:?}");
        assert_eq!(after("slow:1"), (true, all.map(str::to_owned).to_vec()));
    }

    /// Windows cannot read the locked file with the note.
    #[cfg(unix)]
    #[test]
    fn a_long_record_that_was_not_synced_is_not_missed() {
        let directory = tempfile::tempdir().unwrap();
        let mut disk = Faulty::new(stable(directory.path()), "short:1".parse().unwrap());
        (0..3).for_each(|_| disk.append(&"x".repeat(500_000)).unwrap());
        assert!(disk.sync().is_err());
        drop(disk);
        assert!((1..4).contains(&open(directory.path()).1.len()));
    }

    #[test]
    fn a_disk_that_lies_reports_success_and_loses_the_records() {
        assert_eq!(after("lie:1"), (true, vec!["stable".to_owned()]));
        assert_eq!(after("lie:0"), (true, ["stable", "b", "c"].map(str::to_owned).to_vec()));
    }

    #[test]
    fn a_checkpoint_that_fails_leaves_the_old_log_or_the_new_one() {
        for (seed, fault) in (0..16).flat_map(|seed| ["full", "short", "fsync"].map(|fault| (seed, fault))) {
            let directory = tempfile::tempdir().unwrap();
            let store = stable(directory.path());
            let mut disk = Faulty::new(store.long_past(0), format!("{fault}:1,seed:{seed}").parse().unwrap());
            assert_eq!(disk.begin_checkpoint(vec!["new".into()]).unwrap(), None);
            assert_eq!(disk.continue_checkpoint().unwrap(), Some(1));
            assert!(disk.end_checkpoint().is_err());
            drop(disk);
            let found = open(directory.path()).1;
            assert!(found == ["stable"] || (fault == "fsync" && found == ["new"]), "{fault} {seed}: {found:?}");
        }
    }

    #[test]
    fn faults_are_read_from_text() {
        let read = "fsync:0.5, short:1,seed:9,".parse();
        assert_eq!(read, Ok(DiskFaults { fsync: 0.5, short: 1.0, seed: 9, ..DiskFaults::default() }));
        for wrong in ["", "fsync", "fsync:2", "fsync:-1", "fsync:x", "smoke:0.1", "seed:x", "lie:NaN"] {
            assert!(wrong.parse::<DiskFaults>().is_err(), "{wrong}");
        }
    }
}
