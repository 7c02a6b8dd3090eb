//! Builds and runs the judge with limits, and reads its verdict.

use std::{
    hash::{BuildHasher as _, RandomState},
    io::{Read, Write as _},
    path::PathBuf,
    process::{Child, Command, ExitStatus, Stdio},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail};
use paxos_quick::{
    cargo::{cargo, executable},
    output::on_stderr,
};
use serde_json::Value;

/// The program that judges an answer.
#[derive(Clone, Debug)]
pub(super) struct Program {
    /// The folder of its package.
    pub(super) package: PathBuf,
    pub(super) name: String,
    pub(super) part: Part,
    /// Whether the answer is graded, so it has little time to compile, and its errors are not shown.
    pub(super) is_graded: bool,
    /// Ends the program when it is set.
    pub(super) stop: Arc<AtomicBool>,
}

/// What a program does with the answer. The judge searches first, and the other parts need more crates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Search,
    /// The conformance suite.
    Suite,
    /// The page of `paxos lab play`.
    Page,
}

impl Part {
    /// The folder in which cargo builds it, the options of cargo, and what is built at the first use.
    const fn build(self) -> (&'static str, &'static [&'static str], &'static str) {
        match self {
            Self::Search => ("target", &[], "The judge is now built. This takes about half a minute."),
            Self::Suite => (
                "target/suite",
                &["--features", "suite"],
                "The search has found no mistake. The conformance suite is now built. This takes about a minute.",
            ),
            Self::Page => ("target", &["--features", "page"], "The page is now built. This takes about half a minute."),
        }
    }
}

/// The verdict about an answer.
#[derive(Clone, Debug)]
pub(super) enum Verdict {
    Passed {
        /// The number of states that were searched.
        states: usize,
    },
    Broken(Box<Broken>),
    /// The answer does not compile. The first error is known only if the answer is graded.
    NotCompiled(Option<String>),
}

/// What is wrong with an answer. A text is empty if there is no such text.
#[derive(Clone, Debug, Default)]
pub(super) struct Broken {
    /// The first mistake, without a full stop.
    pub(super) mistake: String,
    /// What follows from it, the known mistake that is like it, and the run that shows it.
    pub(super) details: String,
    /// The chapter that explains the mistake, if this is not the chapter of the lab.
    pub(super) chapter: String,
    /// The lab whose rule makes the mistake. In lab 5, this can be another lab.
    pub(super) lab: String,
    /// The known mistake that is like it, such as `M3b`.
    pub(super) known: String,
    /// The run as a script for nodes with this answer.
    pub(super) own: String,
    /// The run as a script that `paxos play` can replay.
    pub(super) playable: String,
    /// What this script shows, in a sentence.
    pub(super) plays: String,
    pub(super) drawing: String,
}

impl Verdict {
    /// The verdict about an answer with this mistake, which no run shows.
    fn only(mistake: &str) -> Self {
        Self::Broken(Box::new(Broken { mistake: mistake.to_owned(), ..Broken::default() }))
    }
}

/// Builds a program, and runs it. The conformance suite takes longer to build, so it judges only an answer that has passed
/// the other checks.
///
/// # Errors
///
/// If cargo cannot be started, if the crates that the judge needs cannot be downloaded or built, or if `stop` was set.
pub(super) fn judge(program: &Program) -> anyhow::Result<Verdict> {
    let verdict = judge_once(&Program { part: Part::Search, ..program.clone() })?;
    if program.part == Part::Search || !matches!(verdict, Verdict::Passed { .. }) {
        return Ok(verdict);
    }
    Ok(match judge_once(program)? {
        Verdict::Passed { .. } => verdict, // with the number of states
        failed => failed,
    })
}

/// Builds one program, and reads its verdict.
pub(super) fn judge_once(program: &Program) -> anyhow::Result<Verdict> {
    let built = match build(program)? {
        Ok(built) => built,
        Err(verdict) => return Ok(verdict),
    };
    let mut command = Command::new(built);
    command.arg("--report").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    if program.is_graded {
        begin_group(&mut command);
    }
    let mut child = with_little_memory(|| command.spawn()).context("cannot start the judge")?;
    let secret = secret();
    // The program can have ended already. Then it has no verdict.
    _ = writeln!(child.stdin.take().expect("it is a pipe"), "{secret}");
    let (report, errors) = (read(child.stdout.take()), read(child.stderr.take()));
    let ended = wait(&mut child, RUN, &program.stop)?;
    let [report, errors] = [report, errors].map(Reader::finish);
    let printed = report.split(&secret).next().unwrap_or_default();
    let last = [printed, &errors].map(last_lines).concat();
    if !program.is_graded && !last.is_empty() {
        on_stderr(format_args!("The last lines that your program has printed:\n{last}"));
    }
    Ok(match ended {
        None => Verdict::only("your function or the judge did not finish in time"),
        Some(_) => parse(&report, &secret).unwrap_or_else(|| Verdict::only(&without_report(&errors))),
    })
}

/// A text that the function of a student does not know, so it cannot print a report of its own.
pub(super) fn secret() -> String {
    format!("{:016x}", RandomState::new().hash_one(()))
}

/// Builds a program, and returns its file. Returns the verdict if the answer cannot be built.
pub(super) fn build(program: &Program) -> anyhow::Result<Result<PathBuf, Verdict>> {
    let Program { package, name, part, is_graded, stop } = program;
    let (target, options, first_use) = part.build();
    let is_first = !package.join(if *part == Part::Page { PAGE } else { target }).exists();
    let fetch = |options: &[&str], errors: Stdio| {
        let mut fetch = cargo();
        fetch.args(["fetch", "--quiet"]).args(options).current_dir(package).stderr(errors);
        fetch.status().context(NO_CARGO)
    };
    // The few crates that the judge needs are usually on this machine already.
    if !fetch(&["--offline"], Stdio::null())?.success() && !fetch(&[], Stdio::inherit())?.success() {
        bail!("cannot download the crates that the judge needs: check the network connection");
    }
    if is_first {
        on_stderr(format_args!("{first_use} It is necessary only once."));
    }
    let mut build = cargo();
    build.args(["build", "--release", "--offline", "--locked", "--bin", name, "--target-dir", target]).args(options);
    // Cargo lists what it has built on its output. It shows the errors to a student as text.
    build.arg(if *is_graded { "--message-format=json" } else { "--message-format=json-render-diagnostics" });
    build.args((!is_first).then_some("--quiet")).current_dir(package).stdin(Stdio::null()).stdout(Stdio::piped());
    if *is_graded {
        build.stderr(Stdio::null());
        begin_group(&mut build);
    }
    let mut child = build.spawn().context(NO_CARGO)?;
    let built = read(child.stdout.take());
    let limit = if *is_graded { BUILD } else { FIRST_BUILD };
    let Some(status) = wait(&mut child, limit, stop)? else {
        return Ok(Err(Verdict::only("your file takes too long to compile")));
    };
    let messages = built.finish();
    if status.success() {
        return executable(&messages).map(Ok).context("cargo does not name the program that it has built");
    }
    if messages.contains("\"name\":\"paxos_labs\"") {
        return Ok(Err(Verdict::NotCompiled(first_error(&messages))));
    }
    bail!("cargo cannot build the judge, so your file was not judged: see its messages above")
}

/// The first error of the compiler in the messages of cargo, with its line.
fn first_error(messages: &str) -> Option<String> {
    let message = |line| Some(serde_json::from_str::<Value>(line).ok()?["message"].take());
    let error = messages.lines().filter_map(message).find(|message| message["level"] == "error")?;
    let place = error["spans"].as_array()?.iter().find(|span| span["is_primary"] == true);
    let line = place.map(|span| format!("line {}: ", span["line_start"])).unwrap_or_default();
    Some(line + error["message"].as_str()?)
}

/// The last lines of a text.
fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(PRINTED)..].iter().map(|line| format!("{line}\n")).collect()
}

