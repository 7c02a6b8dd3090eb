//! Embeds the current git commit in the installed binaries. `paxos` and `paxos-etcd` share this build script.
//!
//! It sets `PAXOS_COMMIT` to the commit, if known, and `PAXOS_VERSION` to the text that `--version` prints.

use std::{env, path::Path};

#[path = "../paxos-quick/src/version/git.rs"]
mod git;

use git::{SOURCES, commit, git};

fn main() {
    let cargo_variable = |name| env::var(name).expect("cargo sets it");
    let version = cargo_variable("CARGO_PKG_VERSION");

    // `cargo paxos` sets this variable so that its users don't have to wait for a rebuild after every commit.
    println!("cargo::rerun-if-env-changed=PAXOS_WITHOUT_COMMIT");
    if env::var_os("PAXOS_WITHOUT_COMMIT").is_some() {
        return println!("cargo::rustc-env=PAXOS_VERSION={version}");
    }

    let root = Path::new(&cargo_variable("CARGO_MANIFEST_DIR")).join("../..");
    let has_laboratory = cargo_variable("CARGO_PKG_NAME") == "paxos-cli";
    // Only `paxos` includes the `laboratory` directory, so changes there don't affect `paxos-etcd`.
    let sources: Vec<&str> = SOURCES.into_iter().filter(|path| has_laboratory || *path != "laboratory").collect();

    if let Some(commit) = commit(&root, &sources) {
        println!("cargo::rustc-env=PAXOS_COMMIT={commit}");
        println!("cargo::rustc-env=PAXOS_VERSION={version} ({commit})");
    } else {
        println!("cargo::rustc-env=PAXOS_VERSION={version}");
    }

    // Run this script again when a source file or the current commit changes.
    let tracked_files = git(&root, &[&["ls-files", "--"], &sources[..]].concat()).unwrap_or_default();
    let source_files = tracked_files.lines().map(str::to_owned);
    for path in source_files.chain(git_ref_files(&root)).chain(["Cargo.lock".to_owned()]) {
        // The path must be relative, or a copy of the workspace would watch the original's files.
        println!("cargo::rerun-if-changed={}", Path::new("../..").join(path).display());
    }
}

/// Returns the paths of git's own files that change when the checkout moves to another commit.
fn git_ref_files(root: &Path) -> Vec<String> {
    // Skip missing files, which would make cargo rerun this script on every build.
    let existing_path =
        |name: &str| git(root, &["rev-parse", "--git-path", name]).filter(|path| root.join(path).exists());
    // A packed branch has no file of its own until its next commit, so watch the `refs` directory instead.
    let branch =
        git(root, &["symbolic-ref", "HEAD"]).and_then(|name| existing_path(&name).or_else(|| existing_path("refs")));
    [existing_path("HEAD"), existing_path("reftable"), branch].into_iter().flatten().collect()
}
