//! Tests of the error messages that client commands print when they get no result. A message must say what happened at
//! each node and whether the request may have been executed, and must only give advice that works.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use paxos_testbed::{Relay, poll};

use crate::{
    local::Local,
    support::{
        Cluster, EXIT_FAILURE, EXIT_NEGATIVE, EXIT_UNKNOWN, EXIT_USAGE, Guard, new_cluster_flag, paxos, run,
        succeeds_with_retries,
    },
};

const WRITE_COMMANDS: [&str; 4] = ["kv put a b", "kv cas a b --absent", "kv append a b", "kv delete a"];
const READ_COMMANDS: [&str; 2] = ["kv get a", "kv range"];
const NOT_EXECUTED_MESSAGE: &str = "the request was not executed: ";
const ALL_DOWN_MESSAGE: &str = "n1, n2 and n3 are unreachable (connection refused)";

/// Builds a command that runs in `work_dir` with a short deadline.
fn short_deadline_command(work_dir: &Path, arguments: &str) -> Command {
    let mut command = paxos(&format!("{arguments} --deadline 500ms"));
    command.current_dir(work_dir);
    command
}

/// Retries a command until it exits with `expected_code` and prints all the `required` texts. Then asserts that it
/// printed none of the `forbidden` texts, and returns its stdout and stderr.
///
/// The retries are needed because the deadline can cut an attempt short on a busy machine.
#[track_caller]
pub(crate) fn assert_reports(
    command: &mut Command,
    expected_code: i32,
    required: &[&str],
    forbidden: &[&str],
) -> String {
    let output = poll(|| {
        let (code, stdout, stderr) = run(command);
        let output = stdout + &stderr;
        let is_complete = code == expected_code && required.iter().all(|text| output.contains(text));
        if is_complete { Ok(output) } else { Err(format!("{command:?} reports {required:?}: {code}: {output}")) }
    });

    assert!(!forbidden.iter().any(|text| output.contains(text)), "{command:?}: {forbidden:?} in {output}");
    output
}

