//! `paxos corrupt`: tests how a node's on-disk store handles corruption, by damaging each of its bytes in turn and
//! counting the outcomes.
//!
//! A damaged store must either recover exactly the records that were synced, or refuse to open and report the file and
//! the position (or only the file, if it is missing). Recovering different records is a failure. Recovering fewer
//! records is a failure too, unless a crash could have cut them off.
//!
//! The command creates its own stores in temporary directories, using the same [`Store`] as a real node. Every attempt
//! starts from the original bytes.

use std::{collections::BTreeMap, fs, ops::Range, path::Path, process::ExitCode, sync::atomic::Ordering};

use anyhow::Context;
use paxos_node::{Disk, DiskFaults, Faulty, Identity, Store};
use paxos_process::NodeId;
use paxos_quick::{
    flags::corrupt::Corrupt,
    output::{UNDECIDED, say},
    progress::{bar, stop_on_interrupt},
};
use serde_json::json;
use tempfile::TempDir;

/// The contents of a store's files, by file name.
type StoreFiles = BTreeMap<&'static str, Vec<u8>>;

/// An intact store to corrupt, and the records that it must recover.
struct SampleStore {
    name: &'static str,
    files: StoreFiles,
    records: Vec<String>,
    /// The log's length in bytes, as last saved in the `lock` file. The store can't detect a truncation after this
    /// position.
    saved_length: usize,
    /// The log's contents before the store was last opened.
    outdated_log: Vec<u8>,
}

/// The number of attempts that ended in each of the [`OUTCOMES`].
type OutcomeCounts = BTreeMap<&'static str, u64>;

