//! Tests of the rules in `recovery.rs`: single cases, and all positions. `paxos-fuzz` tests random damage.

use std::fs;

use crate::{Damage, Disk, FILE_HEADER, RECORD_HEADER, TornTail, Wal, WalError, append_all, boundaries};

const RECORDS: [&[u8]; 4] = [b"promised b1.1", b"", b"\0\0\0\0", b"accepted b1.1 x"];

fn torn(offset: usize, bytes: usize) -> Option<TornTail> {
    Some(TornTail { offset: offset as u64, bytes: bytes as u64 })
}

/// If the log is cut off anywhere after its file header, it must open with its complete records, report the removed
/// end, and accept new records. With an incomplete file header, it must be refused: a crash cannot cause this, because
/// a log gets its name only after its header is on disk.
#[test]
fn a_truncated_log_opens_with_its_complete_records() {
    let disk = Disk::with(&RECORDS);
    let (whole, boundaries) = (disk.log(), boundaries(&RECORDS));
    assert_eq!(boundaries.last(), Some(&whole.len()));
    for end in 0..FILE_HEADER {
        disk.set_log(&whole[..end]);
        disk.check_corrupt(0, Damage::FileHeader);
    }
    for end in FILE_HEADER..=whole.len() {
        disk.set_log(&whole[..end]);
        let kept = boundaries.iter().filter(|boundary| **boundary <= end).count() - 1;
        let offset = boundaries[kept];
        disk.check(&RECORDS[..kept], if offset == end { None } else { torn(offset, end - offset) });
        disk.add(&[b"later"]);
        disk.check(&[&RECORDS[..kept], &[b"later"]].concat(), None);
    }
}

/// If any bit has changed, the log must be refused, and the error must name the position of the damage. The same
/// applies to any byte that was changed to 0 or 255, because failing disks and empty blocks return such bytes.
///
/// A damaged length can point beyond the end of the file. The header of a record has its own checksum, so such a log
/// does not look like a torn one.
#[test]
fn every_flipped_bit_is_refused() {
    let disk = Disk::with(&RECORDS);
    let (whole, boundaries) = (disk.log(), boundaries(&RECORDS));
    for (at, &byte) in whole.iter().enumerate() {
        let (offset, damage) = match boundaries.iter().rfind(|begin| **begin <= at) {
            None if at < 8 => (0, Damage::NotALog),
            None => (0, Damage::FileHeader), // also the version, which is used only if the checksum is right
            Some(begin) if at < begin + RECORD_HEADER => (*begin, Damage::RecordHeader),
            Some(begin) => (*begin, Damage::Payload),
        };
        let flipped = (0..8).map(|bit| byte ^ (1 << bit));
        for value in flipped.chain([0, u8::MAX]).filter(|value| *value != byte) {
            let mut changed = whole.clone();
            changed[at] = value;
            disk.set_log(&changed);
            disk.check_corrupt(offset, damage);
        }
    }
    disk.set_log(&whole);
    disk.check(&RECORDS, None);
}

#[test]
fn a_tail_of_zeros_is_torn_unless_other_bytes_follow() {
    let disk = Disk::with(&RECORDS);
    let whole = disk.log();
    for zeros in [1, RECORD_HEADER - 1, RECORD_HEADER, RECORD_HEADER + 1, 4096, 20_000] {
        disk.set_log(&[&whole[..], &vec![0; zeros]].concat());
        disk.check(&RECORDS, torn(whole.len(), zeros));
        if RECORD_HEADER <= zeros {
            disk.set_log(&[&whole[..], &vec![0; zeros], b"x"].concat());
            disk.check_corrupt(whole.len(), Damage::RecordHeader);
        }
    }
}

