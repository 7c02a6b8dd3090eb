//! Tests of checkpoints, with a crash after each step.

use std::fs;

use paxos_wal::MAX_RECORD;

use crate::{Disk, WalError, append_all};

const OLD: [&[u8]; 3] = [b"old 1", b"old 2", b"old 3"];
const NEW: [&[u8]; 2] = [b"new 1", b"new 2"];

#[test]
fn a_checkpoint_may_be_large() {
    let disk = Disk::with(&OLD);
    let records: Vec<Vec<u8>> = (0..5000_u32).map(|n| n.to_le_bytes().repeat(20)).collect();
    let records: Vec<&[u8]> = records.iter().map(Vec::as_slice).collect();
    disk.open().0.checkpoint(records.iter().copied()).unwrap();
    disk.check(&records, None);
}

#[test]
fn a_checkpoint_with_a_record_too_long_changes_nothing() {
    let disk = Disk::with(&OLD);
    let (mut wal, _) = disk.open();
    wal.append(b"not synced").unwrap();
    let too_long = vec![0; MAX_RECORD + 1];
    let refused = wal.checkpoint([NEW[0], &too_long]);
    assert!(matches!(refused, Err(WalError::RecordTooLong { length }) if length == MAX_RECORD + 1));
    wal.append(b"later").unwrap();
    wal.sync().unwrap();
    drop(wal);
    disk.check(&[OLD[0], OLD[1], OLD[2], b"not synced", b"later"], None);
}

/// A crash during a checkpoint must leave exactly one complete log. The steps are: write `wal.new`, sync it, rename it,
/// sync the directory. Before the rename, the old log is valid, and `wal.new` can have any content. After the rename,
/// the new log is valid.
#[test]
fn a_crash_at_each_step_leaves_one_whole_log() {
    let disk = Disk::with(&OLD);
    let old = disk.log();
    disk.open().0.checkpoint(NEW).unwrap();
    let new = disk.log();
    for written in 0..=new.len() {
        disk.set_log(&old);
        fs::write(disk.path("wal.new"), &new[..written]).unwrap();
        disk.check(&OLD, None);
        assert!(!disk.path("wal.new").exists(), "the leftover is removed");
    }
    disk.set_log(&new); // a crash directly after the rename
    disk.check(&NEW, None);
}

#[test]
fn the_file_of_an_interrupted_checkpoint_is_removed() {
    let disk = Disk::with(&OLD);
    let (mut wal, _) = disk.open();
    fs::write(disk.path("wal.new"), b"left by the checkpoint before").unwrap();
    wal.checkpoint(NEW).unwrap();
    drop(wal);
    disk.check(&NEW, None);
}

/// A crash during the creation of the first log must leave a directory that still counts as new. The steps are those of
/// a checkpoint.
#[test]
fn a_crash_at_each_step_of_creation_leaves_a_new_log() {
    let disk = Disk::new();
    drop(disk.open());
    let empty = disk.log();
    let check = |wal: Option<&[u8]>, new: Option<&[u8]>| {
        let disk = Disk::new();
        fs::write(disk.path("lock"), b"").unwrap();
        wal.inspect(|bytes| disk.set_log(bytes));
        new.inspect(|bytes| fs::write(disk.path("wal.new"), bytes).unwrap());
        disk.check(&[], None);
        disk.add(&[b"first"]);
        disk.check(&[b"first"], None);
    };
    check(None, None);
    (0..=empty.len()).for_each(|written| check(None, Some(&empty[..written])));
    check(Some(&empty), None);
}

/// Sequence numbers must continue after checkpoints and restarts. The file header contains the number of the first
/// record.
#[test]
fn sequence_numbers_are_never_used_again() {
    let first_sequence = |disk: &Disk| u64::from_le_bytes(disk.log()[12..20].try_into().unwrap());
    let disk = Disk::new();
    let (mut wal, _) = disk.open();
    assert_eq!(first_sequence(&disk), 1);
    append_all(&mut wal, &OLD);
    wal.sync().unwrap();
    wal.append(b"number 4, in memory only").unwrap();
    wal.checkpoint(NEW).unwrap();
    assert_eq!(first_sequence(&disk), 5);
    wal.checkpoint([]).unwrap();
    assert_eq!(first_sequence(&disk), 7);
    drop(wal);
    drop(disk.open());
    assert_eq!(first_sequence(&disk), 7);
    disk.add(&OLD);
    disk.check(&OLD, None);
    assert_eq!(first_sequence(&disk), 10);
}

/// A replaced log is shortened step by step, unless it has another name.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn a_hard_link_to_a_replaced_log_keeps_its_records() {
    let dir = tempfile::tempdir().unwrap();
    let (mut wal, _) = paxos_wal::Wal::open(dir.path().join("log")).unwrap();
    wal.append(&vec![7; 2 << 20]).unwrap();
    wal.sync().unwrap();
    let (link, length) = (dir.path().join("backup"), wal.len_bytes());
    fs::hard_link(wal.path(), &link).unwrap();
    let (old, end) = (
        wal.path().display().to_string() + " (deleted)",
        std::time::Instant::now() + std::time::Duration::from_secs(60),
    );
    wal.checkpoint([&b"short"[..]]).unwrap();
    let is_old = |open: fs::DirEntry| fs::read_link(open.path()).is_ok_and(|file| file.as_os_str() == &*old);
    while fs::read_dir("/proc/self/fd").unwrap().flatten().any(is_old) {
        assert!(std::time::Instant::now() < end, "the old log is not closed");
    }
    assert_eq!(fs::metadata(link).unwrap().len(), length);
}
