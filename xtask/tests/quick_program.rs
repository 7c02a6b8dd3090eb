//! A new user has to wait until the quick program is built. So this test compares the crates in its build with a stored
//! list, and fails if a crate is new. `UPDATE_GOLDEN=1 cargo test -p xtask --test quick_program` writes the list again.
//! The program of the labs is built after it, so it may only need a few small crates more.

use std::collections::BTreeSet;
use std::process::Command;
use std::{env, fs};

/// The names of all crates in the build of a program, each on a line.
fn crates_of(program: &str) -> String {
    let used: BTreeSet<_> =
        tree(program, "{p}").iter().filter_map(|line| Some(line.split_once(' ')?.0.to_owned())).collect();
    used.into_iter().map(|name| format!("{name}\n")).collect()
}

/// A line in this format of `cargo tree` for each package in the build of a program.
fn tree(program: &str, line: &str) -> BTreeSet<String> {
    // `cargo paxos` builds all programs without default features.
    tree_with(&["--package", program, "--edges", "normal,build", "--no-default-features"], line)
}

fn tree_with(options: &[&str], line: &str) -> BTreeSet<String> {
    // One target, so that the list is the same on every system.
    let tree = ["tree", "--target", "x86_64-unknown-linux-gnu", "--prefix", "none", "--format", line, "--locked"];
    let output = Command::new(env!("CARGO")).current_dir("..").args(tree).args(options).output().expect("cargo starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).expect("names are text");
    text.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_quick_program_is_built_from_these_crates() {
    let used = crates_of("paxos-quick");
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(LIST, &used).expect("the list can be written");
    }
    let allowed = fs::read_to_string(LIST).expect("the list is there");
    let new: Vec<&str> = used.lines().filter(|name| !allowed.lines().any(|known| known == *name)).collect();
    assert!(
        new.is_empty(),
        "paxos-quick has new dependencies, which slow down every new user's first build: {}\n\
         help: remove them, or measure the build time and then run `{UPDATE}`",
        new.join(", ")
    );
    assert_eq!(used, allowed, "the list of paxos-quick's dependencies is out of date\nhelp: run `{UPDATE}`");
    let labs = crates_of("paxos-course");
    let new: Vec<&str> = labs.lines().filter(|name| !used.lines().any(|known| known == *name)).collect();
    assert_eq!(
        new,
        ["is-docker", "is-wsl", "open", "paxos-course", "paxos-site"],
        "the crates that paxos-course builds in addition to those of paxos-quick have changed"
    );
}

/// Without the feature `simulation`, a node does not contain the simulator, not even through another crate.
#[test]
fn a_node_does_not_need_the_simulator() {
    let needed = crates_of("paxos-server");
    assert!(needed.contains("paxos-node\n") && !needed.contains("paxos-sim\n"), "{needed}");
}

#[test]
fn later_programs_reuse_the_build_of_the_quick_program() {
    let quick = tree("paxos-quick", "{p} {f}");
    assert_eq!(built_again(&quick, &tree("paxos-etcd", "{p} {f}")), ["paxos-kv"]);
    assert_eq!(built_again(&quick, &tree("paxos-compare", "{p} {f}")), ["hdrhistogram"]);
    let problems = tree("paxos-problems", "{p} {f}");
    assert_eq!(
        problems.difference(&quick).count(),
        1,
        "paxos-problems must reuse all of its dependencies from the build of paxos-quick: {problems:?}"
    );
}

#[test]
fn the_comparison_builds_a_package_again_only_to_optimise_it() {
    let target = tempfile::tempdir().unwrap();
    let build = |package: &str, options: &[&str]| {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["build", "--locked", "--profile=quick", "--message-format=json", "-p", package]).args(options);
        cargo.envs(["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR"].map(|name| (name, target.path())));
        let output = cargo.current_dir("..").output().expect("cargo starts");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && !errors.contains("did not match any packages"), "{errors}");
        let messages = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<serde_json::Value>();
        messages.flatten().filter(|message| message["reason"] == "compiler-artifact").last().expect("a library")
    };
    let optimised = ["--config", "laboratory/paxos-compare/optimised.toml"];
    build("cfg-if", &[]);
    assert_eq!(build("cfg-if", &optimised)["fresh"], true);
    for package in ["paxos-process", "subtle"] {
        assert_eq!(build(package, &optimised)["profile"]["opt_level"], "2", "{package}");
    }
}

/// A test of the command cannot show this, because the dependencies of tests turn the feature on.
#[test]
fn only_the_whole_program_compares_on_threads() {
    let has_threads = |program| {
        tree(program, "{p} {f}").iter().any(|line| line.starts_with("paxos-bench ") && line.ends_with("threads"))
    };
    assert_eq!(["paxos-cli", "paxos-compare"].map(has_threads), [true, false]);
}

