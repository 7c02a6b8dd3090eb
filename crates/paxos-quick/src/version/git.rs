//! Asks git for the commit of a checkout. The build script of the installed programs also uses this file.

use std::{path::Path, process::Command};

/// The commit of the checkout in `root`, such as `33f1b5c2`. It ends with `-dirty` if a file of `sources` differs from
/// this commit. `None` without git, or if `root` is no checkout.
pub(crate) fn commit(root: &Path, sources: &[&str]) -> Option<String> {
    let commit = git(root, &["rev-parse", "--short=8", "HEAD"])?;
    let changes = git(root, &[&["status", "--porcelain", "--untracked-files=no", "--"], sources].concat())?;
    Some(if changes.is_empty() { commit } else { format!("{commit}-dirty") })
}

/// The output of git, if it succeeds.
pub(crate) fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    // Without `--git-dir`, a copy of the sources inside another repository would get the commit of that one.
    git.args(["--no-optional-locks", "--git-dir=.git", "--work-tree=."]).args(arguments);
    let output = git.env_remove("GIT_INDEX_FILE").current_dir(root).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// The files from which the programs are built, as patterns of git. They contain some scripts of the tests.
pub(crate) const SOURCES: [&str; 5] = ["Cargo.toml", "Cargo.lock", "crates", "laboratory", ":!*/tests/*.rs"];
