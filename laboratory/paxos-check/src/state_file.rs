//! Saves the known states to a file while a search runs, so that an interrupted search can be resumed.
//!
//! ```text
//!  0           8     12     16            ┌──────────────── one for each batch, in order ─────────────────┐
//! ┌───────────┬─────┬──────┬───────┬─────┬──────┬───────┬───────┬──────┬──────┬─────┬─────────────────┬─────┬─ ─
//! │"PXSTATES" │  1  │length│ text  │ CRC │ found│ tried │ first │ seen │ time │ CRC │ found × 14 bytes│ CRC │
//! │           │ u32 │ u32  │       │ u32 │ u32  │ u64   │ u32   │ u32  │ u64  │ u32 │                 │ u32 │
//! └───────────┴─────┴──────┴───────┴─────┴──────┴───────┴───────┴──────┴──────┴─────┴─────────────────┴─────┴─ ─
//!              └ version                        └ choices              └ nanoseconds └ new states
//! ```
//!
//! Numbers are little-endian. In a batch, `found` counts the new states, `tried` counts the choices, `first` is the
//! first state that was expanded, and `seen` is the search's [`Coverage`] so far. Each new state consists of its
//! fingerprint (`u64`), its parent (`u32`), and the index of the choice that leads to it from that parent (`u16`). The
//! text describes the search: the model, its setting, bounds and invariants, the fingerprint of the initial state, the
//! batch size and the build. It omits the limits, because a search may be resumed with different ones.
//!
//! Each batch is appended in a single write, once all its states have been expanded. A resumed search runs the usual
//! loop but reads the batches from the file instead of expanding them, so it ends with the same counts. If the program
//! is killed, the file may end with an incomplete batch, which the next search discards and expands again. Nothing in
//! the file marks the end of a search: rerunning a finished search reads the whole file and produces the same report.
//!
//! A file shows only that the invariants held for the code that wrote it, so a search trusts it only if the *build*, a
//! hash of the executable, is the same. Any other build leaves the file unchanged and saves to its own file next to
//! it. Files from version 0.10.0 and earlier have no `build` line, so they always belong to another build. Only
//! the build that wrote the batches ever reads them, so their layout can change without a new format version.
//!
//! One build can still run different processes under the same model name. As a partial check for that mistake, a
//! resumed search expands the first state of each batch again and compares the result with the file.

use std::{
    env,
    fmt::Write as _,
    fs::{self, File, OpenOptions, TryLockError},
    hash::{DefaultHasher, Hasher as _},
    io::{self, BufReader, Read as _, Seek as _, SeekFrom, Write as _},
    ops::Range,
    path::{Path, PathBuf},
    sync::OnceLock,
    time::Duration,
};

use paxos_sim::{Bounds, Invariant, World};

use crate::{
    Checkable,
    coverage::Coverage,
    expand::{Expansion, NewState},
};

/// An open state file, locked so that no other search can use it.
#[derive(Debug)]
pub(crate) struct StateFile {
    path: PathBuf,
    file: BufReader<File>,
    /// The length of the file when it was opened, or after the last write.
    length: u64,
    /// The offset just past the last complete batch that was read or written, or past the header if there is none yet.
    valid_end: u64,
    /// Whether all complete batches have been read, so that the search is now adding its own.
    is_appending: bool,
    /// The current batch's new states, which haven't been written yet. Each takes [`STATE_BYTES`] bytes.
    pending_states: Vec<u8>,
}

impl StateFile {
    /// Opens the state file for the search with this `description`, creating the file if it doesn't exist. If
    /// another build saved the same search at `path`, this opens a second file next to it and says so on stderr.
    pub(crate) fn open(path: &Path, description: &str) -> io::Result<Self> {
        let build_line = format!("build {:016x}\n", executable_hash()?);
        let description = format!("{description}{build_line}");

        let is_from_another_build = read_description(path)
            .is_some_and(|saved| search_lines(&saved) == search_lines(&description) && !saved.ends_with(&build_line));
        let own_path = path.with_added_extension(format!("{:08x}", crc32fast::hash(description.as_bytes())));

        // The user may have deleted the other build's file, which shouldn't discard this build's progress.
        if !path.exists() && own_path.exists() {
            let note = format!("{} doesn't exist, so this build resumes from {}", path.display(), own_path.display());
            _ = writeln!(io::stderr(), "note: {note}");
            return Self::open_exactly(&own_path, &description);
        }
        if !is_from_another_build {
            return Self::open_exactly(path, &description);
        }

        let action = if own_path.exists() { "resumes from" } else { "saves its progress to" };
        _ = writeln!(
            io::stderr(),
            "note: {} was saved by another build, whose code may differ, so this build checks the states itself\n\
             note: it leaves that file unchanged and {action} {}",
            path.display(),
            own_path.display()
        );
        Self::open_exactly(&own_path, &description)
    }

