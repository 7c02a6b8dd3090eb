//! Tests the rules in `src/recovery.rs`, both with specific cases and exhaustively at every byte offset. `paxos-fuzz`
//! covers random corruption.
//!
//! A *torn* log ends with an incomplete write, which recovery removes. A *corrupt* log must be rejected. The *length
//! note* is a high-water mark in the lock file, which reveals that a log has lost records from its end.

use std::fs;

use crate::{
    Damage, FILE_HEADER_BYTES, LogDir, RECORD_HEADER_BYTES, TornTail, Wal, WalError, append_all, record_boundaries,
};

/// Sample records, including an empty one and one that consists of zeros.
const RECORDS: [&[u8]; 4] = [b"promised b1.1", b"", b"\0\0\0\0", b"accepted b1.1 x"];

fn torn_tail(offset: usize, bytes: usize) -> Option<TornTail> {
    Some(TornTail { offset: offset as u64, bytes: bytes as u64 })
}

/// A log that is truncated anywhere after its file header must recover its complete records, report the torn tail and
/// accept new records. A log with an incomplete file header must be rejected. A crash can't cause that, because a log
/// is renamed into place only after its header is durable.
#[test]
fn a_truncated_log_opens_with_its_complete_records() {
    let log_dir = LogDir::with_records(&RECORDS);
    let intact_log = log_dir.read_log();
    let boundaries = record_boundaries(&RECORDS);
    assert_eq!(boundaries.last(), Some(&intact_log.len()));

    for end in 0..FILE_HEADER_BYTES {
        log_dir.overwrite_log(&intact_log[..end]);
        log_dir.assert_corrupt(0, Damage::FileHeader);
    }

    for end in FILE_HEADER_BYTES..=intact_log.len() {
        log_dir.overwrite_log(&intact_log[..end]);
        let complete_records = boundaries.iter().filter(|boundary| **boundary <= end).count() - 1;
        let offset = boundaries[complete_records];
        log_dir.assert_recovers(
            &RECORDS[..complete_records],
            if offset == end { None } else { torn_tail(offset, end - offset) },
        );

        log_dir.append_and_sync(&[b"later"]);
        log_dir.assert_recovers(&[&RECORDS[..complete_records], &[b"later"]].concat(), None);
    }
}

/// Flipping any bit must make the log fail to open, with an error that gives the offset of the corruption. The same
/// goes for setting any byte to 0 or 255, the values that failing disks and empty blocks return.
///
/// A corrupt length can point past the end of the file. The record header's own checksum keeps such a log from looking
/// torn.
#[test]
fn a_log_with_any_flipped_bit_is_rejected() {
    let log_dir = LogDir::with_records(&RECORDS);
    let intact_log = log_dir.read_log();
    let boundaries = record_boundaries(&RECORDS);

    for (position, &byte) in intact_log.iter().enumerate() {
        let (offset, damage) = match boundaries.iter().rfind(|boundary| **boundary <= position) {
            None if position < 8 => (0, Damage::NotALog), // the magic bytes
            None => (0, Damage::FileHeader),              // the checksum is verified before the version
            Some(record_start) if position < record_start + RECORD_HEADER_BYTES => {
                (*record_start, Damage::RecordHeader)
            }
            Some(record_start) => (*record_start, Damage::Payload),
        };

        let bit_flips = (0..8).map(|bit| byte ^ (1 << bit));
        for value in bit_flips.chain([0, u8::MAX]).filter(|value| *value != byte) {
            let mut corrupt_log = intact_log.clone();
            corrupt_log[position] = value;
            log_dir.overwrite_log(&corrupt_log);
            log_dir.assert_corrupt(offset, damage);
        }
    }

    log_dir.overwrite_log(&intact_log);
    log_dir.assert_recovers(&RECORDS, None);
}

#[test]
fn a_tail_of_zeros_is_torn_unless_other_bytes_follow() {
    let log_dir = LogDir::with_records(&RECORDS);
    let intact_log = log_dir.read_log();

    for zero_count in [1, RECORD_HEADER_BYTES - 1, RECORD_HEADER_BYTES, RECORD_HEADER_BYTES + 1, 4096, 20_000] {
        log_dir.overwrite_log(&[&intact_log[..], &vec![0; zero_count]].concat());
        log_dir.assert_recovers(&RECORDS, torn_tail(intact_log.len(), zero_count));

        if zero_count >= RECORD_HEADER_BYTES {
            log_dir.overwrite_log(&[&intact_log[..], &vec![0; zero_count], b"x"].concat());
            log_dir.assert_corrupt(intact_log.len(), Damage::RecordHeader);
        }
    }
}

