//! Stores the known states of a search in a file while the search runs. A search that was stopped can continue from
//! this file.
//!
//! ```text
//!  0           8     12     16            ┌───────────── one for each batch, in order ─────────────┐
//! ┌───────────┬─────┬──────┬───────┬─────┬──────┬───────┬───────┬──────┬─────┬─────────────────┬─────┬─ ─
//! │"PXSTATES" │  1  │length│ text  │ CRC │ found│ tried │ first │ time │ CRC │ found × 14 bytes│ CRC │
//! │           │ u32 │ u32  │       │ u32 │ u32  │ u64   │ u64   │ u64  │ u32 │                 │ u32 │
//! └───────────┴─────┴──────┴───────┴─────┴──────┴───────┴───────┴──────┴─────┴─────────────────┴─────┴─ ─
//!              └ version                        └ choices       └ nanoseconds     └ new states
//! ```
//!
//! Numbers are little-endian. A new state consists of its fingerprint (`u64`), its parent (`u32`), and the number `nth`
//! of the choice that leads from the parent to it (`u16`). The text describes the search: the model, its setting,
//! bounds and invariants, and the fingerprint of the initial state. It does not contain the limits, because a search
//! may continue with other limits.
//!
//! A batch is written with one write, after all its states were expanded. A search that continues runs the same loop,
//! but reads the batches from the file instead of expanding them. So it ends with the same numbers. If a process is
//! killed, the file can end with an incomplete batch. The next search removes it and expands this batch again. The file
//! has no mark for the end of a search: if a finished search is started again, it reads the whole file and gives the
//! same report.
//!
//! Correct checksums do not show that the code is still the same. So the search expands the first state of each batch
//! again. It must lead to the same states as in the file.

