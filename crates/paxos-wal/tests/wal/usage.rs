//! Tests the lock that keeps a log from being opened twice, and the limit on a record's length. `model.rs` covers the
//! order of records and the length of the log.

use std::{
    env, fs,
    path::Path,
    process::{Command, Stdio},
};

use paxos_wal::MAX_RECORD;

use crate::{Disk, USED_MARKER_BYTES, Wal, WalError, append_all};

fn assert_in_use(dir: &Path) {
    let error = Wal::open(dir).unwrap_err();
    assert!(matches!(error, WalError::InUse { .. }), "{error:?}");
    assert_eq!(error.to_string(), format!("{} is in use by another process", dir.display()));
}

#[test]
fn a_second_open_in_this_process_fails_immediately() {
    let disk = Disk::new();
    let (mut wal, _) = disk.open();
    assert_in_use(disk.dir());

    wal.append(b"undisturbed").unwrap();
    wal.sync().unwrap();
    wal.checkpoint([&b"still"[..]]).unwrap();
    assert_in_use(disk.dir());

    drop(wal);
    disk.assert_recovers(&[b"still"], None);
}

#[test]
fn an_open_in_another_process_fails_at_once() {
    let disk = Disk::with_records(&[b"one"]);
    let (wal, _) = disk.open();

    let mut child = Command::new(env::current_exe().unwrap());
    child.args(["--exact", "usage::the_other_process", "--ignored"]).env(CHILD_DIR_VARIABLE, disk.dir());
    let result = child.stdin(Stdio::null()).output().unwrap();
    let stdout = String::from_utf8_lossy(&result.stdout);
    assert!(result.status.success() && stdout.contains("1 passed"), "{stdout}");

    drop(wal);
    disk.assert_recovers(&[b"one"], None);
}

/// The child process of the test above, which tries to open the log that its parent holds.
#[test]
#[ignore = "run by an_open_in_another_process_fails_at_once, in a process of its own"]
fn the_other_process() {
    assert_in_use(Path::new(&env::var_os(CHILD_DIR_VARIABLE).expect("only the other test can start this one")));
}

/// The environment variable that passes the log's directory to the child process.
const CHILD_DIR_VARIABLE: &str = "PAXOS_WAL_TEST_DIR";

/// An older directory can have zeros where the marker text belongs. Opening it must write the marker and leave the
/// length note valid.
#[test]
fn a_zeroed_marker_is_restored_without_losing_the_length_note() {
    let disk = Disk::with_records(&[b"one"]);
    let read_lock_file = || fs::read(disk.path("lock")).unwrap();
    let original = read_lock_file();
    let expected_prefix = b"This directory holds a write-ahead log: its node has made promises.\nbelow ";
    assert!(original.starts_with(expected_prefix), "{original:?}");

    let with_zeroed_marker =
        [vec![0; USED_MARKER_BYTES as usize], original[USED_MARKER_BYTES as usize..].to_vec()].concat();
    fs::write(disk.path("lock"), &with_zeroed_marker).unwrap();
    disk.assert_recovers(&[b"one"], None);
    assert_eq!(read_lock_file()[..USED_MARKER_BYTES as usize], original[..USED_MARKER_BYTES as usize]);

    // The length note must still detect a truncated log.
    fs::write(disk.path("wal"), &disk.read_log()[..crate::FILE_HEADER_BYTES]).unwrap();
    assert!(matches!(Wal::open(disk.dir()), Err(WalError::Corrupt { .. })), "the note is still valid");
}

#[test]
fn the_record_length_limit_is_exact() {
    let disk = Disk::new();
    let (mut wal, _) = disk.open();
    let longest_record = vec![7; MAX_RECORD];
    let oversized_record = vec![7; MAX_RECORD + 1];

    let error = wal.append(&oversized_record).unwrap_err();
    assert_eq!(error.to_string(), "the record is 16777217 bytes long, but the limit is 16777216");

    append_all(&mut wal, &[&longest_record, b"and the log goes on"]);
    wal.sync().unwrap();
    drop(wal);
    disk.assert_recovers(&[&longest_record, b"and the log goes on"], None);
}