    /// Opens or creates the file at `path`. An existing file must have exactly this `description`.
    fn open_exactly(path: &Path, description: &str) -> io::Result<Self> {
        let cannot = |action| move |error| io_error(action, path, &error);
        let mut options = OpenOptions::new();
        let mut file =
            options.read(true).write(true).create(true).truncate(false).open(path).map_err(cannot("open"))?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => unusable_file_error(path, "is in use by another search"),
            TryLockError::Error(error) => cannot("lock")(error),
        })?;

        let length = file.metadata().map_err(cannot("read"))?.len();
        let header = encode_header(description);
        let header_end = header.len() as u64;
        let mut file_start = Vec::new();
        (&file).take(header_end.max(MAX_FILE_HEADER_BYTES)).read_to_end(&mut file_start).map_err(cannot("read"))?;
        file.seek(SeekFrom::Start(0)).map_err(cannot("read"))?;

        let is_new = !file_start.starts_with(&header);
        if is_new {
            // The program may have been killed while writing the header. Without the whole magic number, a prefix of
            // the header could also be someone else's text.
            let is_torn_header = file_start.starts_with(MAGIC) && header.starts_with(&file_start);
            if !file_start.is_empty() && !is_torn_header {
                return Err(unusable_file_error(path, &explain_header_mismatch(&file_start, description)));
            }
            file.write_all(&header).map_err(cannot("write"))?;
        }

        file.seek(SeekFrom::Start(header_end)).map_err(cannot("read"))?;
        let file = BufReader::with_capacity(1 << 20, file);
        let length = length.max(header_end);
        Ok(Self {
            path: path.to_owned(),
            file,
            length,
            valid_end: header_end,
            is_appending: is_new,
            pending_states: Vec::new(),
        })
    }

    /// Reads the saved result of `batch`, along with the time that the search had taken up to that point. Returns
    /// `None` if the file doesn't contain this batch.
    pub(crate) fn load_batch(&mut self, batch: &Range<usize>) -> io::Result<Option<(Expansion, Duration)>> {
        if self.is_appending {
            return Ok(None);
        }

        match read_batch(&mut self.file, self.length - self.valid_end)
            .map_err(|error| io_error("read", &self.path, &error))?
        {
            BatchRead::Complete { first_state, expansion, elapsed, length }
                if first_state == batch.start
                    && expansion.new_states.iter().all(|state| batch.contains(&state.parent)) =>
            {
                self.valid_end += length;
                Ok(Some((expansion, elapsed)))
            }
            BatchRead::Torn => {
                self.is_appending = true;
                Ok(None)
            }
            BatchRead::Complete { .. } | BatchRead::Damaged => {
                let help = "the data before that byte is valid, so the search can resume from a copy truncated there";
                Err(unusable_file_error(&self.path, &format!("is damaged at byte {}\nhelp: {help}", self.valid_end)))
            }
        }
    }

    /// Adds a new state to the current batch, unless that batch was loaded from this file.
    pub(crate) fn push_state(&mut self, fingerprint: u64, parent: usize, choice_index: u16) {
        if self.is_appending {
            let parent = u32::try_from(parent).expect("a search stores fewer than 2^32 states");
            self.pending_states.extend(fingerprint.to_le_bytes());
            self.pending_states.extend(parent.to_le_bytes());
            self.pending_states.extend(choice_index.to_le_bytes());
        }
    }

    /// Appends the current batch once all its states have been expanded, unless that batch was loaded from this file.
    pub(crate) fn write_batch(
        &mut self,
        first_state: usize,
        choices_tried: usize,
        coverage: Coverage,
        elapsed: Duration,
    ) -> io::Result<()> {
        if !self.is_appending {
            return Ok(());
        }

        let state_count =
            u32::try_from(self.pending_states.len() / STATE_BYTES).expect("a search stores fewer than 2^32 states");
        let elapsed_nanos = u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX);
        let first_state = u32::try_from(first_state).expect("a search stores fewer than 2^32 states");

        let mut bytes = state_count.to_le_bytes().to_vec();
        bytes.extend((choices_tried as u64).to_le_bytes());
        bytes.extend(first_state.to_le_bytes());
        bytes.extend(coverage.0.to_le_bytes());
        bytes.extend(elapsed_nanos.to_le_bytes());
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes.extend(&self.pending_states);
        bytes.extend(crc32fast::hash(&self.pending_states).to_le_bytes());
        self.pending_states.clear();

        // An incomplete batch at the end of the file is removed only now that there is a complete one to replace it.
        let file = self.file.get_mut();
        let path = &self.path;
        file.set_len(self.valid_end).map_err(|error| io_error("truncate", path, &error))?;
        file.seek(SeekFrom::Start(self.valid_end))
            .and_then(|_| file.write_all(&bytes))
            .map_err(|error| io_error("write", path, &error))?;

        self.valid_end += bytes.len() as u64;
        self.length = self.valid_end;
        Ok(())
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.get_ref().sync_data().map_err(|error| io_error("sync", &self.path, &error))
    }

    /// Returns the size of the file in bytes.
    pub(crate) const fn bytes(&self) -> u64 {
        self.length
    }

    /// Creates the error for a file that a different version of the code wrote. With the current code, `state` leads to
    /// different states from those in the file.
    pub(crate) fn code_changed_error(&self, state: usize) -> io::Error {
        let problem = format!(
            "was written by a different version of the code: state {state} now leads to different states\n\
             note: if the code is the same, the process isn't deterministic\n\
             {RESTART_HELP}"
        );
        unusable_file_error(&self.path, &problem)
    }
}

