//! Helpers that several commands share. They show a model checker search's progress, write result files, combine exit
//! codes, and save a failing run as a *script*, a text file that lists the run's steps so that it can be replayed.

use std::{
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::Context as _;
use indicatif::ProgressBar;
use paxos_check::Progress;
use paxos_quick::{
    output::{called, grouped, on_stderr, quoted, say},
    progress::styled_bar,
};
use paxos_sim::{Invariant, Script, Scriptable, World};

use crate::new_file::save_without_overwriting;

/// A terminal line that shows the progress of a search. It is hidden if `quiet` is set or stderr isn't a terminal.
pub(crate) struct StatusLine {
    spinner: ProgressBar,
}

impl StatusLine {
    pub(crate) fn new(label: &str, quiet: bool) -> Self {
        Self { spinner: styled_bar("{spinner} {prefix}  {msg}", 0, quiet).with_prefix(label.to_owned()) }
    }

    pub(crate) fn show_progress(&self, progress: &Progress) {
        self.set_message(format!(
            "{} states, depth {}, {} to explore, {:.0} states/s, {}",
            grouped(progress.states),
            progress.depth,
            grouped(progress.frontier),
            progress.states_per_second(),
            format_memory(progress)
        ));
    }

    pub(crate) fn set_message(&self, text: String) {
        self.spinner.set_message(text);
        self.spinner.tick();
    }

    pub(crate) fn clear(&self) {
        self.spinner.finish_and_clear();
    }
}

/// A buffered output file whose errors include its path.
pub(crate) struct ResultFile {
    writer: BufWriter<File>,
    path: PathBuf,
}

impl ResultFile {
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let file = File::create(path).map_err(add_path_to_error(path))?;
        Ok(Self { writer: BufWriter::new(file), path: path.to_owned() })
    }
}

impl Write for ResultFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer.write(bytes).map_err(add_path_to_error(&self.path))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush().map_err(add_path_to_error(&self.path))
    }
}

/// Checks that `files` can be written, without changing them. Call this before any long work and before creating any of
/// the files, so that a mistyped path neither wastes the work nor leaves another file behind.
pub(crate) fn check_writable(files: &[Option<&Path>]) -> io::Result<()> {
    for file in files.iter().flatten() {
        let result = if file.is_file() || file.is_dir() {
            File::options().append(true).open(file).map(drop)
        } else if file.symlink_metadata().is_ok() {
            Ok(()) // this may be a pipe, whose reader would see the end of the file if it were opened and closed
        } else {
            let directory = file.parent().filter(|directory| !directory.as_os_str().is_empty());
            tempfile::tempfile_in(directory.unwrap_or(Path::new("."))).map(drop)
        };
        result.map_err(add_path_to_error(file))?;
    }
    Ok(())
}

/// Returns a function that adds `path` to an I/O error's message.
fn add_path_to_error(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("cannot write {}: {error}", path.display()))
}

/// Returns the first error or non-zero exit code of a series of runs, or success if there is none. If the iterator is
/// lazy, the runs after the failure never start.
pub(crate) fn run_until_failure(exit_codes: impl Iterator<Item = anyhow::Result<u8>>) -> anyhow::Result<ExitCode> {
    for result in exit_codes {
        let exit_code = result?;
        if exit_code != 0 {
            return Ok(ExitCode::from(exit_code));
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Describes a search's memory use: the size of its states, the resident size of the process if the system reports it,
/// and the size of the state file if there is one.
pub(crate) fn format_memory(progress: &Progress) -> String {
    let resident = progress.resident.map_or_else(String::new, |bytes| format!(" ({} MiB resident)", bytes >> 20));
    let on_disk =
        progress.file_bytes.map_or_else(String::new, |bytes| format!(", {} MiB on disk", bytes.div_ceil(1 << 20)));
    format!("{} MiB in memory{resident}{on_disk}", progress.bytes.div_ceil(1 << 20))
}

/// Adds each command's effects to a script by replaying it in `world`. The last command may cause a panic.
pub(crate) fn annotate<P: Scriptable>(script: &str, world: World<P>) -> anyhow::Result<String> {
    let script = Script::parse(script).context("cannot read the script that was just written")?;
    let result = script.replay_until_panic(world, &Invariant::ALL, &mut ());
    let (replayed, _panic) = result.context("cannot replay the run that was just found")?;
    Ok(replayed.text)
}

/// Saves a run that ends in a panic, like [`save_counterexample`]. The browser can't show its last step.
pub(crate) fn save_panicking_run(
    script: &str,
    file: Option<&Path>,
    default_name: &str,
    json: bool,
) -> anyhow::Result<()> {
    save_script(script, file, default_name, json, |_, saved_file| print_run_hint(saved_file))
}

/// Saves a counterexample to `file`, or under `default_name` if the user didn't specify a file, and prints how to
/// replay it. JSON output already contains the script, so with `json` it is saved only to an explicit `file`.
pub(crate) fn save_counterexample(
    script: &str,
    file: Option<&Path>,
    default_name: &str,
    json: bool,
) -> anyhow::Result<()> {
    save_script(script, file, default_name, json, print_play_hint)
}

fn save_script(
    script: &str,
    file: Option<&Path>,
    default_name: &str,
    json: bool,
    print_hint: fn(&str, &str),
) -> anyhow::Result<()> {
    let saved_path = match file {
        Some(file) => fs::write(file, script).map(|()| file.to_owned()).map_err(add_path_to_error(file))?,
        None if json => return Ok(()),
        None => match save_without_overwriting(Path::new(default_name), script.as_bytes()) {
            Ok(path) => path,
            Err(error) => {
                let help = "choose another location with --save FILE";
                on_stderr(format_args!("warning: cannot save the run to {default_name}: {error}\nhelp: {help}"));
                return Ok(());
            }
        },
    };

    if !json {
        print_hint(script, &saved_path.display().to_string());
    }
    Ok(())
}

/// Prints the command that replays a saved script in the terminal.
pub(crate) fn print_run_hint(file: &str) {
    say(format_args!("to replay the saved run: {} run {}", called(), quoted(file)));
}

/// Prints the command that opens the saved script in the browser, or the reason why the browser can't show it.
pub(crate) fn print_play_hint(script: &str, file: &str) {
    match why_unplayable(script) {
        None => say(format_args!("to step through the saved run in the browser: {} play {}", called(), quoted(file))),
        Some(reason) => {
            say(format_args!("the run was saved to {}, but the browser can't show it: {reason}", quoted(file)));
        }
    }
}

/// Loads the script as the interactive page would, without applying any of its commands, and returns any error.
#[cfg(feature = "all-commands")]
fn why_unplayable(script: &str) -> Option<String> {
    paxos_board::Replay::new(paxos_play::OFFER).show(script, Some(0), &[]).err()
}

/// This build doesn't contain the page, so it leaves it to `play` to explain why it can't show a script.
#[cfg(not(feature = "all-commands"))]
const fn why_unplayable(_script: &str) -> Option<String> {
    None
}

/// Formats a duration in milliseconds if it is under a second, and in seconds otherwise.
pub(crate) fn format_duration(seconds: f64) -> String {
    if seconds < 1.0 { format!("{:.0} ms", (seconds * 1e3).ceil()) } else { format!("{seconds:.1} s") }
}
