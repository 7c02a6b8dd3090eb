//! A search that was stopped, killed or limited continues from its file, and ends with the same result as a search
//! without an interruption. A file that does not belong to the search is refused and not changed.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
};

use paxos_basic::Replica;
use paxos_check::{Limits, Progress, Report, Verdict, check, check_with_file};
use paxos_messages::single::Request;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, ChoiceOf, Disk, Invariant, Loopback, Setting, World};
use tempfile::TempDir;

type Basic = World<Replica<char>>;
type Found = Report<ChoiceOf<Replica<char>>>;

/// Two proposers that receive their own messages at once: 69,278 states, in more than 20 batches.
fn model() -> (Basic, Bounds<Request<char>>) {
    let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes");
    let setting = Setting { disk: Disk::AtOnce, loopback: Loopback::AtOnce, ..Setting::new(quorums) };
    let requests = vec![(NodeId(1), Request::Propose('a')), (NodeId(2), Request::Propose('b'))];
    (World::new(setting, |id| Replica::new(id, quorums)), Bounds::requests(requests))
}

/// A resumed search compares this text with the one in its file.
#[test]
fn the_description_of_a_search_keeps_its_wording() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("states");
    let invariants = vec![Invariant::Agreement, Invariant::Validity];
    search(&file, &Limits { depth: 1, invariants, ..Limits::default() }).expect("a new file");

    let bytes = fs::read(&file).expect("the file");
    let text = String::from_utf8_lossy(&bytes);
    for part in ["model basic\nsetting ", "\nbounds ", "\ninvariants Agreement Validity\nworld ", "\nbatches of "] {
        assert!(text.contains(part), "{part:?} is missing from {text:?}");
    }
}

/// The path of a new file in its own temporary directory.
fn new_file() -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("states");
    (directory, file)
}

fn search(file: &Path, limits: &Limits) -> io::Result<Found> {
    let (world, bounds) = model();
    check_with_file(&world, &bounds, limits, (file, "basic"), |_| {})
}

/// The parts of a report that do not depend on the machine.
fn counted(found: &Found) -> (Verdict<ChoiceOf<Replica<char>>>, [usize; 5]) {
    let Progress { states, choices, depth, frontier, bytes, .. } = found.progress;
    (found.verdict.clone(), [states, choices, depth, frontier, bytes])
}

fn in_one_go(limits: &Limits) -> Found {
    let (world, bounds) = model();
    check(&world, &bounds, limits, |_| {})
}

#[test]
fn a_search_continues_after_a_limit_and_ends_with_the_same_result() {
    let (_directory, file) = new_file();
    let all = counted(&in_one_go(&Limits::default()));
    assert_eq!(all.1[0], 69_278);
    let states = [1, 500, 9_001, 30_000, 69_277].map(|states| Limits { states, ..Limits::default() });
    // The file then contains more states than these limits allow. The search must ignore them.
    let depths = [3, 15].map(|depth| Limits { depth, ..Limits::default() });
    for limits in states.iter().chain(&depths) {
        let found = search(&file, limits).expect("the search continues");
        assert_eq!(counted(&found), counted(&in_one_go(limits)), "{limits:?}");
    }
    assert_eq!(counted(&search(&file, &Limits::default()).expect("the search continues")), all);
    let bytes = fs::read(&file).expect("the file");
    let again = search(&file, &Limits::default()).expect("a finished search gives its report again");
    assert_eq!(counted(&again), all);
    assert_eq!(again.progress.file_bytes, Some(bytes.len() as u64));
    assert!((970_000..975_000).contains(&bytes.len()), "14 bytes a state, and a few for each batch: {}", bytes.len());
    assert!(fs::read(&file).expect("the file") == bytes, "a finished search writes nothing");
}

#[test]
fn a_stopped_search_loses_nothing() {
    let (_directory, file) = new_file();
    let (world, bounds) = model();
    // Here, the search is stopped before it begins. The states that it has not expanded must not count as expanded.
    let limits = Limits { stop: Arc::new(true.into()), ..Limits::default() };
    assert_eq!(search(&file, &limits).expect("a new file").verdict, Verdict::NotExhaustive);
    let mut least = 0;
    for batches in [1, 3, 1, 4] {
        let (limits, mut new) = (Limits::default(), 0);
        let found = check_with_file(&world, &bounds, &limits, (&file, "basic"), |progress| {
            new += usize::from(least < progress.states);
            limits.stop.store(new == batches, Ordering::Relaxed);
        });
        let found = found.expect("the search continues");
        assert_eq!(found.verdict, Verdict::NotExhaustive);
        assert!(least < found.progress.states);
        least = found.progress.states;
    }
    let found = search(&file, &Limits::default()).expect("the search continues");
    assert_eq!(counted(&found), counted(&in_one_go(&Limits::default())));
}

