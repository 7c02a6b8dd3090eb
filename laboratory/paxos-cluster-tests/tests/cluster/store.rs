//! Tests of `paxos cluster`, `paxos node` and `paxos kv` on a replicated store of real processes, including the
//! failures that it must survive. `run_transcript` runs the commands in a file of `tests/transcripts` and checks their
//! output.

use std::fs::{self, File};

use serde_json::{Value, json};

use crate::{
    local::{Local, transcript::run_transcript},
    support::{
        EXIT_FAILURE, EXIT_NEGATIVE, EXIT_UNKNOWN, EXIT_USAGE, Guard, assert_exit, eventually, paxos, run, succeeds,
    },
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell and signals")]
fn every_operation_reports_its_outcome() {
    let mut cluster = Local::start();
    cluster.run_transcript("operations", &[]);

    eventually("the status names the new leader", || {
        assert_eq!(cluster.kv_succeeds("transfer 3"), "n3 leads"); // retried, in case another node has been elected since
        let (_, stdout, _) = cluster.run_kv("status");
        stdout.contains("n3 is the leader.")
    });

    cluster.wait_for_convergence();
    for node in ["n1", "n2", "n3"] {
        let mut get = paxos(&format!("kv get shape --stale {}", cluster.address_options(|name| name == node, None)));
        eventually(&format!("{node} returns the value"), || {
            let (_, stdout, _) = run(&mut get);
            stdout == "rounder\n"
        });
    }

    // With two of the three nodes stopped, a write can't succeed. The client reports either that the outcome is unknown
    // or that the write wasn't executed.
    cluster.stop_node("n1");
    cluster.stop_node("n2");
    let (code, _, stderr) = cluster.run_kv("put colour red --deadline 2s");
    let is_unknown = code == EXIT_UNKNOWN && stderr.contains("unknown");
    let is_not_executed = code == EXIT_FAILURE && stderr.contains("was not executed");
    assert!(is_unknown || is_not_executed, "{stderr}");
    cluster.stop();
}

#[test]
fn log_spans_identify_the_node_phase_ballot_and_slot() {
    let temp_dir = tempfile::tempdir().unwrap();
    let config_path = temp_dir.path().join("node.toml");
    let config = "cluster = \"alone\"\nlog-format = \"json\"\nelection = \"50..80\"\n[peers]\n1 = \"127.0.0.1:0\"\n";
    fs::write(&config_path, config).unwrap();

    let node_command = |arguments: &str, env_heartbeat: &str| {
        let mut command = paxos(&format!("node --new-cluster {arguments} --config"));
        command.arg(&config_path).env("RUST_LOG", "debug").env("PAXOS_HEARTBEAT", env_heartbeat);
        command
    };

    // The election timeout in the file is too short for the heartbeat interval in the environment.
    let too_short_message = "is too short for a --heartbeat of 40ms";
    assert_exit(node_command("--id 1", "40ms").env_remove("RUST_LOG"), EXIT_USAGE, &[too_short_message]);
    assert_exit(&mut node_command("", "10ms"), EXIT_USAGE, &["PAXOS_ID"]);

    // A heartbeat interval on the command line overrides the environment.
    let log_path = temp_dir.path().join("log");
    let mut command = node_command("--id 1 --heartbeat 10ms", "40ms");
    let node = Guard::spawn(command.stderr(File::create(&log_path).unwrap()));
    let ready_event: Value = serde_json::from_str(&node.line().expect("it is ready")).unwrap();
    let address = ready_event["address"].as_str().unwrap();
    succeeds(&mut paxos(&format!("kv put --to {address} --name alone colour blue")));

    // Returns the span of the first log line whose message starts with `prefix`. A background thread writes the log, so
    // its last line may be incomplete.
    let span_of = |prefix: &str| {
        let mut span = Value::Null;
        eventually(prefix, || {
            let log = fs::read_to_string(&log_path).unwrap();
            let mut lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            let line = lines.find(|line| line["message"].as_str().is_some_and(|text| text.starts_with(prefix)));
            span = line.map_or(Value::Null, |line| line["span"].clone());
            !span.is_null()
        });
        span
    };

    let span = span_of("Accept ");
    assert_eq!((&span["node"], &span["phase"]), (&json!("n1"), &json!("propose")));
    assert!(span["ballot"].is_string() && span["slot"].is_string(), "{span}");
    assert_eq!(span_of("Prepare")["phase"], "elect");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_reports_invalid_options() {
    run_transcript("node_options");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell and signals")]
fn the_history_of_a_load_can_be_checked_without_earlier_loads() {
    let mut cluster = Local::start();
    cluster.run_transcript("history", &[]);
    cluster.stop();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn an_interrupted_load_does_not_wait_for_missing_responses() {
    let mut cluster = Local::start();
    let history_path = cluster.path().join("history.ndjson");
    // Without the interrupt, these clients would wait for ten minutes.
    let mut command = cluster.kv_command("load --clients 4 --seconds 600 --deadline 600s --json --history");
    let mut load = Guard::spawn(command.arg(&history_path));
    eventually("the load has begun", || cluster.status()["nodes"][0]["keys"].as_u64() > Some(0));

    cluster.stop_node("n1");
    cluster.stop_node("n2");
    load.signal("INT");

    let summary: Value = serde_json::from_str(&load.line().expect("figures")).unwrap();
    assert_eq!(load.exit_code(), Some(EXIT_NEGATIVE));
    assert!(summary["unknown"].as_u64() > Some(0) && summary["trouble"] == "outcome unknown: interrupted", "{summary}");

    let history = fs::read_to_string(&history_path).unwrap();
    let unknown_count = history.lines().filter(|line| line.contains(r#""outcome":"unknown""#)).count();
    assert_eq!(Some(unknown_count as u64), summary["unknown"].as_u64());
    succeeds(paxos("kv judge").arg(&history_path));
    cluster.stop();
}
