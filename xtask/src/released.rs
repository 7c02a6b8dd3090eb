//! `cargo xtask released`: checks that programs which use the last release of the libraries still compile.
//!
//! cargo-semver-checks compares the public items of each library with those of the release. `version.rs` describes both
//! versions for it, and `moved.rs` adds the items that have moved to the internal crate.

mod moved;
mod version;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use self::version::Version;
use crate::{ci::cargo, counted, execute, with_help};

/// The commit of the last release.
pub(crate) const RELEASE: &str = "364ee5d9";

/// Compares the libraries in `root` with those of `revision`: all of them, or `only` one.
pub(crate) fn run(root: &Path, revision: &str, only: Option<&str>) -> Result<()> {
    let mut libraries = libraries(root, revision)?;
    libraries.retain(|library| only.is_none_or(|only| only == library));
    ensure!(
        !libraries.is_empty(),
        "cannot find {} among the libraries released at {revision}",
        only.unwrap_or("anything to compare")
    );
    for library in &libraries {
        ensure!(
            root.join("crates").join(library).is_dir(),
            "the library {library} was released at {revision}, but crates/{library} no longer exists"
        );
    }
    let tool = find_tool(root).map_or_else(|| install_tool(root), Ok)?;

    let released = Version::of_commit(root, revision)?;
    let current = Version::current(root);
    released.describe(&libraries)?;
    current.describe(&libraries)?;
    // The descriptions have no features, so the tool cannot compare them.
    let lost = &released.features(&libraries)? - &current.features(&libraries)?;
    let mut breaks: Vec<_> = lost.into_iter().collect();
    for library in &libraries {
        println!("Checking {library}");
        let mut check = Command::new(&tool);
        // Without a release type, the tool would allow every break as soon as the version is 0.2.
        check.args(["semver-checks", "--release-type", "minor"]);
        check.arg("--baseline-rustdoc").arg(released.description(library));
        check.arg("--current-rustdoc").arg(current.description(library));
        if !check.status().context("cannot start cargo-semver-checks")?.success() {
            breaks.push(format!("{library}: cargo-semver-checks failed (see its output above)"));
        }
    }
    ensure!(
        breaks.is_empty(),
        "the compatibility check against {revision} failed:\n  {}\n\
         help: \"Released libraries\" in CONTRIBUTING.md explains how to extend a type without a breaking change",
        breaks.join("\n  ")
    );
    let checked = counted(libraries.len(), "library", "libraries");
    println!("cargo-semver-checks found no breaking changes in {checked} since {revision}.");
    Ok(())
}

/// cargo-semver-checks of version [`VERSION`], in `target/tools` or on the `PATH`.
fn find_tool(root: &Path) -> Option<PathBuf> {
    [root.join("target/tools/bin").join(TOOL), PathBuf::from(TOOL)].into_iter().find(|tool| {
        let answer = Command::new(tool).args(["semver-checks", "--version"]).output();
        answer.is_ok_and(|answer| String::from_utf8_lossy(&answer.stdout).trim().ends_with(VERSION))
    })
}

fn install_tool(root: &Path) -> Result<PathBuf> {
    println!("Installing {TOOL} {VERSION} into target/tools. This takes a few minutes and is needed only once.");
    let mut install = cargo();
    install.args(["install", TOOL, "--version", VERSION, "--locked", "--root", "target/tools"]);
    // Optimisation would take longer than it saves.
    install.arg("--debug").env("CARGO_PROFILE_DEV_DEBUG", "false");
    execute(install.current_dir(root))
        .with_context(|| format!("cannot install {TOOL} {VERSION}"))
        .map_err(|error| with_help(&error, "put that version on the PATH yourself, then run this command again"))?;
    find_tool(root).with_context(|| format!("cannot find {TOOL} {VERSION} in target/tools after installing it"))
}

/// The libraries that `revision` has. A newer library has nothing to be compared with.
fn libraries(root: &Path, revision: &str) -> Result<Vec<String>> {
    let mut git = Command::new("git");
    git.args(["ls-tree", "-d", "--name-only", "--end-of-options", &format!("{revision}:crates")]);
    let folders = git.current_dir(root).output().context("cannot start git")?;
    ensure!(
        folders.status.success(),
        "cannot find revision {revision}, or it has no `crates` directory\n\
         help: if this is a shallow clone, run `git fetch --unshallow`"
    );
    let folders = String::from_utf8_lossy(&folders.stdout);
    let is_library = |name: &&str| !PROGRAMS.contains(name) && ![INTERNAL, "paxos-tag"].contains(name);
    Ok(folders.lines().filter(is_library).map(str::to_owned).collect())
}

/// These crates in `crates/` are programs. No user imports their items.
const PROGRAMS: [&str; 3] = ["paxos-cli", "paxos-etcd", "paxos-quick"];

/// This library promises importers nothing. Its items count only where another library exports them.
const INTERNAL: &str = "paxos-host";

const TOOL: &str = "cargo-semver-checks";

/// This version of the tool can read the descriptions that rustdoc 1.95 writes.
const VERSION: &str = "0.51.0";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_commit_is_an_error() {
        let error = run(crate::root(), "no-such-commit", None).unwrap_err();
        assert!(error.to_string().contains("cannot find revision no-such-commit"), "{error}");
    }
}
