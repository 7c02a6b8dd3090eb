//! The tests must run each `debug_assert!`. The profile of the tests leaves them out, except in the crates that it
//! names.

use super::Failure;
use super::workspace::{Crate, TextFile, find};

pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let manifest = find(files, "Cargo.toml").map_or("", |file| &file.text);
    let profile = manifest.split("\n[").find(|table| table.starts_with("profile.dev.package]")).unwrap_or_default();
    let is_named = |krate: &&Crate| {
        let begins = format!("{} = {{", krate.name);
        profile.lines().any(|line| line.starts_with(&begins) && line.contains("debug-assertions = true"))
    };
    let asserts = |krate: &&Crate| {
        let folder = format!("{}/", krate.folder);
        let mut sources = files.iter().filter(|file| file.is_rust() && file.path.starts_with(&folder));
        krate.name != "xtask" && sources.any(|file| file.text.contains("debug_assert"))
    };
    let repair = |krate: &Crate| {
        format!(
            "no test runs the `debug_assert!` of {0}: write `{0} = {{ debug-assertions = true }}` below [profile.dev.package]",
            krate.name
        )
    };
    crates
        .iter()
        .filter(asserts)
        .filter(|krate| !is_named(krate))
        .map(|krate| Failure::new("Cargo.toml", repair(krate)))
        .collect()
}
