//! Tests that the pure crates (the protocols' state machines) build without the standard library, which keeps them from
//! using a clock, the network or a disk.
//!
//! Building for a target without std would show the same, but that target would have to be installed first. Instead,
//! these tests build `xtask/no-std`, which defines a panic handler. A program can have only one, and std defines its
//! own, so if any dependency links std, rustc fails with E0152, duplicate lang item.

use std::process::{Command, Output};
use std::sync::LazyLock;

/// Whether `PAXOS_FULL` is set, as in `cargo xtask ci --long`. Only then are the pure crates also built with serde,
/// whose derive macros take most of the build time.
fn is_full_run() -> bool {
    std::env::var_os("PAXOS_FULL").is_some()
}

#[test]
fn pure_crates_build_without_std() {
    let feature_sets: &[&str] = if is_full_run() { &["", "serde"] } else { &[""] };
    for features in feature_sets {
        let output = cargo_check(features);
        assert!(output.status.success(), "with features [{features}]:\n{}", String::from_utf8_lossy(&output.stderr));
    }
}

/// The build must fail both when the crate itself uses std and when an indirect dependency does. The second case is
/// tested only with `PAXOS_FULL`.
#[test]
fn linking_std_fails_the_build() {
    let feature_sets: &[&str] = if is_full_run() { &["with-std", "with-std-below"] } else { &["with-std"] };
    for features in feature_sets {
        let output = cargo_check(features);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "the build with the `{features}` feature should fail, because it links std");
        assert!(errors.contains("error[E0152]") && errors.contains("panic_impl"), "with {features}:\n{errors}");
    }
}

/// Runs `cargo check` on `xtask/no-std` with the given features.
fn cargo_check(features: &str) -> Output {
    let arguments = ["check", "--manifest-path", MANIFEST_PATH, "--features", features, "--target-dir", TARGET_DIR];
    Command::new(env!("CARGO")).args(arguments).args(NETWORK_OPTIONS.iter()).output().expect("cargo starts")
}

/// Cargo's network options: `--offline` if possible.
///
/// The crate needs only packages that were already downloaded for the workspace, so cargo uses the network only if they
/// have been deleted. Running `cargo fetch` here also writes the crate's lock file once, before the tests read it in
/// parallel.
static NETWORK_OPTIONS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let try_fetch = |options: &[&str]| {
        let output =
            Command::new(env!("CARGO")).args(["fetch", "--manifest-path", MANIFEST_PATH]).args(options).output();
        output.expect("cargo starts").status.success()
    };

    if try_fetch(&["--offline"]) {
        return vec!["--offline"];
    }

    try_fetch(&[]);
    vec![]
});

const MANIFEST_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/no-std/Cargo.toml");
const TARGET_DIR: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/no-std");
