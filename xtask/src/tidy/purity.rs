//! Checks that the pure crates (the protocols) remain state machines without a clock, random numbers or I/O, so that
//! every tool can run them.
//!
//! The compiler does most of the work: `xtask/no-std` builds `paxos-protocols` without the standard library, which
//! fails if any pure crate uses it (see `xtask/tests/no_std.rs`). That also rules out hash maps, whose iteration order
//! varies between runs and could make the same state and event produce different effects.
//!
//! This module checks that `paxos-protocols` includes every pure crate and that no pure crate has external
//! dependencies. It also checks the lint settings of all crates.

use super::Failure;
use super::direction::{ALL_PURE, is_pure};
use super::workspace::{Crate, TextFile, find};

/// Checks that pure crates depend only on workspace crates and, optionally, on `serde`. A program that imports a role
/// then compiles no third-party packages.
pub(crate) fn check_dependencies(crates: &[Crate]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for krate in crates.iter().filter(|krate| is_pure(&krate.name)) {
        let external_dependencies = krate.dependencies.iter().filter(|dependency| !dependency.in_workspace);
        for dependency in external_dependencies.filter(|dependency| !dependency.is_dev) {
            let help = match (dependency.name.as_str(), dependency.optional) {
                ("serde", true) => continue,
                ("serde", false) => "add `optional = true` to the serde dependency".to_owned(),
                (name, _) => format!("remove {name}, or make it a dev-dependency if only tests use it"),
            };
            let problem = "a pure crate's only external dependency may be serde, which must be optional";
            failures.push(Failure::new(krate.manifest_path(), problem, help));
        }
    }
    failures
}

/// Checks that `paxos-protocols` re-exports every other pure crate, so that `xtask/no-std` builds them all.
pub(crate) fn check_re_exports(files: &[TextFile]) -> Vec<Failure> {
    const PROTOCOLS_LIB: &str = "crates/paxos-protocols/src/lib.rs";
    let text = find(files, PROTOCOLS_LIB).map_or("", |file| file.text.as_str());
    let problem = "paxos-protocols must re-export every other pure crate, so that the no_std test covers them all";

    required_re_exports()
        .filter(|re_export| !text.lines().any(|line| line == re_export))
        .map(|re_export| Failure::new(PROTOCOLS_LIB, problem, format!("add `{re_export}`")))
        .collect()
}

/// Returns the `pub use` lines that `paxos-protocols` must contain, one for each other pure crate.
pub(super) fn required_re_exports() -> impl Iterator<Item = String> {
    ALL_PURE.split_whitespace().map(|name| format!("pub use paxos_{name} as {name};"))
}

/// Checks that the workspace forbids unsafe code and that every crate inherits the workspace's lints.
pub(crate) fn check_lints(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let table_has_entry = |path: &str, table: &str, entry: &str| {
        let Some(manifest) = find(files, path) else { return false };
        let lines_after_heading = manifest.text.lines().skip_while(|line| line.trim() != table).skip(1);
        lines_after_heading.take_while(|line| !line.starts_with('[')).any(|line| line.trim() == entry)
    };

    let mut failures = Vec::new();
    if !table_has_entry("Cargo.toml", "[workspace.lints.rust]", "unsafe_code = \"forbid\"") {
        let help = "set `unsafe_code = \"forbid\"` in [workspace.lints.rust]";
        failures.push(Failure::new("Cargo.toml", "the workspace must forbid unsafe code", help));
    }

    // `paxos-page` has its own lints, because the attribute that exports a function to JavaScript counts as unsafe.
    for krate in crates.iter().filter(|krate| krate.name != "paxos-page") {
        if !table_has_entry(&krate.manifest_path(), "[lints]", "workspace = true") {
            let help = "add a `[lints]` table with `workspace = true`";
            failures.push(Failure::new(krate.manifest_path(), "every crate must inherit the workspace's lints", help));
        }
    }
    failures
}
