//! Finds a compiler for other targets than this machine, and installs it if necessary.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};

use crate::{execute, output, with_help};

/// A compiler with the standard libraries of `targets`. They come from rustup, or else from conda-forge into `folder`.
pub(crate) fn with_targets(targets: &[&str], folder: &Path) -> Result<PathBuf> {
    let compilers = [PathBuf::from("rustc"), folder.join("bin/rustc")];
    let find = || compilers.iter().find(|rustc| targets.iter().all(|target| has_target(rustc, target))).cloned();
    let from_rustup =
        || execute(Command::new("rustup").args(["target", "add"]).args(targets)).ok().and_then(|()| find());
    if let Some(rustc) = find().or_else(from_rustup) {
        return Ok(rustc);
    }
    println!(
        "Could not add the targets with rustup. Installing Rust {CONDA_VERSION} from conda-forge into {} instead.",
        folder.display()
    );
    let help = format!("run `rustup target add {}`, or install micromamba if it is missing", targets.join(" "));
    from_conda_forge(targets, folder)
        .and_then(|()| find().context("it is still missing after micromamba has finished"))
        .with_context(|| format!("cannot install Rust's standard library for {}", targets.join(" and ")))
        .map_err(|error| with_help(&error, &help))
}

fn has_target(rustc: &Path, target: &str) -> bool {
    let answer = Command::new(rustc).args(["--print", "target-libdir", "--target", target]).output();
    answer.is_ok_and(|answer| Path::new(String::from_utf8_lossy(&answer.stdout).trim()).exists())
}

/// A standard library works only with its own compiler, so this installs both. Build scripts need the library of this
/// machine.
fn from_conda_forge(targets: &[&str], folder: &Path) -> Result<()> {
    let host = output(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let targets = targets.iter().copied().chain([host.trim()]);
    let libraries = targets.map(|target| format!("rust-std-{target}={CONDA_VERSION}"));
    let mut create = Command::new("micromamba");
    // The dependencies would be a second C compiler.
    create.args(["create", "--yes", "--quiet", "--no-deps", "--override-channels", "--channel", "conda-forge"]);
    execute(create.arg("--prefix").arg(folder).arg(format!("rust={CONDA_VERSION}")).args(libraries))
}

/// It must be at least the `rust-version` of the workspace. It is fixed, because a new compiler can have new warnings.
const CONDA_VERSION: &str = "1.96.0";
