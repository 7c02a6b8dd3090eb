//! `cargo xtask ci`: runs every check that must pass before a change is merged. `--long` adds the checks that rarely
//! find a problem.
//!
//! Each step is one command, printed as a user would type it. The run continues after a failure, and its summary gives
//! a command to reproduce each one. Only a broken build aborts the run, because the later steps would report nothing
//! new.
//!
//! Many tests wait for a cluster or use only one core. To use the idle cores, the steps that have no deadline run
//! alongside the tests at the lowest priority.

mod failed_tests;
mod step;

#[cfg(test)]
mod tests;

use std::env;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use self::step::{RunMode, Step, StepResult, shared_variables};

/// The set of checks to run: the default one, or the larger one that `--long` selects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Suite {
    Short,
    Long,
}

pub(crate) fn run(root: &Path, suite: Suite) -> Result<()> {
    for (name, value) in shared_variables() {
        println!("=== export {name}={value}");
    }

    let start = Instant::now();
    let results = run_stages(root, suite, STAGES);

    print!("{}", format_summary(&results, start.elapsed()));
    ensure!(results.iter().all(|result| result.failures.is_empty()), "some checks failed; see the summary above");
    Ok(())
}

/// Returns a command for the cargo that started xtask, so that the steps use the same toolchain.
pub(crate) fn cargo() -> Command {
    without_package_variables(Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into())))
}

/// Removes the environment variables that cargo sets to describe the xtask package. Otherwise, cargo would rebuild ring
/// and every crate that depends on it whenever a user also runs cargo directly.
fn without_package_variables(mut command: Command) -> Command {
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        command.env_remove(name);
    }
    command
}

/// Two lists of steps that run concurrently. The steps within each list run in order.
struct Stage {
    foreground: &'static [Step],
    background: &'static [Step],
    background_mode: RunMode,
}

/// Runs the stages in order and returns the result of each step that ran. No more steps start after an essential step
/// has failed.
fn run_stages(root: &Path, suite: Suite, stages: &[Stage]) -> Vec<StepResult> {
    let is_aborted = AtomicBool::new(false);
    let run_steps = |steps: &[Step], mode| {
        let mut results = Vec::new();
        for step in steps.iter().filter(|step| step.is_in(suite)) {
            if is_aborted.load(Relaxed) {
                break;
            }

            let result = step.run(root, mode);
            is_aborted.fetch_or(aborts_run(&result), Relaxed);
            results.push(result);
        }
        results
    };

    let mut results = Vec::new();
    for stage in stages {
        thread::scope(|scope| {
            let background_thread = scope.spawn(|| run_steps(stage.background, stage.background_mode));
            results.extend(run_steps(stage.foreground, RunMode::Foreground));
            results.extend(background_thread.join().expect("running a step should not panic"));
        });
    }
    results
}

fn aborts_run(result: &StepResult) -> bool {
    result.step.is_essential && !result.failures.is_empty()
}

/// Formats a table of the time that each step took, followed by the commands that reproduce the failures.
fn format_summary(results: &[StepResult], total_time: Duration) -> String {
    let format_row = |elapsed: Duration, cpu_time: Option<Duration>, label: &str| {
        let cpu_seconds = cpu_time.map_or("?".to_owned(), |time| time.as_secs().to_string());
        format!("{:>8}  {cpu_seconds:>11}  {label}\n", elapsed.as_secs())
    };

    let mut text = String::from("\n seconds  CPU seconds  step\n");
    for StepResult { step, elapsed, cpu_time, failures } in results {
        let failure_prefix = if failures.is_empty() { "" } else { "FAILED: " };
        text += &format_row(*elapsed, *cpu_time, &format!("{failure_prefix}{step}"));
    }
    let total_cpu_time = results.iter().map(|result| result.cpu_time).sum();
    text += &format_row(total_time, total_cpu_time, "total");

    let failed_count = results.iter().filter(|result| !result.failures.is_empty()).count();
    if failed_count == 0 {
        return text + &format!("\n=== all {} steps passed\n", results.len());
    }

    text += &format!("\n=== {failed_count} of {} steps failed. To rerun only what failed, use:\n", results.len());
    text.extend(results.iter().flat_map(|result| &result.failures).map(|command| format!("{command}\n")));
    if results.iter().any(aborts_run) {
        text += "The build failed, so the remaining steps were skipped.\n";
    }
    text
}

