//! One command of `cargo xtask ci`, and how it is run.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fmt, fs, io, thread};

use anyhow::{Context as _, Result};
use tempfile::NamedTempFile;

use super::{Length, cargo, failed_tests::failed_tests, without_package};

#[derive(Clone, Copy)]
pub(super) struct Step {
    /// The program and its arguments. No argument contains a space.
    command: &'static str,
    /// The options of `cargo test` that select test programs and their tests. They do not change how a crate is
    /// compiled.
    tests: &'static str,
    /// A variable of the environment, and its value.
    variable: Option<(&'static str, &'static str)>,
    /// The only kind of run that has this step.
    only: Option<Length>,
    /// Whether the run ends if this step fails.
    pub(super) is_essential: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    /// The step prints its output as it runs.
    Front,
    /// The output is shown only after a failure, so that it does not mix with that of the step in front.
    Beside,
    /// The same, and the step gets a core only if no other step needs it.
    Idle,
}

/// A step that has run.
pub(super) struct Ended {
    pub(super) step: Step,
    pub(super) time: Duration,
    /// The processor time of the command and of its children. Unlike `time`, it hardly depends on other steps. Only
    /// Unix reports it.
    pub(super) processor: Option<Duration>,
    /// For each failure, the command that repeats it.
    pub(super) failures: Vec<String>,
}

impl Step {
    /// A step of each run.
    pub(super) const fn new(command: &'static str) -> Self {
        Self { command, tests: "", variable: None, only: None, is_essential: false }
    }

    /// A step of `--long`.
    pub(super) const fn long(command: &'static str) -> Self {
        Self::new(command).only(Length::Long)
    }

    pub(super) const fn only(self, length: Length) -> Self {
        Self { only: Some(length), ..self }
    }

    pub(super) const fn with(self, name: &'static str, value: &'static str) -> Self {
        Self { variable: Some((name, value)), ..self }
    }

    pub(super) const fn selecting(self, tests: &'static str) -> Self {
        Self { tests, ..self }
    }

    pub(super) const fn essential(self) -> Self {
        Self { is_essential: true, ..self }
    }

    pub(super) fn is_in(&self, length: Length) -> bool {
        self.only.is_none_or(|only| only == length)
    }

    pub(super) fn run(self, root: &Path, lane: Lane) -> Ended {
        println!("\n=== {self}");
        let start = Instant::now();
        let (has_passed, output, processor) = self.execute(root, lane).unwrap_or_else(|error| {
            println!("error: {error:#}");
            (false, String::new(), None)
        });
        let time = start.elapsed();
        if !has_passed && lane != Lane::Front {
            println!("\n=== output of {self}\n{output}");
        }
        println!("=== {} after {time:.1?}: {self}", if has_passed { "passed" } else { "FAILED" });
        let failures = if has_passed { Vec::new() } else { self.repetitions(&output) };
        Ended { step: self, time, processor, failures }
    }

    /// Returns whether the command has passed, its output, and its processor time.
    fn execute(&self, root: &Path, lane: Lane) -> Result<(bool, String, Option<Duration>)> {
        // A pipe would stay open for as long as a process lives that a failed test has left behind.
        let (log, times) = (NamedTempFile::new()?, NamedTempFile::new()?);
        let mut words = self.words();
        let program = words.next().expect("a step should name a program");
        let mut command = if program == "cargo" { cargo() } else { Command::new(program) };
        if cfg!(unix) {
            command = measured(&command, times.path(), lane);
        }
        command.args(words).envs(shared_variables()).envs(self.variable).current_dir(root);
        command.stdin(Stdio::null()).stdout(log.as_file().try_clone()?).stderr(log.as_file().try_clone()?);

        let mut child = command.spawn().with_context(|| format!("cannot start {program}"))?;
        let mut unprinted = log.reopen()?;
        let status = loop {
            let status = child.try_wait()?;
            if lane == Lane::Front {
                io::copy(&mut unprinted, &mut io::stdout())?;
            }
            match status {
                Some(status) => break status,
                None => thread::sleep(Duration::from_millis(50)),
            }
        };
        let output = String::from_utf8_lossy(&fs::read(&log)?).into_owned();
        Ok((status.success(), output, time_of_children(&fs::read_to_string(times)?)))
    }

