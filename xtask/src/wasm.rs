//! Compiles the engine of the page to WebAssembly.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use crate::{ci::cargo, compiler, execute};

/// A compiler for WebAssembly.
pub(crate) fn compiler(root: &Path) -> Result<PathBuf> {
    compiler::with_targets(&[TARGET], &root.join("target/tools/wasm"))
}

/// Compiles the crate `paxos-page` with `rustc`. Returns the path of the WebAssembly.
pub(crate) fn build(root: &Path, rustc: &Path) -> Result<PathBuf> {
    let mut build = cargo();
    build.args(["rustc", "--package", "paxos-page", "--profile", "page", "--target", TARGET]).env("RUSTC", rustc);
    // The page uses no random numbers.
    build.args(["--target-dir", "target/wasm"]).env("RUSTFLAGS", "--cfg getrandom_backend=\"unsupported\"");
    // Otherwise the linker leaves five bytes for the number of each called function.
    build.args(["--", "-C", "link-arg=--compress-relocations"]);
    let failed = "cannot compile paxos-page to WebAssembly (see the errors above)";
    execute(build.current_dir(root)).context(failed)?;
    Ok(root.join("target/wasm").join(TARGET).join("page/paxos_page.wasm"))
}

const TARGET: &str = "wasm32-unknown-unknown";
