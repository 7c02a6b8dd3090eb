//! `cargo xtask released`: checks that programs written against the last release of the libraries still compile.
//!
//! cargo-semver-checks compares each library's public API with that of the release. `snapshot.rs` generates its input,
//! rustdoc's JSON for both versions, and `moved.rs` adds the items that have moved to the internal crate, `paxos-host`.

mod moved;
mod snapshot;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use self::snapshot::Snapshot;
use crate::{ci::cargo, execute, format_count, with_help};

/// The commit of the last release.
pub(crate) const RELEASE: &str = "d3977ecc";

/// Checks the libraries in `root` for breaking changes since `revision`. `only_library` limits the check to one
/// library.
pub(crate) fn run(root: &Path, revision: &str, only_library: Option<&str>) -> Result<()> {
    let mut libraries = list_libraries(root, revision)?;
    libraries.retain(|library| only_library.is_none_or(|name| name == library));
    ensure!(
        !libraries.is_empty(),
        "cannot find {} among the libraries released at {revision}",
        only_library.unwrap_or("anything to compare")
    );

    for library in &libraries {
        let parent = if LABORATORY_LIBRARIES.contains(&library.as_str()) { "laboratory" } else { "crates" };
        ensure!(
            root.join(parent).join(library).is_dir(),
            "the library {library} was released at {revision}, but {parent}/{library} no longer exists"
        );
    }

    let tool = match find_tool(root) {
        Some(tool) => tool,
        None => install_tool(root)?,
    };

    let baseline = Snapshot::check_out(root, revision)?;
    let current = Snapshot::current(root);
    baseline.write_rustdoc_json(&libraries)?;
    current.write_rustdoc_json(&libraries)?;

    // Compare the features here, because the tool can't see them in rustdoc's JSON.
    let baseline_features = baseline.feature_removal_messages(&libraries)?;
    let current_features = current.feature_removal_messages(&libraries)?;
    let mut breaking_changes: Vec<_> = baseline_features.difference(&current_features).cloned().collect();

    for library in &libraries {
        println!("Checking {library}");
        if !is_compatible(&tool, &baseline, &current, library)? {
            breaking_changes.push(format!("{library}: cargo-semver-checks failed (see its output above)"));
        }
    }

    ensure!(
        breaking_changes.is_empty(),
        "the compatibility check against {revision} failed:\n  {}\n\
         help: \"Released libraries\" in CONTRIBUTING.md explains how to extend a type without a breaking change",
        breaking_changes.join("\n  ")
    );

    let library_count = format_count(libraries.len(), "library", "libraries");
    println!("cargo-semver-checks found no breaking changes in {library_count} since {revision}.");
    Ok(())
}

/// Runs cargo-semver-checks on two versions of `library`, and returns whether the check passed.
fn is_compatible(tool: &Path, baseline: &Snapshot, current: &Snapshot, library: &str) -> Result<bool> {
    let mut semver_checks = Command::new(tool);
    // Without a release type, the tool would allow any breaking change once the version becomes 0.2.
    semver_checks.args(["semver-checks", "--release-type", "minor"]);
    semver_checks.arg("--baseline-rustdoc").arg(baseline.json_path(library));
    semver_checks.arg("--current-rustdoc").arg(current.json_path(library));
    Ok(semver_checks.status().context("cannot start cargo-semver-checks")?.success())
}

/// Finds cargo-semver-checks version [`TOOL_VERSION`] in `target/tools` or on the `PATH`.
fn find_tool(root: &Path) -> Option<PathBuf> {
    [root.join("target/tools/bin").join(TOOL_NAME), PathBuf::from(TOOL_NAME)].into_iter().find(|tool| {
        let output = Command::new(tool).args(["semver-checks", "--version"]).output();
        output.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).trim().ends_with(TOOL_VERSION))
    })
}

fn install_tool(root: &Path) -> Result<PathBuf> {
    println!(
        "Installing {TOOL_NAME} {TOOL_VERSION} into target/tools. This takes a few minutes and is needed only once."
    );

    let mut install = cargo();
    install.args(["install", TOOL_NAME, "--version", TOOL_VERSION, "--locked", "--root", "target/tools"]);
    // Optimising the tool would take more time than it saves.
    install.arg("--debug").env("CARGO_PROFILE_DEV_DEBUG", "false");

    execute(install.current_dir(root))
        .with_context(|| format!("cannot install {TOOL_NAME} {TOOL_VERSION}"))
        .map_err(|error| with_help(&error, "put that version on the PATH yourself, then run this command again"))?;
    find_tool(root)
        .with_context(|| format!("cannot find {TOOL_NAME} {TOOL_VERSION} in target/tools after installing it"))
}

/// Lists the released libraries that exist at `revision`. A library that was added later has no baseline to compare
/// with.
fn list_libraries(root: &Path, revision: &str) -> Result<Vec<String>> {
    let mut git = Command::new("git");
    git.args(["ls-tree", "-d", "--name-only", "--end-of-options", revision, "crates/"]);
    git.args(LABORATORY_LIBRARIES.map(|name| format!("laboratory/{name}")));
    let listing = git.current_dir(root).output().context("cannot start git")?;
    ensure!(
        listing.status.success(),
        "cannot find revision {revision}\n\
         help: if this is a shallow clone, run `git fetch --unshallow`"
    );

    let crate_dirs = String::from_utf8_lossy(&listing.stdout);
    let is_released_library =
        |name: &&str| !PROGRAM_CRATES.contains(name) && ![INTERNAL_CRATE, "paxos-tag"].contains(name);
    let names = crate_dirs.lines().filter_map(|dir| dir.rsplit('/').next());
    Ok(names.filter(is_released_library).map(str::to_owned).collect())
}

/// The crates in `laboratory/` that the examples import, and that users may therefore import too.
const LABORATORY_LIBRARIES: [&str; 2] = ["paxos-bench", "paxos-check"];

/// The crates in `crates/` that are programs, whose items users don't import.
const PROGRAM_CRATES: [&str; 3] = ["paxos-cli", "paxos-etcd", "paxos-quick"];

/// A library that makes no compatibility promises. Its items are checked only where another library re-exports them.
const INTERNAL_CRATE: &str = "paxos-host";

const TOOL_NAME: &str = "cargo-semver-checks";

/// A version of the tool that can read the JSON from rustdoc 1.95.
const TOOL_VERSION: &str = "0.51.0";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_commit_is_an_error() {
        let error = run(crate::root(), "no-such-commit", None).unwrap_err();
        assert!(error.to_string().contains("cannot find revision no-such-commit"), "{error}");
    }
}
