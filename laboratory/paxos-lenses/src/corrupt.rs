//! `paxos corrupt`: damages every byte of a store, one after the other, and counts the results.
//!
//! A damaged store may do one of two things. It returns exactly the records that were synced, or it refuses to open and
//! reports the file and the position. If the file is missing, it reports only the file. If it returns other records, it
//! has failed. If it returns fewer records, it has also failed, unless a crash could have cut them off. The command
//! creates its own stores in temporary directories, with the same [`Store`] that nodes use. Before each attempt, it
//! restores the original bytes.

use std::{collections::BTreeMap, fs, ops::Range, path::Path, process::ExitCode, sync::atomic::Ordering};

use anyhow::Context;
use paxos_node::{Disk, Identity, Store};
use paxos_process::NodeId;
use paxos_quick::{
    flags::corrupt::Corrupt,
    output::{UNDECIDED, say},
    progress::{bar, stop_on_interrupt},
};
use serde_json::json;
use tempfile::TempDir;

/// The files of a store, by their names.
type Image = BTreeMap<&'static str, Vec<u8>>;

/// A closed store, and the records that it must return.
struct Subject {
    name: &'static str,
    files: Image,
    records: Vec<String>,
    /// The length of the log, in bytes, when the store last noted it in the file `lock`.
    noted: usize,
    /// The log before the store was opened for the last time.
    older: Vec<u8>,
}

/// The number of attempts with each of the [`RESULTS`].
type Row = BTreeMap<&'static str, u64>;

