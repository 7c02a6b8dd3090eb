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
    let failure = |krate: &Crate| {
        let name = &krate.name;
        let problem = format!("{name} uses `debug_assert!`, but the test profile doesn't enable its debug assertions");
        let repair = format!(
            "write `{name} = {{ debug-assertions = true }}` under [profile.dev.package], and move any other settings \
             for this crate into the same braces"
        );
        Failure::new("Cargo.toml", problem, repair)
    };
    crates.iter().filter(asserts).filter(|krate| !is_named(krate)).map(failure).collect()
}