/// Starts the command that `output` recommends directly after the text `lead_in`.
fn spawn_advised_command(work_dir: &Path, output: &str, lead_in: &str) -> Guard {
    let (_, rest) = output.split_once(&format!("{lead_in} `paxos ")).unwrap();
    let arguments = rest.split('`').next().unwrap();

    let mut command = paxos(&format!("{arguments} --stop-with-stdin"));
    Guard::spawn(command.current_dir(work_dir).stdin(Stdio::piped()))
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn every_command_says_how_to_start_a_stopped_cluster() {
    let mut cluster = Local::start();
    cluster.kv_succeeds("put a b");
    cluster.stop();

    let work_dir = cluster.path();
    let cluster_command = |command: &str| short_deadline_command(work_dir, &format!("{command} --cluster cluster"));
    let assert_advice = |command: &str, code: i32, outcome: &str| {
        let required = [outcome, ALL_DOWN_MESSAGE, "start it with `paxos cluster --cluster cluster`"];
        let forbidden = ["--stale", "--node", "PAXOS_", "try again", "may have"];
        assert_reports(&mut cluster_command(command), code, &required, &forbidden)
    };

    for command in WRITE_COMMANDS.iter().chain(&READ_COMMANDS).chain(&["kv get a --stale", "kv range --stale"]) {
        assert_advice(command, EXIT_FAILURE, NOT_EXECUTED_MESSAGE);
    }
    assert_advice("kv put a b --json", EXIT_FAILURE, r#""outcome":"not done""#);
    assert_advice("kv load --seconds 1 --clients 2", EXIT_NEGATIVE, " not executed, 0 with unknown outcome");
    assert_advice("kv transfer 2", EXIT_FAILURE, "leadership was not transferred to n2");
    assert_advice("members", EXIT_FAILURE, "cannot get the members");
    for command in ["members add 4", "members remove 1", "members move 1=127.0.0.1:1"] {
        assert_advice(command, EXIT_FAILURE, "the membership was not changed");
    }
    assert_advice("backup saved", EXIT_FAILURE, "`--data cluster/n1`");

    succeeds_with_retries(paxos("backup saved --data cluster/n1").current_dir(work_dir));

    let mut get = short_deadline_command(work_dir, "kv get a");
    assert_reports(get.env("PAXOS_DIR", "cluster"), EXIT_FAILURE, &["selected by PAXOS_DIR"], &["PAXOS_TO"]);

    let required = ["No node reported its status", "start it with"];
    let output = assert_reports(&mut cluster_command("kv status"), EXIT_NEGATIVE, &required, &["try again"]);
    let _supervisor = spawn_advised_command(work_dir, &output, "start it with");
    assert_eq!(cluster.kv_succeeds("get a"), "b");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn without_a_quorum_only_the_alternatives_that_work_are_recommended() {
    for protocol in ["multi", "cas"] {
        let mut cluster = Local::start_with(&format!("--protocol {protocol}"));
        cluster.kv_succeeds("put a b");
        let has_log = protocol == "multi";
        if has_log {
            cluster.wait_for_convergence();
        }
        cluster.stop_node("n1");
        cluster.stop_node("n2");

        let work_dir = cluster.path();
        let cluster_command = |command: &str| short_deadline_command(work_dir, &format!("{command} --cluster cluster"));
        let assert_advice = |command: &str, code: i32, required_text: &str, forbidden_text: &str| {
            let start_n2_advice = "start n2 with `paxos node --config cluster/cluster.toml --id 2`";
            let quorum_message = "only n3 is available, which is not enough for a quorum";
            let required = [required_text, quorum_message, "start n1 with", start_n2_advice];
            let forbidden = [forbidden_text, "`paxos cluster", "longer --deadline"];
            assert_reports(&mut cluster_command(command), code, &required, &forbidden)
        };

        let node_states = "the request was not executed: n1 and n2 are unreachable (connection refused); n3";
        let output = assert_advice("kv put a c", EXIT_FAILURE, node_states, "--stale");
        assert_advice("kv status", EXIT_NEGATIVE, "", "--stale");
        assert_advice("kv load --seconds 1 --clients 2", EXIT_NEGATIVE, "n3 is running", "--stale");

        if has_log {
            for read in READ_COMMANDS {
                assert!(assert_advice(read, EXIT_FAILURE, node_states, "may have").contains("pass --stale"));
                assert_reports(&mut cluster_command(&format!("{read} --stale")), 0, &["b\n"], &[]);
            }
            assert_advice("kv transfer 3", EXIT_FAILURE, "leadership was not transferred to n3", "--stale");
            assert_advice("members", EXIT_NEGATIVE, "There is no leader", "shows how to recover");
            assert_advice("members remove 1", EXIT_FAILURE, "the membership was not changed", "--stale");
            assert_advice("backup saved", EXIT_FAILURE, "`--node 3`", "--data");
            succeeds_with_retries(paxos("backup saved --node 3 --cluster cluster").current_dir(work_dir));
        } else {
            // Without a log, even a stale read needs a quorum, and the membership can't change.
            assert!(!assert_advice("kv get a", EXIT_FAILURE, node_states, "--stale").contains("paxos members"));
            let mut remove = cluster_command("members remove 1");
            assert_reports(&mut remove, EXIT_FAILURE, &["works only with Multi-Paxos and Raft"], &["start n1"]);
        }

        let _node = spawn_advised_command(work_dir, &output, "start n2 with");
        assert_eq!(cluster.kv_succeeds("get a"), "b", "the write was not executed");
    }
}

#[test]
fn a_write_whose_response_is_lost_has_an_unknown_outcome() {
    for protocol in ["multi", "cas"] {
        let mut cluster = Cluster::with_protocol(protocol);
        cluster.addresses.truncate(1);
        assert!(cluster.start_with(1, new_cluster_flag));
        succeeds_with_retries(&mut cluster.kv_command("put a b"));

        // The response to an append contains the value's new length as eight bytes. For a length of 0x7a7a these are
        // `zz` and six zeros, which the relay uses as its marker. The client can therefore open its session and have
        // its write executed, but the relay holds back the response.
        let suffix = "x".repeat(0x7a7a);
        let relay = Relay::to(cluster.addresses[0].parse().unwrap());
        relay.hold_answers_with("zz\0\0\0\0\0\0");

        let mut key = 0;
        let stderr = poll(|| {
            key += 1;
            let mut append = paxos(&format!("kv append {key} {suffix} --deadline 900ms --to {}", relay.address()));
            let (code, _, stderr) = run(&mut append);
            let (get_code, ..) = run(&mut cluster.kv_command(&format!("get {key}")));
            let is_executed = get_code == 0;

            // An executed write must be reported as having an unknown outcome, never as not executed.
            assert!(!(is_executed && code == EXIT_FAILURE), "{stderr}");
            if is_executed && code == EXIT_UNKNOWN {
                Ok(stderr)
            } else {
                Err(format!("the response is lost: {code}: {stderr}"))
            }
        });

        let required =
            ["outcome is unknown: n1 may have received the request", "may have been executed", "read the key first"];
        for message in required {
            assert!(stderr.contains(message), "{stderr}");
        }
        assert!(!stderr.contains("not executed") && !stderr.contains("try again"), "{stderr}");
    }
}

#[test]
fn an_unfinished_membership_change_is_safe_to_retry() {
    let mut cluster = Cluster::with_protocol("multi");
    let unused_addresses = cluster.addresses.split_off(1);
    assert!(cluster.start_with(1, new_cluster_flag));

    let mut add = paxos(&format!(
        "members add 2={} --wait 300ms --deadline 20s --to {}",
        unused_addresses[0], cluster.addresses[0]
    ));
    let required = ["n2 has not caught up", "the membership may have changed", "safe to run this command again"];
    assert_reports(&mut add, EXIT_UNKNOWN, &required, &["not changed", "not executed"]);
}

#[test]
fn advice_mentions_a_cluster_directory_only_where_it_applies() {
    let temp_dir = tempfile::tempdir().unwrap();
    let get = |options: &str| short_deadline_command(temp_dir.path(), &format!("kv get a {options}"));

    let required = ["no cluster specified", "run `paxos cluster` in this directory"];
    assert_reports(&mut get(""), EXIT_USAGE, &required, &["PAXOS_"]);

    let forbidden = ["PAXOS_CLUSTER", "paxos cluster"];
    assert_reports(get("").env("PAXOS_KEY", "key"), EXIT_USAGE, &["because PAXOS_KEY is set"], &forbidden);

    let addresses = Cluster::with_protocol("multi").addresses;
    let mut required: Vec<_> = addresses.iter().map(String::as_str).collect();
    required.extend(["the request was not sent", "check that the nodes are running"]);
    let mut get_by_address = get(&format!("--to {}", addresses.join(",")));
    assert_reports(&mut get_by_address, EXIT_FAILURE, &required, &["PAXOS_", "paxos cluster", "--stale"]);
}

#[test]
fn the_single_decree_client_distinguishes_a_stopped_node_from_a_lost_quorum() {
    let mut cluster = Cluster::start_single_decree();
    cluster.kill(2);
    cluster.kill(3);

    for (command, outcome) in [("learn", "unknown whether a value"), ("propose blue", "may still be chosen")] {
        let command_for =
            |node: usize| paxos(&format!("{command} --deadline 500ms --to {}", cluster.addresses[node - 1]));

        // n2 is stopped.
        let required = ["the request was not sent", "`paxos node basic --help`"];
        assert_reports(&mut command_for(2), EXIT_FAILURE, &required, &["paxos kv", "unknown"]);

        // n1 is running, but has no quorum.
        let required = ["n1 did not respond", outcome, "quorum"];
        assert_reports(&mut command_for(1), EXIT_UNKNOWN, &required, &["paxos kv", "not sent", "not executed"]);
    }
}
