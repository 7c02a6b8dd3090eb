//! Tests the log on directories in the states left by a crash, disk corruption or an operator error.

mod allocation;
mod checkpoint;
mod model;
mod recovery;
mod usage;

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use paxos_wal::{Damage, Recovered, TornTail, Wal, WalError};
use tempfile::TempDir;

/// The length of the text in the lock file. The note follows it.
const USED: u64 = 68;
/// The length of the file header in bytes.
const FILE_HEADER: usize = 24;
/// The length of the header of each record in bytes.
const RECORD_HEADER: usize = 20;

/// A directory in which a test can replace any file, as after a crash.
struct Disk(TempDir);

impl Disk {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Creates a log with these records.
    fn with(records: &[&[u8]]) -> Self {
        let disk = Self::new();
        disk.add(records);
        disk
    }

    /// Opens the log, adds these records, and closes it.
    fn add(&self, records: &[&[u8]]) {
        let (mut wal, _) = self.open();
        append_all(&mut wal, records);
        wal.sync().unwrap();
    }

    fn dir(&self) -> &Path {
        self.0.path()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir().join(name)
    }

    fn open(&self) -> (Wal, Recovered) {
        Wal::open(self.dir()).unwrap()
    }

    fn log(&self) -> Vec<u8> {
        fs::read(self.path("wal")).unwrap()
    }

    /// Replaces the log by another state of it. The note in `lock` does not belong to this state, so it is removed.
    fn set_log(&self, bytes: &[u8]) {
        fs::write(self.path("wal"), bytes).unwrap();
        let lock = File::options().write(true).create(true).truncate(false).open(self.path("lock"));
        lock.unwrap().set_len(USED).unwrap();
    }

    /// Opens and closes the log, which must contain these records.
    fn check(&self, records: &[&[u8]], torn: Option<TornTail>) {
        let (_, recovered) = self.open();
        assert_eq!(recovered.records, records);
        assert_eq!(recovered.torn, torn);
    }

    /// The log must be refused because of this damage, and the attempt to open it must not change it.
    fn check_corrupt(&self, expected_offset: usize, expected: Damage) {
        let before = self.log();
        match Wal::open(self.dir()) {
            Err(WalError::Corrupt { file, offset, damage }) => {
                assert_eq!((file, offset, damage), (self.path("wal"), expected_offset as u64, expected));
            }
            other => panic!("expected {expected:?}, and the log opened: {other:?}"),
        }
        assert_eq!(self.log(), before, "a refused log must not change");
    }
}

fn append_all(wal: &mut Wal, records: &[&[u8]]) {
    records.iter().for_each(|record| wal.append(record).unwrap());
}

/// The position of each record, and the end of the log.
fn boundaries(records: &[&[u8]]) -> Vec<usize> {
    let ends = records.iter().scan(FILE_HEADER, |end, record| {
        *end += RECORD_HEADER + record.len();
        Some(*end)
    });
    std::iter::once(FILE_HEADER).chain(ends).collect()
}
