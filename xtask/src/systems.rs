//! `cargo xtask systems`: checks that all libraries, programs and examples, and most tests, compile for Windows and
//! macOS without a warning. Nothing is linked or run, so the check needs only the standard libraries of these systems.

use std::{fs, path::Path};

use anyhow::{Context as _, Result};

use crate::{all_of, ci::cargo, compiler, execute};

pub(crate) fn run(root: &Path) -> Result<()> {
    let rustc = compiler::with_targets(&TARGETS, &root.join("target/tools/systems"))?;
    let mut results = Vec::new();
    for part in parts(root)? {
        let mut check = cargo();
        check.args(["check", "--locked", "--keep-going", "--target-dir", "target/systems"]).args(part.split(' '));
        for target in TARGETS {
            check.args(["--target", target]);
            // With this setting, cargo skips the build script that compiles the C code of a library.
            check.args(C_LIBRARIES.map(|library| format!("--config=target.{target}.{library}.rustc-link-lib=[]")));
        }
        check.env("RUSTC", &rustc).env("RUSTFLAGS", "-D warnings").current_dir(root);
        results.push(execute(&mut check));
    }
    all_of(results).context("the check for Windows and macOS failed (see the errors above)")?;
    println!("The workspace compiles without warnings for {}.", TARGETS.join(" and "));
    Ok(())
}

/// The options for the libraries in `crates/` with their tests and those of clusters, and for all other crates without
/// tests. The benchmarks would need a C compiler for the other system, because of criterion.
fn parts(root: &Path) -> Result<[String; 2]> {
    let mut tested = String::from("--all-targets --package paxos-cluster-tests");
    for entry in fs::read_dir(root.join("crates"))? {
        let entry = entry?;
        let name = entry.file_name();
        if entry.path().join("Cargo.toml").exists() && name != "paxos-cli" && name != "paxos-etcd" {
            tested += &format!(" --package {}", name.display());
        }
    }
    Ok([tested, "--workspace --exclude benches --lib --bins --examples".into()])
}

/// The values of `links` in the manifests of mimalloc and ring. The second one changes with the version of ring.
const C_LIBRARIES: [&str; 2] = ["mimalloc", "ring_core_0_17_14_"];
const TARGETS: [&str; 2] = ["x86_64-pc-windows-msvc", "aarch64-apple-darwin"];
