//! Tests of the program as users run it: processes on loopback ports, with disks, signals and exit codes.

mod addresses;
mod all_killed;
mod alone;
mod asking;
mod backups;
mod by_hand;
mod demo;
mod diagnoses;
mod disagreement;
mod disk;
mod dropped_errors;
mod leases;
mod local;
mod members;
mod old_copies;
#[cfg(unix)]
mod operator;
mod other_clusters;
mod place;
mod readiness;
mod registers;
mod service;
mod slow;
mod slurm;
mod store;
mod support;
mod tls;

use std::process::Command;

use serde_json::json;
use support::{Cluster, ends_with, eventually, executed, paxos, succeeds};

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_paxos-with-tls");

#[test]
fn answers_are_sentences_and_the_log_names_the_phases() {
    let cluster = Cluster::start_all();
    let ask = |what: &str, node: usize, value: &str| {
        succeeds(&mut paxos(&format!("{what} {} --timeout 20s {value}", cluster.addresses[node - 1])))
    };
    assert!(ask("learn --from", 1, "").starts_with("Nothing is chosen yet"));
    assert_eq!(ask("propose --to", 1, "blue"), "chosen: blue\nThat is the value you proposed.\n");
    assert!(ask("propose --to", 2, "green").starts_with("chosen: blue\nThat is not the value you proposed."));
    // Another thread writes the log.
    eventually("n1 logs every phase", || {
        let log = cluster.log(1);
        ["elect", "propose", "decide"].iter().all(|phase| log.contains(&format!("phase={phase}")))
    });
}

#[test]
fn without_a_majority_the_outcome_is_unknown() {
    let mut cluster = Cluster::start_all();
    cluster.kill(2);
    cluster.kill(3);
    let [running, killed] = [0, 1].map(|node| &cluster.addresses[node]);
    let (code, stdout, stderr) = executed(&mut paxos(&format!("propose --to {running} --timeout 2s blue")));
    assert_eq!((code, stdout.as_str()), (3, ""), "{stderr}");
    assert!(stderr.contains("n1 did not respond within") && stderr.contains("outcome is unknown"), "{stderr}");
    ends_with(&mut paxos(&format!("propose --to {killed} --timeout 20s blue")), 4, &["the request was not sent to"]);
    let stranger = format!("propose --to {running} --timeout 20s --cluster elsewhere blue");
    ends_with(&mut paxos(&stranger), 4, &["cluster \"elsewhere\""]);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn three_nodes_decide_only_once_and_keep_their_members_and_quorums() {
    let mut cluster = Cluster::start_all();
    assert_eq!(cluster.learn(2)["chosen"], json!(null), "no value was proposed");
    assert_eq!(cluster.propose(1, "blue"), json!({ "chosen": "blue", "ours": true }));
    assert_eq!(cluster.propose(3, "green"), json!({ "chosen": "blue", "ours": false }));
    cluster.kill(3);
    for (node, signal) in [(1, "TERM"), (2, "INT")] {
        cluster.node(node).signal(signal);
        assert_eq!(cluster.node(node).exit_code(), Some(0), "SIG{signal}");
    }
    let [one, two, three] = [0, 1, 2].map(|node| &cluster.addresses[node]);
    let refused = |arguments: &str, found: &str, asked: &str| {
        let difference = format!("created with {found}, but this node was started with {asked}\n");
        let mut node = paxos(&format!("node basic --id 1 {arguments} --data"));
        ends_with(node.arg(cluster.data(1)), 4, &[&difference, "never change"]);
    };
    refused(&format!("--peers 1={one}"), "the members n1, n2 and n3", "n1");
    refused(&format!("--peers 1={one},2={two}"), "the members n1, n2 and n3", "n1 and n2");
    refused(
        &format!("--peers 1={one},2={two},3={three} --quorums flexible:3,1"),
        "quorums of 2 out of 3",
        "quorums of 3 in phase 1 and 1 in phase 2",
    );
    // The addresses of nodes may change.
    cluster.addresses = Cluster::new().addresses;
    for node in 1..=3 {
        assert!(cluster.start(node), "{}", cluster.log(node));
    }
    for node in [3, 1, 2] {
        assert_eq!(cluster.learn(node), json!({ "chosen": "blue" }), "after a full restart");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_command_builds_the_program_that_has_it() {
    local::transcript::follow("first_use");
}

#[test]
fn a_port_that_is_taken_is_named() {
    let mut cluster = Cluster::start_all();
    cluster.kill(2);
    cluster.addresses.swap(0, 1);
    assert!(!cluster.start(2));
    assert_eq!(cluster.node(2).exit_code(), Some(4));
    assert!(cluster.log(2).contains(&format!("cannot listen on {}", cluster.addresses[1])), "{}", cluster.log(2));
}

#[test]
fn invalid_arguments_have_exit_code_2_and_a_reason() {
    let check = |command: &mut Command, why: &str| assert_eq!(ends_with(command, 2, &[why]), "");
    let node = "node basic --id 1 --data x --peers 1=127.0.0.1:1,2=127.0.0.1:2";
    for (arguments, why) in [
        ("node basic", "--id"),
        ("node basic --id 64 --data x --peers 1=127.0.0.1:1", "nodes are numbered 0 to 63"),
        ("node basic --id 3 --data x --peers 1=127.0.0.1:1", "--peers doesn't list this node"),
        ("node basic --id 1 --data x --peers 127.0.0.1:1", "ID=HOST:PORT"),
        (&format!("{node},1=127.0.0.1:3"), "n1 twice"),
        (&format!("{node} --quorums flexible:1,1"), "they share no node"),
        (&format!("{node} --record r"), "can't record its run"),
        (&format!("{node} --retry 300..150"), "the shorter time first"),
        (&format!("{node} --json --log-format text"), "cannot be used with"),
        ("propose --to 127.0.0.1 blue", "--to"),
        ("propose --to 127.0.0.1:1 --timeout 5 blue", "300ms or 5s"),
        ("learn", "--to"),
        (&format!("demo basic {}", "v ".repeat(17)), "1 to 16 values"),
        ("demo basic --delay 1m", "at most 2s"),
    ] {
        check(&mut paxos(arguments), why);
    }
    check(paxos("propose --to 127.0.0.1:1").arg(""), "at least one byte");
    // A command line of Windows cannot be this long.
    if cfg!(unix) {
        check(paxos("propose --to 127.0.0.1:1").arg("x".repeat(70_000)), "at most 65536 bytes");
    }
    check(paxos(node).env("RUST_LOG", "paxos=loud"), "RUST_LOG");
}
