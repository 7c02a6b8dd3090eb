//! Opens the files that `paxos trace` replays. Each file is opened only once, because it may be a pipe. A script is
//! read in full, whereas recorded runs are read during the replay.

use std::{
    cell::Cell,
    fmt::Display,
    fs::{File, Metadata},
    io::{self, BufRead, BufReader, Cursor, Read},
    rc::Rc,
};

use paxos_quick::{flags::trace::TraceCommand, output::called, replay::is_disk_script};
use paxos_sim::{Header, Script};
use paxos_text::{MAX_TEXT, as_utf8, json_value};
use paxos_trace::RunReader;

/// How many bytes `paxos trace` reads from all its files together. The simulated cluster's history and the output grow
/// with the length of the run, and both are kept in memory.
pub(super) const MAX_RECORDED_BYTES: u64 = 2 << 30;

/// The command's input.
pub(super) struct Input {
    pub(super) source: Source,
    /// The header of the first file.
    pub(super) header: Header,
    /// Whether some users aren't allowed to read one of the files.
    pub(super) is_private: bool,
}

/// What there is to replay: one or more recorded runs, or a single script.
pub(super) enum Source {
    Runs(Vec<RunReader<'static>>),
    Script(Script),
}

impl Input {
    /// Opens the input files, and checks that the flags apply to their kind. Reading fails after a total of
    /// `max_bytes`.
    pub(super) fn open(flags: &TraceCommand, max_bytes: u64) -> Result<Self, String> {
        let bytes_read = Rc::new(Cell::new(0));
        let mut total_size = 0_u64;
        let mut is_private = false;
        let mut runs = Vec::new();

        for path in &flags.files {
            let with_path = |error: &dyn Display| format!("{}: {error}", path.display());
            let cannot_read = |error: io::Error| format!("cannot read {}: {error}", path.display());

            let file = File::open(path).map_err(cannot_read)?;
            let metadata = file.metadata().map_err(cannot_read)?;
            is_private |= !is_readable_by_everyone(&metadata);
            total_size = total_size.saturating_add(metadata.len());

            let limited_file = LimitedFile { file, bytes_read: Rc::clone(&bytes_read), max_bytes };
            let (is_script, reader) = detect_script(limited_file).map_err(cannot_read)?;
            if is_script {
                let text = paxos_text::read(reader, MAX_TEXT).map_err(cannot_read)?;
                let script = parse_script(&text, flags).map_err(|error| with_path(&error))?;
                return Ok(Self { header: script.header.clone(), source: Source::Script(script), is_private });
            }

            if flags.correct {
                return Err(with_path(&"--correct works only with a script, but this file is a recorded run"));
            }
            runs.push(RunReader::open(reader).map_err(|error| with_path(&error))?);
        }

        if flags.first.is_none() && total_size > max_bytes {
            return Err(too_large_message(max_bytes));
        }
        Ok(Self { header: runs[0].header.clone(), source: Source::Runs(runs), is_private })
    }
}

/// Returns whether the file is a script rather than a recorded run, whose first line is JSON. Also returns a reader for
/// the whole file.
fn detect_script(file: LimitedFile) -> io::Result<(bool, impl BufRead)> {
    let mut reader = as_utf8(BufReader::new(file))?;

    // Read up to the end of the first line that isn't blank.
    let mut start = Vec::new();
    let mut start_reader = reader.by_ref().take(MAX_TEXT);
    let mut line_start = 0;
    while start_reader.read_until(b'\n', &mut start)? > 0 && json_value(&start[line_start..]).is_empty() {
        line_start = start.len();
    }

    let is_script = json_value(&start[line_start..]).first().is_some_and(|byte| *byte != b'{');
    Ok((is_script, Cursor::new(start).chain(reader)))
}

/// Parses a script, and checks that the flags apply to it.
fn parse_script(text: &str, flags: &TraceCommand) -> Result<Script, String> {
    let script = Script::parse(text).map_err(|error| {
        if is_disk_script(text) {
            let help = format!("help: replay it with `{} run`", called());
            format!("cannot convert a script that describes a single disk (`protocol store`)\n{help}")
        } else {
            let help = "help: to record a run, pass --record to `sim` or `cluster`";
            format!("neither a recorded run nor a script: {error}\n{help}")
        }
    })?;

    if flags.files.len() > 1 {
        Err("a script must be the only input file".to_owned())
    } else if flags.first.is_some() {
        Err("--steps works only with recorded runs, but this file is a script".to_owned())
    } else if script.has_commands() {
        Ok(script)
    } else {
        Err("the script has no commands".to_owned())
    }
}

#[cfg(unix)]
fn is_readable_by_everyone(metadata: &Metadata) -> bool {
    use std::os::unix::fs::PermissionsExt as _;

    metadata.permissions().mode() & 0o044 == 0o044
}

/// Only Unix has modes.
#[cfg(not(unix))]
const fn is_readable_by_everyone(_: &Metadata) -> bool {
    true
}

fn too_large_message(max_bytes: u64) -> String {
    format!(
        "cannot replay more than {} GiB of recordings\nhelp: use --steps with a small number to replay only the start \
         of the run",
        max_bytes >> 30
    )
}

/// A file that counts towards a limit shared with other files. The size of a pipe isn't known in advance.
struct LimitedFile {
    file: File,
    bytes_read: Rc<Cell<u64>>,
    max_bytes: u64,
}

impl Read for LimitedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.file.read(buffer)?;
        self.bytes_read.update(|total| total + length as u64);
        if self.bytes_read.get() > self.max_bytes {
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, too_large_message(self.max_bytes)));
        }
        Ok(length)
    }
}
