//! The two floors of the workspace. `crates/` is the ground floor, which users import and run. `laboratory/` contains
//! the crates that test, compare and draw the protocols of the ground floor.

use super::Failure;
use super::workspace::Crate;

/// No crate of the ground floor may depend on the laboratory, not even for a test. Otherwise `cargo test` would build
/// the laboratory.
pub(crate) fn arrows(crates: &[Crate]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for krate in crates.iter().filter(|krate| is_ground(krate)) {
        let above = |name: &str| crates.iter().any(|other| other.name == name && !is_ground(other));
        for arrow in krate.dependencies.iter().filter(|arrow| arrow.in_workspace && above(&arrow.name)) {
            let repair = format!("{} is on the ground floor and may not depend on {}", krate.name, arrow.name);
            failures.push(Failure::new(krate.manifest(), repair));
        }
    }
    failures
}

/// `default-members` must contain exactly the crates of the ground floor, so that `cargo build` and `cargo test` are
/// quick.
pub(crate) fn defaults(crates: &[Crate]) -> Vec<Failure> {
    let wrong = crates.iter().filter(|krate| is_ground(krate) != krate.is_default);
    wrong
        .map(|krate| {
            let what = if krate.is_default { "take it out of" } else { "add it to" };
            Failure::new("Cargo.toml", format!("default-members is the ground floor: {what} it: {}", krate.folder))
        })
        .collect()
}

fn is_ground(krate: &Crate) -> bool {
    krate.folder.starts_with("crates/") && !ABOVE.contains(&krate.name.as_str())
}

/// These programs are in `crates/`, because users install them from there. The whole program contains both floors, and the
/// gRPC server would slow down the build of the ground floor.
const ABOVE: [&str; 2] = ["paxos-cli", "paxos-etcd"];