/// The name of the store, the region of its files that is damaged, and the kind of damage.
type Case = (&'static str, &'static str, &'static str);

/// One attempt: a case, whether the store may return fewer records in this case, and the damaged files.
type Try = (Case, bool, Image);

pub(crate) fn run(flags: &Corrupt) -> anyhow::Result<ExitCode> {
    let stop = stop_on_interrupt()?;
    let (mut rows, mut bad) = (BTreeMap::<Case, Row>::new(), Vec::new());
    let directory = TempDir::with_prefix("paxos-corrupt-").context("cannot create a temporary directory")?;
    for subject in subjects().context("cannot create a store to corrupt")? {
        let tries = tries(&subject, usize::from(flags.every));
        let bar = bar("corrupting", "cases", tries.len() as u64, flags.json);
        for (case, may_be_shorter, files) in tries.into_iter().take_while(|_| !stop.load(Ordering::Relaxed)) {
            let (result, told) = outcome(directory.path(), &files, &subject.records)?;
            let row = rows.entry(case).or_insert_with(|| RESULTS.map(|result| (result, 0)).into());
            *row.entry(result).or_default() += 1;
            if result == "wrong" || (result == "shorter" && !may_be_shorter) {
                let (store, region, damage) = case;
                bad.push(format!("{store}, {}, {}: {told}", label(region), label(damage)));
            }
            bar.inc(1);
        }
        bar.finish_and_clear();
    }
    let (word, meaning, code) = match (bad.is_empty(), stop.load(Ordering::Relaxed)) {
        (false, _) => ("VIOLATED", "the store mishandled at least one case", 1),
        (true, true) => ("stopped", "no failure was found before the interruption", UNDECIDED),
        (true, false) => ("held", "all checks passed", 0),
    };
    if flags.json {
        let rows = rows.iter().map(|((store, region, damage), row)| {
            let mut told = json!(row);
            (told["store"], told["region"], told["damage"]) = ((*store).into(), (*region).into(), (*damage).into());
            told["tried"] = row.values().sum::<u64>().into();
            told
        });
        say(json!({ "verdict": word, "rows": rows.collect::<Vec<_>>(), "bad": bad }));
    } else {
        show(&rows);
        bad.iter().take(MOST_SHOWN).for_each(say);
        say(format_args!("Verdict: {word} ({meaning})"));
    }
    Ok(ExitCode::from(code))
}

/// Writes the files and opens the store. Returns one of the [`RESULTS`], and a text.
fn outcome(directory: &Path, files: &Image, records: &[String]) -> anyhow::Result<(&'static str, String)> {
    for entry in fs::read_dir(directory)? {
        fs::remove_file(entry?.path())?;
    }
    for (name, bytes) in files {
        fs::write(directory.join(name), bytes)?;
    }
    Ok(match Store::<String>::open(directory, identity()) {
        Ok((_, found)) if found == records => ("exact", "exact".to_owned()),
        Ok((_, found)) if found == records[..found.len().min(records.len())] => {
            ("shorter", format!("recovered only {} of {} records", found.len(), records.len()))
        }
        Ok((_, found)) => ("wrong", format!("recovered the wrong records: {}", json!(found))),
        Err(error) => {
            let text = error.to_string();
            let is_untouched = files.iter().all(|(name, bytes)| {
                *name == "lock" || fs::read(directory.join(name)).is_ok_and(|found| found == *bytes)
            });
            let names_file = text.contains(&directory.join("wal").display().to_string());
            let result = match (is_untouched && names_file, text.contains(" at byte ")) {
                (true, true) => "place",
                (true, false) => "file",
                (false, _) => "wrong",
            };
            (result, text)
        }
    })
}

fn identity() -> Identity {
    let (cluster, membership, protocol) = ("c".into(), "{n1} 1 of 1".into(), "words/1".into());
    Identity { node: NodeId(1), cluster, membership, protocol }
}

/// Creates a store that was opened twice, with more records each time. Then opens it again, and replaces its log by a
/// checkpoint, which is followed by another record. Returns both states.
fn subjects() -> anyhow::Result<[Subject; 2]> {
    let directory = tempfile::tempdir()?;
    let wal = directory.path().join("wal");
    let image = || -> anyhow::Result<Image> {
        Ok([("wal", fs::read(&wal)?), ("lock", fs::read(directory.path().join("lock"))?)].into())
    };
    // Appends records, and closes the store.
    let append = |mut store: Store<String>, words: &[String]| -> anyhow::Result<()> {
        words.iter().try_for_each(|word| store.append(word))?;
        Ok(store.sync()?)
    };
    let open = || Store::open(&directory, identity()).map(|(store, _)| store);
    let words =
        ["promised b1.1", "", "accepted b1.1 blue", "accepted b1.1 \0\0\0\0", "promised b2.3", "accepted b2.3 x"];
    let words = words.map(str::to_owned);
    append(open()?, &words[..4])?;
    let (older, store) = (fs::read(&wal)?, open()?);
    let noted = usize::try_from(store.len_bytes())?;
    append(store, &words[4..])?;
    let appended = Subject { name: "appended", files: image()?, records: words.to_vec(), noted, older };

    let (older, mut store) = (appended.files["wal"].clone(), open()?);
    let (kept, last) = (words[4..].to_vec(), ["accepted b2.3 y".to_owned()]);
    store.checkpoint(kept.clone())?;
    let noted = usize::try_from(store.len_bytes())?;
    append(store, &last)?;
    let checkpoint =
        Subject { name: "checkpoint", files: image()?, records: [kept, last.to_vec()].concat(), noted, older };
    Ok([appended, checkpoint])
}

/// All attempts with a store.
fn tries(subject: &Subject, every: usize) -> Vec<Try> {
    let mut all = Vec::new();
    let mut add = |region, damage, may_be_shorter, name, bytes: Option<Vec<u8>>| {
        let mut files = subject.files.clone();
        files.remove(name);
        files.extend(bytes.map(|bytes| (name, bytes)));
        all.push(((subject.name, region, damage), may_be_shorter, files));
    };
    let (wal, lock) = (&subject.files["wal"], &subject.files["lock"]);
    for (region, range) in regions(wal) {
        for (damage, bytes) in flips(wal, range.step_by(every)) {
            add(region, damage, false, "wal", Some(bytes));
        }
    }
    for (damage, bytes) in flips(lock, (0..lock.len()).step_by(every)) {
        add("lock", damage, false, "lock", Some(bytes));
    }
    let region_of = |at: usize| if at < subject.noted { (false, "log, noted") } else { (true, "log, since then") };
    for end in (0..wal.len()).step_by(every) {
        let (may_be_shorter, region) = region_of(end);
        add(region, "cut short", may_be_shorter, "wal", Some(wal[..end].to_vec()));
        let zeroed: Vec<u8> = wal[..end].iter().copied().chain(wal[end..].iter().map(|_| 0)).collect();
        if let Some(first) = wal.iter().zip(&zeroed).position(|(was, is)| was != is) {
            let (may_be_shorter, region) = region_of(first);
            add(region, "zeros to the end", may_be_shorter, "wal", Some(zeroed));
        }
        // A crash can leave a part of a new log beside the old one. The store must ignore this part.
        add("wal.new", "left by a crash", false, "wal.new", Some(wal[..end].to_vec()));
    }
    for length in (1..=64).step_by(every) {
        add("log", "zeros behind it", false, "wal", Some([wal.clone(), vec![0; length]].concat()));
        add("log", "garbage behind it", false, "wal", Some([wal.clone(), vec![0xa5; length]].concat()));
    }
    add("log", "an older copy", false, "wal", Some(subject.older.clone()));
    add("log", "gone", false, "wal", None);
    add("lock", "gone", false, "lock", None);
    for end in (0..lock.len()).step_by(every) {
        add("lock", "cut short", false, "lock", Some(lock[..end].to_vec()));
    }
    all
}

/// Copies of `bytes`, each with one changed byte: one bit is flipped, or the byte is set to 0 or 255.
fn flips(bytes: &[u8], places: impl Iterator<Item = usize>) -> Vec<(&'static str, Vec<u8>)> {
    let mut all = Vec::new();
    for at in places {
        let ones = (0..8).map(|bit| ("one bit", bytes[at] ^ (1 << bit)));
        for (damage, byte) in ones.chain([("0x00", 0), ("0xff", 0xff)]).filter(|(_, byte)| *byte != bytes[at]) {
            let mut damaged = bytes.to_vec();
            damaged[at] = byte;
            all.push((damage, damaged));
        }
    }
    all
}

/// The regions of a log in the format of `paxos-wal`.
fn regions(wal: &[u8]) -> Vec<(&'static str, Range<usize>)> {
    let mut all = vec![("file header", 0..FILE_HEADER)];
    let mut at = FILE_HEADER;
    while let Some(length) = wal.get(at..at + 4).and_then(|bytes| bytes.try_into().ok()).map(u32::from_le_bytes) {
        let payload = at + RECORD_HEADER;
        all.push(("record header", at..payload));
        at = payload + length as usize;
        all.push(("payload", payload..at));
    }
    all
}

fn show(rows: &BTreeMap<Case, Row>) {
    let line = |(store, region, damage): Case, tried: &str, [exact, place, file, shorter, wrong]: [String; 5]| {
        say(format!(
            "{store:<12}{region:<27}{damage:<19}{tried:>7}{exact:>7}{place:>7}{file:>6}{shorter:>9}{wrong:>7}"
        ));
    };
    line(("store", "where", "damage"), "tried", RESULTS.map(str::to_owned));
    for (&(store, region, damage), row) in rows {
        line(
            (store, label(region), label(damage)),
            &row.values().sum::<u64>().to_string(),
            RESULTS.map(|result| row[result].to_string()),
        );
    }
    say(LEGEND);
}

/// The label for a region or a kind of damage. Their names are also values in the JSON output, so they stay the same.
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

/// The possible results of an attempt. `exact`: the store returns all records. `place` and `file`: it refuses to open,
/// and names the file and the position, or only the file. `shorter`: it returns only the first records. `wrong`:
/// anything else.
const RESULTS: [&str; 5] = ["exact", "place", "file", "shorter", "wrong"];
/// The number of bytes before the first record.
const FILE_HEADER: usize = 24;
/// The number of bytes of a record before its payload.
const RECORD_HEADER: usize = 20;
/// The maximum number of failures that are printed.
const MOST_SHOWN: usize = 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_result_has_its_column() {
        let [Subject { files, records, .. }, _] = subjects().unwrap();
        let check = |files: &Image, records: &[String], expected: &str| {
            let directory = tempfile::tempdir().unwrap();
            assert_eq!(outcome(directory.path(), files, records).unwrap().0, expected);
        };
        check(&files, &records, "exact");
        check(&files, &[&records[..], &["lost".to_owned()]].concat(), "shorter");
        check(&files, &records[1..], "wrong");
        check(&files, &records[..2], "wrong");
        let damaged = |name, at: usize| {
            let mut files = files.clone();
            files.get_mut(name).unwrap()[at] ^= 1;
            files
        };
        check(&damaged("wal", 30), &records, "place");
        check(&damaged("lock", 30), &records, "exact");
        let mut gone = files.clone();
        gone.remove("wal");
        check(&gone, &records, "file");
    }

    #[test]
    fn the_regions_are_the_whole_log() {
        for subject in subjects().unwrap() {
            let regions = regions(&subject.files["wal"]);
            let ends = regions.windows(2).all(|pair| pair[0].1.end == pair[1].1.start);
            assert!(ends && regions.last().unwrap().1.end == subject.files["wal"].len());
            // The identity of the node is a record too.
            assert_eq!(regions.iter().filter(|(region, _)| *region == "payload").count(), 1 + subject.records.len());
        }
    }
}
