//! The log file of a node: with arbitrary bytes, and as a valid log that was damaged. Such a log was cut, some bits
//! have changed, or parts of it were repeated, removed or replaced by zeros.
//!
//! Rules for arbitrary bytes:
//!
//! - The log is opened or refused. A log that is refused is not changed.
//! - A log that was opened can be opened again after another record was added. It then contains the same records and
//!   the new one, and has no incomplete end.
//!
//! Rules for a damaged log:
//!
//! - The log is refused, or its records are exactly the first ones that were written. So no false record is read, and
//!   none is missing in the middle.
//! - A log with a complete header that was only cut is never refused. A crash can cut a log, and the node must be able
//!   to restart.

use std::fs;

use paxos_wal::{Wal, WalError};
use tempfile::TempDir;

use super::{Seed, seed};

pub(super) fn bytes(bytes: &[u8]) {
    let dir = directory();
    let file = dir.path().join("wal");
    fs::write(&file, bytes).expect("the temporary file should be writable");
    match Wal::open(dir.path()) {
        Ok((mut wal, mut recovered)) => {
            if wal.append(b"one more").is_ok() {
                wal.sync().expect("syncing the log should succeed");
                recovered.records.push(b"one more".to_vec());
            }
            drop(wal);
            let (_, again) = Wal::open(dir.path()).expect("the written log can be read");
            assert_eq!((again.records, again.torn), (recovered.records, None));
        }
        Err(WalError::Io { error, .. }) => panic!("disk I/O failed: {error}"),
        Err(_) => assert_eq!(fs::read(&file).expect("the log exists"), bytes, "a rejected log was changed"),
    }
}

/// A temporary directory, in memory if possible. These targets do not test the disk, and each sync of a disk takes
/// milliseconds.
fn directory() -> TempDir {
    tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .expect("a temporary directory should be available")
}

/// The bytes of a log with these records, as `paxos-wal` writes them.
fn log_of(records: &[&[u8]]) -> Vec<u8> {
    let dir = directory();
    let (mut wal, _) = Wal::open(dir.path()).expect("a log should open in an empty directory");
    for record in records {
        wal.append(record).expect("appending a short record should succeed");
    }
    wal.sync().expect("syncing the log should succeed");
    fs::read(wal.path()).expect("the log exists")
}

pub(super) fn byte_seeds() -> Vec<Seed> {
    let log = log_of(&[b"promise", b"", b"a vote that is a little longer"]);
    let torn = log[..log.len() - 5].to_vec();
    let zeros = [&log[..], &[0; 64]].concat();
    let mut last = log_of(&[]);
    last[12..20].copy_from_slice(&u64::MAX.to_le_bytes());
    let checksum = crc32fast::hash(&last[..20]);
    last[20..24].copy_from_slice(&checksum.to_le_bytes());
    vec![
        seed("empty", log_of(&[])),
        seed("no-bytes", []),
        seed("three-records", log),
        seed("torn", torn),
        seed("zeros-behind", zeros),
        // This log must be refused. The number of its first record is so high that no number is left for later records.
        seed("last-number-of-all", last),
    ]
}

/// The records of the log.
const WRITTEN: [&[u8]; 6] = [b"round 1", b"promised 1", b"", b"vote blue", b"vote green, which is longer", b"\0\0\0\0"];

pub(super) fn damage(steps: &[u8]) {
    let dir = directory();
    let (mut bytes, only_cut) = damaged(&log_of(&WRITTEN), steps);
    bytes.truncate(1 << 16);
    fs::write(dir.path().join("wal"), &bytes).expect("the temporary file should be writable");
    match Wal::open(dir.path()) {
        Ok((_, recovered)) => {
            let read: Vec<&[u8]> = recovered.records.iter().map(Vec::as_slice).collect();
            assert!(WRITTEN.starts_with(&read), "the recovered records are not a prefix of those written: {read:?}");
        }
        Err(WalError::Io { error, .. }) => panic!("disk I/O failed: {error}"),
        Err(error) => assert!(!only_cut || bytes.len() < HEADER, "a log that was only truncated was rejected: {error}"),
    }
}

/// Damages `log` in several steps. Four bytes describe a step: the kind of damage, the position (two bytes) and the
/// length. Also returns whether the log was only cut.
fn damaged(log: &[u8], steps: &[u8]) -> (Vec<u8>, bool) {
    let (mut bytes, mut only_cut) = (log.to_vec(), true);
    let (steps, _) = steps.as_chunks::<4>();
    for &[what, low, high, much] in steps {
        let at = usize::from(u16::from_le_bytes([low, high])) % (bytes.len() + 1);
        let end = (at + usize::from(much)).min(bytes.len());
        only_cut &= what % 6 == 0;
        match what % 6 {
            0 => bytes.truncate(at),
            1 => bytes[at..end].iter_mut().take(1).for_each(|byte| *byte ^= 1 << (much % 8)),
            2 => bytes[at..end].fill(0),
            3 => bytes.extend_from_within(at..end),
            4 => drop(bytes.drain(at..end)),
            _ => {
                let moved = bytes[at..end].to_vec();
                bytes.splice(at..at, moved).for_each(drop);
            }
        }
    }
    (bytes, only_cut)
}

/// The length of the header of the file, in bytes. A file without it is not a log.
const HEADER: usize = 24;

pub(super) fn damage_seeds() -> Vec<Seed> {
    vec![
        seed("whole", []),
        seed("cut", [0, 100, 0, 0]),
        seed("cut-in-header", [0, 10, 0, 0]),
        seed("turned-bit", [1, 60, 0, 3]),
        seed("zeros", [2, 80, 0, 40]),
        seed("end-twice", [3, 90, 0, 60]),
        seed("piece-left-out", [4, 44, 0, 27]),
        seed("piece-twice-and-cut", [5, 44, 0, 27, 0, 150, 0, 0]),
    ]
}