/// The tree of the packages that `cargo test` compiles. `plain` is a default member without a test.
fn tree_of_cargo_test(line: &str) -> BTreeSet<String> {
    let manifest = include_str!("../../benches/plain/Cargo.toml");
    assert!(
        !manifest.contains("test = true") && !fs::exists("../benches/plain/src").unwrap(),
        "`plain` must not have tests"
    );
    let members = tree_with(&["--depth", "0"], "{p}");
    let names = members.iter().filter_map(|line| Some(line.split_once(' ')?.0)).filter(|name| *name != "plain");
    let tested = tree_with(&Vec::from_iter(names.flat_map(|name| ["--package", name])), line);
    let changed = built_again(&tested, &tree_with(&[], line)).join(", ");
    assert_eq!(changed, "", "`plain` adds features to these packages, which slows down `cargo test`");
    tested
}

/// Cargo combines the features of all default members, so any of them can add the network stack to `cargo bench`.
#[test]
fn the_default_members_do_not_build_a_node() {
    let nodes = Vec::from_iter(tree_with(&[], "{p}").into_iter().filter(|line| line.starts_with("paxos-node ")));
    assert!(
        nodes.is_empty(),
        "the default members must not depend on paxos-node\nhelp: `cargo tree --invert paxos-node` shows which one does"
    );
}

/// `plain` forwards `cargo run` to the quick program, which isn't a default member. Building that program would take
/// too long, so `echo` stands in for the second cargo.
#[test]
#[cfg_attr(not(unix), ignore = "needs `env` and `echo`")]
fn cargo_run_starts_the_quick_program() {
    let target = tempfile::tempdir().unwrap();
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["run", "--release", "--config", "target.'cfg(unix)'.runner = 'env CARGO=echo'"]);
    cargo.envs(["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR"].map(|name| (name, target.path())));
    let output = cargo.args(["--", "demo", "--json"]).current_dir("..").output().expect("cargo starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let forwarded = String::from_utf8_lossy(&output.stdout);
    assert!(forwarded.starts_with("run --package paxos-quick --manifest-path /"), "{forwarded}");
    let options =
        format!("--target-dir {} --profile release -- demo --json\n", target.path().canonicalize().unwrap().display());
    assert!(forwarded.ends_with(&options), "{forwarded}");
}

/// Build scripts compile C with the crate `cc`.
#[test]
fn cargo_test_needs_no_c_compiler() {
    let compiles_c = |tree: BTreeSet<String>| tree.iter().any(|line| line.starts_with("cc "));
    assert!(
        !compiles_c(tree_of_cargo_test("{p}")),
        "`cargo test` must not need a C compiler\nhelp: `cargo tree --invert cc` shows which crate needs one"
    );
    let with_tls = tree_with(&["--package", "paxos-cluster-tests"], "{p}");
    assert!(compiles_c(with_tls), "this test should detect that TLS needs a C compiler");
}

/// The roles, the Multi-Paxos replica and the simulator keep their build. The listed crates are built again because the
/// full program needs more of their features. `paxos-proof` has its own build of proc-macro2, with line numbers, which
/// cargo keeps apart from the one that the macros use.
#[test]
fn all_tests_reuse_the_build_of_cargo_test() {
    let (first, all) = (tree_of_cargo_test("{p} {f}"), tree_with(&["--workspace"], "{p} {f}"));
    let advice = "the packages that `cargo test --workspace` rebuilds with different features have changed\n\
                  help: if zerocopy is new, run `cargo update half --precise 2.6.0`, because half 2.7 \
                  enables an extra feature in zerocopy";
    let again = ["paxos-basic", "paxos-cas", "paxos-fast", "paxos-kv", "paxos-small", "proc-macro2", "rustix"];
    assert_eq!(built_again(&first, &all), again, "{advice}");
    let for_macros = first.iter().find(|line| line.starts_with("proc-macro2 "));
    assert!(for_macros.is_some_and(|line| all.contains(line)), "the macros must keep their build of proc-macro2");
}

/// The packages that have other features in the second build. Cargo builds them again, and then also all packages that
/// use them. For `syn`, these would be serde, clap and tokio.
fn built_again<'a>(first: &'a BTreeSet<String>, second: &'a BTreeSet<String>) -> Vec<&'a str> {
    let package = |line: &str| line.split_whitespace().take(2).collect::<Vec<_>>().join(" ");
    let is_again = |line: &&String| first.iter().any(|built| package(built) == package(line));
    second.difference(first).filter(is_again).filter_map(|line| line.split(' ').next()).collect()
}

const UPDATE: &str = "UPDATE_GOLDEN=1 cargo test -p xtask --test quick_program";
const LIST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/quick_program.txt");
