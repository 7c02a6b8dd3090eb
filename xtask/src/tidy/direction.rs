//! Which crate may depend on which. The workspace has the shape of an hourglass, with `paxos-process` in the middle.
//! Protocols do not depend on drivers, and drivers do not depend on protocols. Only the crates marked `Both` may depend
//! on both.

use self::Layer::{Both, Driver, Pure};
use super::Failure;
use super::words::names;
use super::workspace::Crate;

/// All allowed dependencies. Each row is one crate: its layer, its name, and the workspace crates that it may depend
/// on, without the prefix `paxos-`.
///
/// The table does not restrict dev-dependencies, because a test may use protocols and drivers. Only
/// `default_members.rs` restricts them.
const ALLOWED: &[(Layer, &str, &str)] = &[
    (Pure, "paxos-process", ""),
    (Pure, "paxos-quorums", "process"),
    (Pure, "paxos-messages", "process"),
    (Pure, "paxos-acceptor", "process messages"),
    (Pure, "paxos-proposer", "process messages quorums"),
    (Pure, "paxos-learner", "process messages quorums"),
    (Pure, "paxos-leader", "process messages quorums"),
    (Pure, "paxos-members", "process messages quorums"),
    (Pure, "paxos-basic", "process quorums messages acceptor proposer learner"),
    (Pure, "paxos-fast", "process quorums messages acceptor learner"),
    (Pure, "paxos-multi", "process quorums messages acceptor proposer learner leader members"),
    (Pure, "paxos-small", "process quorums messages members"),
    (Pure, "paxos-raft", "process quorums messages leader members"),
    (Pure, "paxos-cas", "process quorums messages acceptor"),
    (Pure, "paxos-epaxos", "process quorums messages acceptor"),
    // paxos-instances runs a complete instance of a single-decision protocol in each slot, and it uses the learner of a
    // log.
    (Pure, "paxos-instances", "process quorums messages learner leader basic fast"),
    (Pure, "paxos-protocols", ALL_PURE),
    // The simulator and the checker need ballots and facts to state the invariants, but they need no protocol. The
    // disks of the simulator contain the bytes of the real log, and the real recovery code reads them back. The writer
    // of a real node decides when they sync.
    (Driver, "paxos-sim", "process messages quorums members codec host wal text run"),
    // The recorder of runs writes the quorums of the cluster and the events of any process.
    (Driver, "paxos-run", "process messages quorums"),
    // A trace uses the same text formats as a simulated world and a script.
    (Driver, "paxos-trace", "process messages quorums sim text"),
    (Driver, "paxos-check", "process messages sim"),
    // Many crates read text files with paxos-text. It depends on no other crate.
    (Driver, "paxos-text", ""),
    (Driver, "paxos-codec", ""),
    (Driver, "paxos-tag", ""),
    (Driver, "paxos-wal", ""),
    // paxos-host is pure too, but it belongs to no protocol. `xtask/no-std` builds it.
    (Driver, "paxos-host", "process messages quorums members"),
    (Driver, "paxos-node", "process codec host tag wal text"),
    // The earlier name of paxos-protocols.
    (Both, "paxos", "protocols"),
    // paxos-kv is pure by default. Its feature `client` connects to nodes, whose addresses it reads from a file,
    // `custom` encodes the state machines of other programs, and `history` translates client histories.
    (Both, "paxos-kv", "process messages members codec host node text judge"),
    // paxos-registers keeps the same store in registers. It is pure, and so is the part of paxos-kv that it uses.
    (Both, "paxos-registers", "process messages quorums cas epaxos kv"),
    // paxos-coordination is pure too. Its feature `catalogue` lets a node run it.
    (Both, "paxos-coordination", "process messages multi kv catalogue"),
    // The catalogue gives every protocol, and a store on it, to code that works with any process.
    (Both, "paxos-catalogue", "protocols kv registers run"),
    // paxos-judge checks client histories. It does not depend on the stores that produced them.
    (Both, "paxos-judge", "text"),
    // paxos-workload simulates the state machine of a user, so it is in `crates/`.
    (Both, "paxos-workload", "process messages quorums members multi kv codec sim"),
    // paxos-mistakes contains only texts.
    (Both, "paxos-mistakes", ""),
    // paxos-plot draws numbers and does not know what they measure.
    (Both, "paxos-plot", ""),
    (
        Both,
        "paxos-models",
        "process quorums messages acceptor proposer learner basic fast multi raft cas instances protocols kv \
         registers coordination catalogue judge sim check workload",
    ),
    (
        Both,
        "paxos-mutants",
        "process messages quorums basic fast multi raft cas epaxos catalogue sim check models kv judge text mistakes",
    ),
    (Both, "paxos-lab-log", "process messages members small run sim board"),
    // paxos-labs contains its own compact node of Basic Paxos, so that a student waits for few crates.
    (Both, "paxos-labs", "process messages quorums sim check trace mistakes board lab-log"),
    // paxos-project contains no protocol: the student writes it.
    (Both, "paxos-project", "process messages quorums codec sim"),
    // paxos-bench compares everything that can replicate the store.
    (Both, "paxos-bench", ANYTHING),
    // paxos-compare is built before the first comparison, so it needs no other part of the laboratory.
    (Both, "paxos-compare", "bench plot quick server text"),
    // paxos-fuzz sends generated input to code that reads external data.
    (Both, "paxos-fuzz", ANYTHING),
    // A node contains every protocol, the driver, and the code that records a run.
    (Both, "paxos-server", "process messages quorums multi raft catalogue codec host kv node run text workload"),
    (Both, "paxos-quick", ANYTHING),
    // paxos-etcd is built at its first use, so it needs few crates besides the gRPC server.
    (Both, "paxos-etcd", "process multi kv node server coordination"),
    // The clients of paxos-torture are those of `paxos kv load`.
    (Both, "paxos-torture", ANYTHING),
    // The page of paxos-play shows the protocols and their mutants.
    (Both, "paxos-play", ANYTHING),
    (Both, "paxos-page", "play board"),
    (Both, "paxos-figures", "process messages quorums basic sim board play plot"),
    // paxos-board contains no protocol, so that a student waits for few crates.
    (Both, "paxos-board", "process messages quorums members sim check trace judge text"),
    (Both, "paxos-site", "node quick"),
    (
        Both,
        "paxos-sweep",
        "process messages quorums catalogue small multi raft kv registers coordination judge sim models mutants host-sim",
    ),
    (Both, "paxos-host-sim", "process messages quorums members catalogue host kv sim"),
    (Both, "paxos-lenses", ANYTHING),
    // paxos-course is built before the first lab, so it needs hardly more crates than paxos-quick.
    (Both, "paxos-course", "process node judge quick server site"),
    (Both, "paxos-problems", "process messages quorums acceptor proposer learner small quick"),
    (Both, "paxos-lab-node", "process messages node lab-log project"),
    (Both, "paxos-cli", "quick course etcd lenses node"),
    // The tests of all crates may use paxos-testbed, so it needs only its attribute.
    (Both, "paxos-testbed", "needs"),
    (Both, "paxos-needs", ""),
    // The proof reads these crates as text. It depends on them so that rustc has checked them before.
    (Both, "paxos-proof", "basic small"),
    (Both, "paxos-cluster-tests", "quick node"),
    (Both, "examples", ANYTHING),
    (Both, "searches", "process messages quorums basic check sim"),
    // An example of a program outside this project that needs only one role.
    (Both, "import_one_role", "acceptor"),
    // And one that needs a whole node.
    (Both, "bank", "server"),
    (Both, "benches", ANYTHING),
    (Both, "plain", ANYTHING),
    // xtask checks the other crates, so it is built without them.
    (Both, "xtask", ""),
];

