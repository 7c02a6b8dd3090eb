//! Tests of `paxos torture`, which injects real faults into real processes. These are short runs with fixed seeds.

use std::{fs, path::Path, process::Command};

use crate::local::transcript::follow;
use crate::support::{Guard, json_of, nothing_is_left, paxos, succeeds};

/// A `paxos torture` command that creates its temporary directories in `place`.
fn torture(place: &Path, arguments: &str) -> Command {
    let mut command = paxos(&format!("torture {arguments}"));
    command.env("TMPDIR", place).env("TMP", place);
    command
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_store_under_all_faults_loses_nothing() {
    let place = tempfile::tempdir().unwrap();
    let faults = "delay,drop,cut,oneway,kill,pause,disk,members";
    let command = format!("--nodes 3 --seconds 5 --seed 1 --json --faults {faults} --history");
    let history = place.path().join("h.ndjson");
    let verdict = json_of(torture(place.path(), &command).arg(&history));
    assert_eq!(verdict["verdict"], "held");
    assert!(verdict["acknowledged_writes"].as_u64().unwrap() > 0, "{verdict}");
    assert!(
        2 <= verdict["counts"]["changes of members"].as_u64().unwrap(),
        "a new node learns, and then votes: {verdict}"
    );
    assert!(4 <= verdict["events"].as_array().unwrap().len(), "{verdict}");
    assert!(succeeds(paxos("kv judge").arg(&history)).starts_with("linearizable"));
    fs::remove_file(history).unwrap();
    nothing_is_left(place.path());
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_seed_selects_the_features_that_are_not_set() {
    let place = tempfile::tempdir().unwrap();
    let command = "--nodes 3 --seconds 4 --seed 2 --json --faults stall,wipe,copy --leases --snapshots=false";
    let verdict = json_of(&mut torture(place.path(), command));
    assert_eq!(verdict["verdict"], "held");
    let selected = ["leases", "snapshots", "joined"].map(|feature| verdict["combination"][feature].as_bool());
    assert_eq!(selected, [Some(true), Some(false), Some(true)], "{verdict}");
    let repeat = verdict["repeat"].as_str().unwrap();
    assert!(repeat.ends_with("--seed 2 --faults stall,wipe,copy --leases=true --snapshots=false"), "{repeat}");
    nothing_is_left(place.path());
}

/// A slow machine can keep the cluster from being calm, so the test tries several seeds.
#[test]
fn a_leader_with_an_old_copy_stops() {
    let place = tempfile::tempdir().unwrap();
    assert!((1..=10).any(|seed| {
        let command = format!("--nodes 3 --seconds 3 --seed {seed} --json --faults copy --snapshots=false");
        let verdict = json_of(&mut torture(place.path(), &command));
        assert_eq!(verdict["verdict"], "held");
        verdict["counts"]["old copy"].is_u64() && verdict.to_string().contains("direct read")
    }));
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn recorded_runs_of_killed_nodes_are_complete() {
    follow("torture_recorded");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn no_log_is_damaged_on_raft() {
    follow("torture_raft");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn missing_syncs_are_detected() {
    follow("torture_lie");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn an_interrupted_run_is_still_checked() {
    let place = tempfile::tempdir().unwrap();
    let arguments = "--nodes 3 --seconds 600 --seed 1 --verbose --faults pause";
    let mut torture = Guard::spawn(&mut torture(place.path(), arguments));
    while !torture.line().expect("the program continues").contains("pause  ") {}
    torture.signal("INT");
    let mut lines = Vec::new();
    while let Some(line) = torture.line() {
        lines.push(line);
    }
    assert_eq!(torture.exit_code(), Some(0), "{lines:?}");
    let text = lines.join("\n");
    assert!(text.contains("Verdict: held") && text.contains("Interrupted"), "{text}");
    nothing_is_left(place.path());
}

#[test]
fn a_damaged_store_returns_all_records_or_is_refused() {
    let result = json_of(&mut paxos("corrupt --every 7 --json"));
    assert_eq!(result["verdict"], "held");
    let count =
        |column: &str| result["rows"].as_array().unwrap().iter().map(|row| row[column].as_u64().unwrap()).sum::<u64>();
    assert!(count("exact") > 100 && count("place") > 100 && count("file") > 0, "{result}");
    assert_eq!(count("wrong"), 0, "{result}");
}
