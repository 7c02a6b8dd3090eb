//! Tests `paxos torture`, which injects real faults into real processes, and `paxos corrupt`, which damages a node's
//! files. The runs are short and use fixed seeds. The verdict "held" means that no guarantee was violated.
//!
//! [`run_transcript`] runs the commands in a file in `tests/transcripts` and checks their results.

use std::{fs, path::Path, process::Command};

use crate::local::transcript::run_transcript;
use crate::support::{Guard, assert_no_leftovers, paxos, run_json, succeeds};

/// Builds a `paxos torture` command that creates its temporary directories in `directory`.
fn torture_command(directory: &Path, arguments: &str) -> Command {
    let mut command = paxos(&format!("torture {arguments}"));
    command.env("TMPDIR", directory).env("TMP", directory);
    command
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_store_loses_nothing_under_all_faults() {
    let directory = tempfile::tempdir().unwrap();
    let faults = "delay,drop,cut,oneway,kill,pause,disk,members";
    let arguments = format!("--nodes 3 --seconds 5 --seed 1 --json --faults {faults} --history");
    let history_path = directory.path().join("h.ndjson");

    let report = run_json(torture_command(directory.path(), &arguments).arg(&history_path));
    assert_eq!(report["verdict"], "held");
    assert!(report["acknowledged_writes"].as_u64().unwrap() > 0, "{report}");
    assert!(
        report["counts"]["changes of members"].as_u64().unwrap() >= 2,
        "a new node learns, and then votes: {report}"
    );
    assert!(report["events"].as_array().unwrap().len() >= 4, "{report}");

    assert!(succeeds(paxos("kv judge").arg(&history_path)).starts_with("linearizable"));
    fs::remove_file(history_path).unwrap();
    assert_no_leftovers(directory.path());
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_seed_chooses_the_features_that_are_not_specified() {
    let directory = tempfile::tempdir().unwrap();
    let arguments = "--nodes 3 --seconds 4 --seed 2 --json --faults stall,wipe,copy --leases --snapshots=false";

    let report = run_json(&mut torture_command(directory.path(), arguments));
    assert_eq!(report["verdict"], "held");
    // The options fix the first two features, and the seed picks `joined`, in which the clients share a connection.
    let features = ["leases", "snapshots", "joined"].map(|feature| report["combination"][feature].as_bool());
    assert_eq!(features, [Some(true), Some(false), Some(true)], "{report}");

    let repeat_command = report["repeat"].as_str().unwrap();
    assert!(
        repeat_command.ends_with("--seed 2 --faults stall,wipe,copy --leases=true --snapshots=false"),
        "{repeat_command}"
    );
    assert_no_leftovers(directory.path());
}

/// The fault can only be injected while the cluster is stable. That may never happen on a slow machine, so the test
/// tries several seeds.
#[test]
fn a_leader_restarted_from_an_old_copy_of_its_data_stops() {
    let directory = tempfile::tempdir().unwrap();
    assert!((1..=10).any(|seed| {
        let arguments = format!("--nodes 3 --seconds 3 --seed {seed} --json --faults copy --snapshots=false");
        let output = torture_command(directory.path(), &arguments).output().unwrap();
        let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();

        let was_injected = report["counts"]["old copy"].is_u64();
        let (verdict, exit_code) = if was_injected { ("held", 0) } else { ("undecided", 3) };
        assert_eq!(report["verdict"], verdict, "{report}");
        assert_eq!(output.status.code(), Some(exit_code));
        was_injected && report.to_string().contains("direct read")
    }));
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn recorded_runs_of_killed_nodes_are_complete() {
    run_transcript("torture_recorded");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn logs_are_never_damaged_when_testing_raft() {
    run_transcript("torture_raft");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn missing_syncs_are_detected() {
    run_transcript("torture_lie");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn an_interrupted_run_is_still_checked() {
    let directory = tempfile::tempdir().unwrap();
    let arguments = "--nodes 3 --seconds 600 --seed 1 --verbose --faults pause";
    let mut torture = Guard::spawn(&mut torture_command(directory.path(), arguments));
    // Wait for the first fault.
    while !torture.line().expect("the program continues").contains("pause  ") {}

    torture.signal("INT");
    let mut lines = Vec::new();
    while let Some(line) = torture.line() {
        lines.push(line);
    }

    assert_eq!(torture.exit_code(), Some(0), "{lines:?}");
    let output = lines.join("\n");
    assert!(output.contains("Verdict: held") && output.contains("Interrupted"), "{output}");
    assert_no_leftovers(directory.path());
}

#[test]
fn a_damaged_store_returns_all_records_or_is_rejected() {
    let report = run_json(&mut paxos("corrupt --every 7 --json"));
    assert_eq!(report["verdict"], "held");

    // After each kind of damage, the store either recovers the `exact` records, or fails with an error that names the
    // `file` or even the `place` in it. It may also recover a `shorter` log, if only records after the position saved
    // in its lock file are missing. A `wrong` result is a bug.
    let column_total =
        |column: &str| report["rows"].as_array().unwrap().iter().map(|row| row[column].as_u64().unwrap()).sum::<u64>();
    assert!(column_total("exact") > 100 && column_total("place") > 100 && column_total("file") > 0, "{report}");
    assert_eq!(column_total("wrong"), 0, "{report}");
}