const STAGES: &[Stage] = &[
    Stage { foreground: LINT_STEPS, background: &[], background_mode: RunMode::Background },
    Stage { foreground: TEST_STEPS, background: LOW_PRIORITY_STEPS, background_mode: RunMode::LowPriority },
    Stage { foreground: TIMING_SENSITIVE_STEPS, background: &[], background_mode: RunMode::Background },
    Stage { foreground: PAGE_STEPS, background: EXTERNAL_PROGRAM_STEPS, background_mode: RunMode::Background },
];

/// The formatting and lint checks, which run first because they are fast.
const LINT_STEPS: &[Step] = &[
    Step::new("cargo fmt --all --check"),
    Step::new("cargo fmt --manifest-path laboratory/rivals/Cargo.toml --check"),
    Step::new("cargo fmt --manifest-path examples/seats/Cargo.toml --check"),
    Step::new("cargo fmt --manifest-path examples/own_protocol/Cargo.toml --check"),
    Step::new("cargo fmt --manifest-path fuzz/Cargo.toml --check"),
    Step::new("cargo fmt --manifest-path xtask/no-std/Cargo.toml --check"),
    Step::new("mypy --strict --cache-dir=target/mypy docs/scripts"),
    Step::new("cargo clippy --workspace --all-targets --all-features --keep-going -- -D warnings"),
];

const TEST_STEPS: &[Step] = &[
    // The README's test command.
    Step::new("cargo test"),
    Step::new("cargo test --workspace --no-run").essential(),
    Step::new("cargo test --workspace").only_in(Suite::Short),
    // With `PAXOS_FULL`, the tests run all seeds, scenarios and claims (model checker searches) instead of a subset.
    Step::long("cargo test --workspace").with_env("PAXOS_FULL", "1"),
    Step::long("cargo test --workspace")
        .select_tests("--test fair --test log --test port --test proof --test settings -- --ignored"),
    Step::long("cargo test --workspace").select_tests("--test backlogs --test retries -- --ignored"),
    // The other ignored test in this program is a node, which only the tests may start.
    Step::long("cargo test --workspace").select_tests("--test course -- --ignored labs::").with_env("PAXOS_FULL", "1"),
];

/// The steps that run alongside [`TEST_STEPS`]. None of them has a deadline, so they can wait for a free core.
const LOW_PRIORITY_STEPS: &[Step] = &[
    Step::new("cargo doc --workspace --no-deps --all-features --keep-going").with_env("RUSTDOCFLAGS", "-D warnings"),
    Step::long("cargo xtask book"),
    // `cargo paxos check` builds this selection of features, which no test uses.
    Step::new("cargo clippy --package paxos-lenses --no-default-features -- -D warnings"),
    Step::long(
        "cargo clippy --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-targets --all-features --keep-going -- -D warnings",
    ),
    Step::new(
        "cargo clippy --manifest-path examples/seats/Cargo.toml --target-dir target --all-targets --keep-going -- -D warnings",
    ),
    Step::long(RIVALS_TEST_COMMAND).select_tests("--no-run"),
    Step::long(RIVALS_TEST_COMMAND).select_tests("--test=*"),
    Step::long("cargo test --workspace --features paxos-check/stateright").select_tests("--test second_opinion"),
    Step::long("cargo test --workspace").select_tests("--test generated -- --ignored"),
    Step::long("cargo test --workspace").select_tests("--test check_roles -- --ignored"),
    Step::long("cargo xtask systems"),
    Step::long("cargo xtask compat"),
];

/// These tests have short deadlines, so they run alone.
const TIMING_SENSITIVE_STEPS: &[Step] = &[Step::long(RIVALS_TEST_COMMAND).select_tests("--lib")];

/// The checks of the `paxos play` page, which reuse what [`LOW_PRIORITY_STEPS`] have built.
const PAGE_STEPS: &[Step] =
    &[Step::new("cargo xtask page").only_in(Suite::Short), Step::long("cargo xtask page").with_env("PAXOS_FULL", "1")];

/// Builds programs outside this workspace that import its crates. This mostly uses one core, so it runs alongside
/// [`PAGE_STEPS`].
const EXTERNAL_PROGRAM_STEPS: &[Step] =
    &[Step::long("cargo test --package xtask").select_tests("--test outside -- --ignored")];

/// Tests `laboratory/rivals`, the separate workspace that benchmarks other libraries.
const RIVALS_TEST_COMMAND: &str =
    "cargo test --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-features";
