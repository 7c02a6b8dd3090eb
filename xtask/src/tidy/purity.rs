//! The pure crates are state machines without a clock, random numbers, input or output, so that every tool can run
//! them.
//!
//! The compiler proves most of this. `xtask/no-std` builds `paxos-protocols` without the standard library, which fails
//! if a pure crate uses it: see `xtask/tests/no_std.rs`. The standard library is also the only source of hash maps. The
//! iteration order of a hash map differs from run to run, so the same state and event could have different effects. The
//! checks in this file make sure that `paxos-protocols` contains every pure crate, and that no pure crate depends on
//! another package. They also check the lints of all crates.

use super::Failure;
use super::direction::{ALL_PURE, is_pure};
use super::workspace::{Crate, TextFile, find};

/// A pure crate may depend only on crates of this workspace, and optionally on `serde`. So a program that imports a
/// role compiles no other packages.
pub(crate) fn dependencies(crates: &[Crate]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for krate in crates.iter().filter(|krate| is_pure(&krate.name)) {
        for dependency in krate.dependencies.iter().filter(|used| !used.in_workspace && !used.for_tests) {
            let repair = match (dependency.name.as_str(), dependency.optional) {
                ("serde", true) => continue,
                ("serde", false) => "add `optional = true` to the serde dependency".to_owned(),
                (name, _) => format!("remove {name}, or make it a dev-dependency if only tests use it"),
            };
            let problem = "a pure crate's only external dependency may be serde, which must be optional";
            failures.push(Failure::new(krate.manifest(), problem, repair));
        }
    }
    failures
}

/// `xtask/no-std` builds the crate `paxos-protocols` without std. So it must export every other pure crate.
pub(crate) fn built_without_std(files: &[TextFile]) -> Vec<Failure> {
    const PROOF: &str = "crates/paxos-protocols/src/lib.rs";
    let text = find(files, PROOF).map_or("", |file| file.text.as_str());
    let problem = "paxos-protocols must re-export every other pure crate, so that the no_std test covers them all";
    exports()
        .filter(|line| !text.lines().any(|found| found == line))
        .map(|line| Failure::new(PROOF, problem, format!("add `{line}`")))
        .collect()
}

/// The lines with which `paxos-protocols` exports all other pure crates.
pub(super) fn exports() -> impl Iterator<Item = String> {
    ALL_PURE.split_whitespace().map(|name| format!("pub use paxos_{name} as {name};"))
}

/// The workspace must forbid unsafe code, and every crate must use the lints of the workspace.
pub(crate) fn lints(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let says = |path: &str, table: &str, entry: &str| {
        find(files, path).is_some_and(|file| {
            let mut lines = file.text.lines().skip_while(|line| line.trim() != table).skip(1);
            lines.by_ref().take_while(|line| !line.starts_with('[')).any(|line| line.trim() == entry)
        })
    };
    let mut failures = Vec::new();
    if !says("Cargo.toml", "[workspace.lints.rust]", "unsafe_code = \"forbid\"") {
        let repair = "set `unsafe_code = \"forbid\"` in [workspace.lints.rust]";
        failures.push(Failure::new("Cargo.toml", "the workspace must forbid unsafe code", repair));
    }
    // The attribute that exports a function to the page counts as unsafe, so `paxos-page` has its own lints.
    for krate in crates.iter().filter(|krate| krate.name != "paxos-page") {
        if !says(&krate.manifest(), "[lints]", "workspace = true") {
            let repair = "add a `[lints]` table with `workspace = true`";
            failures.push(Failure::new(krate.manifest(), "every crate must inherit the workspace's lints", repair));
        }
    }
    failures
}