/// Waits for a program. Ends it after `limit`, and returns `None` then. Also ends the programs that it has started.
fn wait(child: &mut Child, limit: Duration, stop: &AtomicBool) -> anyhow::Result<Option<ExitStatus>> {
    let end = Instant::now() + limit;
    let mut ended = None;
    while ended.is_none() && Instant::now() < end && !stop.load(Ordering::Relaxed) {
        thread::sleep(Duration::from_millis(10));
        ended = child.try_wait().context("cannot wait for a program")?;
    }
    end_group(child);
    if ended.is_none() {
        child.kill().context("cannot end a program")?;
        child.wait().context("cannot wait for a program")?;
    }
    if stop.load(Ordering::Relaxed) {
        bail!("Ctrl-C has stopped the judge");
    }
    Ok(ended)
}

/// Lets a program begin a group of its own, which contains all programs that it starts.
#[cfg(unix)]
pub(super) fn begin_group(command: &mut Command) {
    std::os::unix::process::CommandExt::process_group(command, 0);
}

/// Ends all programs of a group, if `child` has begun one.
#[cfg(unix)]
pub(super) fn end_group(child: &Child) {
    if let Ok(group) = i32::try_from(child.id()) {
        _ = nix::sys::signal::killpg(nix::unistd::Pid::from_raw(group), nix::sys::signal::Signal::SIGKILL);
    }
}

