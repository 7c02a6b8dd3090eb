//! `cargo xtask compat`: checks that the last release's examples still compile against today's crates.
//!
//! Today's examples can't show this, because a change that breaks them also updates them. The check therefore makes a
//! copy of the working tree in which `examples/` comes from the release, and runs `cargo check` on each package there.
//! If a break is deliberate, [`UPGRADE_PATCH`] applies the changelog's upgrade step to the old examples first.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::files::{self, TextFile};
use crate::{ci::cargo, combine_results, execute, with_help};

pub(crate) fn run(root: &Path) -> Result<()> {
    let changelog = fs::read_to_string(root.join("CHANGELOG.md")).context("cannot read CHANGELOG.md")?;
    let commit = last_release_commit(&changelog).context(
        "cannot find the last release's commit, because its heading in CHANGELOG.md doesn't include one\n\
         help: write the heading as `## VERSION (COMMIT, DATE)`",
    )?;

    let copy = root.join(COPY_DIR);
    check_out_examples(root, commit, &copy)?;
    let mut manifests = files::read_all(&copy)?;
    manifests.retain(|file| file.name() == "Cargo.toml");
    ensure!(!manifests.is_empty(), "cannot find any package among the examples of {commit}");

    copy_working_tree(root, &copy)?;
    write_workspace_manifest(root, &copy, &manifests)?;

    let help = format!(
        "keep the examples of the last release ({commit}) compiling. If the break is deliberate, follow \
         \"Compatibility\" in CONTRIBUTING.md"
    );
    let results = manifests.iter().map(|manifest| check_package(root, &copy, manifest));
    combine_results(results).map_err(|error| with_help(&error, &help))?;

    println!("The examples of the last release ({commit}) compile against today's crates.");
    Ok(())
}

/// Returns the commit in the changelog's newest heading of the form `## VERSION (COMMIT, DATE)`.
fn last_release_commit(changelog: &str) -> Option<&str> {
    let titles = changelog.lines().filter_map(|line| line.strip_prefix("## "));
    let versions = titles.filter(|title| *title == "Unreleased" || title.starts_with(|c: char| c.is_ascii_digit()));

    // Only the first section may lack a commit, because it describes the release that is being prepared.
    versions.take(2).find_map(|title| Some(title.split_once('(')?.1.split_once(", ")?.0))
}

/// Replaces `copy` with a clone that contains the examples of `commit`, and applies [`UPGRADE_PATCH`] if it exists.
fn check_out_examples(root: &Path, commit: &str, copy: &Path) -> Result<()> {
    let lookup = git(root).args(["cat-file", "-e", "--end-of-options", commit]).output().context("cannot start git")?;
    ensure!(
        lookup.status.success(),
        "cannot find the last release, because this clone doesn't contain commit {commit}\n\
         help: if this is a shallow clone, run `git fetch --unshallow`"
    );

    if copy.exists() {
        fs::remove_dir_all(copy).with_context(|| format!("cannot remove {}", copy.display()))?;
    }
    execute(git(root).args(["clone", "--quiet", "--shared", "--no-checkout", "."]).arg(copy))?;
    // The examples' tests include pages of the book, which may have been renamed since.
    execute(git(copy).args(["checkout", "--quiet", commit, "--", "examples", "docs"]))?;

    let patch = root.join(UPGRADE_PATCH);
    if patch.exists() {
        execute(git(copy).arg("apply").arg(patch))
            .with_context(|| format!("cannot apply {UPGRADE_PATCH} to the examples of {commit}"))
            .map_err(|error| with_help(&error, "if the patch was written for an earlier release, delete it"))?;
    }
    Ok(())
}

/// Copies today's text files, apart from the examples. This includes changes that haven't been committed.
fn copy_working_tree(root: &Path, copy: &Path) -> Result<()> {
    // In a linked worktree, `.git` is a text file.
    let is_copied = |file: &&TextFile| !file.path.starts_with("examples/") && file.path != ".git";

    for file in files::read_all(root)?.iter().filter(is_copied) {
        let path = copy.join(&file.path);
        fs::create_dir_all(path.parent().expect("a file should be in a directory"))?;
        fs::write(&path, &file.text).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

/// Writes today's root manifest with the old examples as its members, because packages may have been added or removed
/// since the release. The profiles are left out, because they refer to crates that the examples don't use.
fn write_workspace_manifest(root: &Path, copy: &Path, manifests: &[TextFile]) -> Result<()> {
    let member_manifests = manifests.iter().filter(|manifest| !manifest.text.contains("[workspace]"));
    let members: Vec<_> = member_manifests.map(|manifest| manifest.path.trim_end_matches("/Cargo.toml")).collect();

    let manifest = fs::read_to_string(root.join("Cargo.toml"))?;
    let start = manifest.find("\n[workspace.").context("cannot find the workspace's shared settings in Cargo.toml")?;
    let end = manifest.find("\n[profile.").unwrap_or(manifest.len());
    let shared_settings = &manifest[start..end];

    let text = format!("[workspace]\nresolver = \"3\"\nmembers = {members:?}\n{shared_settings}");
    Ok(fs::write(copy.join("Cargo.toml"), text)?)
}

/// Type-checks one package with its tests. Checking the packages together would let one enable features for another.
fn check_package(root: &Path, copy: &Path, manifest: &TextFile) -> Result<()> {
    // A package outside the workspace has no lock file. With ours, it can reuse the other packages' dependencies.
    fs::copy(root.join("Cargo.lock"), copy.join(&manifest.path).with_file_name("Cargo.lock"))?;

    let mut check = cargo();
    check.args(["check", "--quiet", "--all-targets", "--keep-going", "--manifest-path", &manifest.path]);
    check.envs(["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR"].map(|name| (name, root.join(BUILD_DIR))));

    println!("Checking {}", manifest.path);
    let output = check.current_dir(copy).output().context("cannot start cargo")?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`cargo check` failed for {COPY_DIR}/{}:\n{errors}", manifest.path);
    Ok(())
}

fn git(dir: &Path) -> Command {
    let mut git = Command::new("git");
    git.current_dir(dir);
    git
}

/// The changelog's upgrade steps as a patch for the old examples. It exists only if they need one.
const UPGRADE_PATCH: &str = "xtask/upgrade.patch";

const COPY_DIR: &str = "target/compat/workspace";
const BUILD_DIR: &str = "target/compat/build";
