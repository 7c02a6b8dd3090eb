//! Defines a step of `cargo xtask ci`, and runs it while capturing its output and measuring its time.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fmt, fs, io, thread};

use anyhow::{Context as _, Result};
use tempfile::NamedTempFile;

use super::{Suite, cargo, failed_tests::rerun_options, without_package_variables};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A command that CI runs, and the conditions for running it.
#[derive(Clone, Copy)]
pub(super) struct Step {
    /// The program and its arguments, separated by spaces. An argument can't contain a space.
    command: &'static str,
    /// The `cargo test` options that select test binaries and their tests. They don't affect how crates are compiled.
    test_selection: &'static str,
    /// The name and value of an environment variable to set.
    env_var: Option<(&'static str, &'static str)>,
    /// The only suite that includes this step, or `None` if both do.
    suite: Option<Suite>,
    /// Whether a failure of this step aborts the run.
    pub(super) is_essential: bool,
}

/// How a step shares the terminal and the CPU with concurrent steps.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RunMode {
    /// The step prints its output as it runs.
    Foreground,
    /// The output is shown only after a failure, to keep it from mixing with the foreground step's output.
    Background,
    /// Like `Background`, but on Unix the step runs at the lowest priority.
    LowPriority,
}

/// The outcome of running a step.
pub(super) struct StepResult {
    pub(super) step: Step,
    pub(super) elapsed: Duration,
    /// The CPU time of the command and its child processes, which only Unix reports. Unlike `elapsed`, it is barely
    /// affected by concurrent steps.
    pub(super) cpu_time: Option<Duration>,
    /// A command that reproduces each failure. Empty if the step passed.
    pub(super) failures: Vec<String>,
}

/// What a step's command reported when it exited.
struct Execution {
    passed: bool,
    /// Stdout and stderr, interleaved.
    output: String,
    cpu_time: Option<Duration>,
}

impl Step {
    /// Creates a step that is part of both suites.
    pub(super) const fn new(command: &'static str) -> Self {
        Self { command, test_selection: "", env_var: None, suite: None, is_essential: false }
    }

    /// Creates a step that runs only with `--long`.
    pub(super) const fn long(command: &'static str) -> Self {
        Self::new(command).only_in(Suite::Long)
    }

    pub(super) const fn only_in(self, suite: Suite) -> Self {
        Self { suite: Some(suite), ..self }
    }

    pub(super) const fn with_env(self, name: &'static str, value: &'static str) -> Self {
        Self { env_var: Some((name, value)), ..self }
    }

    pub(super) const fn select_tests(self, test_selection: &'static str) -> Self {
        Self { test_selection, ..self }
    }

    pub(super) const fn essential(self) -> Self {
        Self { is_essential: true, ..self }
    }

    pub(super) fn is_in(&self, suite: Suite) -> bool {
        self.suite.is_none_or(|step_suite| step_suite == suite)
    }

    /// Runs the step and prints its outcome. A command that can't be started counts as a failure.
    pub(super) fn run(self, root: &Path, mode: RunMode) -> StepResult {
        println!("\n=== {self}");
        let start = Instant::now();
        let Execution { passed, output, cpu_time } = self.execute(root, mode).unwrap_or_else(|error| {
            println!("error: {error:#}");
            Execution { passed: false, output: String::new(), cpu_time: None }
        });
        let elapsed = start.elapsed();

        if !passed && mode != RunMode::Foreground {
            println!("\n=== output of {self}\n{output}");
        }
        println!("=== {} after {elapsed:.1?}: {self}", if passed { "passed" } else { "FAILED" });

        let failures = if passed { Vec::new() } else { self.rerun_commands(&output) };
        StepResult { step: self, elapsed, cpu_time, failures }
    }

    fn execute(&self, root: &Path, mode: RunMode) -> Result<Execution> {
        // Capture the output in a file. A pipe would stay open for as long as any process left behind by a failed test.
        let log_file = NamedTempFile::new()?;
        let times_file = NamedTempFile::new()?;

        let mut command_line = self.command_line();
        let program = command_line.next().expect("a step should name a program");
        let mut command = if program == "cargo" { cargo() } else { Command::new(program) };
        if cfg!(unix) {
            command = wrap_in_timing_shell(&command, times_file.path(), mode);
        }

        command.args(command_line).envs(shared_variables()).envs(self.env_var).current_dir(root);
        command.stdin(Stdio::null()).stdout(log_file.as_file().try_clone()?).stderr(log_file.as_file().try_clone()?);

        let mut child = command.spawn().with_context(|| format!("cannot start {program}"))?;
        let mut log_reader = log_file.reopen()?;
        let status = loop {
            let status = child.try_wait()?;
            if mode == RunMode::Foreground {
                io::copy(&mut log_reader, &mut io::stdout())?;
            }
            match status {
                Some(status) => break status,
                None => thread::sleep(POLL_INTERVAL),
            }
        };

        let output = String::from_utf8_lossy(&fs::read(&log_file)?).into_owned();
        let cpu_time = parse_child_cpu_time(&fs::read_to_string(times_file)?);
        Ok(Execution { passed: status.success(), output, cpu_time })
    }

