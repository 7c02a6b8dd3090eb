//! Tests resuming a search from its state file. A search that was stopped, was killed or reached a limit must end with
//! the same result as an uninterrupted one. A file that doesn't belong to the search must be rejected and left
//! unchanged.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
};

use paxos_basic::Replica;
use paxos_check::{Limits, Progress, Report, Verdict, check, try_check};
use paxos_messages::single::Request;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, ChoiceOf, Disk, Invariant, Loopback, Setting, World};
use tempfile::TempDir;

type BasicWorld = World<Replica<char>>;
type BasicReport = Report<ChoiceOf<Replica<char>>>;

const BATCH_HEADER_BYTES: usize = 32;
const STATE_BYTES: usize = 14;

/// Returns the Basic Paxos cluster that the tests search, and its bounds. Two of its three nodes propose, and nodes
/// receive their own messages immediately. This gives 69,278 states in more than 20 batches.
fn world_and_bounds() -> (BasicWorld, Bounds<Request<char>>) {
    let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes");
    let setting = Setting { disk: Disk::AtOnce, loopback: Loopback::AtOnce, ..Setting::new(quorums) };
    let requests = vec![(NodeId(1), Request::Propose('a')), (NodeId(2), Request::Propose('b'))];
    (World::new(setting, |id| Replica::new(id, quorums)), Bounds::requests(requests))
}

/// A resumed search compares this text with the one in its file, so rewording it would make saved files unusable.
#[test]
fn the_search_description_keeps_its_wording() {
    let (_directory, file) = temp_state_file();
    let invariants = vec![Invariant::Agreement, Invariant::Validity];
    search_with_file(&file, &Limits { depth: 1, invariants, ..Limits::default() }).expect("a new file");

    let bytes = fs::read(&file).expect("the file");
    let text = String::from_utf8_lossy(&bytes);
    for part in ["model basic\nsetting ", "\nbounds ", "\ninvariants Agreement Validity\nworld ", "\nbatches of "] {
        assert!(text.contains(part), "{part:?} is missing from {text:?}");
    }
}

/// Returns a new temporary directory and the path for a state file in it.
fn temp_state_file() -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("states");
    (directory, file)
}

fn search_with_file(file: &Path, limits: &Limits) -> io::Result<BasicReport> {
    let (world, bounds) = world_and_bounds();
    try_check(&world, &bounds, limits, Some((file, "basic")), |_| {}).map_err(|error| error.file_error_or_panic(&world))
}

/// The verdict and the counts of a report, which don't depend on the machine.
#[derive(Debug, PartialEq)]
struct Summary {
    verdict: Verdict<ChoiceOf<Replica<char>>>,
    states: usize,
    choices: usize,
    depth: usize,
    frontier: usize,
    bytes: usize,
}

fn summary(report: &BasicReport) -> Summary {
    let Progress { states, choices, depth, frontier, bytes, .. } = report.progress;
    Summary { verdict: report.verdict.clone(), states, choices, depth, frontier, bytes }
}

fn search_without_file(limits: &Limits) -> BasicReport {
    let (world, bounds) = world_and_bounds();
    check(&world, &bounds, limits, |_| {})
}

#[test]
fn resuming_after_a_limit_gives_the_same_result() {
    let (_directory, file) = temp_state_file();
    let expected = summary(&search_without_file(&Limits::default()));
    assert_eq!(expected.states, 69_278);

    let state_limits = [1, 500, 9_001, 30_000, 69_277].map(|states| Limits { states, ..Limits::default() });
    // The depth limits are tried last. By then, the file has more states than they allow, which the search must ignore.
    let depth_limits = [3, 15].map(|depth| Limits { depth, ..Limits::default() });
    for limits in state_limits.iter().chain(&depth_limits) {
        let report = search_with_file(&file, limits).expect("the search continues");
        assert_eq!(summary(&report), summary(&search_without_file(limits)), "{limits:?}");
    }

    assert_eq!(summary(&search_with_file(&file, &Limits::default()).expect("the search continues")), expected);

    let bytes = fs::read(&file).expect("the file");
    let rerun = search_with_file(&file, &Limits::default()).expect("a finished search gives its report again");
    assert_eq!(summary(&rerun), expected);
    assert_eq!(rerun.progress.file_bytes, Some(bytes.len() as u64));
    assert!((970_000..975_000).contains(&bytes.len()), "14 bytes a state, and a few for each batch: {}", bytes.len());
    assert!(fs::read(&file).expect("the file") == bytes, "a finished search writes nothing");
}

