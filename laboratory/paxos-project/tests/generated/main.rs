//! Evaluates the grader on bugs that it wasn't designed for, using generated *mutants* (versions with one small change)
//! of the two nodes in `tests/nodes`.
//!
//! `cargo test -p paxos-project --test generated -- --ignored --nocapture` grades them all and prints the rates. Each
//! mutant must either fail a stage or be listed in `harmless.txt` with a reason. The mutants are split into two halves
//! by name. Tune the search only on the first half, so that the second remains an independent measure. Set `HALF=1` or
//! `HALF=2` to run one half.

#![allow(unreachable_pub, reason = "a test has no interface")]

mod generate;
mod known;

use std::{
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::LazyLock,
};

use known::KnownBug;

/// A correct node from which mutants are made.
struct BaseNode {
    module: &'static str,
    source: &'static str,
    known_bugs: &'static [KnownBug],
}

const BASE_NODES: [BaseNode; 2] = [
    BaseNode { module: "multi_paxos", source: include_str!("../nodes/multi_paxos.rs"), known_bugs: known::MULTI_PAXOS },
    BaseNode { module: "raft", source: include_str!("../nodes/raft.rs"), known_bugs: known::RAFT },
];

struct Mutant {
    module: &'static str,
    /// The number that activates this mutant in its module.
    switch: usize,
    name: String,
}

#[test]
#[ignore = "long"]
fn every_mutant_fails_or_is_listed_as_harmless() {
    let mut misclassified = Vec::new();
    let is_selected = |half: &u32| env::var("HALF").map_or(true, |selected| selected == half.to_string());

    for half in [1, 2].into_iter().filter(is_selected) {
        let mut mutant_count = 0;
        let mut failure_count = 0;
        let mut search_failure_count = 0;
        for mutant in all_mutants().iter().filter(|mutant| mutant.half() == half) {
            let failure = first_failure(mutant.module, mutant.switch, 0, "12345");
            println!("{} => {}", mutant.name, failure.as_deref().unwrap_or("passes"));

            mutant_count += 1;
            failure_count += usize::from(failure.is_some());
            search_failure_count += usize::from(failure.as_ref().is_some_and(|failure| failure.contains(" search: ")));

            let is_listed_as_harmless = harmless_mutants().contains(mutant.name.as_str());
            if failure.is_some() == is_listed_as_harmless {
                misclassified.push(mutant.name.clone());
            }
        }

        println!(
            "half {half}: {failure_count} of {mutant_count} mutants fail, {search_failure_count} of them in the search"
        );
    }

    assert!(
        misclassified.is_empty(),
        "these pass and are not listed, or fail and are listed:\n{}",
        misclassified.join("\n")
    );
}

/// Stages 1, 2 and 5 have the same runs for every seed, so the other seeds try only stages 3 and 4. Stage 4 counts only
/// if stage 3 passes.
#[test]
#[ignore = "long"]
fn known_bugs_fail_the_same_stage_with_ten_seeds() {
    for node in &BASE_NODES {
        let module = format!("known_{}", node.module);
        for (switch, bug) in node.known_bugs.iter().enumerate() {
            for seed in 0..10 {
                let stages = if seed == 0 { "1234" } else { "34" };
                let failure = first_failure(&module, switch, seed, stages).unwrap_or_default();
                println!("{}, seed {seed} => {failure}", bug.name);
                assert!(failure.starts_with(&(bug.stage as u8).to_string()), "{}, seed {seed}: {failure}", bug.name);
            }
        }
    }
}

/// Derives the rate from `harmless.txt` without grading anything. `every_mutant_fails_or_is_listed_as_harmless` shows
/// that the unlisted mutants fail.
#[test]
fn teaching_page_states_the_detection_rate_of_the_second_half() {
    let second_half: Vec<Mutant> = all_mutants().into_iter().filter(|mutant| mutant.half() == 2).collect();
    let passing_count = second_half.iter().filter(|mutant| harmless_mutants().contains(mutant.name.as_str())).count();

    let page = include_str!("../../../../docs/src/teaching.md").replace('\n', " ");
    let total_text = format!("Of {} generated mutants", second_half.len());
    let rate_text =
        format!("{} fail, {} are harmless, and one is in doubt", second_half.len() - passing_count, passing_count - 1);
    assert!(page.contains(&total_text) && page.contains(&rate_text), "{total_text}: {rate_text}");
}