use std::{
    fmt::Write as _,
    fs::{File, OpenOptions, TryLockError},
    io::{self, BufReader, Read as _, Seek as _, SeekFrom, Write as _},
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

use paxos_sim::{Bounds, Invariant, World};

use crate::{
    Checkable,
    expand::{Found, Part},
};

/// The open file of a search, locked against other searches.
#[derive(Debug)]
pub(crate) struct StateFile {
    path: PathBuf,
    file: BufReader<File>,
    /// The length of the file when it was opened, or after the last write.
    length: u64,
    /// The end of the last complete batch that was read or written. Before the first batch, the end of the header.
    end: u64,
    /// Whether all complete batches were read. Then the search adds its own batches.
    is_read: bool,
    /// The new states of the current batch, which are not written yet. Each has [`STATE`] bytes.
    open: Vec<u8>,
}

impl StateFile {
    /// Opens the file of the search that `text` describes. Creates the file if it does not exist.
    pub(crate) fn open(path: &Path, text: &str) -> io::Result<Self> {
        let failed = |action| move |error| failed(action, path, &error);
        let mut options = OpenOptions::new();
        let mut file =
            options.read(true).write(true).create(true).truncate(false).open(path).map_err(failed("open"))?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => refused(path, "is in use by another search"),
            TryLockError::Error(error) => failed("lock")(error),
        })?;
        let length = file.metadata().map_err(failed("read"))?.len();
        let header = header(text);
        let (end, mut there) = (header.len() as u64, Vec::new());
        (&file).take(end.max(LONGEST_HEADER)).read_to_end(&mut there).map_err(failed("read"))?;
        file.seek(SeekFrom::Start(0)).map_err(failed("read"))?;
        let is_new = !there.starts_with(&header);
        if is_new {
            // The file is empty, or a process was killed while it wrote the header.
            if !header.starts_with(&there) {
                return Err(refused(path, &difference(&there, text)));
            }
            file.write_all(&header).map_err(failed("write"))?;
        }
        file.seek(SeekFrom::Start(end)).map_err(failed("read"))?;
        let (file, length) = (BufReader::with_capacity(1 << 20, file), length.max(end));
        Ok(Self { path: path.to_owned(), file, length, end, is_read: is_new, open: Vec::new() })
    }

    /// Reads the result of a batch, and the time that the search had needed until then. `None` if the file does not
    /// contain this batch.
    pub(crate) fn recall(&mut self, batch: &Range<usize>) -> io::Result<Option<(Part, Duration)>> {
        if self.is_read {
            return Ok(None);
        }
        match read_batch(&mut self.file, self.length - self.end).map_err(|error| failed("read", &self.path, &error))? {
            Read::Whole { first, part, elapsed, length }
                if first == batch.start as u64 && part.worlds.iter().all(|found| batch.contains(&found.parent)) =>
            {
                self.end += length;
                Ok(Some((part, elapsed)))
            }
            Read::Torn => {
                self.is_read = true;
                Ok(None)
            }
            Read::Whole { .. } | Read::Damaged => {
                let help = "the data before that byte is valid, so the search can resume from a copy truncated there";
                Err(refused(&self.path, &format!("is damaged at byte {}\nhelp: {help}", self.end)))
            }
        }
    }

    /// Adds a new state to the current batch, unless the batch was read from this file.
    pub(crate) fn note(&mut self, fingerprint: u64, parent: usize, nth: u16) {
        if self.is_read {
            let parent = u32::try_from(parent).expect("a search stores fewer than 2^32 states");
            self.open.extend(fingerprint.to_le_bytes());
            self.open.extend(parent.to_le_bytes());
            self.open.extend(nth.to_le_bytes());
        }
    }

    /// Writes the result of a batch after all its states were expanded, unless the batch was read from this file.
    pub(crate) fn keep(&mut self, first: usize, tried: usize, elapsed: Duration) -> io::Result<()> {
        if !self.is_read {
            return Ok(());
        }
        let found = u32::try_from(self.open.len() / STATE).expect("a search stores fewer than 2^32 states");
        let elapsed = u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX);
        let numbers = [tried as u64, first as u64, elapsed].map(u64::to_le_bytes);
        let mut bytes = [&found.to_le_bytes(), numbers.as_flattened()].concat();
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes.extend(&self.open);
        bytes.extend(crc32fast::hash(&self.open).to_le_bytes());
        self.open.clear();
        // An incomplete batch at the end stays in the file until there is a complete one to replace it.
        let (file, path) = (self.file.get_mut(), &self.path);
        file.set_len(self.end).map_err(|error| failed("truncate", path, &error))?;
        let there = file.seek(SeekFrom::Start(self.end));
        there.and_then(|_| file.write_all(&bytes)).map_err(|error| failed("write", path, &error))?;
        self.end += bytes.len() as u64;
        self.length = self.end;
        Ok(())
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.get_ref().sync_data().map_err(|error| failed("sync", &self.path, &error))
    }

    /// The length of the file in bytes.
    pub(crate) const fn bytes(&self) -> u64 {
        self.length
    }

    /// The error for a file that other code has written. With this code, `state` leads to other states than in the
    /// file.
    pub(crate) fn of_other_code(&self, state: usize) -> io::Error {
        let what = format!(
            "was written by a different version of the code: state {state} now leads to different states\n{START_AGAIN}"
        );
        refused(&self.path, &what)
    }
}

/// The result of reading the next batch.
enum Read {
    /// The new states that were found from the state `first` and those after it. `length` is the length of the batch in
    /// the file. No invariant fails in these states, because the search ends at the first failure and does not write
    /// this batch.
    Whole { first: u64, part: Part, elapsed: Duration, length: u64 },
    /// The end of the file, or an incomplete batch at the end: a process was killed while it wrote this batch, or some
    /// of its bytes never reached the disk.
    Torn,
    /// Any other damage.
    Damaged,
}

