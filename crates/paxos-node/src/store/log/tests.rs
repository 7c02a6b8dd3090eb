//! Tests of logs that are opened by their owner or by other nodes, or that are replaced by a checkpoint.

use paxos_process::NodeId;

use super::*;
use crate::store::identity::BEGINNING;

fn identity(node: u8) -> Identity {
    let (cluster, membership, protocol) = ("test".into(), "{n1,n2} 2 of 2".into(), "words/1".into());
    Identity { node: NodeId(node), cluster, membership, protocol }
}

/// Opens the log of n1, and returns its records.
fn open(directory: &tempfile::TempDir) -> (Store<String>, Vec<String>) {
    Store::open(directory, identity(1)).unwrap()
}

#[test]
fn records_are_read_in_order_and_a_checkpoint_replaces_them() {
    let directory = tempfile::tempdir().unwrap();
    let (mut store, records) = open(&directory);
    assert!(records.is_empty());
    store.append(&"a".into()).unwrap();
    store.append(&"b".repeat(BEGINNING as usize)).unwrap();
    store.sync().unwrap();
    assert_eq!(Identity::of_log(&directory), Some(identity(1)), "also while it is open");
    drop(store);
    let (mut store, records) = open(&directory);
    assert_eq!(records, ["a".to_owned(), "b".repeat(BEGINNING as usize)]);
    store.checkpoint(vec!["c".into()]).unwrap();
    drop(store);
    assert_eq!(open(&directory).1, ["c"]);
}

/// Earlier versions refuse a log with the entry `Changed`, and only such a log.
#[test]
fn a_raised_version_outlasts_restarts_and_checkpoints() {
    let directory = tempfile::tempdir().unwrap();
    open(&directory).0.checkpoint(vec!["a".into()]).unwrap();
    assert!(!open(&directory).0.has_changed);
    open(&directory).0.raise_version().unwrap();
    open(&directory).0.checkpoint(vec!["b".into()]).unwrap();
    let (store, records) = open(&directory);
    assert!(store.has_changed && records == ["b"]);
}

/// No record may be lost or repeated if the node appends records and restarts while a checkpoint is written.
#[test]
fn a_checkpoint_in_pieces_keeps_the_records_that_are_appended_meanwhile() {
    let directory = tempfile::tempdir().unwrap();
    let (mut store, _) = open(&directory);
    let large = |name: &str| name.repeat(PIECE as usize / 4);
    // The old log is so long that a new one is worth its cost.
    let old = vec!["old".repeat(PIECE as usize / 6); 8];
    for crash_after in 0..9 {
        let state: Vec<String> = ["a", "b", "c", "d", "e", "f", "g"].map(large).to_vec();
        store.checkpoint(old.clone()).unwrap();
        assert!(store.begin_checkpoint(state.clone()).unwrap().is_none());
        let (mut turns, mut since) = (0, Vec::new());
        let complete = loop {
            if turns == crash_after {
                break None;
            }
            let record = format!("turn {turns}");
            store.append(&record).unwrap();
            store.sync().unwrap();
            since.push(record);
            turns += 1;
            if let Some(count) = store.continue_checkpoint().unwrap() {
                break Some(count);
            }
        };
        let before = if complete.is_some() { state } else { old.clone() };
        let expected = [before, since].concat();
        if let Some(count) = complete {
            store.end_checkpoint().unwrap();
            assert_eq!((count, crash_after), (expected.len(), crash_after.max(turns)));
        }
        drop(store);
        let records;
        (store, records) = open(&directory);
        assert!(records == expected, "after {crash_after} turns");
        assert!(!directory.path().join("wal.new").exists());
    }
}

/// If no new log can be created, the node must continue to use the old one. The usual causes are a full disk and a lack
/// of file descriptors. Here, a directory has the name of the new log.
#[test]
fn a_log_that_cannot_be_replaced_can_still_be_used() {
    let directory = tempfile::tempdir().unwrap();
    let (store, _) = open(&directory);
    let mut store = store.long_past(1);
    store.append(&"a".into()).unwrap();
    store.sync().unwrap();
    assert!(store.is_long());
    std::fs::create_dir(directory.path().join("wal.new")).unwrap();
    assert!(store.begin_checkpoint(vec!["b".into()]).unwrap().is_none());
    assert_eq!(store.continue_checkpoint().unwrap(), None);
    assert!(!store.is_long(), "it does not try again at once");
    store.append(&"c".into()).unwrap();
    store.sync().unwrap();
    drop(store);
    std::fs::remove_dir(directory.path().join("wal.new")).unwrap();
    assert_eq!(open(&directory).1, ["a", "c"]);
}

/// Appends records of a quarter of [`LONG`] until the log is long. Returns their number.
fn fill(store: &mut Store<String>) -> usize {
    let mut appended = 0;
    while !store.is_long() {
        store.append(&"x".repeat(LONG as usize / 4)).unwrap();
        appended += 1;
    }
    appended
}