const ANYTHING: &str = "*";

/// The pure crates that `paxos-protocols` exports: all others.
pub(crate) const ALL_PURE: &str = "process quorums messages acceptor proposer learner leader members basic fast multi small raft cas epaxos instances";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Layer {
    /// State machines: no clock, no random numbers, no input or output, no standard library.
    Pure,
    /// Crates that run processes, or help to do so. They work with every protocol, and name none.
    Driver,
    /// All other crates, such as applications, examples and benchmarks. They may need protocols and drivers.
    Both,
}

/// Every dependency between crates of the workspace must be in the table.
pub(crate) fn check(crates: &[Crate]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for krate in crates {
        let mut refuse = |what: String, repair: String| {
            failures.push(Failure::new(krate.manifest(), format!("{} {what}", krate.name), repair));
        };
        let Some((_, _, allowed)) = ALLOWED.iter().find(|(_, name, _)| *name == krate.name) else {
            refuse(
                "is missing from the table of allowed dependencies".to_owned(),
                format!("add a row to `ALLOWED` in {TABLE}, and describe the crate's place in ARCHITECTURE.md"),
            );
            continue;
        };
        let arrows = krate.dependencies.iter().filter(|dependency| dependency.in_workspace && !dependency.for_tests);
        for arrow in arrows.filter(|arrow| *allowed != ANYTHING && !names(allowed, short(&arrow.name))) {
            refuse(
                format!("is not allowed to depend on {}", arrow.name),
                format!("remove the dependency or, if it is deliberate, add it to {TABLE} and to ARCHITECTURE.md"),
            );
        }
    }
    failures
}