/// The result of reading the next batch.
enum BatchRead {
    /// A valid batch, with the new states that were found by expanding `first_state` and the states after it. `length`
    /// is the batch's size in the file. None of these states violates an invariant, because the search ends at the
    /// first violation without writing that batch.
    Complete { first_state: usize, expansion: Expansion, elapsed: Duration, length: u64 },
    /// The end of the file, or an incomplete final batch. Either the program was killed while writing the batch, or
    /// some of its bytes never reached the disk.
    Torn,
    /// Any other kind of corruption.
    Damaged,
}

/// Reads the next batch from a file that has `remaining_bytes` left.
fn read_batch(file: &mut impl io::Read, remaining_bytes: u64) -> io::Result<BatchRead> {
    let mut header = [0; BATCH_HEADER_BYTES];
    if remaining_bytes < BATCH_HEADER_BYTES as u64 {
        return Ok(BatchRead::Torn);
    }
    file.read_exact(&mut header)?;
    let (fields, checksum) = header.split_at(BATCH_HEADER_BYTES - 4);
    if crc32fast::hash(fields).to_le_bytes() != checksum {
        return Ok(BatchRead::Damaged);
    }

    let u64_at = |offset: usize| u64::from_le_bytes(fields[offset..offset + 8].try_into().expect("eight bytes"));
    let u32_at = |offset: usize| u32::from_le_bytes(fields[offset..offset + 4].try_into().expect("four bytes"));
    let state_count = u32_at(0);
    let length = BATCH_HEADER_BYTES as u64 + u64::from(state_count) * STATE_BYTES as u64 + 4;
    if remaining_bytes < length {
        return Ok(BatchRead::Torn);
    }

    let mut state_bytes = vec![0; usize::try_from(length).map_err(io::Error::other)? - BATCH_HEADER_BYTES];
    file.read_exact(&mut state_bytes)?;
    let checksum = state_bytes.split_off(state_bytes.len() - 4);
    if crc32fast::hash(&state_bytes).to_le_bytes() != *checksum {
        // A bad checksum indicates a torn write only if this is the last batch in the file.
        return Ok(if remaining_bytes == length { BatchRead::Torn } else { BatchRead::Damaged });
    }

    let (encoded_states, _) = state_bytes.as_chunks::<STATE_BYTES>();
    let new_states = encoded_states.iter().map(|bytes| {
        let fingerprint = u64::from_le_bytes(bytes[..8].try_into().expect("eight bytes"));
        let parent = u32::from_le_bytes(bytes[8..12].try_into().expect("four bytes")) as usize;
        let choice_index = u16::from_le_bytes(bytes[12..].try_into().expect("two bytes"));
        NewState { fingerprint, parent, choice_index, violated: None }
    });

    let expansion = Expansion {
        new_states: new_states.collect(),
        choices_tried: usize::try_from(u64_at(4)).map_err(io::Error::other)?,
        coverage: Coverage(u32_at(16)),
        panic: None,
    };
    let first_state = u32_at(12) as usize;
    Ok(BatchRead::Complete { first_state, expansion, elapsed: Duration::from_nanos(u64_at(20)), length })
}

/// Adds the failed action and the file's path to an operating system error.
fn io_error(action: &str, path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot {action} {}: {error}", path.display()))
}

/// Creates the error for a file that this search can't use. Such a file is left unchanged.
fn unusable_file_error(path: &Path, problem: &str) -> io::Error {
    io::Error::other(format!("{} {problem}", path.display()))
}

