//! The pure crates must build without the standard library, so that they cannot use a clock, the network or a disk.
//!
//! A build for a target without std would show the same, but such a target must be installed first. The crate
//! `xtask/no-std` shows it without such a target. This crate defines a panic handler. A program has exactly one, and
//! std defines one too. So if any dependency links std, rustc stops with E0152, duplicate lang item.

use std::process::{Command, Output};
use std::sync::LazyLock;

/// Whether `PAXOS_FULL` is set, as in the long checks. Then the pure crates are also built with serde, whose derive
/// macros take most of the time.
fn is_full() -> bool {
    std::env::var_os("PAXOS_FULL").is_some()
}

#[test]
fn pure_crates_build_without_std() {
    for features in if is_full() { &["", "serde"][..] } else { &[""] } {
        let output = check(features);
        assert!(output.status.success(), "with features [{features}]:\n{}", String::from_utf8_lossy(&output.stderr));
    }
}

/// The build must fail if the crate itself uses std, and also if an indirect dependency uses it. The second case is
/// tested only with `PAXOS_FULL`.
#[test]
fn a_crate_with_std_does_not_build() {
    for features in if is_full() { &["with-std", "with-std-below"][..] } else { &["with-std"] } {
        let output = check(features);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "the build with the `{features}` feature should fail, because it links std");
        assert!(errors.contains("error[E0152]") && errors.contains("panic_impl"), "with {features}:\n{errors}");
    }
}

fn check(features: &str) -> Output {
    let check = ["check", "--manifest-path", MANIFEST, "--features", features, "--target-dir", TARGET];
    Command::new(env!("CARGO")).args(check).args(NETWORK.iter()).output().expect("cargo starts")
}

/// The options for cargo's network access. The crate needs only packages that were already downloaded for the
/// workspace. So cargo uses the network only if these packages have been deleted. `cargo fetch` also writes the lock
/// file of the crate once, before the tests read it in parallel.
static NETWORK: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let fetched = |network: &[&str]| {
        let output = Command::new(env!("CARGO")).args(["fetch", "--manifest-path", MANIFEST]).args(network).output();
        output.expect("cargo starts").status.success()
    };
    if fetched(&["--offline"]) {
        return vec!["--offline"];
    }
    fetched(&[]);
    vec![]
});

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/no-std/Cargo.toml");
const TARGET: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/no-std");