/// If a power failure left only the first pages of a group and the new length of the file, the log must open with the
/// complete records on these pages.
#[test]
fn a_record_whose_last_pages_were_never_written_is_torn() {
    let (synced, long) = ([7_u8; 3_000], [8_u8; 20_000]);
    let disk = Disk::with(&[&synced, b"vote", &long, b"behind it"]);
    let (whole, boundaries) = (disk.log(), boundaries(&[&synced, b"vote", &long, b"behind it"]));
    for page in (4_096..whole.len()).step_by(4_096) {
        let mut torn_log = whole.clone();
        torn_log[page..].fill(0);
        disk.set_log(&torn_log);
        fs::write(disk.path("lock"), b"used").unwrap(); // no note says that the records were stable
        disk.check(&[&synced, b"vote"], torn(boundaries[2], whole.len() - boundaries[2]));
        // A later page was written too. Then the group looks like a damaged record.
        torn_log[whole.len() - 1] = 1;
        disk.set_log(&torn_log);
        fs::write(disk.path("lock"), b"used").unwrap();
        disk.check_corrupt(boundaries[2], Damage::Payload);
    }
}

/// A damaged record that ends with pages of zeros must be reported. It must not look like a group that was cut off.
#[test]
fn a_damaged_record_that_ends_with_zeros_is_corrupt() {
    for zeros in [4_096, 20_000] {
        let disk = Disk::with(&[b"vote", &vec![0; zeros]]);
        let (mut log, lock) = (disk.log(), fs::read(disk.path("lock")).unwrap());
        let at = boundaries(&[b"vote"])[1];
        log[at + RECORD_HEADER] ^= 1;
        disk.set_log(&log);
        fs::write(disk.path("lock"), lock).unwrap();
        let refused = Wal::open(disk.dir()).map(|_| ());
        assert!(matches!(refused, Err(WalError::Corrupt { offset, .. }) if offset == at as u64), "{refused:?}");
    }
}

/// Zeros inside the log must be refused, and so must zeros from the middle of the last record to the end of the file,
/// unless they begin where a page begins. A crash may have caused the second case, but it may also be a synced vote
/// that was damaged.
#[test]
fn zeros_inside_the_log_are_corrupt() {
    let disk = Disk::with(&RECORDS);
    let (whole, boundaries) = (disk.log(), boundaries(&RECORDS));
    for (zeros, offset, damage) in [
        (boundaries[0]..boundaries[1], boundaries[0], Damage::RecordHeader),
        (boundaries[3] + RECORD_HEADER + 1..whole.len(), boundaries[3], Damage::Payload),
        (boundaries[3] + 1..whole.len(), boundaries[3], Damage::RecordHeader),
    ] {
        let mut hole = whole.clone();
        hole[zeros].fill(0);
        disk.set_log(&hole);
        disk.check_corrupt(offset, damage);
    }
}

/// Valid records in the wrong place must be refused. A disk can skip a block, or write it to another place.
#[test]
fn misplaced_records_are_corrupt() {
    let (first, second): ([&[u8]; 3], [&[u8]; 3]) = ([b"aa", b"bb", b"cc"], [b"dd", b"ee", b"ff"]);
    let disk = Disk::new();
    let (mut wal, _) = disk.open();
    append_all(&mut wal, &first);
    wal.sync().unwrap();
    let old = disk.log();
    wal.checkpoint(second).unwrap();
    drop(wal);
    let new = disk.log();
    let at = boundaries(&first);
    let check = |log: &[&[u8]], offset, expected, found| {
        disk.set_log(&log.concat());
        disk.check_corrupt(offset, Damage::Sequence { expected, found });
    };
    // Record 2 is missing. Records 2 and 3 have changed places. Record 1 is there twice.
    check(&[&old[..at[1]], &old[at[2]..]], at[1], 2, 3);
    check(&[&old[..at[1]], &old[at[2]..], &old[at[1]..at[2]]], at[1], 2, 3);
    check(&[&old[..at[1]], &old[at[0]..]], at[1], 2, 1);
    // The numbers of the checkpoint continue at 4. So blocks of the old log are invalid in the new one, and the other
    // way round.
    check(&[&new[..at[1]], &old[at[1]..]], at[1], 5, 2);
    check(&[&old[..at[1]], &new[at[1]..]], at[1], 2, 5);
    check(&[&new[..at[0]], &old[at[0]..]], at[0], 4, 1);
    // Only the payload is old, and its length is right. Its checksum covers the number of the record.
    let split = at[2] + RECORD_HEADER;
    disk.set_log(&[&new[..split], b"cc"].concat());
    disk.check_corrupt(at[2], Damage::Payload);
}

