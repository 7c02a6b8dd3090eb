//! End-to-end tests that run the `paxos` program as users do, with real processes, loopback ports, disks, signals and
//! exit codes.
//!
//! This file tests single-decree nodes (`paxos node basic`) and invalid arguments. The fixtures are in `support.rs`,
//! which also lists the exit codes, and in `local.rs`.

mod addresses;
mod all_killed;
mod backups;
mod cluster_command;
mod demo;
mod diagnostics;
mod disagreement;
mod disaster_recovery;
mod disk;
mod divergence;
mod finding_nodes;
mod first_start;
mod leases;
mod local;
mod manual_start;
mod members;
mod old_copies;
#[cfg(unix)]
mod operator;
mod other_clusters;
mod readiness;
mod registers;
mod reported_errors;
mod service;
mod single_node;
mod slow_links;
mod slurm;
mod store;
mod support;
mod tls;
mod unfinished;

use std::process::Command;

use serde_json::json;
use support::{
    Cluster, EXIT_FAILURE, EXIT_UNKNOWN, EXIT_USAGE, assert_exit, eventually, paxos, run_with_retries, succeeds,
};

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_paxos-with-tls");

#[test]
fn responses_are_readable_and_the_log_names_each_phase() {
    let cluster = Cluster::start_single_decree();
    let request = |subcommand: &str, node: usize, value: &str| {
        succeeds(&mut paxos(&format!("{subcommand} {} --deadline 20s {value}", cluster.addresses[node - 1])))
    };

    assert!(request("learn --to", 1, "").starts_with("Nothing is chosen yet"));
    assert_eq!(request("propose --to", 1, "blue"), "chosen: blue\nThat is the value you proposed.\n");
    assert!(request("propose --to", 2, "green").starts_with("chosen: blue\nThat is not the value you proposed."));

    // A background thread writes the log, so the lines may appear later.
    eventually("n1 logs every phase", || {
        let log = cluster.log(1);
        ["elect", "propose", "decide"].iter().all(|phase| log.contains(&format!("phase={phase}")))
    });
}

