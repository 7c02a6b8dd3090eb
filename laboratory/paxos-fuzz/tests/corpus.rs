//! Tests of the targets with the inputs in `corpus`:
//!
//! - The seeds in `corpus` are the same as those that the targets create.
//! - Inputs that have once failed do not fail again.
//! - Other inputs, which are created from those in `corpus`, violate no rule. They are the same in every run.
//! - No target uses more memory than its limit.

use std::{
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
};

use allocation_counter::measure;
use paxos_fuzz::{Mutator, Target, attempt};

fn corpus(target: &Target) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(target.name)
}

/// The inputs in the corpus of a target, by file name.
fn inputs(target: &Target) -> BTreeMap<String, Vec<u8>> {
    let folder = corpus(target);
    let entries = fs::read_dir(&folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let read = |path: PathBuf| {
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        (name, fs::read(&path).expect("a file"))
    };
    entries.map(|entry| read(entry.expect("an entry").path())).collect()
}

/// Inputs that have once failed have file names with this beginning. They are not seeds.
const FAILED_ONCE: &str = "failed-";

#[test]
fn the_seeds_are_what_the_program_writes() {
    for target in &Target::ALL {
        let seeds: BTreeMap<_, _> =
            (target.seeds)().into_iter().map(|(name, bytes)| (name.to_owned(), bytes)).collect();
        assert!(seeds.values().all(|bytes| bytes.len() <= target.longest), "a seed of {} is too long", target.name);
        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::create_dir_all(corpus(target)).expect("a folder");
            seeds.iter().for_each(|(name, bytes)| fs::write(corpus(target).join(name), bytes).expect("a file"));
        }
        let mut inputs = inputs(target);
        inputs.retain(|name, _| !name.starts_with(FAILED_ONCE));
        let name = target.name;
        assert!(
            inputs == seeds,
            "corpus/{name}: UPDATE_GOLDEN=1 cargo test -p paxos-fuzz writes it again; check the difference"
        );
    }
}

#[test]
fn no_input_violates_a_rule_or_a_memory_limit() {
    for target in &Target::ALL {
        let inputs: Vec<Vec<u8>> = inputs(target).into_values().collect();
        let mut mutator = Mutator::new(1, target.longest);
        let cases = CASES / if target.name.starts_with("wal") { 4 } else { 1 };
        let mutants = std::iter::repeat_with(|| mutator.next(&inputs)).take(cases);
        for input in inputs.iter().cloned().chain(mutants) {
            let mut held = Ok(());
            let used = measure(|| held = attempt(target, &input));
            assert_eq!(held, Ok(()), "{} of {}", target.name, input.escape_ascii());
            let bytes = used.bytes_max;
            assert!(bytes <= target.memory as u64, "{} holds {bytes} bytes for {}", target.name, input.escape_ascii());
        }
    }
}

#[test]
fn targets_have_names_and_the_mutator_is_deterministic() {
    assert!(Target::named("no such target").is_none());
    assert_eq!(attempt(&Target::named("script").expect("a target"), b"\xff\xfe"), Ok(()));
    assert_eq!(Mutator::new(7, 100).next(&[vec![1, 2, 3]]), Mutator::new(7, 100).next(&[vec![1, 2, 3]]));
}

const CASES: usize = 2_000;