/// Reads the next batch of a file. `left` is the number of bytes up to the end of the file.
fn read_batch(file: &mut impl io::Read, left: u64) -> io::Result<Read> {
    let mut header = [0; HEADER];
    if left < HEADER as u64 {
        return Ok(Read::Torn);
    }
    file.read_exact(&mut header)?;
    let (fields, checksum) = header.split_at(HEADER - 4);
    if crc32fast::hash(fields).to_le_bytes() != checksum {
        return Ok(Read::Damaged);
    }
    let number = |at: usize| u64::from_le_bytes(fields[at..at + 8].try_into().expect("eight bytes"));
    let found = u32::from_le_bytes(fields[..4].try_into().expect("four bytes"));
    let length = HEADER as u64 + u64::from(found) * STATE as u64 + 4;
    if left < length {
        return Ok(Read::Torn);
    }
    let mut states = vec![0; usize::try_from(length).map_err(io::Error::other)? - HEADER];
    file.read_exact(&mut states)?;
    let checksum = states.split_off(states.len() - 4);
    if crc32fast::hash(&states).to_le_bytes() != *checksum {
        return Ok(if left == length { Read::Torn } else { Read::Damaged });
    }
    let worlds = states.chunks_exact(STATE).map(|state| {
        let fingerprint = u64::from_le_bytes(state[..8].try_into().expect("eight bytes"));
        let parent = u32::from_le_bytes(state[8..12].try_into().expect("four bytes")) as usize;
        let nth = u16::from_le_bytes(state[12..].try_into().expect("two bytes"));
        Found { fingerprint, parent, nth, violated: None }
    });
    let part = Part { worlds: worlds.collect(), tried: usize::try_from(number(4)).map_err(io::Error::other)? };
    Ok(Read::Whole { first: number(12), part, elapsed: Duration::from_nanos(number(20)), length })
}

/// The operating system has reported an error.
fn failed(action: &str, path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot {action} {}: {error}", path.display()))
}

/// The file cannot be used for this search. It is not changed.
fn refused(path: &Path, what: &str) -> io::Error {
    io::Error::other(format!("{} {what}", path.display()))
}

/// A description of the search, with one property in each line. A resumed search compares it with the description in
/// its file, so rewording it would make saved files unusable.
pub(crate) fn text<P: Checkable>(
    model: &str,
    initial: &World<P>,
    bounds: &Bounds<P::Request>,
    invariants: &[Invariant],
    batch: usize,
) -> String {
    let mut text = format!("model {model}\nsetting {:?}\nbounds {bounds:?}\n", initial.setting());
    let names: Vec<_> = invariants.iter().map(|invariant| invariant.name()).collect();
    let fingerprint = initial.fingerprint();
    _ = writeln!(text, "invariants {}\nworld {fingerprint:016x}\nbatches of {batch}", names.join(" "));
    text
}

fn header(text: &str) -> Vec<u8> {
    let length = u32::try_from(text.len()).expect("a description is short");
    let mut header = [MAGIC, &VERSION.to_le_bytes(), &length.to_le_bytes(), text.as_bytes()].concat();
    let checksum = crc32fast::hash(&header);
    header.extend(checksum.to_le_bytes());
    header
}

/// Describes a file that begins with the bytes `there`, and not with the header for `text`.
fn difference(there: &[u8], text: &str) -> String {
    let word = |at: usize| there.get(at..at + 4).map(|word| u32::from_le_bytes(word.try_into().expect("four bytes")));
    let (Some(version), Some(length), true) = (word(8), word(12), there.starts_with(MAGIC)) else {
        return "is not a state file\nhelp: specify a new file, or one that an earlier search wrote".to_owned();
    };
    if version != VERSION {
        return format!("uses format version {version}, which this program doesn't support\n{START_AGAIN}");
    }
    let found = there[16..].get(..length as usize).and_then(|found| str::from_utf8(found).ok());
    let Some(found) = found.filter(|found| there.starts_with(&header(found))) else {
        return format!("has a damaged header\n{START_AGAIN}");
    };
    let differ = found.lines().zip(text.lines()).find(|(found, asked)| found != asked);
    let (found, asked) = differ.unwrap_or((found, text));
    // These lines are long, so show only the first field that differs.
    let field = found.split(", ").zip(asked.split(", ")).find(|(found, asked)| found != asked);
    let (found, asked) = field.unwrap_or((found, asked));
    format!(
        "belongs to a different search\nhelp: to resume that search, use the options that you started it with\n\
         {START_AGAIN}\nnote: the file has `{found}` where this search has `{asked}`"
    )
}

const START_AGAIN: &str = "help: specify a new file to start the search from scratch";
const MAGIC: &[u8] = b"PXSTATES";
/// The version of the file format. A file with another version is refused.
const VERSION: u32 = 1;
const LONGEST_HEADER: u64 = 1 << 16;
/// The length of the first part of a batch in bytes: its numbers and their checksum.
const HEADER: usize = 32;
/// The length of a state in bytes: its fingerprint, its parent, and the number of the choice that led to it.
const STATE: usize = 14;
