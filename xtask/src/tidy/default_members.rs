//! Keeps the first builds short. Plain `cargo test` tests only Basic Paxos, Multi-Paxos and the examples, and the
//! crates in `crates/` do not depend on those in `laboratory/`.

use super::Failure;
use super::words::names;
use super::workspace::Crate;

/// No crate for users may depend on the laboratory, not even for a test. Otherwise its tests would build the
/// laboratory. Tests may use `paxos-testbed`, which is small.
pub(crate) fn arrows(crates: &[Crate]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for krate in crates.iter().filter(|krate| is_for_users(krate)) {
        let is_outside = |name: &str| crates.iter().any(|other| other.name == name && !is_for_users(other));
        let arrows = krate.dependencies.iter().filter(|arrow| !(arrow.for_tests && arrow.name == "paxos-testbed"));
        for arrow in arrows.filter(|arrow| arrow.in_workspace && is_outside(&arrow.name)) {
            let problem = format!("{} is a user-facing crate, so it must not depend on {}", krate.name, arrow.name);
            let repair = "remove the dependency, or move the code that needs it to laboratory/. This rule also covers \
                          dev-dependencies, except for paxos-testbed";
            failures.push(Failure::new(krate.manifest(), problem, repair));
        }
    }
    failures
}

/// `default-members` must contain exactly the crates of [`DEFAULT`].
pub(crate) fn defaults(crates: &[Crate]) -> Vec<Failure> {
    let is_listed = |krate: &Crate| names(DEFAULT, krate.name.trim_start_matches("paxos-"));
    let wrong = crates.iter().filter(|krate| is_listed(krate) != krate.is_default);
    wrong
        .map(|krate| {
            let (rule, action) = if krate.is_default {
                ("must not be a default member, because new users have to wait for those to build", "remove it from")
            } else {
                ("must be a default member, so that plain cargo commands include it", "add it to")
            };
            let repair =
                format!("{action} `default-members`, or update `DEFAULT` in xtask/src/tidy/default_members.rs");
            Failure::new("Cargo.toml", format!("{} {rule}", krate.folder), repair)
        })
        .collect()
}

fn is_for_users(krate: &Crate) -> bool {
    krate.folder.starts_with("crates/") && !LARGE_PROGRAMS.contains(&krate.name.as_str())
}

/// The README's six crates, the crates they share, `paxos-small`, the examples and the first benchmarks.
const DEFAULT: &str =
    "messages proposer acceptor learner basic multi process quorums leader members small examples plain";

/// These programs are in `crates/`, because users install them from there. The whole program contains the laboratory,
/// and the gRPC server would slow down the first build.
const LARGE_PROGRAMS: [&str; 2] = ["paxos-cli", "paxos-etcd"];
