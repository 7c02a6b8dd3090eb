//! Fuzzes the code that opens a node's write-ahead log. One target uses a file of arbitrary bytes. The other corrupts a
//! valid log by truncating it, flipping bits, or duplicating, removing or zeroing parts of it.
//!
//! Properties for arbitrary bytes:
//!
//! - The log is either opened or rejected, and a rejected log is left unchanged.
//! - A log that opens can be reopened after a record is appended. It then contains the same records plus the new one,
//!   and doesn't end in a partial record.
//!
//! Properties for a corrupted log:
//!
//! - Either the log is rejected, or its records are an exact prefix of those that were written. In other words, no
//!   record is invented, and none is missing from the middle.
//! - A log that was only truncated is never rejected, as long as its header is complete. A crash can truncate a log,
//!   and the node must still be able to restart.

use std::fs;

use paxos_wal::{Wal, WalError};
use tempfile::TempDir;

use super::{Seed, seed};

pub(super) fn fuzz_bytes(input: &[u8]) {
    let dir = temp_dir();
    let log_path = dir.path().join("wal");
    fs::write(&log_path, input).expect("the temporary file should be writable");

    match Wal::open(dir.path()) {
        Ok((mut wal, mut recovered)) => {
            if wal.append(b"one more").is_ok() {
                wal.sync().expect("syncing the log should succeed");
                recovered.records.push(b"one more".to_vec());
            }
            drop(wal);

            let (_, reopened) = Wal::open(dir.path()).expect("the written log can be read");
            assert_eq!((reopened.records, reopened.torn), (recovered.records, None));
        }
        Err(WalError::Io { error, .. }) => panic!("disk I/O failed: {error}"),
        Err(_) => assert_eq!(fs::read(&log_path).expect("the log exists"), input, "a rejected log was changed"),
    }
}

/// Creates a temporary directory, in memory if possible. These targets don't test the disk, and each sync of a real
/// disk takes milliseconds.
fn temp_dir() -> TempDir {
    tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .expect("a temporary directory should be available")
}

/// Writes `records` with `paxos-wal` and returns the contents of the log file.
fn encode_log(records: &[&[u8]]) -> Vec<u8> {
    let dir = temp_dir();
    let mut wal = Wal::create(dir.path()).expect("creating a log in an empty directory should succeed");
    for record in records {
        wal.append(record).expect("appending a short record should succeed");
    }
    wal.sync().expect("syncing the log should succeed");
    fs::read(wal.path()).expect("the log exists")
}

pub(super) fn byte_seeds() -> Vec<Seed> {
    let log = encode_log(&[b"promise", b"", b"a vote that is a little longer"]);
    let torn = log[..log.len() - 5].to_vec();
    let trailing_zeros = [&log[..], &[0; 64]].concat();

    // The file header ends with the first sequence number and a checksum of the bytes before it.
    let sequence_offset = 12;
    let checksum_offset = 20;
    let mut max_sequence = encode_log(&[]);
    max_sequence[sequence_offset..checksum_offset].copy_from_slice(&u64::MAX.to_le_bytes());
    let checksum = crc32fast::hash(&max_sequence[..checksum_offset]);
    max_sequence[checksum_offset..HEADER_BYTES].copy_from_slice(&checksum.to_le_bytes());

    vec![
        seed("empty", encode_log(&[])),
        seed("no-bytes", []),
        seed("three-records", log),
        seed("torn", torn),
        seed("zeros-behind", trailing_zeros),
        // This log must be rejected, because it leaves no sequence numbers for later records.
        seed("last-number-of-all", max_sequence),
    ]
}

/// The records in the log before it is corrupted.
const ORIGINAL_RECORDS: [&[u8]; 6] =
    [b"round 1", b"promised 1", b"", b"vote blue", b"vote green, which is longer", b"\0\0\0\0"];

pub(super) fn fuzz_damage(steps: &[u8]) {
    let dir = temp_dir();
    let (mut bytes, only_truncated) = corrupt(&encode_log(&ORIGINAL_RECORDS), steps);
    bytes.truncate(MAX_LOG_BYTES);
    fs::write(dir.path().join("wal"), &bytes).expect("the temporary file should be writable");

    match Wal::open(dir.path()) {
        Ok((_, recovered)) => {
            let records: Vec<&[u8]> = recovered.records.iter().map(Vec::as_slice).collect();
            assert!(
                ORIGINAL_RECORDS.starts_with(&records),
                "the recovered records are not a prefix of those written: {records:?}"
            );
        }
        Err(WalError::Io { error, .. }) => panic!("disk I/O failed: {error}"),
        Err(error) => assert!(
            !only_truncated || bytes.len() < HEADER_BYTES,
            "a log that was only truncated was rejected: {error}"
        ),
    }
}

/// Returns a corrupted copy of `log`, and whether it was only truncated. Every four bytes of `steps` describe one step:
/// the kind of damage, its position (two bytes) and its length.
fn corrupt(log: &[u8], steps: &[u8]) -> (Vec<u8>, bool) {
    let mut bytes = log.to_vec();
    let mut only_truncated = true;
    let (steps, _) = steps.as_chunks::<4>();

    for &[kind, position_low, position_high, length] in steps {
        let start = usize::from(u16::from_le_bytes([position_low, position_high])) % (bytes.len() + 1);
        let end = (start + usize::from(length)).min(bytes.len());
        only_truncated &= kind % 6 == 0;

        match kind % 6 {
            0 => bytes.truncate(start),
            // Flip one bit, unless the range is empty.
            1 => {
                if start < end {
                    bytes[start] ^= 1 << (length % 8);
                }
            }
            2 => bytes[start..end].fill(0),
            // Append a copy of the range.
            3 => bytes.extend_from_within(start..end),
            4 => drop(bytes.drain(start..end)),
            // Duplicate the range in place.
            _ => {
                let duplicate = bytes[start..end].to_vec();
                bytes.splice(start..start, duplicate).for_each(drop);
            }
        }
    }

    (bytes, only_truncated)
}

/// The length of the file header. A shorter file isn't a log.
const HEADER_BYTES: usize = 24;
const MAX_LOG_BYTES: usize = 1 << 16;

pub(super) fn damage_seeds() -> Vec<Seed> {
    // See `corrupt` for the meaning of the bytes.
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
