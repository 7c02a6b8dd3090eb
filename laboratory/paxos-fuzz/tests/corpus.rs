//! Tests the fuzz targets with the inputs in `corpus`, which holds each target's *seeds* (the inputs that mutations
//! start from) and its past failures. The tests check that:
//!
//! - The seeds in `corpus` match those that the targets generate.
//! - Inputs that have failed in the past now pass.
//! - Mutations of the inputs in `corpus` don't violate any property. These mutations are the same in every run.
//! - No target exceeds its memory limit.

use std::{
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
};

use allocation_counter::measure;
use paxos_fuzz::{Mutator, Target, try_input};

fn corpus_dir(target: &Target) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(target.name)
}

/// Reads a target's corpus into a map from file names to inputs.
fn read_corpus(target: &Target) -> BTreeMap<String, Vec<u8>> {
    let dir = corpus_dir(target);
    let entries = fs::read_dir(&dir).unwrap_or_else(|error| panic!("{}: {error}", dir.display()));

    let mut corpus = BTreeMap::new();
    for entry in entries {
        let path = entry.expect("an entry").path();
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        corpus.insert(name, fs::read(&path).expect("a file"));
    }
    corpus
}

/// The file name prefix of inputs that have failed in the past. These files aren't seeds.
const REGRESSION_PREFIX: &str = "failed-";

#[test]
fn stored_seeds_match_the_generated_ones() {
    for target in &Target::ALL {
        let generated_seeds: BTreeMap<_, _> =
            (target.seeds)().into_iter().map(|(name, bytes)| (name.to_owned(), bytes)).collect();
        let seeds_fit = generated_seeds.values().all(|bytes| bytes.len() <= target.max_input_bytes);
        assert!(seeds_fit, "a seed of {} is too long", target.name);

        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::create_dir_all(corpus_dir(target)).expect("a folder");
            for (name, bytes) in &generated_seeds {
                fs::write(corpus_dir(target).join(name), bytes).expect("a file");
            }
        }

        let mut stored_seeds = read_corpus(target);
        stored_seeds.retain(|name, _| !name.starts_with(REGRESSION_PREFIX));
        let name = target.name;
        assert!(
            stored_seeds == generated_seeds,
            "corpus/{name}: UPDATE_GOLDEN=1 cargo test -p paxos-fuzz writes it again; check the difference"
        );
    }
}

#[test]
fn no_input_violates_a_property_or_a_memory_limit() {
    for target in &Target::ALL {
        let inputs: Vec<Vec<u8>> = read_corpus(target).into_values().collect();
        let mut mutator = Mutator::new(1, target.max_input_bytes);
        // The `wal` targets write a file for each input, so they get fewer mutations.
        let mutation_count = MUTATIONS_PER_TARGET / if target.name.starts_with("wal") { 4 } else { 1 };
        let mutations = std::iter::repeat_with(|| mutator.next(&inputs)).take(mutation_count);

        for input in inputs.iter().cloned().chain(mutations) {
            let mut result = Ok(());
            let allocations = measure(|| result = try_input(target, &input));

            assert_eq!(result, Ok(()), "{} of {}", target.name, input.escape_ascii());

            let peak_bytes = allocations.bytes_max;
            let is_within_limit = peak_bytes <= target.max_memory_bytes as u64;
            assert!(is_within_limit, "{} holds {peak_bytes} bytes for {}", target.name, input.escape_ascii());
        }
    }
}

#[test]
fn targets_are_found_by_name_and_the_mutator_is_deterministic() {
    assert!(Target::named("no such target").is_none());
    assert_eq!(try_input(&Target::named("script").expect("a target"), b"\xff\xfe"), Ok(()));

    let first_mutation = || Mutator::new(7, 100).next(&[vec![1, 2, 3]]);
    assert_eq!(first_mutation(), first_mutation());
}

const MUTATIONS_PER_TARGET: usize = 2_000;
