//! Tests backups taken from the logs of stopped nodes, which the tests build record by record, and damaged backup
//! files.

use std::{fs, path::Path};

use paxos_kv::{Batch, Command, Machine, Operation, SessionId};
use paxos_messages::{
    Ballot, Bytes, Slot, Vote,
    multi::{Entry, Record, SnapshotPart},
};
use paxos_node::{Disk as _, Store};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_raft::{Record as RaftRecord, Term};
use paxos_server::{
    Protocol,
    backup::{Backup, BackupError},
    identity,
};
use serde::{Serialize, de::DeserializeOwned};
use sha2::{Digest as _, Sha256};
use tempfile::{TempDir, tempdir};

/// Returns a log entry that writes a different key for each slot, so that the number of keys equals the number of
/// entries applied.
fn put_entry(slot: u64) -> Entry<Batch> {
    let operation = Operation::Put { key: slot.to_string().into(), value: "v".into() };
    let put = Command::Do { session: SessionId(1), sequence: slot, acknowledged: 0, operation };
    Entry::Command(Batch::of(&[Command::Open { nonce: slot }, put]))
}

/// Returns a snapshot of the slots below `upto`, split into parts.
fn snapshot_parts(upto: u64) -> impl Iterator<Item = SnapshotPart> {
    let mut machine = Machine::new();
    for slot in 0..upto {
        machine.apply(Slot(slot), &put_entry(slot), drop);
    }
    SnapshotPart::cut(Slot(upto), &machine.snapshot(), 0, 50)
}

fn vote(slot: u64, round: u64) -> Record<Batch> {
    Record::Accepted(Slot(slot), Vote { ballot: Ballot { round, node: NodeId(2) }, value: put_entry(slot) })
}

fn three_node_quorums() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

/// Creates the data directory of a stopped node whose log contains `records`.
fn node_with_log<R: Serialize + DeserializeOwned>(protocol: Protocol, records: impl IntoIterator<Item = R>) -> TempDir {
    let directory = tempdir().unwrap();
    let (mut store, _) =
        Store::open(&directory, identity(protocol.words(), NodeId(1), "old", &three_node_quorums())).unwrap();
    for record in records {
        store.append(&record).unwrap();
    }
    store.sync().unwrap();
    directory
}

/// Takes a backup of the node in `directory` and returns `(keys, unconfirmed slots, votes left out, is behind)`.
fn backup_stats(directory: impl AsRef<Path>) -> (usize, u64, u64, bool) {
    let backup = Backup::of_directory(&directory).unwrap();
    let summary = backup.summary();
    (backup.keys().unwrap().unwrap(), summary.unconfirmed, summary.left_out, summary.is_behind)
}

#[test]
fn votes_are_kept_up_to_the_first_gap() {
    let snapshot = || snapshot_parts(2).map(|part| Record::SnapshotAndMembers(part, Bytes::default()));
    let stats_after_snapshot =
        |records: Vec<_>| backup_stats(node_with_log(Protocol::Multi, snapshot().chain(records)));
    let chosen_mark = Record::Chosen(Ballot { round: 1, node: NodeId(2) }, Slot(3));

    assert_eq!(stats_after_snapshot(vec![vote(2, 1), vote(3, 1), chosen_mark]), (4, 1, 0, false));
    assert_eq!(stats_after_snapshot(vec![vote(3, 1), vote(2, 2), vote(5, 2)]), (4, 2, 1, false));

    // A node that has received only part of a newer snapshot is behind.
    assert_eq!(stats_after_snapshot(snapshot_parts(9).take(1).map(Record::Snapshot).collect()), (2, 0, 0, true));

    // A node that has lost its data is behind too, and has nothing to back up until it receives a snapshot.
    let data_loss_record = || [Record::Forgotten(7)].into_iter();
    assert_eq!(backup_stats(node_with_log(Protocol::Multi, data_loss_record().chain(snapshot()))), (2, 0, 0, true));
    let empty_node = node_with_log(Protocol::Multi, data_loss_record());
    assert!(matches!(Backup::of_directory(&empty_node), Err(BackupError::Empty(_))));
}

