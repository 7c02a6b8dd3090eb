//! Tests checkpoints, which atomically replace the whole log, including a crash after each of their steps.

use std::fs;

use paxos_wal::{MAX_RECORD, Wal};

use crate::{LogDir, WalError, append_all};

const OLD_RECORDS: [&[u8]; 3] = [b"old 1", b"old 2", b"old 3"];
const NEW_RECORDS: [&[u8]; 2] = [b"new 1", b"new 2"];

#[test]
fn a_large_checkpoint_is_recovered_in_full() {
    let log_dir = LogDir::with_records(&OLD_RECORDS);
    let records: Vec<Vec<u8>> = (0..5000_u32).map(|index| index.to_le_bytes().repeat(20)).collect();
    let records: Vec<&[u8]> = records.iter().map(Vec::as_slice).collect();

    let (mut wal, _) = log_dir.open();
    wal.checkpoint(records.iter().copied()).unwrap();
    drop(wal);

    log_dir.assert_recovers(&records, None);
}

#[test]
fn a_checkpoint_with_an_oversized_record_changes_nothing() {
    let log_dir = LogDir::with_records(&OLD_RECORDS);
    let (mut wal, _) = log_dir.open();
    wal.append(b"not synced").unwrap();

    let oversized_record = vec![0; MAX_RECORD + 1];
    let result = wal.checkpoint([NEW_RECORDS[0], &oversized_record]);
    assert!(matches!(result, Err(WalError::RecordTooLong { length }) if length == MAX_RECORD + 1));

    wal.append(b"later").unwrap();
    wal.sync().unwrap();
    drop(wal);
    log_dir.assert_recovers(&[OLD_RECORDS[0], OLD_RECORDS[1], OLD_RECORDS[2], b"not synced", b"later"], None);
}

/// A crash during a checkpoint must leave exactly one complete log. A checkpoint writes `wal.new`, syncs it, renames it
/// and syncs the directory. Before the rename, the old log is the valid one, whatever `wal.new` contains. After the
/// rename, the new log is.
#[test]
fn a_crash_at_any_step_leaves_one_complete_log() {
    let log_dir = LogDir::with_records(&OLD_RECORDS);
    let old_log = log_dir.read_log();
    log_dir.open().0.checkpoint(NEW_RECORDS).unwrap();
    let new_log = log_dir.read_log();

    // A crash before the rename, with any part of the new log written.
    for bytes_written in 0..=new_log.len() {
        log_dir.overwrite_log(&old_log);
        fs::write(log_dir.file_path("wal.new"), &new_log[..bytes_written]).unwrap();
        log_dir.assert_recovers(&OLD_RECORDS, None);
        assert!(!log_dir.file_path("wal.new").exists(), "the leftover is removed");
    }

    // A crash right after the rename.
    log_dir.overwrite_log(&new_log);
    log_dir.assert_recovers(&NEW_RECORDS, None);
}

#[test]
fn the_file_of_an_interrupted_checkpoint_is_removed() {
    let log_dir = LogDir::with_records(&OLD_RECORDS);
    let (mut wal, _) = log_dir.open();
    fs::write(log_dir.file_path("wal.new"), b"left by the checkpoint before").unwrap();

    wal.checkpoint(NEW_RECORDS).unwrap();
    drop(wal);
    log_dir.assert_recovers(&NEW_RECORDS, None);
}

/// If a crash interrupts the creation of the first log, the directory must still count as new. Creating a log takes the
/// same steps as a checkpoint.
#[test]
fn a_crash_during_creation_leaves_an_empty_usable_log() {
    let empty_log = LogDir::new().read_log();

    // Recreates a crashed directory from the contents of `wal` and `wal.new`. `None` means that the file doesn't exist.
    let assert_opens_as_new = |log: Option<&[u8]>, new_log: Option<&[u8]>| {
        let log_dir = LogDir::without_log();
        fs::write(log_dir.file_path("lock"), b"").unwrap();
        if let Some(bytes) = log {
            log_dir.overwrite_log(bytes);
        }
        if let Some(bytes) = new_log {
            fs::write(log_dir.file_path("wal.new"), bytes).unwrap();
        }

        // Until the log is in place, the first start has to be repeated.
        if log.is_none() {
            assert!(matches!(Wal::open(log_dir.path()), Err(WalError::NotFound { .. })));
            drop(Wal::create(log_dir.path()).unwrap());
        }
        log_dir.assert_recovers(&[], None);
        log_dir.append_and_sync(&[b"first"]);
        log_dir.assert_recovers(&[b"first"], None);
    };

    assert_opens_as_new(None, None);
    for bytes_written in 0..=empty_log.len() {
        assert_opens_as_new(None, Some(&empty_log[..bytes_written]));
    }
    assert_opens_as_new(Some(&empty_log), None);
}

/// Sequence numbers must keep increasing across checkpoints and restarts. The test reads the first record's number from
/// the file header.
#[test]
fn sequence_numbers_are_never_reused() {
    let first_sequence = |log_dir: &LogDir| u64::from_le_bytes(log_dir.read_log()[12..20].try_into().unwrap());
    let log_dir = LogDir::new();
    let (mut wal, _) = log_dir.open();
    assert_eq!(first_sequence(&log_dir), 1);

    append_all(&mut wal, &OLD_RECORDS);
    wal.sync().unwrap();
    wal.append(b"number 4, in memory only").unwrap();
    wal.checkpoint(NEW_RECORDS).unwrap();
    assert_eq!(first_sequence(&log_dir), 5);

    // The previous checkpoint's two records took the numbers 5 and 6.
    wal.checkpoint([]).unwrap();
    assert_eq!(first_sequence(&log_dir), 7);

    // Opening a log rewrites its records with new numbers. An empty log uses none.
    drop(wal);
    drop(log_dir.open());
    assert_eq!(first_sequence(&log_dir), 7);

    // These records take the numbers 7 to 9, so the next open starts at 10.
    log_dir.append_and_sync(&OLD_RECORDS);
    log_dir.assert_recovers(&OLD_RECORDS, None);
    assert_eq!(first_sequence(&log_dir), 10);
}

/// A replaced log is normally freed by truncating it step by step. That must not happen if the file has another hard
/// link.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn a_hard_link_to_a_replaced_log_keeps_its_records() {
    let dir = tempfile::tempdir().unwrap();
    let mut wal = Wal::create(dir.path().join("log")).unwrap();
    wal.append(&vec![7; 2 << 20]).unwrap();
    wal.sync().unwrap();

    let backup_path = dir.path().join("backup");
    let original_length = wal.len_bytes();
    fs::hard_link(wal.path(), &backup_path).unwrap();

    // Linux shows an open file under this name in `/proc/self/fd` once its directory entry is gone.
    let deleted_log_name = wal.path().display().to_string() + " (deleted)";
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(60);
    wal.checkpoint([&b"short"[..]]).unwrap();

    // Wait until the background thread has closed the old log.
    let is_old_log = |descriptor: fs::DirEntry| {
        fs::read_link(descriptor.path()).is_ok_and(|target| target.as_os_str() == &*deleted_log_name)
    };
    while fs::read_dir("/proc/self/fd").unwrap().flatten().any(is_old_log) {
        assert!(std::time::Instant::now() < deadline, "the old log is not closed");
    }

    assert_eq!(fs::metadata(backup_path).unwrap().len(), original_length);
}
