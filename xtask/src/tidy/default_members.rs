//! The default members of the workspace are the crates in `crates/`, which users import and run. The crates in
//! `laboratory/` test, compare and draw them.

use super::Failure;
use super::workspace::Crate;

/// No default member may depend on the laboratory, not even for a test. Otherwise `cargo test` would build
/// the laboratory.
pub(crate) fn arrows(crates: &[Crate]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for krate in crates.iter().filter(|krate| is_for_users(krate)) {
        let is_outside = |name: &str| crates.iter().any(|other| other.name == name && !is_for_users(other));
        for arrow in krate.dependencies.iter().filter(|arrow| arrow.in_workspace && is_outside(&arrow.name)) {
            let repair = format!("{} is a default member and may not depend on {}", krate.name, arrow.name);
            failures.push(Failure::new(krate.manifest(), repair));
        }
    }
    failures
}

/// `default-members` must contain exactly the crates for users, so that `cargo build` and `cargo test` are
/// quick.
pub(crate) fn defaults(crates: &[Crate]) -> Vec<Failure> {
    let wrong = crates.iter().filter(|krate| is_for_users(krate) != krate.is_default);
    wrong
        .map(|krate| {
            let what = if krate.is_default { "take it out of" } else { "add it to" };
            Failure::new(
                "Cargo.toml",
                format!("default-members lists the crates for users: {what} it: {}", krate.folder),
            )
        })
        .collect()
}

fn is_for_users(krate: &Crate) -> bool {
    krate.folder.starts_with("crates/") && !NOT_DEFAULT.contains(&krate.name.as_str())
}

/// These programs are in `crates/`, because users install them from there. The whole program contains the laboratory, and the
/// gRPC server would slow down the default build.
const NOT_DEFAULT: [&str; 2] = ["paxos-cli", "paxos-etcd"];
