//! Tests of `paxos cluster`, `paxos node` and `paxos kv`: a replicated store of real processes, and the failures that
//! it must survive.

use std::fs::{self, File};

use serde_json::{Value, json};

use crate::{
    local::{Local, transcript::follow},
    support::{Guard, ends_with, eventually, paxos, run, succeeds},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell and signals")]
fn every_operation_reports_its_outcome() {
    let mut local = Local::start();
    local.follow("operations", &[]);
    eventually("the status names the new leader", || {
        assert_eq!(local.ok("transfer 3"), "n3 leads"); // again, if another node has been elected since then
        local.kv("status").1.contains("n3 is the leader.")
    });
    local.all_equal();
    for node in ["n1", "n2", "n3"] {
        let mut get = paxos(&format!("kv get shape --stale {}", local.by_address(|name| name == node, None)));
        eventually(&format!("{node} returns the value"), || run(&mut get).1 == "rounder\n");
    }
    // Two of three nodes are stopped, so a write cannot succeed. Its outcome is unknown, or the client knows that it
    // was not executed.
    local.stop_node("n1");
    local.stop_node("n2");
    let (code, _, stderr) = local.kv("put colour red --deadline 2s");
    assert!(
        (code == 3 && stderr.contains("unknown")) || (code == 4 && stderr.contains("was not executed")),
        "{stderr}"
    );
    local.stop();
}

#[test]
fn the_spans_of_the_log_describe_each_step() {
    let place = tempfile::tempdir().unwrap();
    let file = place.path().join("node.toml");
    fs::write(
        &file,
        "cluster = \"alone\"\nlog-format = \"json\"\nelection = \"50..80\"\n[peers]\n1 = \"127.0.0.1:0\"\n",
    )
    .unwrap();
    let start = |arguments: &str, environment: &str| {
        let mut command = paxos(&format!("node --new-cluster {arguments} --config"));
        command.arg(&file).env("RUST_LOG", "debug").env("PAXOS_HEARTBEAT", environment);
        command
    };
    // The election timeout in the file is too short for the heartbeat in the environment. A heartbeat on the command
    // line has priority.
    let too_short = "is too short for a --heartbeat of 40ms";
    ends_with(start("--id 1", "40ms").env_remove("RUST_LOG"), 2, &[too_short]);
    ends_with(&mut start("", "10ms"), 2, &["PAXOS_ID"]);
    let log = place.path().join("log");
    let mut command = start("--id 1 --heartbeat 10ms", "40ms");
    let node = Guard::spawn(command.stderr(File::create(&log).unwrap()));
    let ready: Value = serde_json::from_str(&node.line().expect("it is ready")).unwrap();
    let to = ready["address"].as_str().unwrap();
    succeeds(&mut paxos(&format!("kv put --to {to} --name alone colour blue")));
    // Another thread writes the log, so its last line can be incomplete.
    let about = |kind: &str| {
        let mut span = Value::Null;
        eventually(kind, || {
            let log = fs::read_to_string(&log).unwrap();
            let mut lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            let line = lines.find(|line| line["message"].as_str().is_some_and(|text| text.starts_with(kind)));
            span = line.map_or(Value::Null, |line| line["span"].clone());
            !span.is_null()
        });
        span
    };
    let span = about("Accept ");
    assert_eq!((&span["node"], &span["phase"]), (&json!("n1"), &json!("propose")));
    assert!(span["ballot"].is_string() && span["slot"].is_string(), "{span}");
    assert_eq!(about("Prepare")["phase"], "elect");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_reports_invalid_options() {
    follow("node_options");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell and signals")]
fn the_history_of_a_load_is_complete_without_earlier_loads() {
    let mut local = Local::start();
    local.follow("history", &[]);
    local.stop();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn an_interrupted_load_does_not_wait_for_answers_that_do_not_come() {
    let mut local = Local::start();
    let history = local.path().join("history.ndjson");
    // Without the interrupt, these clients would wait for ten minutes.
    let mut command = local.kv_command("load --clients 4 --seconds 600 --deadline 600s --json --history");
    let mut load = Guard::spawn(command.arg(&history));
    eventually("the load has begun", || local.status()["nodes"][0]["keys"].as_u64() > Some(0));
    local.stop_node("n1");
    local.stop_node("n2");
    load.signal("INT");
    let figures: Value = serde_json::from_str(&load.line().expect("figures")).unwrap();
    assert_eq!(load.exit_code(), Some(1));
    assert!(figures["unknown"].as_u64() > Some(0) && figures["trouble"] == "outcome unknown: interrupted", "{figures}");
    let text = fs::read_to_string(&history).unwrap();
    let unknown = text.lines().filter(|line| line.contains(r#""outcome":"unknown""#)).count();
    assert_eq!(Some(unknown as u64), figures["unknown"].as_u64());
    succeeds(paxos("kv judge").arg(&history));
    local.stop();
}