#[test]
fn a_log_is_replaced_without_growing_when_the_state_has_shrunk() {
    let record = "x".repeat(LONG as usize / 2);
    for is_copying in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open(&directory).0;
        (0..48).for_each(|_| store.append(&record).unwrap());
        store.sync().unwrap();
        let replace = |store: &mut Store<String>, records: usize, has_shrunk_meanwhile: bool| {
            assert!(store.is_long());
            store.begin_checkpoint(vec![record.clone(); records]).unwrap();
            if has_shrunk_meanwhile {
                store.expect_shorter_checkpoint();
            }
            assert!((0..100).any(|_| store.continue_checkpoint().unwrap().is_some()));
            store.end_checkpoint().unwrap();
        };
        replace(&mut store, 16, is_copying);
        if !is_copying {
            assert!(!store.is_long());
            store.expect_shorter_checkpoint();
        }
        store = store.long_past(16 * LONG);
        replace(&mut store, 3, false);
        assert!(store.len_bytes() < 2 * LONG && !store.is_long());
    }
}

#[test]
fn a_log_is_long_past_its_limit_and_twice_its_shortest_length() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = open(&directory).0;
    assert_eq!(fill(&mut store), 4);
    store.sync().unwrap();
    drop(store);
    let (mut store, records) = open(&directory);
    assert!(store.is_long(), "a restart does not postpone the checkpoint");
    store.checkpoint(records).unwrap();
    assert!(!store.is_long(), "it cannot be made shorter");
    assert_eq!(fill(&mut store), 5, "a checkpoint would remove more than half of it");
    store.checkpoint(Vec::new()).unwrap();
    assert_eq!(fill(&mut store.long_past(2 * LONG)), 8, "the limit can be set");
}

/// After a restart, a node of Raft does not know which entries are chosen, so at first a checkpoint contains all of
/// them. If the length of such a log counted as the shortest one, the log would grow with each restart.
#[test]
fn a_checkpoint_waits_until_it_makes_the_log_shorter() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = open(&directory).0;
    let records = vec!["x".repeat(LONG as usize / 4); 12];
    store.checkpoint(records.clone()).unwrap();
    drop(store);
    let mut store = open(&directory).0;
    assert!(store.is_long());
    assert!(store.begin_checkpoint(records).unwrap().is_none());
    assert_eq!(store.continue_checkpoint().unwrap(), None, "nothing is written");
    assert_eq!(fill(&mut store), 4, "it tries again soon");
    assert!(store.begin_checkpoint(vec!["short".into()]).unwrap().is_none());
    assert_eq!(store.continue_checkpoint().unwrap(), Some(1));
}

#[test]
fn a_log_is_opened_only_by_its_owner() {
    let directory = tempfile::tempdir().unwrap();
    let first = open(&directory);
    let open = |identity| Store::<String>::open(&directory, identity).map(|_| ()).map_err(|error| error.to_string());
    assert!(open(identity(1)).unwrap_err().contains("in use"));
    drop(first);
    let with = |membership: &str| Identity { membership: membership.into(), ..identity(1) };
    for (other, differs, advice) in [
        (identity(2), "belongs to n1, but this node was started as n2", "another node's data"),
        (Identity { cluster: "other".into(), ..identity(1) }, "with the name \"other\"", "set --name to \"test\""),
        (Identity { cluster: "other".into(), ..identity(2) }, "is n2 of cluster \"other\"", "another node's data"),
        (with("{n1} 1 of 1"), "members n1 and n2, but this node was started with n1\n", "original nodes in --peers"),
        (with("{n1,n2} phase 1: 2, phase 2: 1 of 2"), "2 in phase 1 and 1 in phase 2", "original --quorums"),
        (with("any text"), "started with \"any text\"", "never change"),
        (Identity { protocol: "numbers/1".into(), ..identity(1) }, "protocol \"numbers/1\"", "another directory"),
    ] {
        let error = open(other).unwrap_err();
        for words in [differs, advice] {
            assert!(error.contains(words), "{words:?} in {error}");
        }
    }
    assert_eq!(open(identity(1)), Ok(()));
}

/// Opens a log whose only record has these bytes. The log must be refused, and must stay as it is.
fn refusal(record: &[u8]) -> StoreError {
    let directory = tempfile::tempdir().unwrap();
    let (mut wal, _) = Wal::open(&directory).unwrap();
    wal.append(record).unwrap();
    wal.sync().unwrap();
    let (file, length) = (wal.path().to_owned(), wal.len_bytes());
    drop(wal);
    let error = Store::<String>::open(&directory, identity(1)).map(|_| ()).unwrap_err();
    assert_eq!(std::fs::metadata(file).unwrap().len(), length, "it is left as it is");
    error
}

#[test]
fn logs_of_older_versions_and_of_other_programs_are_refused_and_unchanged() {
    let mut bytes = Vec::new();
    encode(&Entry::<_, String>::Identity((NodeId(1), "test", "{n1,n2} 2 of 2")), &mut bytes).unwrap();
    let error = refusal(&bytes);
    assert!(matches!(error, StoreError::Nameless { .. }), "{error}");
    assert!(error.to_string().contains("was written by an older version"), "{error}");
    let error = refusal(b"hello").to_string();
    assert!(error.starts_with("record 0 of ") && error.contains("another program"), "{error}");
}
