//! Stores the commit in a program that users install: `paxos`, or `paxos-etcd`, which shares this script.
//!
//! `PAXOS_COMMIT` is the commit, if it is known. `PAXOS_VERSION` is the text for `--version`.

use std::{env, path::Path};

#[path = "../paxos-quick/src/version/git.rs"]
mod git;

use git::{SOURCES, commit, git};

fn main() {
    let variable = |name| env::var(name).expect("cargo sets it");
    let version = variable("CARGO_PKG_VERSION");
    // `cargo paxos` sets this, so that its users need not wait for a new build after each commit.
    println!("cargo::rerun-if-env-changed=PAXOS_WITHOUT_COMMIT");
    if env::var_os("PAXOS_WITHOUT_COMMIT").is_some() {
        return println!("cargo::rustc-env=PAXOS_VERSION={version}");
    }

    let root = Path::new(&variable("CARGO_MANIFEST_DIR")).join("../..");
    let has_laboratory = variable("CARGO_PKG_NAME") == "paxos-cli";
    let sources: Vec<&str> = SOURCES.into_iter().filter(|path| has_laboratory || *path != "laboratory").collect();

    if let Some(commit) = commit(&root, &sources) {
        println!("cargo::rustc-env=PAXOS_COMMIT={commit}");
        println!("cargo::rustc-env=PAXOS_VERSION={version} ({commit})");
    } else {
        println!("cargo::rustc-env=PAXOS_VERSION={version}");
    }

    let files = git(&root, &[&["ls-files", "--"], &sources[..]].concat()).unwrap_or_default();
    for path in files.lines().map(str::to_owned).chain(references(&root)).chain(["Cargo.lock".to_owned()]) {
        // With a whole path, a copy of the workspace would watch the files of the original.
        println!("cargo::rerun-if-changed={}", Path::new("../..").join(path).display());
    }
}

/// The files of git that change when the checkout gets another commit.
fn references(root: &Path) -> Vec<String> {
    // For a missing file, cargo would run this script in each build.
    let find = |name: &str| git(root, &["rev-parse", "--git-path", name]).filter(|path| root.join(path).exists());
    // A branch that git has packed gets a file again with its next commit.
    let branch = git(root, &["symbolic-ref", "HEAD"]).and_then(|name| find(&name).or_else(|| find("refs")));
    [find("HEAD"), find("reftable"), branch].into_iter().flatten().collect()
}
