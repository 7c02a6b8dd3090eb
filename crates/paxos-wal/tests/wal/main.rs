//! Tests the log on directories in the states left by a crash, disk corruption or an operator error. This file holds
//! the fixture that the test modules share.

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

/// The length of the marker text at the start of the lock file. It is followed by the *length note*, the high-water
/// mark that reveals a truncated log.
const USED_MARKER_BYTES: u64 = 68;
const FILE_HEADER_BYTES: usize = 24;
const RECORD_HEADER_BYTES: usize = 20;

/// A temporary log directory whose files a test can overwrite, for example to recreate the state after a crash.
struct LogDir(TempDir);

impl LogDir {
    /// Creates a directory that contains an empty log.
    fn new() -> Self {
        let log_dir = Self::without_log();
        drop(Wal::create(log_dir.path()).unwrap());
        log_dir
    }

    fn without_log() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Creates a directory whose log contains `records`.
    fn with_records(records: &[&[u8]]) -> Self {
        let log_dir = Self::new();
        log_dir.append_and_sync(records);
        log_dir
    }

    /// Opens the log, appends and syncs `records`, and crashes.
    fn append_and_sync(&self, records: &[&[u8]]) {
        let (mut wal, _) = self.open();
        append_all(&mut wal, records);
        wal.sync().unwrap();
        crash(wal);
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn file_path(&self, name: &str) -> PathBuf {
        self.path().join(name)
    }

    fn open(&self) -> (Wal, Recovered) {
        Wal::open(self.path()).unwrap()
    }

    fn read_log(&self) -> Vec<u8> {
        fs::read(self.file_path("wal")).unwrap()
    }

    /// Overwrites the log file with `bytes`. Also removes the length note from `lock`, because it describes the
    /// previous contents.
    fn overwrite_log(&self, bytes: &[u8]) {
        fs::write(self.file_path("wal"), bytes).unwrap();
        let lock = File::options().write(true).create(true).truncate(false).open(self.file_path("lock"));
        lock.unwrap().set_len(USED_MARKER_BYTES).unwrap();
    }

    /// Asserts that opening the log recovers exactly these records and removes this torn tail (an incomplete final
    /// write), if any. Closes the log again.
    fn assert_recovers(&self, records: &[&[u8]], torn: Option<TornTail>) {
        let (_, recovered) = self.open();
        assert_eq!(recovered.records, records);
        assert_eq!(recovered.torn, torn);
    }

    /// Asserts that opening the log fails with this kind of corruption at this offset, and leaves the file unchanged.
    fn assert_corrupt(&self, expected_offset: usize, expected_damage: Damage) {
        let original_log = self.read_log();
        match Wal::open(self.path()) {
            Err(WalError::Corrupt { file, offset, damage }) => {
                assert_eq!((file, offset, damage), (self.file_path("wal"), expected_offset as u64, expected_damage));
            }
            other => panic!("expected {expected_damage:?}, and the log opened: {other:?}"),
        }
        assert_eq!(self.read_log(), original_log, "a refused log must not change");
    }
}

/// Closes the log as a crash would, without updating the length note.
fn crash(mut wal: Wal) {
    wal.poison();
}

fn append_all(wal: &mut Wal, records: &[&[u8]]) {
    for record in records {
        wal.append(record).unwrap();
    }
}

/// Returns the file offset of each record in a log that contains `records`, followed by the offset of the log's end.
fn record_boundaries(records: &[&[u8]]) -> Vec<usize> {
    let ends = records.iter().scan(FILE_HEADER_BYTES, |end, record| {
        *end += RECORD_HEADER_BYTES + record.len();
        Some(*end)
    });
    std::iter::once(FILE_HEADER_BYTES).chain(ends).collect()
}
