//! `cargo xtask ci`: runs everything that must pass before a change is merged. `--long` adds the checks that seldom find anything.
//!
//! Each step is a command, and is printed in the form in which a user can type it. So after a failed run, you can
//! repeat only the failed step. All steps have `PAXOS_TOOLS=required`, so a missing tool fails them. The run stops at the first failure, because the steps after a broken build would report
//! nothing new.
//!
//! Many tests wait for a cluster, or use only one core. So the steps without a deadline run beside the tests, with the lowest
//! priority.

mod step;

use std::env;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::Instant;

use anyhow::Result;

use self::step::{Cost, Priority, Step};

/// Which checks a run has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Length {
    Short,
    Long,
}

pub(crate) fn run(root: &Path, length: Length) -> Result<()> {
    println!("=== export PAXOS_TOOLS=required");
    let (start, has_failed) = (Instant::now(), AtomicBool::new(false));
    let lane = |steps: &[Step], priority| -> Result<Vec<Cost>> {
        let steps = steps.iter().filter(|step| step.is_in(length)).take_while(|_| !has_failed.load(Relaxed));
        steps.map(|step| step.run(root, priority).inspect_err(|_| has_failed.store(true, Relaxed))).collect()
    };
    let together = |steps, others, priority| -> Result<Vec<Cost>> {
        let (costs, other_costs) = thread::scope(|scope| {
            let others = scope.spawn(|| lane(others, priority));
            (lane(steps, Priority::Normal), others.join().expect("a step does not panic"))
        });
        Ok([costs?, other_costs?].concat())
    };
    let mut costs = lane(FIRST, Priority::Normal)?;
    costs.extend(together(TESTS, BESIDE, Priority::Lowest)?);
    costs.extend(lane(ALONE, Priority::Normal)?);
    costs.extend(together(LAST, OUTSIDE, Priority::Normal)?);

    println!("\n=== all {} steps passed\n seconds  processor seconds", costs.len());
    let processor = costs.iter().map(|cost| cost.processor).sum();
    costs.push(Cost { what: "in all".into(), time: start.elapsed(), processor });
    costs.iter().for_each(|cost| println!("{cost}"));
    Ok(())
}

/// The cargo that started this program, so that the steps use the same toolchain.
pub(crate) fn cargo() -> Command {
    without_package(Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into())))
}

/// Removes the variables that describe the package of this program. Otherwise cargo would build ring again, and all crates that
/// use it, whenever a user also starts cargo directly.
fn without_package(mut command: Command) -> Command {
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        command.env_remove(name);
    }
    command
}

/// The quick steps.
const FIRST: &[Step] = &[
    Step::new("fmt --all --check"),
    Step::new("fmt --manifest-path laboratory/rivals/Cargo.toml --check"),
    Step::new("fmt --manifest-path examples/seats/Cargo.toml --check"),
    Step::new("fmt --manifest-path examples/own_protocol/Cargo.toml --check"),
    Step::new("fmt --manifest-path fuzz/Cargo.toml --check"),
    Step::new("fmt --manifest-path xtask/no-std/Cargo.toml --check"),
    Step::new("clippy --workspace --all-targets --all-features -- -D warnings"),
];

const TESTS: &[Step] = &[
    // The README's test command.
    Step::new("test"),
    Step::new("test --workspace").only(Length::Short),
    // With PAXOS_FULL, the tests run all seeds, claims and scenarios. Without it, they run only a part of them.
    Step::long("test --workspace").with("PAXOS_FULL", "1"),
];

/// The steps that run beside [`TESTS`]. None of them has a deadline, so they can wait for a core.
const BESIDE: &[Step] = &[
    Step::new("doc --workspace --no-deps --all-features").with("RUSTDOCFLAGS", "-D warnings"),
    Step::new("xtask book"),
    Step::new(
        "clippy --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-targets --all-features -- -D warnings",
    ),
    Step::new("clippy --manifest-path examples/seats/Cargo.toml --target-dir target --all-targets -- -D warnings"),
    Step::long("test --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-features --no-run"),
    Step::long("test --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-features --test=*"),
    Step::long("test --workspace --features paxos-check/stateright --test second_opinion"),
    Step::long("test --workspace --test generated -- --ignored"),
    Step::long("xtask systems"),
    Step::long("xtask released"),
];

/// These tests have short deadlines, so they run alone.
const ALONE: &[Step] =
    &[Step::long("test --manifest-path laboratory/rivals/Cargo.toml --target-dir target --all-features --lib")];

/// The steps that use what [`BESIDE`] has built.
const LAST: &[Step] = &[Step::new("xtask page").only(Length::Short), Step::long("xtask page").with("PAXOS_FULL", "1")];

/// Imports the crates into programs outside this folder. This mostly uses one core, so it runs beside [`LAST`].
const OUTSIDE: &[Step] = &[Step::long("test --package xtask --test outside -- --ignored")];