#[test]
fn harmless_list_and_patches_match_the_nodes() {
    let names: BTreeSet<String> = all_mutants().into_iter().map(|mutant| mutant.name).collect();
    assert_eq!(harmless_mutants().into_iter().find(|name| !names.contains(*name)), None);

    for node in &BASE_NODES {
        syn::parse_file(&known::apply_patches(node.source, node.known_bugs)).expect("the edits give Rust");
    }
}

impl Mutant {
    /// Assigns the mutant to half 1 or 2 by hashing its name.
    fn half(&self) -> u32 {
        let hash = self.name.bytes().fold(0u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x9e37_79b1));
        1 + (hash >> 31)
    }
}

fn all_mutants() -> Vec<Mutant> {
    let mut mutants = Vec::new();
    for BaseNode { module, source, .. } in BASE_NODES {
        let (_, names) = generate::mutate(source);
        for (switch, name) in names.into_iter().enumerate() {
            mutants.push(Mutant { module, switch, name: format!("{module} {name}") });
        }
    }
    mutants
}

/// Returns the names in `harmless.txt`, in which a line starting with `#` gives the reason for the mutants below it.
fn harmless_mutants() -> BTreeSet<&'static str> {
    include_str!("harmless.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

/// Grades a mutant on `stages`, a string of stage numbers, and returns the number of the first failing stage followed
/// by its failure. Each mutant runs in its own process, because it may loop forever.
fn first_failure(module: &str, switch: usize, seed: u64, stages: &str) -> Option<String> {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(build_program);

    let output = Command::new(&*PROGRAM)
        .args([module, &switch.to_string(), &seed.to_string(), stages])
        .stderr(Stdio::null())
        .output()
        .expect("the program starts");
    assert!(output.status.success(), "{module} {switch}: {}", output.status);

    let failure = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if failure.is_empty() { None } else { Some(failure) }
}

/// Generates and compiles a package that contains all the mutants, and returns the path of its program.
fn build_program() -> PathBuf {
    let crate_dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    let package = Path::new(env!("CARGO_TARGET_TMPDIR")).join("project-mutants");
    fs::create_dir_all(package.join("src")).expect("a folder");

    let write = |file: &str, text: &str| {
        // Leave an unchanged file alone, or Cargo would rebuild everything that depends on it.
        if fs::read_to_string(package.join(file)).ok().as_deref() != Some(text) {
            fs::write(package.join(file), text).expect("the file can be written");
        }
    };

    write("Cargo.toml", &format!("{MANIFEST}paxos-project = {{ path = {crate_dir:?} }}\n"));
    write("Cargo.lock", include_str!("../../../../Cargo.lock"));
    write("src/main.rs", include_str!("program.rs"));
    for BaseNode { module, source, known_bugs } in BASE_NODES {
        let (mutated_source, _) = generate::mutate(source);
        write(&format!("src/{module}.rs"), &(mutated_source + "use crate::{Pick, Wait};\n"));
        write(&format!("src/known_{module}.rs"), &known::apply_patches(source, known_bugs));
    }

    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "--release", "--offline", "--quiet", "--target-dir", "target"]).current_dir(&package);
    assert!(cargo.status().expect("cargo starts").success(), "the mutants do not compile");
    package.join("target/release/mutants").with_extension(env::consts::EXE_EXTENSION)
}

/// The package's manifest. It enables overflow checks, as the build of a student's answer does.
const MANIFEST: &str = r#"[package]
name = "mutants"
version = "0.0.0"
edition = "2024"

[workspace]

[profile.release]
opt-level = 2
package.mutants.overflow-checks = true

[dependencies]
serde = { version = "1", default-features = false, features = ["derive", "std"] }
"#;
