//! `cargo xtask systems`: checks that all libraries, programs and examples, and most tests, compile for Windows
//! and macOS without a warning. Nothing is linked or run, so the check needs only the standard libraries of these systems.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};

use crate::{ci::cargo, execute};

pub(crate) fn run(root: &Path) -> Result<()> {
    let rustc = compiler(root)?;
    for part in parts(root)? {
        let mut check = cargo();
        check.args(["check", "--locked", "--keep-going", "--target-dir", "target/systems"]).args(part.split(' '));
        for target in TARGETS {
            check.args(["--target", target]);
            // With this setting, cargo skips the build script that compiles the C code of a library.
            check.args(C_LIBRARIES.map(|library| format!("--config=target.{target}.{library}.rustc-link-lib=[]")));
        }
        check.env("RUSTC", &rustc).env("RUSTFLAGS", "-D warnings").current_dir(root);
        execute(&mut check).context("Windows or macOS has an error or a warning: see the messages above")?;
    }
    println!("The workspace compiles without a warning for {}.", TARGETS.join(" and "));
    Ok(())
}

/// The options for the libraries in `crates/` with their tests and those of clusters, and for all other crates without tests.
/// The benchmarks would need a C compiler for the other system, because of criterion.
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

/// A compiler with both standard libraries. Installs them if necessary, with rustup or else from conda-forge.
fn compiler(root: &Path) -> Result<PathBuf> {
    let folder = root.join("target/tools/systems");
    let compilers = [PathBuf::from("rustc"), folder.join("bin/rustc")];
    let find = || compilers.iter().find(|rustc| TARGETS.iter().all(|target| has_target(rustc, target))).cloned();
    let from_rustup =
        || execute(Command::new("rustup").args(["target", "add"]).args(TARGETS)).ok().and_then(|()| find());
    if let Some(rustc) = find().or_else(from_rustup) {
        return Ok(rustc);
    }
    println!(
        "rustup cannot add the targets: installing Rust {CONDA_VERSION} from conda-forge into {}.",
        folder.display()
    );
    let advice =
        || format!("no standard libraries: run `rustup target add {}`, or install micromamba", TARGETS.join(" "));
    from_conda_forge(&folder).with_context(advice)?;
    find().with_context(advice)
}

/// Whether this compiler has the standard library for `target`.
pub(crate) fn has_target(rustc: &Path, target: &str) -> bool {
    let answer = Command::new(rustc).args(["--print", "target-libdir", "--target", target]).output();
    answer.is_ok_and(|answer| Path::new(String::from_utf8_lossy(&answer.stdout).trim()).exists())
}

/// A standard library works only with its own compiler, so this installs both. Build scripts need the library of this machine.
fn from_conda_forge(folder: &Path) -> Result<()> {
    let host = String::from_utf8(Command::new("rustc").args(["--print", "host-tuple"]).output()?.stdout)?;
    let libraries = TARGETS.into_iter().chain([host.trim()]).map(|target| format!("rust-std-{target}={CONDA_VERSION}"));
    let mut create = Command::new("micromamba");
    // The dependencies would be a second C compiler.
    create.args(["create", "--yes", "--quiet", "--no-deps", "--override-channels", "--channel", "conda-forge"]);
    execute(create.arg("--prefix").arg(folder).arg(format!("rust={CONDA_VERSION}")).args(libraries))
}

/// The values of `links` in the manifests of mimalloc and ring. The second one changes with the version of ring.
const C_LIBRARIES: [&str; 2] = ["mimalloc", "ring_core_0_17_14_"];
const TARGETS: [&str; 2] = ["x86_64-pc-windows-msvc", "aarch64-apple-darwin"];
/// It must be at least the `rust-version` of the workspace. It is fixed, because a new compiler can have new warnings.
const CONDA_VERSION: &str = "1.96.0";
