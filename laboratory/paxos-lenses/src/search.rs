//! Shared code of the commands: it shows the progress of a search, writes results to files, and writes a run as a
//! script.

use std::{
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::Context as _;
use indicatif::ProgressBar;
use paxos_board::Replay;
use paxos_check::Progress;
use paxos_play::OFFER;
use paxos_quick::{
    output::{called, grouped, on_stderr, quoted, say},
    progress::styled_bar,
};
use paxos_sim::{ChoiceOf, Header, Script, Scriptable, World, write_path};

/// A line on the terminal that shows the progress of a search. It is hidden with `quiet`, or if stderr is not a
/// screen.
pub(crate) struct Line(ProgressBar);

impl Line {
    pub(crate) fn new(what: &str, quiet: bool) -> Self {
        Self(styled_bar("{spinner} {prefix}  {msg}", 0, quiet).with_prefix(what.to_owned()))
    }

    pub(crate) fn show(&self, progress: &Progress) {
        self.say(format!(
            "{} states, depth {}, {} to explore, {:.0} states/s, {}",
            grouped(progress.states),
            progress.depth,
            grouped(progress.frontier),
            progress.states_per_second(),
            memory(progress)
        ));
    }

    pub(crate) fn say(&self, text: String) {
        self.0.set_message(text);
        self.0.tick();
    }

    pub(crate) fn clear(&self) {
        self.0.finish_and_clear();
    }
}

/// A file for the results of a command. Its errors contain its name.
pub(crate) struct ResultFile {
    out: BufWriter<File>,
    path: PathBuf,
}

impl ResultFile {
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let created = File::create(path).map_err(cannot_write(path))?;
        Ok(Self { out: BufWriter::new(created), path: path.to_owned() })
    }
}

impl Write for ResultFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.write(bytes).map_err(cannot_write(&self.path))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush().map_err(cannot_write(&self.path))
    }
}

/// Checks that the directories of these files exist. Call this before the first file is created, so that a command that
/// cannot write one of them leaves no other.
pub(crate) fn check_directories(files: &[Option<&Path>]) -> io::Result<()> {
    files.iter().flatten().try_for_each(|file| {
        let directory = file.parent().filter(|directory| !directory.as_os_str().is_empty());
        fs::metadata(directory.unwrap_or(Path::new("."))).map(drop).map_err(cannot_write(file))
    })
}

fn cannot_write(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("cannot write {}: {error}", path.display()))
}

/// The exit code of several runs: the first one that is not 0. The runs after it are left out.
pub(crate) fn until_one_fails(mut codes: impl Iterator<Item = anyhow::Result<u8>>) -> anyhow::Result<ExitCode> {
    codes.find(|code| !matches!(code, Ok(0))).unwrap_or(Ok(0)).map(ExitCode::from)
}

/// Describes the memory for the states of a search, the memory of the process if the system reports it, and the size of
/// the state file if there is one.
pub(crate) fn memory(progress: &Progress) -> String {
    let resident = progress.resident.map_or_else(String::new, |bytes| format!(" ({} MiB resident)", bytes >> 20));
    let file =
        progress.file_bytes.map_or_else(String::new, |bytes| format!(", {} MiB on disk", bytes.div_ceil(1 << 20)));
    format!("{} MiB in memory{resident}{file}", progress.bytes.div_ceil(1 << 20))
}

/// The choices in `path` as a script, with the effects of each command.
pub(crate) fn script<P: Scriptable>(
    header: &Header,
    about: &str,
    world: &World<P>,
    path: &[ChoiceOf<P>],
) -> anyhow::Result<String> {
    let bare = write_path(header, about, world.clone(), path);
    let script = Script::parse(&bare).context("cannot read the script that was just written")?;
    Ok(script.replay(world.clone(), &mut ()).context("cannot replay the run that was just found")?.text)
}

/// Saves a run that violates an invariant in `file`, or else in `default`, and says how to play it. JSON output
/// contains the script, so with `json` it is saved only if the user has named a file.
pub(crate) fn save(script: &str, file: Option<&Path>, default: &str, json: bool) -> anyhow::Result<()> {
    let saved = match file {
        Some(file) => fs::write(file, script).map(|()| file.to_owned()).map_err(cannot_write(file))?,
        None if json => return Ok(()),
        None => match save_new(default, script) {
            Ok(saved) => saved,
            Err(error) => {
                let help = "choose another location with --save FILE";
                on_stderr(format_args!("warning: cannot save the run to {default}: {error}\nhelp: {help}"));
                return Ok(());
            }
        },
    };
    if !json {
        say_how_to_play(script, &saved.display().to_string());
    }
    Ok(())
}

/// Writes a file that the user has not named. If there is a file with this name and another content, the next free name
/// is used, such as `M2-2.script`.
fn save_new(name: &str, text: &str) -> io::Result<PathBuf> {
    let (stem, ending) = name.rsplit_once('.').unwrap_or((name, "script"));
    let mut number = 1;
    loop {
        let file = if number == 1 { name.to_owned() } else { format!("{stem}-{number}.{ending}") };
        match File::create_new(&file) {
            Ok(mut new) => return new.write_all(text.as_bytes()).map(|()| file.into()),
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            Err(_) if fs::read_to_string(&file).is_ok_and(|old| old == text) => return Ok(file.into()),
            Err(_) => number += 1,
        }
    }
}

/// Says how to open this script in the browser, or why the page cannot show it.
pub(crate) fn say_how_to_play(script: &str, file: &str) {
    match Replay::new(OFFER).show(script, Some(0), &[]) {
        Ok(_) => say(format_args!("to step through the saved run in the browser: {} play {}", called(), quoted(file))),
        Err(why) => say(format_args!("the run was saved to {}, but the browser can't show it: {why}", quoted(file))),
    }
}

/// A duration in milliseconds if it is short, and in seconds otherwise.
pub(crate) fn time(seconds: f64) -> String {
    if seconds < 1.0 { format!("{:.0} ms", (seconds * 1e3).ceil()) } else { format!("{seconds:.1} s") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_run_never_replaces_another() {
        let folder = tempfile::tempdir().expect("a folder");
        let name = folder.path().join("M2.script").display().to_string();
        let saved = ["one", "one", "two", "one", "two"].map(|text| save_new(&name, text).expect("a file"));
        let names =
            saved.map(|file| file.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default());
        assert_eq!(names, ["M2.script", "M2.script", "M2-2.script", "M2.script", "M2-2.script"]);
    }
}
