//! Tests of `paxos torture`, which injects real faults into real processes. These are short runs with fixed seeds.

use std::{fs, path::Path, process::Command};

use serde_json::Value;

use crate::support::{Guard, ends_with, json_of, nothing_is_left, paxos, processes_of, run, succeeds};

/// A `paxos torture` command that creates its temporary directories in `place`.
fn torture(place: &Path, arguments: &str) -> Command {
    let mut command = paxos(&format!("torture {arguments}"));
    command.env("TMPDIR", place);
    command
}

/// Whether the check whose text contains these words has passed.
fn held(verdict: &Value, words: &str) -> bool {
    let checks = verdict["checks"].as_array().unwrap();
    let found = checks.iter().find(|told| told["check"].as_str().unwrap().contains(words));
    found.unwrap_or_else(|| panic!("{words:?} in {verdict}"))["held"].as_bool().unwrap()
}

#[test]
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

/// The recorded runs of all nodes, including those killed with `kill -9`, must together be a run of the simulated
/// cluster. If an event is missing in a recorded run, the replay must fail.
#[test]
fn recorded_runs_of_killed_nodes_are_complete() {
    let place = tempfile::tempdir().unwrap();
    let runs = place.path().join("runs");
    let command = "--nodes 3 --seconds 2 --seed 2 --json --faults kill,disk --clients 2 --trace";
    let verdict = json_of(torture(place.path(), command).arg(&runs));
    assert!(held(&verdict, "can be replayed"), "{verdict}");
    assert_eq!(verdict["counts"]["kill all"], 2, "the planned fault, and the end of all faults: {verdict}");
    assert!(succeeds(paxos("judge").arg(runs.join("trace.ndjson"))).starts_with("allowed: "));
    // n2 has voted because it received this Accept. Without the Accept, the later events of n2 are impossible.
    let file = runs.join("n2.run");
    let record = fs::read_to_string(&file).unwrap();
    let vote = record.lines().position(|line| line.contains(r#""ev":"receive""#) && line.contains(r#""Accept""#));
    let vote = vote.expect("it has voted");
    let lines: Vec<&str> = record.lines().enumerate().filter(|(at, _)| *at != vote).map(|(_, line)| line).collect();
    fs::write(&file, lines.join("\n") + "\n").unwrap();
    let files = (1..=3).map(|node| runs.join(format!("n{node}.run")));
    ends_with(paxos("trace").args(files), 4, &["run of n"]);
}

/// Raft has no recovery rule for a lost disk. So on Raft, `paxos torture` must damage no log. With this seed on
/// Multi-Paxos, it damages two logs, and their nodes return without their data.
#[test]
fn no_log_is_damaged_on_raft() {
    let place = tempfile::tempdir().unwrap();
    let runs = place.path().join("runs");
    for more in [&[][..], &["--trace", runs.to_str().unwrap()]] {
        let command = "--protocol raft --nodes 3 --seconds 3 --seed 3 --json --faults disk --clients 2";
        let verdict = json_of(torture(place.path(), command).args(more));
        assert!(0 < verdict["counts"]["failing disk"].as_u64().unwrap(), "{verdict}");
        assert!(more.is_empty() || held(&verdict, "can be replayed"), "{verdict}");
    }
    assert!(!runs.join("trace.ndjson").exists(), "the specification of Paxos does not cover Raft");
}

/// If disks report syncs that they have not done, a power failure loses acknowledged writes. The check must detect
/// this.
#[test]
fn missing_syncs_are_detected() {
    let place = tempfile::tempdir().unwrap();
    let (code, stdout, stderr) = run(&mut torture(place.path(), "--nodes 3 --seconds 1 --seed 1 --json --faults lie"));
    assert_eq!((code, stderr.as_str()), (1, ""), "{stdout}");
    let verdict: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(verdict["verdict"], "VIOLATED");
    assert!(!held(&verdict, "linearizable") && !held(&verdict, "lost or applied twice"), "{verdict}");
    assert!(held(&verdict, "have the same state") && held(&verdict, "no node panicked"), "{verdict}");
    let kept = fs::read_dir(place.path()).unwrap().next().expect("it is kept").unwrap().path();
    let (code, stdout, _) = run(paxos("kv judge").arg(kept.join("history.ndjson")));
    assert!(code == 1 && stdout.contains("not linearizable"), "{stdout}");
    assert!(kept.join("n1/wal").is_file() && kept.join("n1.log").is_file() && kept.join("events").is_file());
    assert_eq!(processes_of(place.path()), Vec::<String>::new());
}

#[cfg(unix)]
#[test]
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
