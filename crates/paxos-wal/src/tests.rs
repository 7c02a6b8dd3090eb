//! Tests of disk failures and record header parsing, some of which need access to private functions.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
};

use crate::{
    MAX_RECORD, Wal, WalError,
    directory::Directory,
    format::{RECORD_HEADER_BYTES, RecordHeader},
};

/// Creates a log with one synced record and one unsynced record.
fn log_with_unsynced_record() -> (tempfile::TempDir, Wal) {
    let dir = tempfile::tempdir().unwrap();
    let mut wal = Wal::create(dir.path()).unwrap();
    wal.append(b"synced").unwrap();
    wal.sync().unwrap();
    wal.append(b"not synced").unwrap();
    (dir, wal)
}

/// Closes the log, reopens it and returns the recovered records.
fn records_after_reopening(dir: &tempfile::TempDir, wal: Wal) -> Vec<Vec<u8>> {
    drop(wal);
    Wal::open(dir.path()).unwrap().1.records
}

/// After a failed write or sync, the log is *poisoned*: it must reject all further calls, because a second sync could
/// succeed without writing anything.
#[test]
fn a_log_is_unusable_after_a_failed_sync() {
    let assert_poisoned_by = |failing_file: io::Result<File>, expected_kind: Option<ErrorKind>| {
        let (dir, mut wal) = log_with_unsynced_record();
        wal.redirect_writes_to(failing_file.unwrap());

        match wal.sync() {
            Err(WalError::Io { action: "append to", path, error }) if path == wal.path() => {
                assert!(expected_kind.is_none_or(|kind| error.kind() == kind), "{error:?}");
            }
            other => panic!("the disk has failed, but the log returns {other:?}"),
        }

        assert!(matches!(wal.append(b"later"), Err(WalError::Poisoned { .. })));
        assert!(matches!(wal.sync(), Err(WalError::Poisoned { .. })));
        assert!(matches!(wal.checkpoint([&b"later"[..]]), Err(WalError::Poisoned { .. })));
        assert_eq!(records_after_reopening(&dir, wal), [b"synced"]);
    };

    let read_only_file = tempfile::NamedTempFile::new().and_then(|file| File::open(file.path()));
    assert_poisoned_by(read_only_file, None);

    // `/dev/full` rejects every write, whereas `/dev/null` accepts writes but can't be synced.
    if cfg!(target_os = "linux") {
        let open_device = |path| File::options().write(true).open(path);
        assert_poisoned_by(open_device("/dev/full"), Some(ErrorKind::StorageFull));
        assert_poisoned_by(open_device("/dev/null"), Some(ErrorKind::InvalidInput));
    }
}

/// A new log is abandoned if it can't be written, for example because the disk is full. The old log must keep working,
/// and it must still be possible to replace it later.
#[test]
fn the_old_log_stays_usable_after_a_new_one_is_abandoned() {
    let (dir, mut wal) = log_with_unsynced_record();

    let mut abandoned_log = wal.begin_new().unwrap();
    abandoned_log.push(b"half of it").unwrap();
    wal.sync().unwrap();
    wal.abandon(abandoned_log);
    assert!(!dir.path().join("wal.new").exists());

    let mut new_log = wal.begin_new().unwrap();
    wal.append(b"meanwhile").unwrap();
    wal.sync().unwrap();
    for record in [&b"all of it"[..], b"meanwhile"] {
        new_log.push(record).unwrap();
    }
    wal.replace_by(new_log).unwrap();

    wal.append(b"later").unwrap();
    wal.sync().unwrap();
    assert_eq!(records_after_reopening(&dir, wal), [&b"all of it"[..], b"meanwhile", b"later"]);
}

#[test]
fn a_header_with_a_length_above_the_limit_is_invalid() {
    let assert_validity = |length: usize, is_valid: bool| {
        let mut bytes = [0; RECORD_HEADER_BYTES];
        // Build a header whose length is the only nonzero field, and give it a valid checksum.
        bytes[..4].copy_from_slice(&u32::try_from(length).unwrap().to_le_bytes());
        let checksum = crc32fast::hash(&bytes[..16]);
        bytes[16..].copy_from_slice(&checksum.to_le_bytes());
        assert_eq!(RecordHeader::parse(&bytes).is_some(), is_valid, "{length}");
    };

    assert_validity(MAX_RECORD, true);
    assert_validity(MAX_RECORD + 1, false);
}

/// A log must open with the same records even if there is no disk space to copy it. To make the copy fail, this test
/// creates a directory called `wal.new`.
#[test]
fn a_log_opens_even_if_it_cannot_be_copied() {
    let (dir, mut wal) = log_with_unsynced_record();
    wal.sync().unwrap();
    drop(wal);

    let log_path = dir.path().join("wal");
    let intact_log = fs::read(&log_path).unwrap();
    fs::create_dir(dir.path().join("wal.new")).unwrap();

    for torn_tail in [&b""[..], b"half a header"] {
        fs::write(&log_path, [&intact_log, torn_tail].concat()).unwrap();
        assert_eq!(Wal::open(dir.path()).unwrap().1.records, [&b"synced"[..], b"not synced"]);
        assert_eq!(fs::read(&log_path).unwrap(), intact_log, "in its place, without the torn end");
    }
}

#[test]
fn the_old_log_is_closed_only_if_it_blocks_the_rename() {
    let dir = tempfile::tempdir().unwrap();
    let directory = Directory::lock(dir.path()).unwrap();

    // A temporary directory named `wal` blocks the rename until it is dropped, as an open log does on some systems.
    let mut blocking_log = Some(tempfile::Builder::new().prefix("wal").rand_bytes(0).tempdir_in(&dir).unwrap());
    fs::write(&directory.new_log_path, "new").unwrap();
    directory.put_new_log_in_place(&mut blocking_log).unwrap();
    assert_eq!(fs::read(&directory.log_path).unwrap(), b"new");

    let mut harmless_log = Some(());
    fs::write(&directory.new_log_path, "newer").unwrap();
    directory.put_new_log_in_place(&mut harmless_log).unwrap();
    assert!(harmless_log.is_some());
}

#[test]
fn a_rename_that_stays_blocked_says_what_to_do() {
    let dir = tempfile::tempdir().unwrap();
    let directory = Directory::lock(dir.path()).unwrap();
    fs::create_dir(&directory.log_path).unwrap();
    fs::write(&directory.new_log_path, "new").unwrap();

    let error = directory.put_new_log_in_place(&mut Some(())).unwrap_err().to_string();
    assert!(error.starts_with("cannot replace") && error.contains("\nhelp: close any program"), "{error}");
}

#[test]
#[cfg(target_os = "linux")]
fn ancestors_are_synced_only_up_to_the_mount_point() {
    let ancestors = crate::directory::ancestors_on_same_file_system("/proc/self/fd".as_ref()).unwrap();
    assert_eq!(ancestors, [fs::canonicalize("/proc/self").unwrap(), "/proc".into()]);
}