#[test]
fn the_complete_batches_of_an_incomplete_file_are_used() {
    let (_directory, file) = new_file();
    let limits = Limits { states: 30_000, ..Limits::default() };
    let all = counted(&search(&file, &limits).expect("a new file"));
    let bytes = fs::read(&file).expect("the file");
    // The file is empty, or ends in its header or within a batch.
    for kept in (0..bytes.len()).step_by(90_001).chain([7, 40, bytes.len() - 1, bytes.len() - 20]) {
        fs::write(&file, &bytes[..kept]).expect("the file");
        assert_eq!(counted(&search(&file, &limits).expect("the search continues")), all, "of {kept} bytes");
        assert_eq!(fs::metadata(&file).expect("the file").len(), bytes.len() as u64, "of {kept} bytes");
    }
    // The last batch has its full length, but its last 50 bytes never reached the disk.
    let mut last = bytes.clone();
    last[bytes.len() - 50..].fill(0);
    fs::write(&file, &last).expect("the file");
    assert_eq!(counted(&search(&file, &limits).expect("the search continues")), all);
}

#[test]
fn a_file_of_another_search_is_refused_and_not_changed() {
    let (_directory, file) = new_file();
    search(&file, &Limits { states: 40_000, ..Limits::default() }).expect("a new file");
    let bytes = fs::read(&file).expect("the file");
    let with = |at: usize, byte: u8| {
        let mut other = bytes.clone();
        other[at] ^= byte;
        other
    };
    let length = bytes.len();
    let cases = [
        (b"a letter to a friend, longer than any header".repeat(99), "is not a state file"),
        (with(8, 3), "uses format version 2"),
        (with(20, 1), "has a damaged header"),
        (with(length / 2, 1), "damaged at byte"),
        (with(length / 3, 128), "damaged at byte"),
    ];
    cases.iter().for_each(|(bytes, what)| assert_refused(&file, bytes, what, || search(&file, &Limits::default())));
    let (world, bounds) = model();
    let other = |model: &str, bounds: &Bounds<Request<char>>, limits: &Limits, what: &str| {
        assert_refused(&file, &bytes, what, || check_with_file(&world, bounds, limits, (&file, model), |_| {}));
    };
    other("basic M2", &bounds, &Limits::default(), "model basic M2");
    other("basic", &Bounds { fires: 1, ..bounds.clone() }, &Limits::default(), "fires: 1");
    let agreement = Limits { invariants: vec![Invariant::Agreement], ..Limits::default() };
    other("basic", &bounds, &agreement, "invariants Agreement");
    let open = File::options().read(true).write(true).open(&file).expect("the file");
    open.lock().expect("no other process has locked it");
    other("basic", &bounds, &Limits::default(), "in use");
}

/// A file that other code has written is refused, although its checksums are correct. To imitate such a file, the test
/// changes the first new state in it.
#[test]
fn a_file_that_other_code_wrote_is_refused() {
    let (_directory, file) = new_file();
    search(&file, &Limits { depth: 3, ..Limits::default() }).expect("a new file");
    let bytes = fs::read(&file).expect("the file");
    let text = u32::from_le_bytes(bytes[12..16].try_into().expect("four bytes")) as usize;
    let batch = 16 + text + 4;
    let found = u32::from_le_bytes(bytes[batch..batch + 4].try_into().expect("four bytes")) as usize;
    assert!(found > 1, "the first choice can be the request of either proposer");
    let states = batch + 32..batch + 32 + found * 14;
    // Each case changes one byte of the first new state. The first case changes its fingerprint. The other two change
    // the number of the choice that led to it.
    for (at, byte) in [(states.start, 1), (states.start + 12, 1), (states.start + 12, 90)] {
        let mut other = bytes.clone();
        other[at] ^= byte;
        let checksum = crc32fast::hash(&other[states.clone()]);
        other[states.end..states.end + 4].copy_from_slice(&checksum.to_le_bytes());
        assert_refused(&file, &other, "was written by a different version of the code: state 0", || {
            search(&file, &Limits::default())
        });
    }
}

/// Checks that `search` refuses a file with these bytes, names the file and `what` is wrong, and does not change it.
fn assert_refused(file: &Path, bytes: &[u8], what: &str, search: impl Fn() -> io::Result<Found>) {
    fs::write(file, bytes).expect("the file");
    let error = search().expect_err(what).to_string();
    assert!(error.contains(what) && error.contains(&file.display().to_string()), "{error}");
    assert!(fs::read(file).expect("the file") == bytes, "{what}");
}
