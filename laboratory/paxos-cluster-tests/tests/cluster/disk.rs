//! Tests of a node whose disk fails or is lost, and of the permissions of its files. `run_transcript_in` runs the
//! commands in a file of `tests/transcripts` and checks their output.

use std::{fs, path::Path};

use crate::local::transcript::run_transcript_in;
use crate::support::{Guard, eventually, paxos};

/// Starts n1 with its data in `work_dir`, waits until it logs `expected_text`, and kills it. Returns its log.
fn run_until_logged(expected_text: &str, work_dir: &Path, options: &str) -> String {
    let log_path = work_dir.join("log");
    let mut node = paxos(&format!("node --id 1 {options} --data"));
    let _node = Guard::spawn(node.arg(work_dir.join("n1")).stderr(fs::File::create(&log_path).unwrap()));

    let log = || fs::read_to_string(&log_path).unwrap();
    eventually(expected_text, || log().contains(expected_text));
    log()
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_exits_when_its_disk_fails_and_can_restart() {
    let temp_dir = tempfile::tempdir().unwrap();
    run_transcript_in(temp_dir.path(), "failing_disk", &[]);
    run_until_logged("leads", temp_dir.path(), FOUNDER_OPTIONS);
}

/// `--expect-data` protects a service whose disk might not be mounted.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_that_expects_data_exits_without_writing_if_there_is_none() {
    let temp_dir = tempfile::tempdir().unwrap();
    run_transcript_in(temp_dir.path(), "expected_data", &[]);
    run_until_logged("leads", temp_dir.path(), FOUNDER_OPTIONS);
    run_until_logged("leads", temp_dir.path(), "--expect-data --peers 1=127.0.0.1:0");
}

/// Other users of the machine must not be able to read the values, even after a checkpoint has replaced the log.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: file modes")]
fn only_the_owner_can_read_a_nodes_files() {
    // 0o077 masks the permissions of the group and of other users.
    #[cfg(unix)]
    let is_exposed = |path: &Path| std::os::unix::fs::MetadataExt::mode(&fs::metadata(path).unwrap()) & 0o077 != 0;
    #[cfg(not(unix))]
    let is_exposed = |_: &Path| true;

    let temp_dir = tempfile::tempdir().unwrap();
    let data_dir = temp_dir.path().join("n1");
    let record_path = temp_dir.path().join("n1/run");

    for _ in 0..2 {
        run_until_logged("leads", temp_dir.path(), &format!("{FOUNDER_OPTIONS} --record {}", record_path.display()));

        assert!(!is_exposed(&data_dir));
        let files: Vec<_> = fs::read_dir(&data_dir).unwrap().map(|file| file.unwrap().path()).collect();
        assert!(files.len() > 4 && !files.iter().any(|file| is_exposed(file)), "{files:?}");
    }
}

/// If a user deletes the log and its lock file, the node must treat its data as lost, even though the `founding-member`
/// file still exists.
#[test]
fn a_founding_member_without_its_log_has_lost_its_data() {
    let temp_dir = tempfile::tempdir().unwrap();
    let peers = "--peers 1=127.0.0.1:0,2=127.0.0.1:1,3=127.0.0.1:2";
    let has_lost_its_data = |options: &str| {
        let log = run_until_logged("ready node=n1", temp_dir.path(), &format!("{peers} {options}"));
        log.contains("this node has lost its data: it won't vote until all other nodes have replied")
    };

    assert!(!has_lost_its_data("--new-cluster"));
    assert!(!has_lost_its_data(""), "a founding member without records has lost nothing");

    for file in ["n1/wal", "n1/lock"] {
        fs::remove_file(temp_dir.path().join(file)).unwrap();
    }
    assert!(temp_dir.path().join("n1/founding-member").exists());
    assert!(has_lost_its_data(""));
}

/// The options for the only node of a new cluster.
const FOUNDER_OPTIONS: &str = "--new-cluster --peers 1=127.0.0.1:0";