    /// A command for each test program that has failed in `output`, or else the command of this step.
    ///
    /// They select the same packages as this step, and have the same variables. Otherwise, cargo would compile the
    /// crates again.
    fn repetitions(&self, output: &str) -> Vec<String> {
        let shared: String = shared_variables().map(|(name, value)| format!("{name}={value} ")).collect();
        let filter = self.tests.split_once("-- ").map_or("", |(_, filter)| filter);
        let of_tests = failed_tests(output, filter).into_iter().filter(|_| self.is_test());
        let mut commands: Vec<_> = of_tests.map(|tests| format!("{shared}{} {tests}", self.selecting(""))).collect();
        if commands.is_empty() {
            commands.push(format!("{shared}{self}"));
        }
        commands
    }

    fn is_test(&self) -> bool {
        self.command.split(' ').take(2).eq(["cargo", "test"]) && !self.command.contains("--no-run")
    }

    fn words(&self) -> impl Iterator<Item = &'static str> {
        let go_on = self.is_test().then_some("--no-fail-fast");
        self.command.split(' ').chain(go_on).chain(self.tests.split_whitespace())
    }
}

/// The variables of all steps. With `PAXOS_TOOLS=required`, a missing tool fails a step. `.ci/run` sets the other one.
pub(super) fn shared_variables() -> impl Iterator<Item = (&'static str, String)> {
    let incremental = env::var("CARGO_INCREMENTAL").ok().map(|value| ("CARGO_INCREMENTAL", value));
    incremental.into_iter().chain([("PAXOS_TOOLS", "required".to_owned())])
}

/// The program of `command` inside a shell, which afterwards writes the output of its command `times` into a file.
fn measured(command: &Command, file: &Path, lane: Lane) -> Command {
    let mut shell = without_package(Command::new("sh"));
    shell.args(["-c", r#""$@"; code=$?; times > "$0"; exit $code"#]).arg(file);
    if lane == Lane::Idle {
        shell.args(["nice", "-n", "19"]);
    }
    shell.arg(command.get_program());
    shell
}

/// The second line of `times` has the time of the children in user mode and in the kernel, such as `1m2.5s 0m0.1s`.
fn time_of_children(times: &str) -> Option<Duration> {
    let read = |time: &str| {
        let (minutes, seconds) = time.strip_suffix('s')?.split_once('m')?;
        let seconds: f64 = seconds.replace(',', ".").parse().ok()?;
        Some(Duration::from_mins(minutes.parse().ok()?) + Duration::from_secs_f64(seconds))
    };
    times.lines().nth(1)?.split_whitespace().map(read).sum()
}

/// The command as a user types it.
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((name, value)) = self.variable {
            write!(f, "{name}=\"{value}\" ")?;
        }
        f.write_str(&self.words().collect::<Vec<_>>().join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_reads_as_it_is_typed() {
        let step = Step::new("cargo doc --open").with("FLAGS", "-D all");
        assert_eq!(step.to_string(), "FLAGS=\"-D all\" cargo doc --open");
        assert_eq!(Step::new("cargo test").selecting("--lib").to_string(), "cargo test --no-fail-fast --lib");
    }

    #[test]
    fn a_step_in_the_background_fails_with_its_output() {
        let step = Step::new("cargo check").with("CARGO_TERM_COLOR", "pink");
        let (has_passed, output, processor) = step.execute(Path::new("."), Lane::Idle).unwrap();
        assert!(!has_passed && output.contains("pink`"), "{output}");
        assert_eq!(processor.is_some(), cfg!(unix));
    }

    #[test]
    fn the_processor_time_is_that_of_the_children_in_both_modes() {
        assert_eq!(time_of_children("0m9.0s 0m9.0s\n2m1.50s 0m0,5s\n"), Some(Duration::from_secs(122)));
        assert_eq!(time_of_children(""), None);
    }
}
