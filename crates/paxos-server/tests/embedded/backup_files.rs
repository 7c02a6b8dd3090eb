//! Backups of logs that the tests write record by record, and damaged backups.

use std::{fs, path::Path};

use paxos_kv::{Batch, Command, Machine, Operation, SessionId};
use paxos_messages::{
    Ballot, Bytes, Slot, Vote,
    multi::{Entry, Record, SnapshotPart},
};
use paxos_node::{Disk as _, Store};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_raft::{Record as Raft, Term};
use paxos_server::{
    Protocol,
    backup::{Backup, BackupError},
    identity,
};
use serde::{Serialize, de::DeserializeOwned};
use sha2::{Digest as _, Sha256};
use tempfile::{TempDir, tempdir};

/// An entry that writes a key of its own.
fn entry(slot: u64) -> Entry<Batch> {
    let operation = Operation::Put { key: slot.to_string().into(), value: "v".into() };
    let put = Command::Do { session: SessionId(1), sequence: slot, acknowledged: 0, operation };
    Entry::Command(Batch::of(&[Command::Open { nonce: slot }, put]))
}

/// The snapshot of the first slots, in parts.
fn parts(upto: u64) -> impl Iterator<Item = SnapshotPart> {
    let mut machine = Machine::new();
    (0..upto).for_each(|slot| machine.apply(Slot(slot), &entry(slot), drop));
    SnapshotPart::cut(Slot(upto), &machine.snapshot(), 0, 50)
}

fn vote(slot: u64, round: u64) -> Record<Batch> {
    Record::Accepted(Slot(slot), Vote { ballot: Ballot { round, node: NodeId(2) }, value: entry(slot) })
}

fn three() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

fn stopped<R: Serialize + DeserializeOwned>(protocol: Protocol, log: impl IntoIterator<Item = R>) -> TempDir {
    let directory = tempdir().unwrap();
    let (mut store, _) = Store::open(&directory, identity(protocol.words(), NodeId(1), "old", &three())).unwrap();
    log.into_iter().for_each(|record| store.append(&record).unwrap());
    store.sync().unwrap();
    directory
}

/// The keys in a backup of this node, its unconfirmed slots, the votes that it leaves out, and whether it is behind.
fn found(directory: impl AsRef<Path>) -> (usize, u64, u64, bool) {
    let backup = Backup::of_directory(&directory).unwrap();
    let summary = backup.summary();
    (backup.keys().unwrap().unwrap(), summary.unconfirmed, summary.left_out, summary.is_behind)
}

#[test]
fn votes_are_kept_up_to_the_first_gap() {
    let snapshot = || parts(2).map(|part| Record::SnapshotAndMembers(part, Bytes::default()));
    let check = |log: Vec<_>| found(stopped(Protocol::Multi, snapshot().chain(log)));
    let mark = Record::Chosen(Ballot { round: 1, node: NodeId(2) }, Slot(3));
    assert_eq!(check(vec![vote(2, 1), vote(3, 1), mark]), (4, 1, 0, false));
    assert_eq!(check(vec![vote(3, 1), vote(2, 2), vote(5, 2)]), (4, 2, 1, false));
    assert_eq!(check(parts(9).take(1).map(Record::Snapshot).collect()), (2, 0, 0, true));
    let lost = || [Record::Forgotten(7)].into_iter();
    assert_eq!(found(stopped(Protocol::Multi, lost().chain(snapshot()))), (2, 0, 0, true));
    let empty = stopped(Protocol::Multi, lost());
    assert!(matches!(Backup::of_directory(&empty), Err(BackupError::Empty(_))));
}

#[test]
fn a_raft_node_has_all_entries_that_were_not_replaced() {
    let snapshot = parts(2).map(|part| Raft::SnapshotAndMembers(Term(1), part, Bytes::default()));
    let entries =
        [(2, 1), (3, 1), (4, 1), (3, 2)].map(|(slot, term)| Raft::Appended(Slot(slot), Term(term), entry(slot)));
    let node = stopped(Protocol::Raft, [Raft::Term(Term(2))].into_iter().chain(snapshot).chain(entries));
    assert_eq!(found(&node), (4, 2, 0, false));
    for (protocol, unconfirmed) in [(Protocol::Multi, 0), (Protocol::Raft, 2)] {
        let new = tempdir().unwrap();
        Backup::of_directory(&node).unwrap().restore(new.path(), NodeId(2), "new", protocol, &three()).unwrap();
        assert_eq!(found(&new), (4, unconfirmed, 0, false));
        cut_log(new.path());
        assert!(matches!(Backup::of_directory(&new), Err(BackupError::Log(_))), "an incomplete copy is refused");
    }
}

/// Cuts off the end of the last record, and returns the rest of the log.
fn cut_log(directory: &Path) -> Vec<u8> {
    let mut log = fs::read(directory.join("wal")).unwrap();
    log.truncate(log.iter().rposition(|byte| *byte != 0).unwrap());
    fs::write(directory.join("wal"), &log).unwrap();
    log
}

#[test]
fn a_torn_log_is_read_and_stays_unchanged() {
    let node = stopped(Protocol::Multi, [vote(0, 1), vote(1, 1)]);
    let log = cut_log(node.path());
    assert_eq!(found(&node), (1, 1, 0, false));
    assert_eq!(fs::read(node.path().join("wal")).unwrap(), log);
}

#[test]
fn every_cut_and_every_changed_byte_is_noticed() {
    let node = stopped(Protocol::Multi, parts(2).map(Record::Snapshot).chain([vote(2, 1)]));
    let (backup, place) = (Backup::of_directory(&node).unwrap(), tempdir().unwrap());
    let file = place.path().join("backup");
    backup.save(&file).unwrap();
    assert!(matches!(backup.save(&file), Err(BackupError::Exists(_))));
    assert_eq!(fs::read_dir(&place).unwrap().count(), 1);
    let whole = fs::read(&file).unwrap();
    let read = |bytes: &[u8]| {
        fs::remove_file(&file).and_then(|()| fs::write(&file, bytes)).unwrap();
        Backup::read(&file)
    };
    assert_eq!(read(&whole).unwrap().summary(), backup.summary());
    for position in 0..whole.len() {
        assert!(matches!(read(&whole[..position]), Err(BackupError::Damaged)));
        for bits in [1, 0x80, 0xff] {
            let mut changed = whole.clone();
            changed[position] ^= bits;
            assert!(matches!(read(&changed), Err(BackupError::Damaged | BackupError::Format)));
            // With a matching checksum, the changed bytes reach the decoders, which must not panic.
            changed.truncate(whole.len() - 32);
            changed.extend(Sha256::digest(&changed));
            let _ = read(&changed).map(|backup| (backup.keys(), backup.summary().to_string()));
        }
    }
}

/// The file is from a Raft store of the first version with backups. Never write it again.
#[test]
fn a_stored_backup_can_be_read() {
    let backup = Backup::read("tests/embedded/store-1.backup").unwrap();
    assert_eq!((backup.keys().unwrap(), backup.summary().protocol), (Some(1), Protocol::Raft));
}
