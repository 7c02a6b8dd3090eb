//! Locates the cargo workspace that this program was built from. `xtask`, the prover and the benchmarks include this
//! file too.

use std::{
    env,
    path::{Path, PathBuf},
};

/// Returns the root of the workspace, or `None` if this program was installed and its sources are gone.
///
/// Cargo doesn't rebuild a program after its workspace has been moved or copied, so the path recorded at build time may
/// be out of date. It is therefore tried last, after the directory of the package that cargo is running and the
/// location of this executable.
#[must_use]
pub fn root() -> Option<PathBuf> {
    let run_time_dir = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let build_time_dir = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    let is_root = |directory: &&Path| directory.join("crates/paxos-quick/Cargo.toml").is_file();
    let mut candidates = [run_time_dir, env::current_exe().ok(), Some(build_time_dir)].into_iter().flatten();
    // Search upwards from each candidate for the directory that contains this crate.
    candidates.find_map(|candidate| candidate.ancestors().find(is_root).map(Path::to_owned))
}