#[test]
fn without_a_majority_the_outcome_is_unknown() {
    let mut cluster = Cluster::start_single_decree();
    cluster.kill(2);
    cluster.kill(3);
    let [running_address, killed_address] = [0, 1].map(|index| &cluster.addresses[index]);

    let (code, stdout, stderr) =
        run_with_retries(&mut paxos(&format!("propose --to {running_address} --deadline 2s blue")));
    assert_eq!((code, stdout.as_str()), (EXIT_UNKNOWN, ""), "{stderr}");
    assert!(stderr.contains("n1 did not respond within") && stderr.contains("outcome is unknown"), "{stderr}");
    assert!(stderr.contains("help: if you run `learn` in a loop, pause between reads"), "{stderr}");

    assert_exit(
        &mut paxos(&format!("propose --to {killed_address} --deadline 20s blue")),
        EXIT_FAILURE,
        &["the request was not sent to"],
    );
    let wrong_cluster_command = format!("propose --to {running_address} --deadline 20s --name elsewhere blue");
    assert_exit(&mut paxos(&wrong_cluster_command), EXIT_FAILURE, &["cluster \"elsewhere\""]);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_chosen_value_members_and_quorums_survive_a_restart() {
    let mut cluster = Cluster::start_single_decree();
    assert_eq!(cluster.learn(2)["chosen"], json!(null), "no value was proposed");
    assert_eq!(cluster.propose(1, "blue"), json!({ "chosen": "blue", "ours": true }));
    assert_eq!(cluster.propose(3, "green"), json!({ "chosen": "blue", "ours": false }));

    cluster.kill(3);
    for (node, signal) in [(1, "TERM"), (2, "INT")] {
        cluster.process(node).signal(signal);
        assert_eq!(cluster.process(node).exit_code(), Some(0), "SIG{signal}");
    }

    // A node can't be restarted with different members or quorums.
    let [address1, address2, address3] = [0, 1, 2].map(|index| &cluster.addresses[index]);
    let assert_rejected = |arguments: &str, stored: &str, requested: &str| {
        let mismatch_message = format!("created with {stored}, but this node was started with {requested}\n");
        let mut node = paxos(&format!("node basic --id 1 {arguments} --data"));
        assert_exit(node.arg(cluster.data_dir(1)), EXIT_FAILURE, &[&mismatch_message, "never change"]);
    };
    assert_rejected(&format!("--peers 1={address1}"), "the members n1, n2 and n3", "n1");
    assert_rejected(&format!("--peers 1={address1},2={address2}"), "the members n1, n2 and n3", "n1 and n2");
    assert_rejected(
        &format!("--peers 1={address1},2={address2},3={address3} --quorums flexible:3,1"),
        "quorums of 2 out of 3",
        "quorums of 3 in phase 1 and 1 in phase 2",
    );

    // The nodes' addresses may change, though.
    cluster.addresses = Cluster::single_decree().addresses;
    for node in 1..=3 {
        assert!(cluster.start(node), "{}", cluster.log(node));
    }

    for node in [3, 1, 2] {
        assert_eq!(cluster.learn(node), json!({ "chosen": "blue" }), "after a full restart");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_laboratory_command_builds_only_the_program_it_needs() {
    local::transcript::run_transcript("first_use");
}

#[test]
fn a_node_reports_that_its_port_is_in_use() {
    let mut cluster = Cluster::start_single_decree();
    cluster.kill(2);

    // Give n2 the address that n1 is listening on.
    cluster.addresses.swap(0, 1);
    assert!(!cluster.start(2));

    assert_eq!(cluster.process(2).exit_code(), Some(EXIT_FAILURE));
    assert!(cluster.log(2).contains(&format!("cannot listen on {}", cluster.addresses[1])), "{}", cluster.log(2));
}

#[test]
fn invalid_arguments_exit_with_2_and_give_a_reason() {
    let assert_invalid =
        |command: &mut Command, reason: &str| assert_eq!(assert_exit(command, EXIT_USAGE, &[reason]), "");
    let node_arguments = "node basic --id 1 --data x --peers 1=127.0.0.1:1,2=127.0.0.1:2";

    for (arguments, reason) in [
        ("node basic", "--id"),
        ("node basic --id 64 --data x --peers 1=127.0.0.1:1", "nodes are numbered 0 to 63"),
        ("node basic --id 3 --data x --peers 1=127.0.0.1:1", "--peers doesn't list this node"),
        ("node basic --id 1 --data x --peers 127.0.0.1:1", "ID=HOST:PORT"),
        (&format!("{node_arguments},1=127.0.0.1:3"), "n1 twice"),
        (&format!("{node_arguments} --quorums flexible:1,1"), "they share no node"),
        (&format!("{node_arguments} --record r"), "can't record its run"),
        (&format!("{node_arguments} --retry 300..150"), "the shorter time first"),
        (&format!("{node_arguments} --json --log-format text"), "cannot be used with"),
        ("propose --to 127.0.0.1 blue", "--to"),
        ("propose --to 127.0.0.1:1 --deadline 5 blue", "300ms or 5s"),
        ("learn", "--to"),
        (&format!("demo basic {}", "v ".repeat(17)), "1 to 16 values"),
        ("demo basic --delay 1m", "at most 2s"),
    ] {
        assert_invalid(&mut paxos(arguments), reason);
    }

    assert_invalid(paxos("propose --to 127.0.0.1:1").arg(""), "at least one byte");
    // Windows doesn't allow a command line this long.
    if cfg!(unix) {
        assert_invalid(paxos("propose --to 127.0.0.1:1").arg("x".repeat(70_000)), "at most 65536 bytes");
    }
    assert_invalid(paxos(node_arguments).env("RUST_LOG", "paxos=loud"), "RUST_LOG");
}
