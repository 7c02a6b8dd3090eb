//! `cargo xtask released`: checks that programs which use the last release of the libraries still compile.
//!
//! cargo-semver-checks compares the public items of each library with those of the release.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::ci::cargo;

/// The commit of the last release.
pub(crate) const RELEASE: &str = "c3a0b3ed";

/// Compares the libraries in `root` with those of `revision`.
pub(crate) fn run(root: &Path, revision: &str) -> Result<()> {
    let libraries = libraries(root, revision)?;
    for library in &libraries {
        ensure!(
            root.join("crates").join(library).is_dir(),
            "{revision} has the library {library}, which is now missing"
        );
    }
    let tool = cargo().args(["semver-checks", "--version"]).output();
    ensure!(
        tool.is_ok_and(|tool| tool.status.success()),
        "cargo-semver-checks is missing. Install it with `{INSTALL}`"
    );

    let mut check = cargo();
    // Without a release type, the tool would allow every break as soon as the version is 0.2.
    check.args(["semver-checks", "--release-type", "minor", "--all-features", "--baseline-rev", revision]);
    check.args(libraries.iter().flat_map(|library| ["--package", library]));
    // All libraries share their compiled dependencies. They must not share a target directory, because the descriptions of
    // both versions of a library have the same file name.
    check.env("CARGO_BUILD_BUILD_DIR", root.join("target/released"));
    check.env_remove("CARGO_TARGET_DIR").env_remove("CARGO_BUILD_TARGET_DIR");
    let status = check.current_dir(root).status().context("cargo did not start")?;
    ensure!(
        status.success(),
        "the libraries have not passed the comparison with {revision}: see the messages above. \"Released libraries\" in \
         CONTRIBUTING.md explains how to extend a type without a break"
    );
    println!("cargo-semver-checks has found no break in the {} libraries of {revision}.", libraries.len());
    Ok(())
}

/// The libraries that `revision` has. A newer library has nothing to be compared with.
fn libraries(root: &Path, revision: &str) -> Result<Vec<String>> {
    let mut git = Command::new("git");
    git.args(["ls-tree", "-d", "--name-only", "--end-of-options", &format!("{revision}:crates")]);
    let folders = git.current_dir(root).output().context("git did not start")?;
    ensure!(
        folders.status.success(),
        "this repository has no commit {revision} with a folder `crates`. In a shallow clone, run `git fetch --unshallow`"
    );
    let folders = String::from_utf8_lossy(&folders.stdout);
    Ok(folders.lines().filter(|name| !PROGRAMS.contains(name)).map(str::to_owned).collect())
}

/// These crates in `crates/` are programs. No user imports their items.
const PROGRAMS: [&str; 3] = ["paxos-cli", "paxos-etcd", "paxos-quick"];

/// This version of the tool can read the descriptions that rustdoc 1.95 writes.
const INSTALL: &str = "cargo install cargo-semver-checks --version 0.51.0 --locked";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_commit_is_an_error() {
        let error = run(crate::root(), "no-such-commit").unwrap_err();
        assert!(error.to_string().contains("has no commit no-such-commit"), "{error}");
    }
}
