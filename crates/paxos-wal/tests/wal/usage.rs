//! Tests the difference between creating and opening a log, the lock that keeps a log from being opened twice, the
//! contents of the lock file, and the limit on a record's length. `model.rs` covers the order of records and the length
//! of the log.

use std::{
    env, fs,
    path::Path,
    process::{Command, Stdio},
};

use paxos_wal::MAX_RECORD;

use crate::{Damage, LogDir, USED_MARKER_BYTES, Wal, WalError, append_all};

fn assert_in_use(dir: &Path) {
    let error = Wal::open(dir).unwrap_err();
    assert!(matches!(error, WalError::InUse { .. }), "{error:?}");
    assert_eq!(error.to_string(), format!("{} is in use by another process", dir.display()));
}

#[test]
fn opening_a_missing_log_fails_and_creates_nothing() {
    let mount_point = LogDir::without_log();
    for dir in [mount_point.path().to_owned(), mount_point.file_path("data/n1")] {
        let error = Wal::open(&dir).unwrap_err();
        assert!(matches!(error, WalError::NotFound { .. }), "{error:?}");
        assert!(error.to_string().starts_with(&format!("there is no log in {}\nhelp: ", dir.display())), "{error}");
        assert_eq!(format!("{error:?}"), error.to_string(), "`main` prints the errors that it returns with `Debug`");
        assert_eq!(fs::read_dir(mount_point.path()).unwrap().count(), 0);
    }
}

#[test]
fn creating_a_log_never_replaces_one_or_hides_its_loss() {
    let log_dir = LogDir::with_records(&[b"one"]);
    assert!(matches!(Wal::create(log_dir.path()), Err(WalError::Exists { .. })));
    log_dir.assert_recovers(&[b"one"], None);

    fs::remove_file(log_dir.file_path("wal")).unwrap();
    assert!(matches!(Wal::create(log_dir.path()), Err(WalError::Missing { .. })));
}

#[test]
fn a_second_open_in_this_process_fails_immediately() {
    let log_dir = LogDir::new();
    let (mut wal, _) = log_dir.open();
    assert_in_use(log_dir.path());

    wal.append(b"undisturbed").unwrap();
    wal.sync().unwrap();
    wal.checkpoint([&b"still"[..]]).unwrap();
    assert_in_use(log_dir.path());

    drop(wal);
    log_dir.assert_recovers(&[b"still"], None);
}

#[test]
fn an_open_in_another_process_fails_at_once() {
    let log_dir = LogDir::with_records(&[b"one"]);
    let (wal, _) = log_dir.open();

    // Run this test binary again, selecting only the child's test.
    let mut child = Command::new(env::current_exe().unwrap());
    child.args(["--exact", "usage::the_other_process", "--ignored"]).env(CHILD_DIR_VARIABLE, log_dir.path());
    let output = child.stdin(Stdio::null()).output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && stdout.contains("1 passed"), "{stdout}");

    drop(wal);
    log_dir.assert_recovers(&[b"one"], None);
}

/// The child process of the test above, which tries to open the log that its parent holds.
#[test]
#[ignore = "run by an_open_in_another_process_fails_at_once, in a process of its own"]
fn the_other_process() {
    assert_in_use(Path::new(&env::var_os(CHILD_DIR_VARIABLE).expect("only the other test can start this one")));
}

/// The environment variable that passes the log's directory to the child process.
const CHILD_DIR_VARIABLE: &str = "PAXOS_WAL_TEST_DIR";

/// The lock file starts with a marker text, followed by the *length note* that reveals a truncated log. An older
/// directory can have zeros where the marker belongs. Opening it must write the marker and leave the note valid.
#[test]
fn a_zeroed_marker_is_restored_without_losing_the_length_note() {
    let log_dir = LogDir::with_records(&[b"one"]);
    let read_lock_file = || fs::read(log_dir.file_path("lock")).unwrap();
    let original_lock = read_lock_file();
    let expected_prefix = b"This directory holds a write-ahead log: its node has made promises.\nbelow ";
    assert!(original_lock.starts_with(expected_prefix), "{original_lock:?}");

    let with_zeroed_marker =
        [vec![0; USED_MARKER_BYTES as usize], original_lock[USED_MARKER_BYTES as usize..].to_vec()].concat();
    fs::write(log_dir.file_path("lock"), &with_zeroed_marker).unwrap();
    log_dir.assert_recovers(&[b"one"], None);
    assert_eq!(read_lock_file()[..USED_MARKER_BYTES as usize], original_lock[..USED_MARKER_BYTES as usize]);

    // The length note must still detect a truncated log.
    fs::write(log_dir.file_path("wal"), &log_dir.read_log()[..crate::FILE_HEADER_BYTES]).unwrap();
    assert!(matches!(Wal::open(log_dir.path()), Err(WalError::Corrupt { .. })), "the note is still valid");
}

#[test]
fn the_record_length_limit_is_exact() {
    let log_dir = LogDir::new();
    let (mut wal, _) = log_dir.open();
    let longest_record = vec![7; MAX_RECORD];
    let oversized_record = vec![7; MAX_RECORD + 1];

    let error = wal.append(&oversized_record).unwrap_err();
    assert_eq!(error.to_string(), "the record is 16777217 bytes long, but the limit is 16777216");

    append_all(&mut wal, &[&longest_record, b"and the log goes on"]);
    wal.sync().unwrap();
    drop(wal);
    log_dir.assert_recovers(&[&longest_record, b"and the log goes on"], None);
}

#[test]
fn a_log_that_is_cut_short_after_a_clean_stop_is_rejected() {
    let log_dir = LogDir::new();
    let (mut wal, _) = log_dir.open();
    let lock_after_opening = cfg!(unix).then(|| fs::read(log_dir.file_path("lock")).unwrap());
    append_all(&mut wal, &[b"one", b"two"]);
    wal.sync().unwrap();
    // Windows cannot read the file while it is locked.
    let lock_after_sync = cfg!(unix).then(|| fs::read(log_dir.file_path("lock")).unwrap());
    assert_eq!(lock_after_sync, lock_after_opening, "a write must not cost a second sync");
    wal.append(b"never synced").unwrap();
    drop(wal);

    let intact_log = log_dir.read_log();
    for length in crate::FILE_HEADER_BYTES..intact_log.len() {
        fs::write(log_dir.file_path("wal"), &intact_log[..length]).unwrap();
        let error = Wal::open(log_dir.path()).unwrap_err();
        assert!(matches!(error, WalError::Corrupt { damage: Damage::CutShort { .. }, .. }), "{length}: {error}");
    }

    fs::write(log_dir.file_path("wal"), intact_log).unwrap();
    log_dir.assert_recovers(&[b"one", b"two"], None);
}