/// Every row of the table must belong to a crate. If the row of a removed crate stayed, a new crate with the same name
/// would be accepted without a decision.
pub(crate) fn stale_rows(crates: &[Crate]) -> Vec<Failure> {
    ALLOWED
        .iter()
        .filter(|(_, name, _)| !crates.iter().any(|krate| krate.name == *name))
        .map(|(_, name, _)| {
            let problem = format!("{name} is in the table of allowed dependencies, but not in the workspace");
            Failure::new(TABLE, problem, "remove its row from `ALLOWED`")
        })
        .collect()
}

fn short(name: &str) -> &str {
    name.strip_prefix("paxos-").unwrap_or(name)
}

pub(crate) fn is_pure(name: &str) -> bool {
    pure_crates().any(|pure| pure == name)
}

fn pure_crates() -> impl Iterator<Item = &'static str> {
    ALLOWED.iter().filter(|(layer, ..)| *layer == Pure).map(|(_, name, _)| *name)
}

const TABLE: &str = "xtask/src/tidy/direction.rs";

#[cfg(test)]
mod tests {
    use super::super::workspace::made_up::a_crate;
    use super::*;

    #[test]
    fn only_the_arrows_of_the_table_pass() {
        for (user, used, problem) in [
            ("paxos-sim", "paxos-messages", None),
            ("paxos-lenses", "paxos-mutants", None),
            ("paxos-basic", "paxos-sim", Some("paxos-basic is not allowed to depend on paxos-sim")),
            ("paxos-node", "paxos-basic", Some("paxos-node is not allowed to depend on paxos-basic")),
            ("paxos-new", "paxos-sim", Some("paxos-new is missing from the table of allowed dependencies")),
        ] {
            let failures = check(&[a_crate(user, &[used])]);
            assert_eq!(failures.len(), usize::from(problem.is_some()), "{failures:?}");
            for (failure, problem) in failures.iter().zip(problem) {
                assert_eq!(failure.file, format!("crates/{user}/Cargo.toml"));
                assert_eq!(failure.problem, problem);
                assert!(failure.repair.contains(TABLE), "{failure}");
            }
        }
    }

    #[test]
    fn a_row_without_a_crate_fails() {
        let crates: Vec<Crate> = ALLOWED.iter().skip(1).map(|(_, name, _)| a_crate(name, &[])).collect();
        let failures = stale_rows(&crates);
        assert_eq!(failures.len(), 1);
        assert!(failures[0].problem.starts_with("paxos-process is in the table"));
    }

    /// The table must keep the shape of an hourglass: no pure crate may depend on a driver, and no driver on a
    /// protocol.
    #[test]
    fn the_table_is_an_hourglass() {
        let protocols = "acceptor proposer learner basic fast multi raft cas instances protocols";
        for (layer, name, allowed) in ALLOWED {
            let mut all = allowed.split_whitespace();
            match layer {
                Pure => assert!(all.all(|name| names(ALL_PURE, name)), "{name}"),
                Driver => assert!(!all.any(|name| names(protocols, name)), "{name}"),
                Both => {}
            }
            assert_eq!(*name == "paxos-protocols", *allowed == ALL_PURE, "{name}");
        }
        let pure: Vec<&str> = pure_crates().map(short).filter(|name| *name != "protocols").collect();
        assert_eq!(pure.join(" "), ALL_PURE);
    }
}
