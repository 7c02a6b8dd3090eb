//! Finds a Rust compiler that can cross-compile for other targets, and installs one if necessary.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};

use crate::{capture_stdout, execute, with_help};

/// Returns the path of a `rustc` that has the standard libraries for `targets`. Missing targets are added with rustup.
/// If that fails, a separate toolchain from conda-forge is installed into `install_dir`.
pub(crate) fn find_or_install(targets: &[&str], install_dir: &Path) -> Result<PathBuf> {
    let candidates = [PathBuf::from("rustc"), install_dir.join("bin/rustc")];
    let find_compiler =
        || candidates.iter().find(|rustc| targets.iter().all(|target| has_target(rustc, target))).cloned();
    if let Some(rustc) = find_compiler() {
        return Ok(rustc);
    }

    let rustup_result = execute(Command::new("rustup").args(["target", "add"]).args(targets));
    if rustup_result.is_ok()
        && let Some(rustc) = find_compiler()
    {
        return Ok(rustc);
    }

    println!(
        "Could not add the targets with rustup. Installing Rust {CONDA_RUST_VERSION} from conda-forge into {} instead.",
        install_dir.display()
    );

    let help = format!("run `rustup target add {}`, or install micromamba if it is missing", targets.join(" "));
    install_from_conda_forge(targets, install_dir)
        .and_then(|()| find_compiler().context("it is still missing after micromamba has finished"))
        .with_context(|| format!("cannot install Rust's standard library for {}", targets.join(" and ")))
        .map_err(|error| with_help(&error, &help))
}

/// Whether the standard library for `target` is installed for this compiler.
fn has_target(rustc: &Path, target: &str) -> bool {
    let output = Command::new(rustc).args(["--print", "target-libdir", "--target", target]).output();
    output.is_ok_and(|output| Path::new(String::from_utf8_lossy(&output.stdout).trim()).exists())
}

/// Installs a compiler and the standard libraries for `targets`, because a standard library works only with the
/// compiler that built it. The host's library is included for build scripts.
fn install_from_conda_forge(targets: &[&str], install_dir: &Path) -> Result<()> {
    let host = capture_stdout(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let targets = targets.iter().copied().chain([host.trim()]);
    let libraries = targets.map(|target| format!("rust-std-{target}={CONDA_RUST_VERSION}"));

    let mut micromamba = Command::new("micromamba");
    // Skip the dependencies, which would install a second C compiler.
    micromamba.args(["create", "--yes", "--quiet", "--no-deps", "--override-channels", "--channel", "conda-forge"]);
    execute(micromamba.arg("--prefix").arg(install_dir).arg(format!("rust={CONDA_RUST_VERSION}")).args(libraries))
}

/// The Rust version to install from conda-forge. It is pinned because a newer compiler may add warnings. It is older
/// than the workspace's `rust-version`, so callers pass `--ignore-rust-version` to cargo.
const CONDA_RUST_VERSION: &str = "1.96.0";