/// Describes a search, with one property per line. A resumed search compares this text with the description in its
/// file, so rewording it would make saved files unusable.
pub(crate) fn describe_search<P: Checkable>(
    model: &str,
    initial: &World<P>,
    bounds: &Bounds<P::Request>,
    invariants: &[Invariant],
    batch_size: usize,
) -> String {
    let mut text = format!("model {model}\nsetting {:?}\nbounds {bounds:?}\n", initial.setting());
    let names: Vec<_> = invariants.iter().map(|invariant| invariant.name()).collect();
    let fingerprint = initial.fingerprint();
    _ = writeln!(text, "invariants {}\nworld {fingerprint:016x}\nbatches of {batch_size}", names.join(" "));
    text
}

/// Returns the part of a description that the user selects. The rest can differ between builds.
fn search_lines(description: &str) -> &str {
    description.rsplit_once("\nworld ").map_or(description, |(selected, _)| selected)
}

/// Hashes the contents of the running executable, so that a copy of the program counts as the same build.
fn executable_hash() -> io::Result<u64> {
    static HASH: OnceLock<u64> = OnceLock::new();
    if let Some(hash) = HASH.get() {
        return Ok(*hash);
    }

    // On Linux, this link leads to the running program even if a rebuild has replaced its file.
    let path = if cfg!(target_os = "linux") { PathBuf::from("/proc/self/exe") } else { env::current_exe()? };
    let bytes = fs::read(&path).map_err(|error| io_error("identify this build by reading", &path, &error))?;

    let mut hasher = DefaultHasher::new();
    hasher.write(&bytes);
    Ok(*HASH.get_or_init(|| hasher.finish()))
}

/// Returns the description in the file at `path`, if it has a valid header. Opening the file reports any other case.
fn read_description(path: &Path) -> Option<String> {
    if !path.is_file() {
        return None;
    }

    let mut file_start = Vec::new();
    File::open(path).ok()?.take(MAX_FILE_HEADER_BYTES).read_to_end(&mut file_start).ok()?;
    decode_header(&file_start).ok().map(str::to_owned)
}

fn encode_header(description: &str) -> Vec<u8> {
    let length = u32::try_from(description.len()).expect("a description is short");
    let mut header = [MAGIC, &FORMAT_VERSION.to_le_bytes(), &length.to_le_bytes(), description.as_bytes()].concat();
    let checksum = crc32fast::hash(&header);
    header.extend(checksum.to_le_bytes());
    header
}

/// Returns the description in a file that starts with `file_start`, or what is wrong with its header.
fn decode_header(file_start: &[u8]) -> Result<&str, String> {
    let u32_at = |offset: usize| {
        file_start.get(offset..offset + 4).map(|bytes| u32::from_le_bytes(bytes.try_into().expect("four bytes")))
    };
    let (Some(version), Some(length), true) = (u32_at(8), u32_at(12), file_start.starts_with(MAGIC)) else {
        return Err("is not a state file\nhelp: specify a new file, or one that an earlier search wrote".to_owned());
    };
    if version != FORMAT_VERSION {
        return Err(format!("uses format version {version}, which this program doesn't support\n{RESTART_HELP}"));
    }

    let saved = file_start[16..].get(..length as usize).and_then(|bytes| str::from_utf8(bytes).ok());
    let Some(saved) = saved.filter(|saved| file_start.starts_with(&encode_header(saved))) else {
        return Err(format!("has a damaged header\n{RESTART_HELP}"));
    };
    Ok(saved)
}

/// Explains why a file that starts with `file_start` doesn't belong to the search with this `description`.
fn explain_header_mismatch(file_start: &[u8], description: &str) -> String {
    let saved = match decode_header(file_start) {
        Ok(saved) => saved,
        Err(problem) => return problem,
    };

    let differing_lines = saved.lines().zip(description.lines()).find(|(saved, current)| saved != current);
    let (saved, current) = differing_lines.unwrap_or((saved, description));
    // These lines are long, so show only the first field that differs.
    let differing_fields = saved.split(", ").zip(current.split(", ")).find(|(saved, current)| saved != current);
    let (saved, current) = differing_fields.unwrap_or((saved, current));
    format!(
        "belongs to a different search\nhelp: to resume that search, use the options that you started it with\n\
         {RESTART_HELP}\nnote: the file has `{saved}` where this search has `{current}`"
    )
}

const RESTART_HELP: &str = "help: specify a new file to start the search from scratch";
const MAGIC: &[u8] = b"PXSTATES";
/// The version of the file format. Files with any other version are rejected.
const FORMAT_VERSION: u32 = 1;
/// How much of a file is read to find the description in its header.
const MAX_FILE_HEADER_BYTES: u64 = 1 << 20;
/// The size of a batch's fixed fields and their checksum.
const BATCH_HEADER_BYTES: usize = 32;
/// The size of an encoded state: its fingerprint, its parent, and the index of the choice that led to it.
const STATE_BYTES: usize = 14;