#[test]
fn a_newer_format_is_not_read() {
    let disk = Disk::with(&RECORDS);
    let mut log = disk.log();
    log[8] = 2;
    let checksum = crc32fast::hash(&log[..20]);
    log[20..24].copy_from_slice(&checksum.to_le_bytes());
    disk.set_log(&log);
    assert!(matches!(Wal::open(disk.dir()), Err(WalError::Version { found: 2, .. })));
    assert_eq!(disk.log(), log);
}

#[test]
fn a_missing_log_is_not_created_again() {
    let disk = Disk::with(&RECORDS);
    fs::remove_file(disk.path("wal")).unwrap();
    for _ in 0..2 {
        let error = Wal::open(disk.dir()).unwrap_err();
        assert!(matches!(&error, WalError::Missing { file } if *file == disk.path("wal")), "{error:?}");
    }
    assert!(!disk.path("wal").exists());
}

/// A log must be refused if it lacks a record that the note covers. Here, the note covers only the first two records,
/// so the log opens without the last two.
#[test]
fn a_log_that_ends_before_its_note_is_refused() {
    let disk = Disk::with(&RECORDS[..2]);
    disk.add(&RECORDS[2..]);
    let (whole, lock, boundaries) = (disk.log(), fs::read(disk.path("lock")).unwrap(), boundaries(&RECORDS));
    for end in FILE_HEADER..=whole.len() {
        disk.set_log(&whole[..end]);
        fs::write(disk.path("lock"), &lock).unwrap();
        let kept = boundaries.iter().filter(|boundary| **boundary <= end).count() - 1;
        if kept < 2 {
            disk.check_corrupt(boundaries[kept], Damage::CutShort { expected: 5, found: 3 + kept as u64 });
        } else {
            assert_eq!(disk.open().1.records, RECORDS[..kept], "cut at {end}");
        }
    }
}

#[test]
fn an_older_copy_of_a_log_is_refused_after_a_checkpoint_and_after_a_megabyte() {
    let disk = Disk::with(&RECORDS);
    let older = disk.log();
    let (mut wal, _) = disk.open();
    wal.append(b"one more").unwrap();
    wal.checkpoint([&b"all of it"[..]]).unwrap();
    let checkpoint = disk.log();
    drop(wal);
    fs::write(disk.path("wal"), &older).unwrap();
    disk.check_corrupt(older.len(), Damage::CutShort { expected: 11, found: 5 });

    fs::write(disk.path("wal"), &checkpoint).unwrap();
    let (mut wal, _) = disk.open();
    for _ in 0..5 {
        wal.append(&vec![7; 1 << 18]).unwrap();
        wal.sync().unwrap();
    }
    drop(wal);
    fs::write(disk.path("wal"), &checkpoint).unwrap();
    disk.check_corrupt(checkpoint.len(), Damage::CutShort { expected: 16, found: 11 });
}

#[test]
fn the_error_names_the_position_and_warns() {
    let disk = Disk::with(&RECORDS);
    let mut log = disk.log();
    *log.last_mut().unwrap() ^= 1;
    disk.set_log(&log);
    let message = Wal::open(disk.dir()).unwrap_err().to_string();
    let last = boundaries(&RECORDS)[3];
    let begin = format!("{} is corrupt at byte {last}: a record's contents", disk.path("wal").display());
    assert!(message.starts_with(&begin), "{message}");
    assert!(message.ends_with("it must not run with a damaged, older or shorter copy of its log."), "{message}");
}