#[test]
fn a_resumed_search_remembers_what_its_runs_have_exercised() {
    let (world, bounds) = world_and_bounds();
    let only_asks = Bounds::requests(vec![(NodeId(1), Request::Learn)]);
    let limits = Limits { invariants: vec![Invariant::ChosenStaysChosen], ..Limits::default() };

    for (bounds, verdict, is_value_chosen) in
        [(bounds, Verdict::Holds, true), (only_asks, Verdict::NotExhaustive, false)]
    {
        // The second search reads all its states from the file.
        let (_directory, file) = temp_state_file();
        for _ in 0..2 {
            let report = try_check(&world, &bounds, &limits, Some((&file, "basic")), |_| {}).expect("a file");
            assert_eq!(report.verdict, verdict);
            assert_eq!(report.is_value_chosen, Some(is_value_chosen));
        }
    }
}

#[test]
fn a_stopped_search_keeps_its_progress() {
    let (_directory, file) = temp_state_file();
    let (world, bounds) = world_and_bounds();

    // Stop the search before it starts. States that it hasn't expanded must not be saved as expanded.
    let limits = Limits { stop: Arc::new(true.into()), ..Limits::default() };
    assert_eq!(search_with_file(&file, &limits).expect("a new file").verdict, Verdict::NotExhaustive);

    // Repeatedly resume the search, and stop it again after a few batches that find new states.
    let mut previous_states = 0;
    for batch_limit in [1, 3, 1, 4] {
        let limits = Limits::default();
        let mut new_batches = 0;
        let result = try_check(&world, &bounds, &limits, Some((&file, "basic")), |progress| {
            new_batches += usize::from(progress.states > previous_states);
            limits.stop.store(new_batches == batch_limit, Ordering::Relaxed);
        });
        let report = result.expect("the search continues");
        assert_eq!(report.verdict, Verdict::NotExhaustive);
        assert!(report.progress.states > previous_states);
        previous_states = report.progress.states;
    }

    let report = search_with_file(&file, &Limits::default()).expect("the search continues");
    assert_eq!(summary(&report), summary(&search_without_file(&Limits::default())));
}

#[test]
fn a_search_resumes_from_a_truncated_file() {
    let (_directory, file) = temp_state_file();
    let limits = Limits { states: 30_000, ..Limits::default() };
    let expected = summary(&search_with_file(&file, &limits).expect("a new file"));
    let bytes = fs::read(&file).expect("the file");

    // Truncate the file to nothing, inside its header, or inside a batch.
    for length in (0..bytes.len()).step_by(90_001).chain([8, 40, bytes.len() - 1, bytes.len() - 20]) {
        fs::write(&file, &bytes[..length]).expect("the file");
        let report = search_with_file(&file, &limits).expect("the search continues");
        assert_eq!(summary(&report), expected, "of {length} bytes");
        assert_eq!(fs::metadata(&file).expect("the file").len(), bytes.len() as u64, "of {length} bytes");
    }

    // The last batch has its full length, but its last 50 bytes never reached the disk.
    let mut torn = bytes.clone();
    torn[bytes.len() - 50..].fill(0);
    fs::write(&file, &torn).expect("the file");
    assert_eq!(summary(&search_with_file(&file, &limits).expect("the search continues")), expected);
}

#[test]
fn an_unusable_file_is_rejected_and_left_unchanged() {
    let (_directory, file) = temp_state_file();
    search_with_file(&file, &Limits { states: 40_000, ..Limits::default() }).expect("a new file");
    let bytes = fs::read(&file).expect("the file");

    // Files that aren't valid state files. Byte 8 is in the format version, and byte 20 is in the description.
    let with_flipped_bits = |offset: usize, mask: u8| {
        let mut corrupted = bytes.clone();
        corrupted[offset] ^= mask;
        corrupted
    };
    let length = bytes.len();
    let cases = [
        (b"a letter to a friend, longer than any header".repeat(99), "is not a state file"),
        (b"P".to_vec(), "is not a state file"),
        (with_flipped_bits(8, 3), "uses format version 2"),
        (with_flipped_bits(20, 1), "has a damaged header"),
        (with_flipped_bits(length / 2, 1), "damaged at byte"),
        (with_flipped_bits(length / 3, 128), "damaged at byte"),
    ];
    for (contents, message) in &cases {
        assert_rejected(&file, contents, message, || search_with_file(&file, &Limits::default()));
    }

    // A valid file that belongs to a different search.
    let (world, bounds) = world_and_bounds();
    let assert_search_rejected =
        |model: &str, bounds: &Bounds<Request<char>>, limits: &Limits, expected_message: &str| {
            assert_rejected(&file, &bytes, expected_message, || {
                try_check(&world, bounds, limits, Some((&file, model)), |_| {})
                    .map_err(|error| error.file_error_or_panic(&world))
            });
        };
    assert_search_rejected("basic M2", &bounds, &Limits::default(), "model basic M2");
    assert_search_rejected("basic", &Bounds { fires: 1, ..bounds.clone() }, &Limits::default(), "fires: 1");
    let agreement_only = Limits { invariants: vec![Invariant::Agreement], ..Limits::default() };
    assert_search_rejected("basic", &bounds, &agreement_only, "invariants Agreement");

    // The right file, but locked by another search.
    let locked_file = File::options().read(true).write(true).open(&file).expect("the file");
    locked_file.lock().expect("no other process has locked it");
    assert_search_rejected("basic", &bounds, &Limits::default(), "in use");
}

