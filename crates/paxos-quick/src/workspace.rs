//! Finds the workspace of this program. `xtask`, the prover and the benchmarks include this file too.

use std::{
    env,
    path::{Path, PathBuf},
};

/// The root of the workspace. `None` if this program was installed, and its sources are gone.
///
/// Cargo does not build a program again after its workspace was moved or copied. So the path from the time of the build
/// comes last, after the package that cargo has just started, and after the place of this program.
#[must_use]
pub fn root() -> Option<PathBuf> {
    let started = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let built = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    let is_root = |folder: &&Path| folder.join("crates/paxos-quick/Cargo.toml").is_file();
    let mut places = [started, env::current_exe().ok(), Some(built)].into_iter().flatten();
    places.find_map(|place| place.ancestors().find(is_root).map(Path::to_owned))
}
