//! Tests of a node whose disk fails or is lost.

use std::{fs, path::Path};

use crate::local::transcript::follow_in;
use crate::support::{Guard, eventually, paxos};

/// Starts n1, waits until it logs these words, and kills it. Returns its log.
fn log_until(words: &str, place: &Path, options: &str) -> String {
    let file = place.join("log");
    let mut node = paxos(&format!("node --id 1 {options} --data"));
    let _node = Guard::spawn(node.arg(place.join("n1")).stderr(fs::File::create(&file).unwrap()));
    let log = || fs::read_to_string(&file).unwrap();
    eventually(words, || log().contains(words));
    log()
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_ends_when_its_disk_fails_and_can_start_again() {
    let place = tempfile::tempdir().unwrap();
    follow_in(place.path(), "failing_disk", &[]);
    log_until("leads", place.path(), FOUNDER);
}

/// For a service whose disk may not be mounted.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_that_expects_data_ends_without_it_and_writes_nothing() {
    let place = tempfile::tempdir().unwrap();
    follow_in(place.path(), "expected_data", &[]);
    log_until("leads", place.path(), FOUNDER);
    log_until("leads", place.path(), "--expect-data --peers 1=127.0.0.1:0");
}

/// Other users of the machine must not read the values, also after a checkpoint has replaced the log.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: file modes")]
fn only_the_owner_can_read_the_files_of_a_node() {
    #[cfg(unix)]
    let open = |path: &Path| std::os::unix::fs::MetadataExt::mode(&fs::metadata(path).unwrap()) & 0o077 != 0;
    #[cfg(not(unix))]
    let open = |_: &Path| true;

    let place = tempfile::tempdir().unwrap();
    let record = place.path().join("n1/run");
    for _ in 0..2 {
        log_until("leads", place.path(), &format!("{FOUNDER} --record {}", record.display()));
        assert!(!open(&place.path().join("n1")));
        let files: Vec<_> = fs::read_dir(place.path().join("n1")).unwrap().map(|file| file.unwrap().path()).collect();
        assert!(4 < files.len() && !files.iter().any(|file| open(file)), "{files:?}");
    }
}

/// If a user removes the log and its lock, the node must treat its data as lost, even if the file `founding-member`
/// still exists.
#[test]
fn a_founding_member_without_its_log_has_lost_its_data() {
    let place = tempfile::tempdir().unwrap();
    let peers = "--peers 1=127.0.0.1:0,2=127.0.0.1:1,3=127.0.0.1:2";
    let has_lost_its_data = |options: &str| {
        let log = log_until("ready node=n1", place.path(), &format!("{peers} {options}"));
        log.contains("this node has lost its data: it won't vote until all other nodes have replied")
    };
    assert!(!has_lost_its_data("--new-cluster"));
    assert!(!has_lost_its_data(""), "a founding member without records has lost nothing");
    for file in ["n1/wal", "n1/lock"] {
        fs::remove_file(place.path().join(file)).unwrap();
    }
    assert!(place.path().join("n1/founding-member").exists());
    assert!(has_lost_its_data(""));
}

/// The only node of a new cluster.
const FOUNDER: &str = "--new-cluster --peers 1=127.0.0.1:0";
