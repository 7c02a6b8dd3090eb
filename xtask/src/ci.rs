//! `cargo xtask ci`: runs everything that must pass before a change is merged. `--long` adds the checks that seldom
//! find anything.
//!
//! Each step is a command, and is printed in the form in which a user can type it. The run goes on after a failure, and
//! ends with a command for each one. Only a broken build stops it, because the later steps would report nothing new.
//!
//! Many tests wait for a cluster, or use only one core. So the steps without a deadline run beside the tests, with the
//! lowest priority.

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

use self::step::{Ended, Lane, Step, shared_variables};

/// Which checks a run has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Length {
    Short,
    Long,
}

pub(crate) fn run(root: &Path, length: Length) -> Result<()> {
    shared_variables().for_each(|(name, value)| println!("=== export {name}={value}"));
    let start = Instant::now();
    let ended = run_stages(root, length, STAGES);
    print!("{}", summary(&ended, start.elapsed()));
    ensure!(ended.iter().all(|it| it.failures.is_empty()), "some checks failed; see the summary above");
    Ok(())
}

/// The cargo that started this program, so that the steps use the same toolchain.
pub(crate) fn cargo() -> Command {
    without_package(Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into())))
}

/// Removes the variables that describe the package of this program. Otherwise cargo would build ring again, and all
/// crates that use it, whenever a user also starts cargo directly.
fn without_package(mut command: Command) -> Command {
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        command.env_remove(name);
    }
    command
}

/// Two lists of steps that run at the same time.
struct Stage {
    front: &'static [Step],
    others: &'static [Step],
    /// The lane of the others.
    lane: Lane,
}

fn run_stages(root: &Path, length: Length, stages: &[Stage]) -> Vec<Ended> {
    let is_broken = AtomicBool::new(false);
    let run_all = |steps: &[Step], lane| {
        let mut all = Vec::new();
        for step in steps.iter().filter(|step| step.is_in(length)).take_while(|_| !is_broken.load(Relaxed)) {
            let ended = step.run(root, lane);
            is_broken.fetch_or(ends_the_run(&ended), Relaxed);
            all.push(ended);
        }
        all
    };
    let mut all = Vec::new();
    for stage in stages {
        thread::scope(|scope| {
            let others = scope.spawn(|| run_all(stage.others, stage.lane));
            all.extend(run_all(stage.front, Lane::Front));
            all.extend(others.join().expect("running a step should not panic"));
        });
    }
    all
}

fn ends_the_run(ended: &Ended) -> bool {
    ended.step.is_essential && !ended.failures.is_empty()
}

/// The cost of each step, and the list of failures.
fn summary(ended: &[Ended], time: Duration) -> String {
    let row = |time: Duration, processor: Option<Duration>, what: &str| {
        let processor = processor.map_or("?".to_owned(), |time| time.as_secs().to_string());
        format!("{:>8}  {processor:>11}  {what}\n", time.as_secs())
    };
    let mut text = String::from("\n seconds  CPU seconds  step\n");
    for Ended { step, time, processor, failures } in ended {
        text += &row(*time, *processor, &format!("{}{step}", if failures.is_empty() { "" } else { "FAILED: " }));
    }
    text += &row(time, ended.iter().map(|it| it.processor).sum(), "total");

    let failed = ended.iter().filter(|it| !it.failures.is_empty()).count();
    if failed == 0 {
        return text + &format!("\n=== all {} steps passed\n", ended.len());
    }
    text += &format!("\n=== {failed} of {} steps failed. To rerun only what failed, use:\n", ended.len());
    text.extend(ended.iter().flat_map(|it| &it.failures).map(|command| format!("{command}\n")));
    if ended.iter().any(ends_the_run) {
        text += "The build failed, so the remaining steps were skipped.\n";
    }
    text
}

const STAGES: &[Stage] = &[
    Stage { front: FIRST, others: &[], lane: Lane::Beside },
    Stage { front: TESTS, others: BESIDE, lane: Lane::Idle },
    Stage { front: ALONE, others: &[], lane: Lane::Beside },
    Stage { front: LAST, others: OUTSIDE, lane: Lane::Beside },
];

/// The quick steps.
const FIRST: &[Step] = &[
    Step::new("cargo fmt --all --check"),
    Step::new("cargo fmt --manifest-path laboratory/rivals/Cargo.toml --check"),
    Step::new("cargo fmt --manifest-path examples/seats/Cargo.toml --check"),
    Step::new("cargo fmt --manifest-path examples/own_protocol/Cargo.toml --check"),
    Step::new("cargo fmt --manifest-path fuzz/Cargo.toml --check"),
    Step::new("cargo fmt --manifest-path xtask/no-std/Cargo.toml --check"),
    Step::new("mypy --strict --cache-dir=target/mypy docs/scripts"),
    Step::new("cargo clippy --workspace --all-targets --all-features --keep-going -- -D warnings"),
];

const TESTS: &[Step] = &[
    // The README's test command.
    Step::new("cargo test"),
    Step::new("cargo test --workspace --no-run").essential(),
    Step::new("cargo test --workspace").only(Length::Short),
    // With PAXOS_FULL, the tests run all seeds, claims and scenarios. Without it, they run only a part of them.
    Step::long("cargo test --workspace").with("PAXOS_FULL", "1"),
    Step::long("cargo test --workspace")
        .selecting("--test fair --test log --test port --test proof --test settings -- --ignored"),
];

/// The steps that run beside [`TESTS`]. None of them has a deadline, so they can wait for a core.
const BESIDE: &[Step] = &[
    Step::new("cargo doc --workspace --no-deps --all-features --keep-going").with("RUSTDOCFLAGS", "-D warnings"),
    Step::new("cargo xtask book"),
    Step::new(
        "cargo clippy --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-targets --all-features --keep-going -- -D warnings",
    ),
    Step::new(
        "cargo clippy --manifest-path examples/seats/Cargo.toml --target-dir target --all-targets --keep-going -- -D warnings",
    ),
    Step::long(RIVALS).selecting("--no-run"),
    Step::long(RIVALS).selecting("--test=*"),
    Step::long("cargo test --workspace --features paxos-check/stateright").selecting("--test second_opinion"),
    Step::long("cargo test --workspace").selecting("--test generated -- --ignored"),
    Step::long("cargo xtask systems"),
    Step::long("cargo xtask released"),
];

/// These tests have short deadlines, so they run alone.
const ALONE: &[Step] = &[Step::long(RIVALS).selecting("--lib")];

/// The steps that use what [`BESIDE`] has built.
const LAST: &[Step] =
    &[Step::new("cargo xtask page").only(Length::Short), Step::long("cargo xtask page").with("PAXOS_FULL", "1")];

/// Imports the crates into programs outside this folder. This mostly uses one core, so it runs beside [`LAST`].
const OUTSIDE: &[Step] = &[Step::long("cargo test --package xtask").selecting("--test outside -- --ignored")];

const RIVALS: &str = "cargo test --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-features";
