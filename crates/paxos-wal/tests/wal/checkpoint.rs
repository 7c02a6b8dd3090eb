//! Tests checkpoints, including a crash after each of their steps.

use std::fs;

use paxos_wal::MAX_RECORD;

use crate::{Disk, WalError, append_all};

const OLD_RECORDS: [&[u8]; 3] = [b"old 1", b"old 2", b"old 3"];
const NEW_RECORDS: [&[u8]; 2] = [b"new 1", b"new 2"];

#[test]
fn a_large_checkpoint_is_recovered_in_full() {
    let disk = Disk::with_records(&OLD_RECORDS);
    let records: Vec<Vec<u8>> = (0..5000_u32).map(|n| n.to_le_bytes().repeat(20)).collect();
    let records: Vec<&[u8]> = records.iter().map(Vec::as_slice).collect();

    disk.open().0.checkpoint(records.iter().copied()).unwrap();
    disk.assert_recovers(&records, None);
}

#[test]
fn a_checkpoint_with_an_oversized_record_changes_nothing() {
    let disk = Disk::with_records(&OLD_RECORDS);
    let (mut wal, _) = disk.open();
    wal.append(b"not synced").unwrap();

    let oversized_record = vec![0; MAX_RECORD + 1];
    let result = wal.checkpoint([NEW_RECORDS[0], &oversized_record]);
    assert!(matches!(result, Err(WalError::RecordTooLong { length }) if length == MAX_RECORD + 1));

    wal.append(b"later").unwrap();
    wal.sync().unwrap();
    drop(wal);
    disk.assert_recovers(&[OLD_RECORDS[0], OLD_RECORDS[1], OLD_RECORDS[2], b"not synced", b"later"], None);
}

/// A crash during a checkpoint must leave exactly one complete log. A checkpoint writes `wal.new`, syncs it, renames it
/// and syncs the directory. Before the rename, the old log is the valid one, whatever `wal.new` contains. After the
/// rename, the new log is.
#[test]
fn a_crash_at_any_step_leaves_one_complete_log() {
    let disk = Disk::with_records(&OLD_RECORDS);
    let old_log = disk.read_log();
    disk.open().0.checkpoint(NEW_RECORDS).unwrap();
    let new_log = disk.read_log();

    // A crash before the rename, with any part of the new log written.
    for bytes_written in 0..=new_log.len() {
        disk.overwrite_log(&old_log);
        fs::write(disk.path("wal.new"), &new_log[..bytes_written]).unwrap();
        disk.assert_recovers(&OLD_RECORDS, None);
        assert!(!disk.path("wal.new").exists(), "the leftover is removed");
    }

    // A crash right after the rename.
    disk.overwrite_log(&new_log);
    disk.assert_recovers(&NEW_RECORDS, None);
}

#[test]
fn the_file_of_an_interrupted_checkpoint_is_removed() {
    let disk = Disk::with_records(&OLD_RECORDS);
    let (mut wal, _) = disk.open();
    fs::write(disk.path("wal.new"), b"left by the checkpoint before").unwrap();

    wal.checkpoint(NEW_RECORDS).unwrap();
    drop(wal);
    disk.assert_recovers(&NEW_RECORDS, None);
}

/// If a crash interrupts the creation of the first log, the directory must still count as new. Creating a log takes the
/// same steps as a checkpoint.
#[test]
fn a_crash_during_creation_leaves_an_empty_usable_log() {
    let disk = Disk::new();
    drop(disk.open());
    let empty_log = disk.read_log();

    let assert_opens_as_new = |log: Option<&[u8]>, new_log: Option<&[u8]>| {
        let disk = Disk::new();
        fs::write(disk.path("lock"), b"").unwrap();
        if let Some(bytes) = log {
            disk.overwrite_log(bytes);
        }
        if let Some(bytes) = new_log {
            fs::write(disk.path("wal.new"), bytes).unwrap();
        }

        disk.assert_recovers(&[], None);
        disk.append_and_sync(&[b"first"]);
        disk.assert_recovers(&[b"first"], None);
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
    let first_sequence = |disk: &Disk| u64::from_le_bytes(disk.read_log()[12..20].try_into().unwrap());
    let disk = Disk::new();
    let (mut wal, _) = disk.open();
    assert_eq!(first_sequence(&disk), 1);

    append_all(&mut wal, &OLD_RECORDS);
    wal.sync().unwrap();
    wal.append(b"number 4, in memory only").unwrap();
    wal.checkpoint(NEW_RECORDS).unwrap();
    assert_eq!(first_sequence(&disk), 5);

    wal.checkpoint([]).unwrap();
    assert_eq!(first_sequence(&disk), 7);

    drop(wal);
    drop(disk.open());
    assert_eq!(first_sequence(&disk), 7);

    disk.append_and_sync(&OLD_RECORDS);
    disk.assert_recovers(&OLD_RECORDS, None);
    assert_eq!(first_sequence(&disk), 10);
}

/// A replaced log is normally freed by truncating it step by step. That must not happen if the file has another hard
/// link.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn a_hard_link_to_a_replaced_log_keeps_its_records() {
    let dir = tempfile::tempdir().unwrap();
    let (mut wal, _) = paxos_wal::Wal::open(dir.path().join("log")).unwrap();
    wal.append(&vec![7; 2 << 20]).unwrap();
    wal.sync().unwrap();

    let backup_path = dir.path().join("backup");
    let original_length = wal.len_bytes();
    fs::hard_link(wal.path(), &backup_path).unwrap();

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
