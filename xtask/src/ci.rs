//! `cargo xtask ci`: runs everything that must pass before a change is merged.
//!
//! Each step is a command, and is printed in the form in which a user can type it. So after a failed run, you can
//! repeat only the failed step. The run stops at the first failure, because the steps after a broken build would report
//! nothing new.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};

use crate::execute;

pub(crate) fn run(root: &Path) -> Result<()> {
    let mut times: Vec<(String, Duration)> = Vec::new();
    for step @ (variable, arguments) in STEPS {
        let typed = as_typed(step);
        println!("\n=== {typed}");
        let start = Instant::now();
        let mut command = Command::new(cargo());
        let result = execute(command.args(arguments.split(' ')).envs(*variable).current_dir(root));
        let time = start.elapsed();
        result.with_context(|| format!("`{typed}` failed after {time:.1?}"))?;
        println!("=== passed in {time:.1?}");
        times.push((typed, time));
    }
    println!("\n=== all {} steps passed", times.len());
    for (typed, time) in times {
        println!("{time:>10.1?}  {typed}");
    }
    Ok(())
}

/// The cargo that started this program, so that the steps use the same toolchain.
pub(crate) fn cargo() -> OsString {
    std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into())
}

/// A variable of the environment with its value, and the command without `cargo`. No argument contains a space.
type Step = (Option<(&'static str, &'static str)>, &'static str);

/// The command as a user types it.
fn as_typed((variable, arguments): &Step) -> String {
    let variable = variable.map_or_else(String::new, |(name, value)| format!("{name}=\"{value}\" "));
    format!("{variable}cargo {arguments}")
}

/// In each workspace, the quick steps come first. The workspace `rivals` is compiled into the folder of the main
/// workspace, so that shared dependencies are compiled only once.
const STEPS: &[Step] = &[
    (None, "fmt --all --check"),
    (None, "clippy --workspace --all-targets --all-features -- -D warnings"),
    (Some(("RUSTDOCFLAGS", "-D warnings")), "doc --workspace --no-deps --all-features"),
    // The README's test command.
    (None, "test"),
    // With PAXOS_FULL, the tests run all seeds, claims and scenarios. Without it, they run only a part of them.
    (Some(("PAXOS_FULL", "1")), "test --workspace"),
    (None, "test --workspace --features paxos-check/stateright --test second_opinion"),
    // Imports the crates into programs outside this folder: 140 CPU seconds.
    (None, "test --package xtask --test outside -- --ignored"),
    (None, "fmt --manifest-path laboratory/rivals/Cargo.toml --check"),
    (None, "clippy --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-targets -- -D warnings"),
    (None, "test --manifest-path laboratory/rivals/Cargo.toml --target-dir target"),
    // Fails if our log has become clearly slower than `omnipaxos`.
    (
        None,
        "bench --manifest-path laboratory/rivals/Cargo.toml --target-dir target --no-default-features --bench log_ratio",
    ),
    // With PAXOS_FULL, these two must also build the page as one file.
    (Some(("PAXOS_FULL", "1")), "xtask book"),
    (Some(("PAXOS_FULL", "1")), "xtask page"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_reads_as_it_is_typed() {
        assert_eq!(as_typed(&STEPS[0]), "cargo fmt --all --check");
        assert_eq!(as_typed(&STEPS[2]), "RUSTDOCFLAGS=\"-D warnings\" cargo doc --workspace --no-deps --all-features");
    }
}
