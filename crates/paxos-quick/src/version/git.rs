//! Asks git for the commit of a checkout. The build script of `paxos-cli` includes this file too.

use std::{path::Path, process::Command};

/// Returns the commit of the checkout at `root`, such as `33f1b5c2`, with `-dirty` appended if any of the `sources` has
/// changed since. Returns `None` if git isn't installed or `root` isn't a checkout.
pub(crate) fn commit(root: &Path, sources: &[&str]) -> Option<String> {
    let hash = git(root, &["rev-parse", "--short=8", "HEAD"])?;
    let status_arguments = [&["status", "--porcelain", "--untracked-files=no", "--"], sources].concat();
    let changes = git(root, &status_arguments)?;
    Some(if changes.is_empty() { hash } else { format!("{hash}-dirty") })
}

/// Runs git in `root`, and returns its trimmed output if it succeeds.
pub(crate) fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let mut command = Command::new("git");
    // Without `--git-dir`, a copy of the sources inside another repository would report that repository's commit.
    command.args(["--no-optional-locks", "--git-dir=.git", "--work-tree=."]).args(arguments);
    let output = command.env_remove("GIT_INDEX_FILE").current_dir(root).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Git pathspecs for the files that the programs are built from. Test code is excluded, but the tests' scripts aren't,
/// because the programs embed some of them.
pub(crate) const SOURCES: [&str; 5] = ["Cargo.toml", "Cargo.lock", "crates", "laboratory", ":!*/tests/*.rs"];