#[test]
fn a_raft_backup_contains_all_entries_that_were_not_overwritten() {
    let snapshot = snapshot_parts(2).map(|part| RaftRecord::SnapshotAndMembers(Term(1), part, Bytes::default()));
    // The last entry overwrites slot 3 and discards slot 4.
    let entries = [(2, 1), (3, 1), (4, 1), (3, 2)]
        .map(|(slot, term)| RaftRecord::Appended(Slot(slot), Term(term), put_entry(slot)));
    let records = [RaftRecord::Term(Term(2))].into_iter().chain(snapshot).chain(entries);
    let node = node_with_log(Protocol::Raft, records);
    assert_eq!(backup_stats(&node), (4, 2, 0, false));

    for (protocol, unconfirmed) in [(Protocol::Multi, 0), (Protocol::Raft, 2)] {
        let restored = tempdir().unwrap();
        Backup::of_directory(&node)
            .unwrap()
            .restore(restored.path(), NodeId(2), "new", protocol, &three_node_quorums())
            .unwrap();
        assert_eq!(backup_stats(&restored), (4, unconfirmed, 0, false));

        tear_last_record(restored.path());
        assert!(matches!(Backup::of_directory(&restored), Err(BackupError::Log(_))), "an incomplete copy is refused");
    }
}

/// Simulates a torn write by cutting off the end of the last record. Returns what remains of the log.
fn tear_last_record(directory: &Path) -> Vec<u8> {
    let mut log = fs::read(directory.join("wal")).unwrap();
    log.truncate(log.iter().rposition(|byte| *byte != 0).unwrap());
    fs::write(directory.join("wal"), &log).unwrap();
    log
}

#[test]
fn a_torn_log_is_backed_up_without_being_modified() {
    let node = node_with_log(Protocol::Multi, [vote(0, 1), vote(1, 1)]);
    let log = tear_last_record(node.path());
    assert_eq!(backup_stats(&node), (1, 1, 0, false));
    assert_eq!(fs::read(node.path().join("wal")).unwrap(), log);
}

#[test]
fn any_truncation_or_corrupted_byte_is_detected() {
    let node = node_with_log(Protocol::Multi, snapshot_parts(2).map(Record::Snapshot).chain([vote(2, 1)]));
    let backup = Backup::of_directory(&node).unwrap();
    let dir = tempdir().unwrap();
    let file = dir.path().join("backup");

    backup.save(&file).unwrap();
    assert!(matches!(backup.save(&file), Err(BackupError::Exists(_))));
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 1);

    let original = fs::read(&file).unwrap();
    let read_backup = |bytes: &[u8]| {
        fs::remove_file(&file).and_then(|()| fs::write(&file, bytes)).unwrap();
        Backup::read(&file)
    };
    assert_eq!(read_backup(&original).unwrap().summary(), backup.summary());

    for position in 0..original.len() {
        assert!(matches!(read_backup(&original[..position]), Err(BackupError::Damaged)));
        for mask in [1, 0x80, 0xff] {
            let mut corrupted = original.clone();
            corrupted[position] ^= mask;
            assert!(matches!(read_backup(&corrupted), Err(BackupError::Damaged | BackupError::Format)));

            // Recompute the 32-byte checksum so that the corrupted bytes reach the decoders, which must not panic.
            corrupted.truncate(original.len() - 32);
            corrupted.extend(Sha256::digest(&corrupted));
            let _ = read_backup(&corrupted).map(|backup| (backup.keys(), backup.summary().to_string()));
        }
    }
}

/// The file was written by a Raft store, using the first version that supported backups. Never regenerate it.
#[test]
fn a_backup_in_the_first_format_is_still_readable() {
    let backup = Backup::read("tests/embedded/store-1.backup").unwrap();
    assert_eq!((backup.keys().unwrap(), backup.summary().protocol), (Some(1), Protocol::Raft));
}