#[cfg(not(unix))]
pub(super) fn begin_group(_: &mut Command) {}

#[cfg(not(unix))]
pub(super) fn end_group(_: &Child) {}

/// Reads what a program prints.
struct Reader {
    /// The last part of it.
    kept: Arc<Mutex<Vec<u8>>>,
    thread: JoinHandle<()>,
}

impl Reader {
    /// What the program has printed. The program has ended, but another one that it has started can keep the output open.
    /// So this waits for the end of the output only for a short time.
    fn finish(self) -> String {
        let end = Instant::now() + REST;
        while !self.thread.is_finished() && Instant::now() < end {
            thread::sleep(Duration::from_millis(5));
        }
        String::from_utf8_lossy(&self.kept.lock().unwrap_or_else(PoisonError::into_inner)).into_owned()
    }
}

/// Reads everything that a program prints, and keeps the last part.
fn read(output: Option<impl Read + Send + 'static>) -> Reader {
    let kept = Arc::<Mutex<Vec<u8>>>::default();
    let shared = Arc::clone(&kept);
    let thread = thread::spawn(move || {
        let Some(mut output) = output else { return };
        let mut part = vec![0; 1 << 16];
        while let Ok(length @ 1..) = output.read(&mut part) {
            let mut kept = shared.lock().unwrap_or_else(PoisonError::into_inner);
            kept.extend_from_slice(&part[..length]);
            if 2 * KEPT < kept.len() {
                let old = kept.len() - KEPT;
                kept.drain(..old);
            }
        }
    });
    Reader { kept, thread }
}

/// Reads the fields that `paxos_labs::run` prints. The function of the student can print something before them.
fn parse(report: &str, secret: &str) -> Option<Verdict> {
    let (_, fields) = report.rsplit_once(&format!("{secret}\u{1e}"))?;
    let fields: Vec<&str> = fields.split('\u{1e}').collect();
    let [mistake, details, chapter, lab, states, known, own, playable, plays, drawing, ..] = fields[..] else {
        return None;
    };
    if mistake.is_empty() {
        return Some(Verdict::Passed { states: states.parse().ok()? });
    }
    let [mistake, details, chapter, lab] = [mistake, details, chapter, lab].map(str::to_owned);
    let [known, own, playable, plays, drawing] = [known, own, playable, plays, drawing].map(str::to_owned);
    Some(Verdict::Broken(Box::new(Broken { mistake, details, chapter, lab, known, own, playable, plays, drawing })))
}

