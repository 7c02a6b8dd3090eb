//! Evaluates the grader on bugs that it wasn't designed for, using generated mutants of the two nodes in `tests/nodes`.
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

use known::Known;

struct Subject {
    module: &'static str,
    source: &'static str,
    known: &'static [Known],
}

const SUBJECTS: [Subject; 2] = [
    Subject { module: "multi_paxos", source: include_str!("../nodes/multi_paxos.rs"), known: known::MULTI_PAXOS },
    Subject { module: "raft", source: include_str!("../nodes/raft.rs"), known: known::RAFT },
];

struct Mutant {
    module: &'static str,
    switch: usize,
    name: String,
}

#[test]
#[ignore = "long"]
fn each_mutant_fails_or_is_harmless() {
    let mut surprises = Vec::new();
    for half in [1, 2].into_iter().filter(|half| env::var("HALF").map_or(true, |only| only == half.to_string())) {
        let (mut all, mut failed, mut searched) = (0, 0, 0);
        for mutant in mutants().iter().filter(|mutant| mutant.half() == half) {
            let failure = first_failure(mutant.module, mutant.switch, 0, "12345");
            println!("{} => {}", mutant.name, failure.as_deref().unwrap_or("passes"));
            all += 1;
            failed += usize::from(failure.is_some());
            searched += usize::from(failure.as_ref().is_some_and(|failure| failure.contains(" search: ")));
            if failure.is_some() == harmless().contains(mutant.name.as_str()) {
                surprises.push(mutant.name.clone());
            }
        }
        println!("half {half}: {failed} of {all} mutants fail, {searched} of them in the search");
    }
    assert!(surprises.is_empty(), "these pass and are not listed, or fail and are listed:\n{}", surprises.join("\n"));
}

/// The stages 1, 2 and 5 have the same runs with each seed, and stage 4 counts only after stage 3.
#[test]
#[ignore = "long"]
fn each_known_mistake_fails_in_the_same_stage_with_ten_seeds() {
    for subject in &SUBJECTS {
        let module = format!("known_{}", subject.module);
        for (switch, known) in subject.known.iter().enumerate() {
            for seed in 0..10 {
                let failure = first_failure(&module, switch, seed, if seed == 0 { "1234" } else { "34" });
                let failure = failure.unwrap_or_default();
                println!("{}, seed {seed} => {failure}", known.name);
                assert!(
                    failure.starts_with(&(known.stage as u8).to_string()),
                    "{}, seed {seed}: {failure}",
                    known.name
                );
            }
        }
    }
}

/// The first test shows that the other mutants fail.
#[test]
fn the_page_for_teachers_states_the_rate_of_the_second_half() {
    let half: Vec<Mutant> = mutants().into_iter().filter(|mutant| mutant.half() == 2).collect();
    let passing = half.iter().filter(|mutant| harmless().contains(mutant.name.as_str())).count();
    let page = include_str!("../../../../docs/src/teaching.md").replace('\n', " ");
    let all = format!("Of {} generated mutants", half.len());
    let rate = format!("{} fail, {} are harmless, and one is in doubt", half.len() - passing, passing - 1);
    assert!(page.contains(&all) && page.contains(&rate), "{all}: {rate}");
}

#[test]
fn the_lists_fit_the_nodes() {
    let names: BTreeSet<String> = mutants().into_iter().map(|mutant| mutant.name).collect();
    assert_eq!(harmless().into_iter().find(|name| !names.contains(*name)), None);
    for subject in &SUBJECTS {
        syn::parse_file(&known::with_switches(subject.source, subject.known)).expect("the edits give Rust");
    }
}

impl Mutant {
    fn half(&self) -> u32 {
        let hash = self.name.bytes().fold(0u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x9e37_79b1));
        1 + (hash >> 31)
    }
}

fn mutants() -> Vec<Mutant> {
    let mut all = Vec::new();
    for Subject { module, source, .. } in SUBJECTS {
        let names = generate::mutate(source).1.into_iter().enumerate();
        all.extend(names.map(|(switch, name)| Mutant { module, switch, name: format!("{module} {name}") }));
    }
    all
}

/// A line that begins with `#` is the reason for the mutants below it.
fn harmless() -> BTreeSet<&'static str> {
    include_str!("harmless.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

/// The number of the first of these stages that fails, and its mistake. A mutant can loop, so each has its own process.
fn first_failure(module: &str, switch: usize, seed: u64, stages: &str) -> Option<String> {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(build);
    let mut program = Command::new(&*PROGRAM);
    let output = program.args([module, &switch.to_string(), &seed.to_string(), stages]).stderr(Stdio::null()).output();
    let output = output.expect("the program starts");
    assert!(output.status.success(), "{module} {switch}: {}", output.status);
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned()).filter(|failure| !failure.is_empty())
}

fn build() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let package = Path::new(env!("CARGO_TARGET_TMPDIR")).join("project-mutants");
    fs::create_dir_all(package.join("src")).expect("a folder");
    let write = |file: &str, text: &str| {
        // Cargo builds again what depends on a new file.
        if fs::read_to_string(package.join(file)).ok().as_deref() != Some(text) {
            fs::write(package.join(file), text).expect("the file can be written");
        }
    };
    write("Cargo.toml", &format!("{MANIFEST}paxos-project = {{ path = {here:?} }}\n"));
    write("Cargo.lock", include_str!("../../../../Cargo.lock"));
    write("src/main.rs", include_str!("program.rs"));
    for Subject { module, source, known } in SUBJECTS {
        write(&format!("src/{module}.rs"), &(generate::mutate(source).0 + "use crate::{Pick, Wait};\n"));
        write(&format!("src/known_{module}.rs"), &known::with_switches(source, known));
    }
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "--release", "--offline", "--quiet", "--target-dir", "target"]).current_dir(&package);
    assert!(cargo.status().expect("cargo starts").success(), "the mutants do not compile");
    package.join("target/release/mutants").with_extension(env::consts::EXE_EXTENSION)
}

/// The answers of students have overflow checks too.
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