/// A power failure can persist the file's new length but only the first pages of a group. The log must then open with
/// the complete records on those pages.
#[test]
fn a_record_whose_last_pages_were_never_written_is_torn() {
    let synced_record = [7_u8; 3_000];
    let long_record = [8_u8; 20_000];
    let log_dir = LogDir::with_records(&[&synced_record, b"vote", &long_record, b"behind it"]);
    let intact_log = log_dir.read_log();
    let boundaries = record_boundaries(&[&synced_record, b"vote", &long_record, b"behind it"]);

    for page_start in (4_096..intact_log.len()).step_by(4_096) {
        let mut torn_log = intact_log.clone();
        torn_log[page_start..].fill(0);
        log_dir.overwrite_log(&torn_log);
        fs::write(log_dir.file_path("lock"), b"used").unwrap(); // no length note covers the records
        log_dir.assert_recovers(&[&synced_record, b"vote"], torn_tail(boundaries[2], intact_log.len() - boundaries[2]));

        // If a later page was written too, the hole is indistinguishable from a corrupt record.
        torn_log[intact_log.len() - 1] = 1;
        log_dir.overwrite_log(&torn_log);
        fs::write(log_dir.file_path("lock"), b"used").unwrap();
        log_dir.assert_corrupt(boundaries[2], Damage::Payload);
    }
}

/// Corruption in a record that ends with pages of zeros must be reported, and not mistaken for a torn write.
#[test]
fn a_corrupt_record_that_ends_with_zeros_is_not_treated_as_torn() {
    for zero_count in [4_096, 20_000] {
        let log_dir = LogDir::with_records(&[b"vote", &vec![0; zero_count]]);
        let mut log = log_dir.read_log();
        let lock_contents = fs::read(log_dir.file_path("lock")).unwrap();

        let record_start = record_boundaries(&[b"vote"])[1];
        log[record_start + RECORD_HEADER_BYTES] ^= 1;
        log_dir.overwrite_log(&log);
        fs::write(log_dir.file_path("lock"), lock_contents).unwrap();

        let result = Wal::open(log_dir.path()).map(|_| ());
        assert!(matches!(result, Err(WalError::Corrupt { offset, .. }) if offset == record_start as u64), "{result:?}");
    }
}

/// Zeros in the middle of the log must be rejected. The same goes for zeros that run from inside the last record to the
/// end of the file, unless they start on a page boundary. A crash could have caused such a tail, but it could also be a
/// synced vote that was corrupted.
#[test]
fn zeros_inside_the_log_are_corrupt() {
    let log_dir = LogDir::with_records(&RECORDS);
    let intact_log = log_dir.read_log();
    let boundaries = record_boundaries(&RECORDS);

    for (zeroed_range, offset, damage) in [
        (boundaries[0]..boundaries[1], boundaries[0], Damage::RecordHeader),
        (boundaries[3] + RECORD_HEADER_BYTES + 1..intact_log.len(), boundaries[3], Damage::Payload),
        (boundaries[3] + 1..intact_log.len(), boundaries[3], Damage::RecordHeader),
    ] {
        let mut corrupt_log = intact_log.clone();
        corrupt_log[zeroed_range].fill(0);
        log_dir.overwrite_log(&corrupt_log);
        log_dir.assert_corrupt(offset, damage);
    }
}

/// Valid records in the wrong position must be rejected, because a disk can drop a block or write it to the wrong
/// place.
#[test]
fn misplaced_records_are_corrupt() {
    let old_records: [&[u8]; 3] = [b"aa", b"bb", b"cc"];
    let new_records: [&[u8]; 3] = [b"dd", b"ee", b"ff"];

    let log_dir = LogDir::new();
    let (mut wal, _) = log_dir.open();
    append_all(&mut wal, &old_records);
    wal.sync().unwrap();
    let old_log = log_dir.read_log();
    wal.checkpoint(new_records).unwrap();
    drop(wal);
    let new_log = log_dir.read_log();

    let boundaries = record_boundaries(&old_records);
    // Joins `parts` into a log, and expects the record at `offset` to be numbered `found` instead of `expected`.
    let assert_misplaced = |parts: &[&[u8]], offset, expected, found| {
        log_dir.overwrite_log(&parts.concat());
        log_dir.assert_corrupt(offset, Damage::Sequence { expected, found });
    };

    // In turn: record 2 is missing, records 2 and 3 are swapped, and record 1 is duplicated.
    assert_misplaced(&[&old_log[..boundaries[1]], &old_log[boundaries[2]..]], boundaries[1], 2, 3);
    assert_misplaced(
        &[&old_log[..boundaries[1]], &old_log[boundaries[2]..], &old_log[boundaries[1]..boundaries[2]]],
        boundaries[1],
        2,
        3,
    );
    assert_misplaced(&[&old_log[..boundaries[1]], &old_log[boundaries[0]..]], boundaries[1], 2, 1);

    // The checkpoint's sequence numbers start at 4, so blocks from the old log are invalid in the new one and vice
    // versa.
    assert_misplaced(&[&new_log[..boundaries[1]], &old_log[boundaries[1]..]], boundaries[1], 5, 2);
    assert_misplaced(&[&old_log[..boundaries[1]], &new_log[boundaries[1]..]], boundaries[1], 2, 5);
    assert_misplaced(&[&new_log[..boundaries[0]], &old_log[boundaries[0]..]], boundaries[0], 4, 1);

    // A stale payload of the right length is detected too, because its checksum covers the sequence number.
    let payload_start = boundaries[2] + RECORD_HEADER_BYTES;
    log_dir.overwrite_log(&[&new_log[..payload_start], b"cc"].concat());
    log_dir.assert_corrupt(boundaries[2], Damage::Payload);
}

