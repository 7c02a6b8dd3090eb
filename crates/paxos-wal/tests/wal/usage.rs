//! Tests of the lock, which prevents that a log is opened twice at the same time, and of long records. `model.rs` tests
//! the order of the records and the length of the log.

use std::{
    env, fs,
    path::Path,
    process::{Command, Stdio},
};

use paxos_wal::MAX_RECORD;

use crate::{Disk, USED, Wal, WalError, append_all};

fn assert_in_use(dir: &Path) {
    let error = Wal::open(dir).unwrap_err();
    assert!(matches!(error, WalError::InUse { .. }), "{error:?}");
    assert_eq!(error.to_string(), format!("{} is in use by another process", dir.display()));
}

#[test]
fn a_second_open_in_this_process_fails_at_once() {
    let disk = Disk::new();
    let (mut wal, _) = disk.open();
    assert_in_use(disk.dir());
    wal.append(b"undisturbed").unwrap();
    wal.sync().unwrap();
    wal.checkpoint([&b"still"[..]]).unwrap();
    assert_in_use(disk.dir());
    drop(wal);
    disk.check(&[b"still"], None);
}

#[test]
fn an_open_in_another_process_fails_at_once() {
    let disk = Disk::with(&[b"one"]);
    let (wal, _) = disk.open();
    let mut child = Command::new(env::current_exe().unwrap());
    child.args(["--exact", "usage::the_other_process", "--ignored"]).env(CHILD_DIR, disk.dir());
    let finished = child.stdin(Stdio::null()).output().unwrap();
    let output = String::from_utf8_lossy(&finished.stdout);
    assert!(finished.status.success() && output.contains("1 passed"), "{output}");
    drop(wal);
    disk.check(&[b"one"], None);
}

#[test]
#[ignore = "run by an_open_in_another_process_fails_at_once, in a process of its own"]
fn the_other_process() {
    assert_in_use(Path::new(&env::var_os(CHILD_DIR).expect("only the other test can start this one")));
}

/// The environment variable with the directory for the child process.
const CHILD_DIR: &str = "PAXOS_WAL_TEST_DIR";

/// The note in the file must stay valid when the text replaces the zeros of an older directory.
#[test]
fn the_lock_file_begins_with_its_explanation() {
    let disk = Disk::with(&[b"one"]);
    let text = || fs::read(disk.path("lock")).unwrap();
    let whole = text();
    let explanation = b"This directory holds a write-ahead log: its node has made promises.\nbelow ";
    assert!(whole.starts_with(explanation), "{whole:?}");
    let zeros = [vec![0; USED as usize], whole[USED as usize..].to_vec()].concat();
    fs::write(disk.path("lock"), &zeros).unwrap();
    disk.check(&[b"one"], None);
    assert_eq!(text()[..USED as usize], whole[..USED as usize]);
    fs::write(disk.path("wal"), &disk.log()[..crate::FILE_HEADER]).unwrap();
    assert!(matches!(Wal::open(disk.dir()), Err(WalError::Corrupt { .. })), "the note is still valid");
}

#[test]
fn the_longest_record_fits_and_one_byte_more_does_not() {
    let disk = Disk::new();
    let (mut wal, _) = disk.open();
    let longest = vec![7; MAX_RECORD];
    let too_long = vec![7; MAX_RECORD + 1];
    let error = wal.append(&too_long).unwrap_err();
    assert_eq!(error.to_string(), "the record is 16777217 bytes long, but the limit is 16777216");
    append_all(&mut wal, &[&longest, b"and the log goes on"]);
    wal.sync().unwrap();
    drop(wal);
    disk.check(&[&longest, b"and the log goes on"], None);
}