/// Why a program has ended without a verdict.
fn without_report(errors: &str) -> String {
    if errors.contains("memory allocation of") {
        format!("your function needs more than {} GiB of memory", MEMORY >> 30)
    } else if errors.contains("overflowed its stack") {
        "your function calls itself too often, and the stack is full".to_owned()
    } else {
        "your function ended the program before there was a verdict".to_owned()
    }
}

/// Starts a program whose memory is limited. The limit is that of this process for a moment, because a program inherits
/// it.
#[cfg(unix)]
pub(super) fn with_little_memory<T>(start: impl FnOnce() -> T) -> T {
    use nix::sys::resource::{Resource, getrlimit, setrlimit};

    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_AS) else { return start() };
    let limited = setrlimit(Resource::RLIMIT_AS, MEMORY.min(hard), hard);
    let started = start();
    if limited.is_ok() {
        _ = setrlimit(Resource::RLIMIT_AS, soft, hard);
    }
    started
}

#[cfg(not(unix))]
pub(super) fn with_little_memory<T>(start: impl FnOnce() -> T) -> T {
    start()
}

/// The folder of the program that answers the page. A later check replaces the program in the folder of cargo.
pub(super) const PAGE: &str = "target/page";
const NO_CARGO: &str = "the labs need Rust (see https://rustup.rs), but cargo cannot be started";
/// The memory of a program that judges an answer, in bytes.
const MEMORY: u64 = 2 << 30;
/// The time for a run of the judge. The judge itself usually ends an endless function earlier.
const RUN: Duration = Duration::from_secs(120);
/// The time to read the rest of the output after a program has ended.
const REST: Duration = Duration::from_secs(2);
/// The time to compile an answer of another person.
const BUILD: Duration = Duration::from_secs(60);
const FIRST_BUILD: Duration = Duration::from_secs(1800);
/// The number of lines that are shown of what a program prints.
const PRINTED: usize = 20;
/// The number of bytes that are kept of what a program prints.
const KEPT: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_report_with_the_secret_counts() {
        let report = |fields: [&str; 11]| fields.map(|field| format!("{field}\u{1e}")).concat() + "a later line";
        let passed = "a line of the student\n".to_owned() + &report(["key", "", "", "", "", "12", "", "", "", "", ""]);
        assert!(matches!(parse(&passed, "key"), Some(Verdict::Passed { states: 12 })));
        assert!(parse(&passed, "another key").is_none());
        let broken =
            report(["key", "a mistake", "details", "", "vote", "1", "M1", "own", "script", "it shows", "drawing"]);
        let Some(Verdict::Broken(broken)) = parse(&broken, "key") else { panic!("a mistake is reported") };
        assert_eq!([broken.mistake, broken.known, broken.drawing], ["a mistake", "M1", "drawing"]);
    }

    #[test]
    fn the_first_error_has_its_line() {
        let message = |level: &str, line: u8| {
            let spans = format!("[{{\"is_primary\":true,\"line_start\":{line}}}]");
            format!("{{\"message\":{{\"level\":\"{level}\",\"message\":\"about {line}\",\"spans\":{spans}}}}}\n")
        };
        let messages = format!("text\n{}{}{}", message("warning", 1), message("error", 2), message("error", 3));
        assert_eq!(first_error(&messages).as_deref(), Some("line 2: about 2"));
    }

    #[test]
    fn an_output_that_stays_open_is_read_too() {
        let (output, mut program) = std::io::pipe().expect("a pipe");
        program.write_all(b"a report").expect("the pipe is open");
        assert_eq!(read(Some(output)).finish(), "a report");
        drop(program);
    }
}
