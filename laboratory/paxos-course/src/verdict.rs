//! Builds and runs the judge with limits, and reads its verdict.
//!
//! A verdict depends only on the answer. What a busy or small machine can cause is an error instead, and costs no
//! points.

mod build;

use std::{
    env,
    hash::{BuildHasher as _, RandomState},
    io::Write as _,
    path::{Path, PathBuf},
    process::Stdio,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use anyhow::{Context as _, bail};
use paxos_quick::output::on_stderr;

pub(super) use self::build::build;
use super::limits::{End, MEMORY, PROCESSOR, Reader, begin_group, last_lines, limited, read, wait};

/// A program with the code of a student.
#[derive(Clone, Debug)]
pub(super) struct Program {
    /// The folder of its package.
    pub(super) package: PathBuf,
    /// The lab whose answer is in [`COPY`]. Messages name the file of the student instead.
    pub(super) lab: Option<&'static str>,
    /// Whether it needs the log of the labs 7 to 12.
    pub(super) is_log: bool,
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
    /// A node of `paxos lab cluster`.
    Node,
    /// The judge of lab 13, with the runs of this seed.
    Stages {
        seed: u64,
    },
    /// The same program for a debugger.
    Replay,
    /// The node of lab 13 in the comparison.
    Comparison,
}

impl Program {
    /// The same program with the runs of this seed, if it judges lab 13.
    pub(super) fn with_seed(self, seed: u64) -> Self {
        if matches!(self.part, Part::Stages { .. }) { Self { part: Part::Stages { seed }, ..self } } else { self }
    }

    /// The folder in which cargo builds it, its features, and what is built at the first use.
    const fn settings(&self) -> (&'static str, &'static str, &'static str) {
        match (self.part, self.is_log) {
            (Part::Search, false) => {
                ("target", "rules", "Building the grader. The first build takes about half a minute.")
            }
            (Part::Search, true) => ("target", "log", "Building the log grader. The first build takes up to a minute."),
            (Part::Suite, _) => (
                "target/suite",
                "suite",
                "The search found no bugs. Building the conformance suite. The first build takes about a minute.",
            ),
            (Part::Page, false) => ("target", "page", "Building the page. The first build takes about half a minute."),
            (Part::Page, true) => {
                ("target", "log,page", "Building the log page. The first build takes about a minute.")
            }
            (Part::Stages { .. } | Part::Replay, _) => {
                ("target", "project", "Building the project grader. The first build takes up to a minute.")
            }
            (Part::Comparison, _) => {
                ("../../target/comparison", "", "Building the benchmark. The first build takes a few minutes.")
            }
            (Part::Node, _) => {
                ("../../target/node", "", "Building the node. The first build takes about half a minute.")
            }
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
    /// The known mistake that is like it, such as `M3b`.
    pub(super) known: String,
    /// The run as a script for nodes with this answer.
    pub(super) own: String,
    /// The run as a script that `paxos play` can replay.
    pub(super) playable: String,
    /// What this script shows, in a sentence.
    pub(super) plays: String,
    pub(super) drawing: String,
    /// In lab 13: the mistake in each stage. It is empty if the stage has passed.
    pub(super) stages: Vec<String>,
}

impl Verdict {
    /// The verdict about an answer with this mistake, which no run shows.
    fn only(mistake: &str) -> Self {
        Self::Broken(Box::new(Broken { mistake: mistake.to_owned(), ..Broken::default() }))
    }
}

/// Builds a program, and runs it. The conformance suite takes longer to build, so it judges only an answer that has
/// passed the other checks.
///
/// # Errors
///
/// If cargo cannot be started, if the crates that the judge needs cannot be downloaded or built, if a limit of the
/// machine ends the compiler or the judge, or if `stop` was set.
pub(super) fn judge(program: &Program) -> anyhow::Result<Verdict> {
    if program.part != Part::Suite {
        return judge_once(program);
    }
    let verdict = judge_once(&Program { part: Part::Search, ..program.clone() })?;
    if !matches!(verdict, Verdict::Passed { .. }) {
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
    let Part::Stages { seed } = program.part else { return run(program, &built, &[]) };
    // Each stage has its own process. So what a node prints or breaks in one stage cannot change the verdict of
    // another.
    judge_stages(|stage, shortens| {
        run(program, &built, &[&seed.to_string(), &stage.to_string(), if shortens { "short" } else { "whole" }])
    })
}

/// Judges the five stages of lab 13. `judge` gets the number of a stage, and whether to shorten its run. The verdict is
/// that of the first stage that fails.
fn judge_stages(mut judge: impl FnMut(usize, bool) -> anyhow::Result<Verdict>) -> anyhow::Result<Verdict> {
    let (mut first, mut stages) = (None, Vec::<String>::new());
    for stage in 1..=5 {
        let verdict = match stage {
            // Each run of stage 3 could also be one of stage 4. Whether this stage draws it must not decide a point.
            4 if !stages[2].is_empty() => Verdict::only(NEEDS_BAD_NETWORK),
            // It is easy to be cheap without ballots.
            5 if !stages[1].is_empty() => Verdict::only(NEEDS_FAIL_OVER),
            _ => judge(stage, first.is_none())?,
        };
        let broken = if let Verdict::Broken(broken) = verdict { Some(broken) } else { None };
        stages.push(broken.as_ref().map(|broken| broken.mistake.clone()).unwrap_or_default());
        first = first.or(broken);
    }
    Ok(first.map_or(Verdict::Passed { states: 0 }, |first| Verdict::Broken(Box::new(Broken { stages, ..*first }))))
}

/// Runs the program in the file `built`, and reads its verdict.
fn run(program: &Program, built: &Path, arguments: &[&str]) -> anyhow::Result<Verdict> {
    let mut command = limited(built, Some(PROCESSOR));
    command.arg("--report").args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // These variables set the size of stacks, and what a panic prints.
    for name in env::vars_os().filter_map(|(name, _)| name.into_string().ok()).filter(|name| name.starts_with("RUST_"))
    {
        command.env_remove(name);
    }
    if program.is_graded {
        begin_group(&mut command);
    }
    let mut child = command.spawn().context("cannot start the grader")?;
    let secret = secret();
    // The program can have ended already. Then it has no verdict.
    _ = writeln!(child.stdin.take().expect("it is a pipe"), "{secret}");
    let (report, errors) = (read(child.stdout.take()), read(child.stderr.take()));
    let ended = wait(&mut child, RUN, &program.stop)?;
    let [report, errors] = [&report, &errors].map(Reader::finish);
    let printed = report.split(&secret).next().unwrap_or_default();
    let last = [printed, &errors].map(last_lines).concat();
    // In lab 13, these lines would belong to another run than that of the verdict.
    if !program.is_graded && !last.is_empty() && arguments.is_empty() {
        on_stderr(format_args!("The last lines that your code printed:\n{last}"));
    }
    if let Some(verdict) = parse(&report, &secret) {
        return Ok(verdict);
    }
    without_verdict(End::of(ended), &errors, program.part)
}

/// The mistake of an answer whose judge has ended without a verdict.
fn without_verdict(end: End, errors: &str, part: Part) -> anyhow::Result<Verdict> {
    let seconds = PROCESSOR.as_secs();
    match end {
        End::TooLate => {
            bail!("the grader did not finish within {} seconds. If the machine is busy, try again later", RUN.as_secs())
        }
        End::ByMachine => bail!("the grader was killed by a signal or by one of this machine's resource limits"),
        // This judge counts its steps, and finds an endless one itself.
        End::OutOfTime if matches!(part, Part::Stages { .. }) => {
            bail!("a stage used more than {seconds} seconds of CPU time. Either the node or the machine is very slow")
        }
        End::OutOfTime => Ok(Verdict::only(&format!(
            "the grader did not finish within {seconds} seconds of CPU time: either your function is very slow or the \
             nodes never stop sending messages"
        ))),
        End::ByItself if errors.contains("failed to spawn thread") => {
            bail!("the grader cannot start a thread on this machine")
        }
        End::ByItself => Ok(Verdict::only(&without_report(errors))),
    }
}

/// A text that the function of a student does not know, so it cannot print a report of its own.
pub(super) fn secret() -> String {
    format!("{:016x}", RandomState::new().hash_one(()))
}

/// Reads the fields that `paxos_labs::run` prints. The function of the student can print something before them.
fn parse(report: &str, secret: &str) -> Option<Verdict> {
    let (_, fields) = report.rsplit_once(&format!("{secret}\u{1e}"))?;
    let fields: Vec<&str> = fields.split('\u{1e}').collect();
    let [mistake, details, chapter, states, known, own, playable, plays, drawing, ..] = fields[..] else {
        return None;
    };
    if mistake.is_empty() {
        return Some(Verdict::Passed { states: states.parse().ok()? });
    }
    let [mistake, details, chapter] = [mistake, details, chapter].map(str::to_owned);
    let [known, own, playable, plays, drawing] = [known, own, playable, plays, drawing].map(str::to_owned);
    Some(Verdict::Broken(Box::new(Broken {
        mistake,
        details,
        chapter,
        known,
        own,
        playable,
        plays,
        drawing,
        stages: Vec::new(),
    })))
}

/// Why a program has ended without a verdict.
pub(super) fn without_report(errors: &str) -> String {
    if errors.contains("memory allocation of") {
        format!("your code needs more than {} GiB of memory", MEMORY >> 30)
    } else if errors.contains("overflowed its stack") {
        "your code overflowed the stack, possibly through infinite recursion".to_owned()
    } else {
        "the program exited unexpectedly while running your code".to_owned()
    }
}

/// The folder of the program that answers the page. A later check replaces the program in the folder of cargo.
pub(super) const PAGE: &str = "target/page";
/// The name of the program that judges an answer, and the copy of this answer.
pub(super) const JUDGED: &str = "judged";
pub(super) const COPY: &str = "judge/programs/judged/answer.rs";
/// The verdict about stage 5 of a node without a fail-over.
pub(super) const NEEDS_FAIL_OVER: &str = "this stage counts only if stage 2 passes";
/// The verdict about stage 4 of a node that fails on a bad network.
pub(super) const NEEDS_BAD_NETWORK: &str = "this stage counts only if stage 3 passes";
const NO_CARGO: &str = "cannot start cargo, which the labs need (see https://rustup.rs to install Rust)";
/// The times on the clock after which an answer is not judged: for a run of the judge, and to compile the answer of
/// another person.
const RUN: Duration = Duration::from_secs(600);
const BUILD: Duration = Duration::from_secs(300);
const FIRST_BUILD: Duration = Duration::from_secs(1800);

#[cfg(test)]
mod tests {
    use super::{build::first_error, *};

    #[test]
    fn each_stage_has_its_own_point_unless_it_needs_an_earlier_one() {
        let points = |failing: usize| {
            let judge = |stage, shortens| {
                assert_eq!(shortens, stage <= failing);
                Ok(if stage == failing { Verdict::only("a mistake") } else { Verdict::Passed { states: 0 } })
            };
            let Ok(Verdict::Broken(broken)) = judge_stages(judge) else { panic!("a stage fails") };
            broken.stages.iter().map(|mistake| u8::from(mistake.is_empty())).collect::<Vec<_>>()
        };
        assert_eq!([1, 2, 3, 4].map(points), [[0, 1, 1, 1, 1], [1, 0, 1, 1, 0], [1, 1, 0, 0, 1], [1, 1, 1, 0, 1]]);
    }

    #[test]
    fn a_limit_of_the_machine_is_no_mistake() {
        let is_mistake = |end, part| without_verdict(end, "", part).is_ok();
        let ends = [End::TooLate, End::ByMachine, End::OutOfTime, End::ByItself];
        assert_eq!(ends.map(|end| is_mistake(end, Part::Search)), [false, false, true, true]);
        assert_eq!(ends.map(|end| is_mistake(end, Part::Stages { seed: 0 })), [false, false, false, true]);
    }

    #[test]
    fn only_a_report_with_the_secret_counts() {
        let report = |fields: [&str; 10]| fields.map(|field| format!("{field}\u{1e}")).concat() + "a later line";
        let passed = "a line of the student\n".to_owned() + &report(["key", "", "", "", "12", "", "", "", "", ""]);
        assert!(matches!(parse(&passed, "key"), Some(Verdict::Passed { states: 12 })));
        assert!(parse(&passed, "another key").is_none());
        let broken = report(["key", "a mistake", "details", "", "1", "M1", "own", "script", "it shows", "drawing"]);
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
        let in_judge =
            message("error", 50).replace("\"is_primary", "\"file_name\":\"programs/judged.rs\",\"is_primary");
        assert_eq!(first_error(&in_judge).as_deref(), Some("about 50"));
        assert_eq!(first_error(r#"{"message":{"level":"error","message":"No space left","spans":[]}}"#), None);
    }
}