    /// Returns a command to rerun each test binary that failed in `output`, or the step's own command if there is none.
    ///
    /// The commands select the same packages and set the same variables as the step, so that cargo doesn't recompile
    /// the crates.
    fn rerun_commands(&self, output: &str) -> Vec<String> {
        let env_prefix: String = shared_variables().map(|(name, value)| format!("{name}={value} ")).collect();
        let harness_options = self.test_selection.split_once("-- ").map_or("", |(_, harness_options)| harness_options);
        let selections = if self.runs_tests() { rerun_options(output, harness_options) } else { Vec::new() };
        if selections.is_empty() {
            return vec![format!("{env_prefix}{self}")];
        }

        let base_step = self.select_tests("");
        selections.iter().map(|selection| format!("{env_prefix}{base_step} {selection}")).collect()
    }

    fn runs_tests(&self) -> bool {
        self.command.split(' ').take(2).eq(["cargo", "test"]) && !self.command.contains("--no-run")
    }

    /// Returns the program and all of its arguments. Test steps get `--no-fail-fast`, so that one run finds every
    /// failure.
    fn command_line(&self) -> impl Iterator<Item = &'static str> {
        let no_fail_fast = self.runs_tests().then_some("--no-fail-fast");
        self.command.split(' ').chain(no_fail_fast).chain(self.test_selection.split_whitespace())
    }
}

/// Returns the environment variables that every step gets. `PAXOS_TOOLS=required` makes a missing tool fail the step,
/// and `CARGO_INCREMENTAL` is passed on from `.ci/run`.
pub(super) fn shared_variables() -> impl Iterator<Item = (&'static str, String)> {
    let incremental = env::var("CARGO_INCREMENTAL").ok().map(|value| ("CARGO_INCREMENTAL", value));
    incremental.into_iter().chain([("PAXOS_TOOLS", "required".to_owned())])
}

/// Wraps the program of `command` in a shell that measures its CPU time. After the program exits, the shell writes the
/// output of its `times` built-in to `times_file`.
fn wrap_in_timing_shell(command: &Command, times_file: &Path, mode: RunMode) -> Command {
    let mut shell = without_package_variables(Command::new("sh"));
    shell.args(["-c", r#""$@"; code=$?; times > "$0"; exit $code"#]).arg(times_file);
    if mode == RunMode::LowPriority {
        shell.args(["nice", "-n", "19"]);
    }
    shell.arg(command.get_program());
    shell
}

/// Parses the CPU time of a shell's children from the output of `times`. The second line gives their user and system
/// time, such as `1m2.5s 0m0.1s`.
fn parse_child_cpu_time(times_output: &str) -> Option<Duration> {
    let parse_duration = |text: &str| {
        let (minutes, seconds) = text.strip_suffix('s')?.split_once('m')?;
        let seconds: f64 = seconds.replace(',', ".").parse().ok()?;
        Some(Duration::from_mins(minutes.parse().ok()?) + Duration::from_secs_f64(seconds))
    };
    times_output.lines().nth(1)?.split_whitespace().map(parse_duration).sum()
}

/// Formats the command as a user would type it.
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((name, value)) = self.env_var {
            write!(f, "{name}=\"{value}\" ")?;
        }
        f.write_str(&self.command_line().collect::<Vec<_>>().join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_is_displayed_as_a_shell_command() {
        let step = Step::new("cargo doc --open").with_env("FLAGS", "-D all");
        assert_eq!(step.to_string(), "FLAGS=\"-D all\" cargo doc --open");
        assert_eq!(Step::new("cargo test").select_tests("--lib").to_string(), "cargo test --no-fail-fast --lib");
    }

    #[test]
    fn a_failed_background_step_returns_its_output() {
        // `pink` is an invalid setting, so cargo fails at once and quotes it.
        let step = Step::new("cargo check").with_env("CARGO_TERM_COLOR", "pink");
        let Execution { passed, output, cpu_time } = step.execute(Path::new("."), RunMode::LowPriority).unwrap();
        assert!(!passed && output.contains("pink`"), "{output}");
        assert_eq!(cpu_time.is_some(), cfg!(unix));
    }

    #[test]
    fn cpu_time_is_the_sum_of_child_user_and_system_time() {
        assert_eq!(parse_child_cpu_time("0m9.0s 0m9.0s\n2m1.50s 0m0,5s\n"), Some(Duration::from_secs(122)));
        assert_eq!(parse_child_cpu_time(""), None);
    }
}