#[test]
fn a_newer_format_version_is_rejected() {
    let log_dir = LogDir::with_records(&RECORDS);

    // Set the version to 2 and recompute the file header's checksum.
    let mut log = log_dir.read_log();
    log[8] = 2;
    let checksum = crc32fast::hash(&log[..20]);
    log[20..24].copy_from_slice(&checksum.to_le_bytes());
    log_dir.overwrite_log(&log);

    assert!(matches!(Wal::open(log_dir.path()), Err(WalError::Version { found: 2, .. })));
    assert_eq!(log_dir.read_log(), log);
}

#[test]
fn a_missing_log_is_not_recreated() {
    let log_dir = LogDir::with_records(&RECORDS);
    fs::remove_file(log_dir.file_path("wal")).unwrap();

    for _ in 0..2 {
        let error = Wal::open(log_dir.path()).unwrap_err();
        assert!(matches!(&error, WalError::Missing { file } if *file == log_dir.file_path("wal")), "{error:?}");
    }
    assert!(!log_dir.file_path("wal").exists());
}

/// A log must be rejected if it is missing a record that the length note covers. Here the note covers only the first
/// two records, so the log can open without the last two.
#[test]
fn a_log_shorter_than_its_length_note_is_rejected() {
    let log_dir = LogDir::with_records(&RECORDS[..2]);
    // Opening the log again renumbers the first two records as 3 and 4, and sets the note to 5.
    log_dir.append_and_sync(&RECORDS[2..]);
    let intact_log = log_dir.read_log();
    let lock_contents = fs::read(log_dir.file_path("lock")).unwrap();
    let boundaries = record_boundaries(&RECORDS);

    for end in FILE_HEADER_BYTES..=intact_log.len() {
        log_dir.overwrite_log(&intact_log[..end]);
        fs::write(log_dir.file_path("lock"), &lock_contents).unwrap();

        let complete_records = boundaries.iter().filter(|boundary| **boundary <= end).count() - 1;
        if complete_records < 2 {
            log_dir.assert_corrupt(
                boundaries[complete_records],
                Damage::CutShort { expected: 5, found: 3 + complete_records as u64 },
            );
        } else {
            assert_eq!(log_dir.open().1.records, RECORDS[..complete_records], "cut at {end}");
        }
    }
}

#[test]
fn a_stale_copy_is_rejected_after_a_checkpoint_or_a_megabyte_of_appends() {
    let log_dir = LogDir::with_records(&RECORDS);
    let stale_log = log_dir.read_log();

    // A checkpoint updates the length note, so the copy from before it is rejected. That copy holds records 1 to 4.
    // Opening it renumbers them as 5 to 8, the append takes number 9, and the checkpoint's record is number 10.
    let (mut wal, _) = log_dir.open();
    wal.append(b"one more").unwrap();
    wal.checkpoint([&b"all of it"[..]]).unwrap();
    let checkpointed_log = log_dir.read_log();
    crate::crash(wal);
    fs::write(log_dir.file_path("wal"), &stale_log).unwrap();
    log_dir.assert_corrupt(stale_log.len(), Damage::CutShort { expected: 11, found: 5 });

    // Appending more than a megabyte updates the note too. Opening the log renumbers its record as 11, and the fourth
    // append of 256 KiB, number 15, reaches the megabyte.
    fs::write(log_dir.file_path("wal"), &checkpointed_log).unwrap();
    let (mut wal, _) = log_dir.open();
    for _ in 0..5 {
        wal.append(&vec![7; 1 << 18]).unwrap();
        wal.sync().unwrap();
    }
    crate::crash(wal);
    fs::write(log_dir.file_path("wal"), &checkpointed_log).unwrap();
    log_dir.assert_corrupt(checkpointed_log.len(), Damage::CutShort { expected: 16, found: 11 });
}

#[test]
fn the_corruption_error_gives_the_offset_and_a_warning() {
    let log_dir = LogDir::with_records(&RECORDS);
    let mut log = log_dir.read_log();
    *log.last_mut().unwrap() ^= 1;
    log_dir.overwrite_log(&log);

    let message = Wal::open(log_dir.path()).unwrap_err().to_string();
    let last_record_offset = record_boundaries(&RECORDS)[3];
    let expected_prefix =
        format!("{} is corrupt at byte {last_record_offset}: a record's contents", log_dir.file_path("wal").display());
    assert!(message.starts_with(&expected_prefix), "{message}");
    assert!(message.ends_with("it must not run with a damaged, older or shorter copy of its log."), "{message}");
}
