//! `cargo xtask ci`: runs everything that must pass before a change is merged.
//!
//! Each step is a command, and is printed in the form in which a user can type it. So after a failed run, you can
//! repeat only the failed step. The run stops at the first failure, because the steps after a broken build would report
//! nothing new.
//!
//! Many tests wait for a cluster, or use only one core. So the steps without a deadline run beside the tests, with the lowest
//! priority.

use std::env;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use crate::execute;

pub(crate) fn run(root: &Path) -> Result<()> {
    let (start, has_failed) = (Instant::now(), AtomicBool::new(false));
    let lane = |steps: &[Step], run: fn(&mut Command) -> Result<()>| -> Result<Vec<(String, Duration)>> {
        let steps = steps.iter().take_while(|_| !has_failed.load(Relaxed));
        steps.map(|step| timed(root, step, run).inspect_err(|_| has_failed.store(true, Relaxed))).collect()
    };
    let together = |steps, others, run_others| -> Result<Vec<_>> {
        let (times, other_times) = thread::scope(|scope| {
            let others = scope.spawn(|| lane(others, run_others));
            (lane(steps, execute), others.join().expect("a step does not panic"))
        });
        Ok([times?, other_times?].concat())
    };
    let times = [
        lane(FIRST, execute)?,
        together(TESTS, BESIDE, in_background)?,
        lane(ALONE, execute)?,
        together(LAST, OUTSIDE, execute)?,
    ]
    .concat();
    println!("\n=== all {} steps passed in {:.1?}", times.len(), start.elapsed());
    for (typed, time) in times {
        println!("{time:>10.1?}  {typed}");
    }
    Ok(())
}

fn timed(root: &Path, step: &Step, run: fn(&mut Command) -> Result<()>) -> Result<(String, Duration)> {
    let (typed, start, (variable, arguments)) = (as_typed(step), Instant::now(), step);
    println!("\n=== {typed}");
    let result = run(cargo().args(arguments.split(' ')).envs(*variable).current_dir(root));
    let time = start.elapsed();
    result.with_context(|| format!("`{typed}` failed after {time:.1?}"))?;
    println!("=== passed in {time:.1?}: {typed}");
    Ok((typed, time))
}

/// Runs a command with the lowest priority. Its output is shown only in the error, so that it does not mix with that of the
/// tests.
fn in_background(command: &mut Command) -> Result<()> {
    let mut nice = Command::new("nice");
    nice.args(["-n", "19"]).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => nice.env(name, value),
            None => nice.env_remove(name),
        };
    }
    nice.current_dir(command.get_current_dir().unwrap_or(Path::new(".")));
    let output = if cfg!(unix) { nice.output() } else { command.output() }.context("it cannot be started")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
    Ok(())
}

/// The cargo that started this program, so that the steps use the same toolchain.
///
/// It does not inherit the variables that describe the package of this program. Otherwise cargo would build ring again, and
/// all crates that use it, whenever a user also starts cargo directly.
pub(crate) fn cargo() -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        cargo.env_remove(name);
    }
    cargo
}

/// A variable of the environment with its value, and the command without `cargo`. No argument contains a space.
type Step = (Option<(&'static str, &'static str)>, &'static str);

/// The command as a user types it.
fn as_typed((variable, arguments): &Step) -> String {
    let variable = variable.map_or_else(String::new, |(name, value)| format!("{name}=\"{value}\" "));
    format!("{variable}cargo {arguments}")
}

/// The quick steps.
const FIRST: &[Step] = &[
    (None, "fmt --all --check"),
    (None, "fmt --manifest-path laboratory/rivals/Cargo.toml --check"),
    (None, "fmt --manifest-path examples/seats/Cargo.toml --check"),
    (None, "clippy --workspace --all-targets --all-features -- -D warnings"),
];

const TESTS: &[Step] = &[
    // The README's test command.
    (None, "test"),
    // With PAXOS_FULL, the tests run all seeds, claims and scenarios. Without it, they run only a part of them.
    (Some(("PAXOS_FULL", "1")), "test --workspace"),
];

/// The steps that run beside [`TESTS`]. None of them has a deadline, so they can wait for a core.
const BESIDE: &[Step] = &[
    (Some(("RUSTDOCFLAGS", "-D warnings")), "doc --workspace --no-deps --all-features"),
    // With PAXOS_FULL, the book must also have the page as one file.
    (Some(("PAXOS_FULL", "1")), "xtask book"),
    (
        None,
        "clippy --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-targets --all-features -- -D warnings",
    ),
    (None, "test --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-features --no-run"),
    (None, "test --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-features --test=*"),
    (None, "test --workspace --features paxos-check/stateright --test second_opinion"),
    (None, "xtask systems"),
];

/// These tests have short deadlines, so they run alone.
const ALONE: &[Step] =
    &[(None, "test --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-features --lib")];

/// The steps that use what [`BESIDE`] has built.
const LAST: &[Step] = &[(Some(("PAXOS_FULL", "1")), "xtask page")];

/// Imports the crates into programs outside this folder. This mostly uses one core, so it runs beside [`LAST`].
const OUTSIDE: &[Step] = &[(None, "test --package xtask --test outside -- --ignored")];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_reads_as_it_is_typed() {
        assert_eq!(as_typed(&FIRST[0]), "cargo fmt --all --check");
        assert_eq!(as_typed(&BESIDE[0]), "RUSTDOCFLAGS=\"-D warnings\" cargo doc --workspace --no-deps --all-features");
    }

    #[test]
    fn a_step_in_the_background_fails_with_its_output() {
        let error = timed(Path::new("."), &(Some(("CARGO_TERM_COLOR", "pink")), "check"), in_background).unwrap_err();
        assert!(format!("{error:#}").contains("pink`"), "{error:#}");
        assert!(timed(Path::new("."), &(None, "--version"), in_background).is_ok());
    }
}