/// Imitates the files of other builds by editing the description: one whose executable differs, one whose states also
/// hash differently, and one from a release that didn't record its build.
#[test]
fn another_builds_progress_is_kept_but_not_trusted() {
    let limits = Limits { depth: 8, ..Limits::default() };
    let expected = summary(&search_without_file(&limits));
    let edits: [fn(&str) -> String; 3] = [
        |text| text.replace("\nbuild ", "\nbuild 0"),
        |text| text.replace("\nbuild ", "\nbuild 0").replace("\nworld ", "\nworld 0"),
        |text| text[..=text.find("\nbuild ").expect("a build")].to_owned(),
    ];

    for edit in edits {
        let (directory, file) = temp_state_file();
        search_with_file(&file, &limits).expect("a new file");
        let foreign_bytes = with_edited_description(&fs::read(&file).expect("the file"), edit);
        fs::write(&file, &foreign_bytes).expect("the file");

        // A search that is stopped from the start finds only the states that it reads from a file.
        let stopped = Limits { stop: Arc::new(true.into()), ..limits.clone() };
        let trusts_saved_states = || search_with_file(&file, &stopped).expect("the file opens").progress.states > 1;
        assert!(!trusts_saved_states());
        assert_eq!(summary(&search_with_file(&file, &limits).expect("the file opens")), expected);
        assert!(trusts_saved_states(), "this build resumes its own progress");

        assert!(fs::read(&file).expect("the file") == foreign_bytes);
        assert_eq!(fs::read_dir(&directory).expect("the directory").count(), 2);

        let agreement_only = Limits { invariants: vec![Invariant::Agreement], ..limits.clone() };
        assert_rejected(&file, &foreign_bytes, "a different search", || search_with_file(&file, &agreement_only));

        fs::remove_file(&file).expect("the file");
        assert!(trusts_saved_states(), "deleting the other build's file doesn't discard this build's progress");
    }
}

/// Returns a valid state file with the same batches as `bytes`, using the layout described in `src/state_file.rs`.
fn with_edited_description(bytes: &[u8], edit: fn(&str) -> String) -> Vec<u8> {
    let description_end = 16 + u32::from_le_bytes(bytes[12..16].try_into().expect("four bytes")) as usize;
    let description = edit(str::from_utf8(&bytes[16..description_end]).expect("text"));

    let header = [&bytes[..12], &(description.len() as u32).to_le_bytes(), description.as_bytes()].concat();
    [&header[..], &crc32fast::hash(&header).to_le_bytes(), &bytes[description_end + 4..]].concat()
}

/// One build can run different code under the same model name. The test imitates such a file, whose checksums are
/// valid, by changing the first new state in it.
#[test]
fn a_file_written_by_different_code_is_rejected() {
    let (_directory, file) = temp_state_file();
    search_with_file(&file, &Limits { depth: 3, ..Limits::default() }).expect("a new file");
    let bytes = fs::read(&file).expect("the file");

    // Locate the first batch's states, using the layout described in `src/state_file.rs`.
    let u32_at = |offset: usize| u32::from_le_bytes(bytes[offset..offset + 4].try_into().expect("four bytes")) as usize;
    let description_len = u32_at(12);
    let batch_start = 16 + description_len + 4;
    let state_count = u32_at(batch_start);
    assert!(state_count > 1, "the first choice can be the request of either proposer");
    let states_start = batch_start + BATCH_HEADER_BYTES;
    let state_range = states_start..states_start + state_count * STATE_BYTES;

    // Each case changes one byte of the first new state: first in its fingerprint, then twice in the index of the
    // choice that led to it.
    let choice_index_offset = states_start + 12;
    for (offset, mask) in [(states_start, 1), (choice_index_offset, 1), (choice_index_offset, 90)] {
        let mut modified = bytes.clone();
        modified[offset] ^= mask;
        let checksum = crc32fast::hash(&modified[state_range.clone()]);
        modified[state_range.end..state_range.end + 4].copy_from_slice(&checksum.to_le_bytes());

        assert_rejected(&file, &modified, "was written by a different version of the code: state 0", || {
            search_with_file(&file, &Limits::default())
        });
    }
}

/// Writes `bytes` to `file` and asserts that `search` rejects it without changing it. The error must contain the file's
/// path and `expected_message`.
fn assert_rejected(file: &Path, bytes: &[u8], expected_message: &str, search: impl Fn() -> io::Result<BasicReport>) {
    fs::write(file, bytes).expect("the file");
    let error = search().expect_err(expected_message).to_string();
    assert!(error.contains(expected_message) && error.contains(&file.display().to_string()), "{error}");
    assert!(fs::read(file).expect("the file") == bytes, "{expected_message}");
}
