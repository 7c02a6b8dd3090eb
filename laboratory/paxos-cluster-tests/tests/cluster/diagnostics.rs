//! Tests of the error messages that client commands print when they get no result. A message must say what happened at
//! each node and whether the request may have been executed, and must only give advice that works.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use paxos_testbed::{Relay, poll};

use crate::{
    local::Local,
    support::{Cluster, Guard, answered, new_cluster_flag, paxos, run},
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
    Guard::spawn(
        paxos(&format!("{} --stop-with-stdin", rest.split('`').next().unwrap()))
            .current_dir(work_dir)
            .stdin(Stdio::piped()),
    )
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn every_command_says_how_to_start_a_stopped_cluster() {
    let mut local = Local::start();
    local.ok("put a b");
    local.stop();

    let work_dir = local.path();
    let cluster_command = |command: &str| short_deadline_command(work_dir, &format!("{command} --cluster cluster"));
    let assert_advice = |command: &str, code: i32, outcome: &str| {
        let required = [outcome, ALL_DOWN_MESSAGE, "start it with `paxos cluster --cluster cluster`"];
        assert_reports(
            &mut cluster_command(command),
            code,
            &required,
            &["--stale", "--node", "PAXOS_", "try again", "may have"],
        )
    };

    for command in WRITE_COMMANDS.iter().chain(&READ_COMMANDS).chain(&["kv get a --stale", "kv range --stale"]) {
        assert_advice(command, 4, NOT_EXECUTED_MESSAGE);
    }
    assert_advice("kv put a b --json", 4, r#""outcome":"not done""#);
    assert_advice("kv load --seconds 1 --clients 2", 1, " not executed, 0 with unknown outcome");
    assert_advice("kv transfer 2", 4, "leadership was not transferred to n2");
    assert_advice("members", 4, "cannot get the members");
    for command in ["members add 4", "members remove 1", "members move 1=127.0.0.1:1"] {
        assert_advice(command, 4, "the membership was not changed");
    }
    assert_advice("backup saved", 4, "`--data cluster/n1`");

    answered(paxos("backup saved --data cluster/n1").current_dir(work_dir));
    assert_reports(
        short_deadline_command(work_dir, "kv get a").env("PAXOS_DIR", "cluster"),
        4,
        &["selected by PAXOS_DIR"],
        &["PAXOS_TO"],
    );

    let output = assert_reports(
        &mut cluster_command("kv status"),
        1,
        &["No node reported its status", "start it with"],
        &["try again"],
    );
    let _cluster = spawn_advised_command(work_dir, &output, "start it with");
    assert_eq!(local.ok("get a"), "b");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn without_a_quorum_only_the_alternatives_that_work_are_recommended() {
    for protocol in ["multi", "cas"] {
        let mut local = Local::start_with(&format!("--protocol {protocol}"));
        local.ok("put a b");
        let has_log = protocol == "multi";
        if has_log {
            local.wait_for_convergence();
        }
        local.stop_node("n1");
        local.stop_node("n2");

        let work_dir = local.path();
        let cluster_command = |command: &str| short_deadline_command(work_dir, &format!("{command} --cluster cluster"));
        let assert_advice = |command: &str, code: i32, message: &str, forbidden: &str| {
            let start_n2_advice = "start n2 with `paxos node --config cluster/cluster.toml --id 2`";
            let required =
                [message, "only n3 is available, which is not enough for a quorum", "start n1 with", start_n2_advice];
            assert_reports(
                &mut cluster_command(command),
                code,
                &required,
                &[forbidden, "`paxos cluster", "longer --deadline"],
            )
        };

        let node_states = "the request was not executed: n1 and n2 are unreachable (connection refused); n3";
        let output = assert_advice("kv put a c", 4, node_states, "--stale");
        assert_advice("kv status", 1, "", "--stale");
        assert_advice("kv load --seconds 1 --clients 2", 1, "n3 is running", "--stale");

        if has_log {
            for read in READ_COMMANDS {
                assert!(assert_advice(read, 4, node_states, "may have").contains("pass --stale"));
                assert_reports(&mut cluster_command(&format!("{read} --stale")), 0, &["b\n"], &[]);
            }
            assert_advice("kv transfer 3", 4, "leadership was not transferred to n3", "--stale");
            assert_advice("members", 1, "There is no leader", "shows how to recover");
            assert_advice("members remove 1", 4, "the membership was not changed", "--stale");
            assert_advice("backup saved", 4, "`--node 3`", "--data");
            answered(paxos("backup saved --node 3 --cluster cluster").current_dir(work_dir));
        } else {
            // Without a log, even a stale read needs a quorum, and the membership can't change.
            assert!(!assert_advice("kv get a", 4, node_states, "--stale").contains("paxos members"));
            assert_reports(
                &mut cluster_command("members remove 1"),
                4,
                &["works only with Multi-Paxos and Raft"],
                &["start n1"],
            );
        }

        let _node = spawn_advised_command(work_dir, &output, "start n2 with");
        assert_eq!(local.ok("get a"), "b", "the write was not executed");
    }
}

#[test]
fn a_write_whose_response_is_lost_has_an_unknown_outcome() {
    for protocol in ["multi", "cas"] {
        let mut cluster = Cluster::with_protocol(protocol);
        cluster.addresses.truncate(1);
        assert!(cluster.start_with(1, new_cluster_flag));
        answered(&mut cluster.kv_command("put a b"));

        // The response to an append contains the value's new length as eight bytes. For a length of 0x7a7a these are
        // `zz` and six zeros, which the relay uses as its marker. The client can therefore open its session and have
        // its write executed, but the relay holds back the response.
        let suffix = "x".repeat(0x7a7a);
        let relay = Relay::to(cluster.addresses[0].parse().unwrap());
        relay.hold_answers_with("zz\0\0\0\0\0\0");

        let mut key = 0;
        let stderr = poll(|| {
            key += 1;
            let (code, _, stderr) =
                run(&mut paxos(&format!("kv append {key} {suffix} --deadline 900ms --to {}", relay.address())));
            let (get_code, ..) = run(&mut cluster.kv_command(&format!("get {key}")));
            let is_executed = get_code == 0;

            // An executed write must be reported as having an unknown outcome (3), never as not executed (4).
            assert!(!(is_executed && code == 4), "{stderr}");
            if is_executed && code == 3 { Ok(stderr) } else { Err(format!("the response is lost: {code}: {stderr}")) }
        });

        for message in
            ["outcome is unknown: n1 may have received the request", "may have been executed", "read the key first"]
        {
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
    assert_reports(&mut add, 3, &required, &["not changed", "not executed"]);
}

#[test]
fn advice_mentions_a_cluster_directory_only_where_it_applies() {
    let temp_dir = tempfile::tempdir().unwrap();
    let get = |options: &str| short_deadline_command(temp_dir.path(), &format!("kv get a {options}"));
    assert_reports(&mut get(""), 2, &["no cluster specified", "run `paxos cluster` in this directory"], &["PAXOS_"]);
    assert_reports(
        get("").env("PAXOS_KEY", "key"),
        2,
        &["because PAXOS_KEY is set"],
        &["PAXOS_CLUSTER", "paxos cluster"],
    );

    let addresses = Cluster::with_protocol("multi").addresses;
    let mut required: Vec<_> = addresses.iter().map(String::as_str).collect();
    required.extend(["the request was not sent", "check that the nodes are running"]);
    assert_reports(
        &mut get(&format!("--to {}", addresses.join(","))),
        4,
        &required,
        &["PAXOS_", "paxos cluster", "--stale"],
    );
}

#[test]
fn the_single_decree_client_distinguishes_a_stopped_node_from_a_lost_quorum() {
    let mut cluster = Cluster::start_single_decree();
    cluster.kill(2);
    cluster.kill(3);

    for (command, outcome) in [("learn", "unknown whether a value"), ("propose blue", "may still be chosen")] {
        let command_for =
            |node: usize| paxos(&format!("{command} --deadline 500ms --to {}", cluster.addresses[node - 1]));
        assert_reports(
            &mut command_for(2),
            4,
            &["the request was not sent", "`paxos node basic --help`"],
            &["paxos kv", "unknown"],
        );
        assert_reports(
            &mut command_for(1),
            3,
            &["n1 did not respond", outcome, "quorum"],
            &["paxos kv", "not sent", "not executed"],
        );
    }
}