/// A row of the results table: the store's name, the damaged region and the kind of damage.
type Case = (&'static str, &'static str, &'static str);

/// One damaged copy of a store to open.
struct Attempt {
    case: Case,
    /// Whether the store may lose records at the end of its log, because a crash could have caused this damage.
    may_lose_tail: bool,
    files: StoreFiles,
}

/// Opens every damaged copy of both sample stores, and prints a table of the outcomes and a verdict.
pub(crate) fn run(flags: &Corrupt) -> anyhow::Result<ExitCode> {
    let stop = stop_on_interrupt()?;
    let mut counts_by_case = BTreeMap::<Case, OutcomeCounts>::new();
    let mut failures = Vec::new();
    let directory = TempDir::with_prefix("paxos-corrupt-").context("cannot create a temporary directory")?;

    for sample in sample_stores().context("cannot create a store to corrupt")? {
        let attempts = generate_attempts(&sample, usize::from(flags.every));
        let bar = bar("corrupting", "cases", attempts.len() as u64, flags.json);
        for Attempt { case, may_lose_tail, files } in attempts {
            if stop.load(Ordering::Relaxed) {
                break;
            }

            let (outcome, details) = open_and_classify(directory.path(), &files, &sample.records)?;
            let counts = counts_by_case.entry(case).or_insert_with(|| OUTCOMES.map(|outcome| (outcome, 0)).into());
            *counts.entry(outcome).or_default() += 1;

            if outcome == "wrong" || (outcome == "shorter" && !may_lose_tail) {
                let (store, region, damage) = case;
                failures.push(format!("{store}, {}, {}: {details}", label(region), label(damage)));
            }
            bar.inc(1);
        }
        bar.finish_and_clear();
    }

    let was_interrupted = stop.load(Ordering::Relaxed);
    let (verdict, explanation, exit_code) = if !failures.is_empty() {
        ("VIOLATED", "the store mishandled at least one case", 1)
    } else if was_interrupted {
        ("stopped", "no failure was found before the interruption", UNDECIDED)
    } else {
        ("held", "all checks passed", 0)
    };

    if flags.json {
        let json_rows = counts_by_case.iter().map(|((store, region, damage), counts)| {
            let mut fields = json!(counts);
            fields["store"] = (*store).into();
            fields["region"] = (*region).into();
            fields["damage"] = (*damage).into();
            fields["tried"] = counts.values().sum::<u64>().into();
            fields
        });
        say(json!({ "verdict": verdict, "rows": json_rows.collect::<Vec<_>>(), "bad": failures }));
    } else {
        print_table(&counts_by_case);
        for failure in failures.iter().take(MAX_PRINTED_FAILURES) {
            say(failure);
        }
        say(format_args!("Verdict: {verdict} ({explanation})"));
    }
    Ok(ExitCode::from(exit_code))
}

/// Replaces the contents of `directory` with `files` and tries to open the store. Returns one of the [`OUTCOMES`] and a
/// description of what happened.
fn open_and_classify(
    directory: &Path,
    files: &StoreFiles,
    expected: &[String],
) -> anyhow::Result<(&'static str, String)> {
    for entry in fs::read_dir(directory)? {
        fs::remove_file(entry?.path())?;
    }
    for (name, bytes) in files {
        fs::write(directory.join(name), bytes)?;
    }

    Ok(match Store::<String>::open(directory, identity()) {
        Ok((_, recovered)) if recovered == expected => ("exact", "exact".to_owned()),
        Ok((_, recovered)) if recovered == expected[..recovered.len().min(expected.len())] => {
            ("shorter", format!("recovered only {} of {} records", recovered.len(), expected.len()))
        }
        Ok((_, recovered)) => ("wrong", format!("recovered the wrong records: {}", json!(recovered))),
        Err(error) => {
            // A store that refuses to open must leave its log untouched and name it in the error.
            let message = error.to_string();
            let is_untouched = files.iter().all(|(name, bytes)| {
                *name == "lock" || fs::read(directory.join(name)).is_ok_and(|contents| contents == *bytes)
            });
            let mentions_log = message.contains(&directory.join("wal").display().to_string());

            let outcome = if !is_untouched || !mentions_log {
                "wrong"
            } else if message.contains(" at byte ") {
                "place"
            } else {
                "file"
            };
            (outcome, message)
        }
    })
}

/// Returns an arbitrary node identity for the sample stores.
fn identity() -> Identity {
    Identity { node: NodeId(1), cluster: "c".into(), membership: "{n1} 1 of 1".into(), protocol: "words/1".into() }
}

/// Creates the two sample stores. The first has had records appended in two sessions, and the second of them ended in a
/// crash. The second is the same store after a third session, which replaced the log with a checkpoint, appended one
/// more record and stopped cleanly.
fn sample_stores() -> anyhow::Result<[SampleStore; 2]> {
    let directory = tempfile::tempdir()?;
    let wal = directory.path().join("wal");
    let read_files = || -> anyhow::Result<StoreFiles> {
        Ok([("wal", fs::read(&wal)?), ("lock", fs::read(directory.path().join("lock"))?)].into())
    };
    let append = |mut store: Store<String>, records: &[String]| -> anyhow::Result<Store<String>> {
        for record in records {
            store.append(record)?;
        }
        store.sync()?;
        Ok(store)
    };
    let open = || Store::open(&directory, identity()).map(|(store, _)| store);

    let records =
        ["promised b1.1", "", "accepted b1.1 blue", "accepted b1.1 \0\0\0\0", "promised b2.3", "accepted b2.3 x"];
    let records = records.map(str::to_owned);

    drop(append(Store::create(&directory, identity())?, &records[..4])?);
    let outdated_log = fs::read(&wal)?;
    let store = open()?;
    let saved_length = usize::try_from(store.len_bytes())?;
    crash(append(store, &records[4..])?);
    let appended_sample =
        SampleStore { name: "appended", files: read_files()?, records: records.to_vec(), saved_length, outdated_log };

    let outdated_log = appended_sample.files["wal"].clone();
    let mut store = open()?;
    let checkpoint_records = records[4..].to_vec();
    let later_records = ["accepted b2.3 y".to_owned()];
    store.checkpoint(checkpoint_records.clone())?;
    let saved_length = usize::try_from(append(store, &later_records)?.len_bytes())?;
    let checkpoint_sample = SampleStore {
        name: "checkpoint",
        files: read_files()?,
        records: [checkpoint_records, later_records.to_vec()].concat(),
        saved_length,
        outdated_log,
    };

    Ok([appended_sample, checkpoint_sample])
}

/// Closes `store` as a crash would, without saving the log's length. A store skips that step once a sync has failed.
fn crash(store: Store<String>) {
    let faults = DiskFaults { fsync: 1.0, ..DiskFaults::default() };
    Faulty::new(store, faults).sync().expect_err("every sync fails");
}

/// Generates all the damaged copies of `sample`, damaging every `stride`-th byte.
fn generate_attempts(sample: &SampleStore, stride: usize) -> Vec<Attempt> {
    let mut attempts = Vec::new();
    // Adds a copy of the store in which one file is replaced with `bytes`, or deleted if `bytes` is `None`.
    let mut push_attempt = |region, damage, may_lose_tail, file_name, bytes: Option<Vec<u8>>| {
        let mut files = sample.files.clone();
        files.remove(file_name);
        files.extend(bytes.map(|bytes| (file_name, bytes)));
        attempts.push(Attempt { case: (sample.name, region, damage), may_lose_tail, files });
    };

    let wal = &sample.files["wal"];
    let lock = &sample.files["lock"];

    // Change a single byte of either file.
    for (region, range) in log_regions(wal) {
        for (damage, bytes) in single_byte_corruptions(wal, range.step_by(stride)) {
            push_attempt(region, damage, NO_LOSS, "wal", Some(bytes));
        }
    }
    for (damage, bytes) in single_byte_corruptions(lock, (0..lock.len()).step_by(stride)) {
        push_attempt("lock", damage, NO_LOSS, "lock", Some(bytes));
    }

    // Truncate the log at each position, or overwrite its tail with zeros.
    let classify_truncation = |position: usize| {
        if position < sample.saved_length { (NO_LOSS, "log, noted") } else { (MAY_LOSE_TAIL, "log, since then") }
    };
    for end in (0..wal.len()).step_by(stride) {
        let (may_lose_tail, region) = classify_truncation(end);
        push_attempt(region, "cut short", may_lose_tail, "wal", Some(wal[..end].to_vec()));

        let zeroed: Vec<u8> = wal[..end].iter().copied().chain(wal[end..].iter().map(|_| 0)).collect();
        if let Some(first_change) = wal.iter().zip(&zeroed).position(|(original, damaged)| original != damaged) {
            let (may_lose_tail, region) = classify_truncation(first_change);
            push_attempt(region, "zeros to the end", may_lose_tail, "wal", Some(zeroed));
        }

        // A crash during a checkpoint can leave a partial new log next to the old one. The store must ignore it.
        push_attempt("wal.new", "left by a crash", NO_LOSS, "wal.new", Some(wal[..end].to_vec()));
    }

    // Append extra bytes to the log.
    for length in (1..=64).step_by(stride) {
        push_attempt("log", "zeros behind it", NO_LOSS, "wal", Some([wal.clone(), vec![0; length]].concat()));
        push_attempt("log", "garbage behind it", NO_LOSS, "wal", Some([wal.clone(), vec![0xa5; length]].concat()));
    }

    // Replace or delete a whole file, or truncate the lock file.
    push_attempt("log", "an older copy", NO_LOSS, "wal", Some(sample.outdated_log.clone()));
    push_attempt("log", "gone", NO_LOSS, "wal", None);
    push_attempt("lock", "gone", NO_LOSS, "lock", None);
    for end in (0..lock.len()).step_by(stride) {
        push_attempt("lock", "cut short", NO_LOSS, "lock", Some(lock[..end].to_vec()));
    }
    attempts
}

// Names for the values of `Attempt::may_lose_tail`.
const NO_LOSS: bool = false;
const MAY_LOSE_TAIL: bool = true;

/// Returns copies of `bytes` that each differ at one of `positions`, where either one bit is flipped or the byte is set
/// to 0x00 or 0xff. Each copy is paired with the name of its damage.
fn single_byte_corruptions(bytes: &[u8], positions: impl Iterator<Item = usize>) -> Vec<(&'static str, Vec<u8>)> {
    let mut copies = Vec::new();
    for position in positions {
        let bit_flips = (0..8).map(|bit| ("one bit", bytes[position] ^ (1 << bit)));
        let overwrites = [("0x00", 0), ("0xff", 0xff)];
        for (damage, byte) in bit_flips.chain(overwrites).filter(|(_, byte)| *byte != bytes[position]) {
            let mut damaged = bytes.to_vec();
            damaged[position] = byte;
            copies.push((damage, damaged));
        }
    }
    copies
}

/// Splits a log in the `paxos-wal` format into named regions: the file header, and each record's header and payload.
fn log_regions(wal: &[u8]) -> Vec<(&'static str, Range<usize>)> {
    let mut regions = vec![("file header", 0..FILE_HEADER_BYTES)];
    let mut offset = FILE_HEADER_BYTES;

    // A record's header starts with the length of its payload, as a little-endian `u32`.
    while let Some(length_bytes) = wal.get(offset..).and_then(<[u8]>::first_chunk) {
        let length = u32::from_le_bytes(*length_bytes);
        let payload_start = offset + RECORD_HEADER_BYTES;
        regions.push(("record header", offset..payload_start));
        offset = payload_start + length as usize;
        regions.push(("payload", payload_start..offset));
    }
    regions
}

fn print_table(counts_by_case: &BTreeMap<Case, OutcomeCounts>) {
    let print_row = |(store, region, damage): Case, tried: &str, [exact, place, file, shorter, wrong]: [String; 5]| {
        say(format!(
            "{store:<12}{region:<27}{damage:<19}{tried:>7}{exact:>7}{place:>7}{file:>6}{shorter:>9}{wrong:>7}"
        ));
    };

    print_row(("store", "where", "damage"), "tried", OUTCOMES.map(str::to_owned));
    for (&(store, region, damage), counts) in counts_by_case {
        let tried = counts.values().sum::<u64>().to_string();
        let cells = OUTCOMES.map(|outcome| counts[outcome].to_string());
        print_row((store, label(region), label(damage)), &tried, cells);
    }
    say(LEGEND);
}

/// Returns the label to print for a region or a kind of damage. The names themselves can't be reworded, because they
/// appear in the JSON output.
fn label(name: &str) -> &str {
    match name {
        "log, noted" => "log before saved position",
        "log, since then" => "log after saved position",
        "one bit" => "one bit flipped",
        "0x00" => "byte set to 0x00",
        "0xff" => "byte set to 0xff",
        "cut short" => "truncated",
        "zeros to the end" => "zeroed to the end",
        "zeros behind it" => "zeros appended",
        "garbage behind it" => "garbage appended",
        "an older copy" => "outdated copy",
        "gone" => "deleted",
        other => other,
    }
}

const LEGEND: &str = "
exact:   the store recovered exactly the records that were written
place:   it refused to open and reported the file and the position
file:    it refused to open and reported only the file
shorter: records were missing at the end, which is allowed only after the position saved in the lock file
wrong:   any other result
";

/// The possible outcomes of an attempt, in the order of the table's columns. [`LEGEND`] explains them.
const OUTCOMES: [&str; 5] = ["exact", "place", "file", "shorter", "wrong"];
/// The size of the log's header, which precedes the first record.
const FILE_HEADER_BYTES: usize = 24;
/// The size of a record's header, which precedes its payload.
const RECORD_HEADER_BYTES: usize = 20;
const MAX_PRINTED_FAILURES: usize = 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outcome_is_classified_correctly() {
        let [SampleStore { files, records, .. }, _] = sample_stores().unwrap();
        let assert_outcome = |files: &StoreFiles, records: &[String], expected: &str| {
            let directory = tempfile::tempdir().unwrap();
            let (outcome_name, _details) = open_and_classify(directory.path(), files, records).unwrap();
            assert_eq!(outcome_name, expected);
        };

        // The files are intact, but the expected records vary.
        assert_outcome(&files, &records, "exact");
        assert_outcome(&files, &[&records[..], &["lost".to_owned()]].concat(), "shorter");
        assert_outcome(&files, &records[1..], "wrong");
        assert_outcome(&files, &records[..2], "wrong");

        let with_flipped_bit = |file_name, position: usize| {
            let mut files = files.clone();
            files.get_mut(file_name).unwrap()[position] ^= 1;
            files
        };
        assert_outcome(&with_flipped_bit("wal", 30), &records, "place");
        assert_outcome(&with_flipped_bit("lock", 30), &records, "exact");

        let mut without_log = files.clone();
        without_log.remove("wal");
        assert_outcome(&without_log, &records, "file");
    }

    #[test]
    fn regions_cover_the_whole_log() {
        for sample in sample_stores().unwrap() {
            let regions = log_regions(&sample.files["wal"]);
            let ranges: Vec<_> = regions.iter().map(|(_, range)| range).collect();
            assert!(ranges.windows(2).all(|pair| pair[0].end == pair[1].start));
            assert!(ranges.last().unwrap().end == sample.files["wal"].len());

            // The node's identity is stored as an extra record.
            assert_eq!(regions.iter().filter(|(region, _)| *region == "payload").count(), 1 + sample.records.len());
        }
    }
}
