//! Tests of how client commands such as `paxos kv` find their nodes (`--to`, `--cluster` or environment variables), and
//! of their error messages.

use std::{fs, net::TcpListener};

use serde_json::{Value, json};

use crate::{
    local::{Local, transcript::run_transcript},
    support::{EXIT_FAILURE, EXIT_USAGE, assert_exit, eventually, paxos, run, succeeds_with_retries},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn an_unresponsive_address_is_reported_and_does_not_delay_other_nodes() {
    let mut cluster = Local::start();
    let kv_command = |command: &str, target: &str| paxos(&format!("kv {command} {target}"));

    // The operating system accepts connections to this address, but nothing ever responds on them.
    let silent_listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent_address = silent_listener.local_addr().unwrap().to_string();
    let target = cluster.address_options(|node| node != "n2", Some(&silent_address));

    let (_, stdout, _) = run(&mut kv_command("status", &target));
    let row = stdout.lines().find(|line| line.contains(&silent_address)).unwrap_or_else(|| panic!("{stdout}"));
    assert!(row.starts_with('?') && row.contains("did not respond in time"), "{stdout}");

    let (_, stdout, _) = run(&mut kv_command("status --json", &target));
    let status: Value = serde_json::from_str(&stdout).unwrap();
    let unknown_node = json!({ "node": null, "address": silent_address, "error": "did not respond in time" });
    assert!(status["nodes"].as_array().unwrap().contains(&unknown_node), "{status}");

    // n2 isn't among the addresses, so the client has to learn about it from the other nodes.
    eventually("the other nodes name n2", || {
        let (code, ..) = run(&mut kv_command("transfer 2", &target));
        code == 0
    });

    succeeds_with_retries(&mut kv_command(
        "put colour blue",
        &cluster.address_options(|_| true, Some(&silent_address)),
    ));

    let silent_target = cluster.address_options(|_| false, Some(&silent_address));
    assert_exit(
        &mut kv_command("put colour red --deadline 100ms", &silent_target),
        EXIT_FAILURE,
        &["no node accepted a connection"],
    );
    assert_eq!(cluster.kv_succeeds("get colour"), "blue");
    cluster.stop();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn every_command_works_with_only_a_followers_address() {
    let mut cluster = Local::start();
    let leader = cluster.wait_for_leader();
    let (follower, other_follower) = [("n1", "n2"), ("n2", "n3"), ("n3", "n1")]
        .into_iter()
        .find(|(follower, other_follower)| ![*follower, *other_follower].contains(&leader.as_str()))
        .unwrap();

    let target = cluster.address_options(|node| node == follower, None);
    let command_via_follower = |arguments: &str| paxos(&format!("{arguments} {target}"));

    eventually("the status has all nodes", || {
        let (code, stdout, _) = run(&mut command_via_follower("kv status --json"));
        let status: Value = serde_json::from_str(&stdout).unwrap();
        code == 0 && (0..3).all(|index| status["nodes"][index]["can_vote"] == true)
    });

    eventually("the third node leads", || {
        let (code, ..) = run(&mut command_via_follower(&format!("kv transfer {other_follower}")));
        code == 0
    });
    succeeds_with_retries(&mut command_via_follower("kv put colour blue"));
    succeeds_with_retries(
        command_via_follower(&format!("backup --node {other_follower}")).arg(cluster.directory().join("third.backup")),
    );

    assert_exit(
        &mut command_via_follower("kv transfer 9 --deadline 20s"),
        EXIT_USAGE,
        &["n9 is not a member of this cluster"],
    );

    eventually("n4 is a learner", || {
        let (code, ..) = run(&mut command_via_follower("members add 4=127.0.0.1:1 --learner"));
        code == 0
    });
    // The command must fail at once instead of waiting for this long deadline.
    assert_exit(
        &mut command_via_follower("kv transfer 4 --deadline 30m"),
        EXIT_FAILURE,
        &["n4 is a learner", "members promote 4 --to"],
    );
    cluster.stop();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn leadership_is_not_transferred_to_a_node_that_does_not_respond() {
    let mut cluster = Local::start();
    let leader = cluster.wait_for_leader();
    let follower = if leader == "n1" { "n2" } else { "n1" };
    cluster.stop_node(follower);

    // The command must fail at once instead of waiting for this long deadline.
    let mut transfer = cluster.kv_command(&format!("transfer {} --json --deadline 30m", &follower[1..]));
    let failure: Value = serde_json::from_str(&assert_exit(&mut transfer, EXIT_FAILURE, &[])).unwrap();
    let reason = failure["error"].as_str().unwrap();
    let expected_start = format!("leadership was not transferred to {follower}: no response from 127.0.0.1:");
    assert!(reason.starts_with(&expected_start), "{reason}");
    cluster.stop();

    // On a busy machine, an election may change the leader anyway. Instead of comparing leaders, check that no node
    // received a transfer request.
    for node in ["n1", "n2", "n3"] {
        let log = fs::read_to_string(cluster.directory().join(format!("{node}.log"))).unwrap();
        assert!(log.contains("ready") && !log.contains("received a request to transfer leadership"), "{log}");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_command_line_overrides_the_environment() {
    let mut cluster = Local::start();
    assert_eq!(cluster.kv_succeeds("put colour blue"), "done");

    let directory = cluster.directory();
    let cluster_option = format!("--cluster {}", directory.display());
    let address_options = cluster.address_options(|_| true, None);

    for (arguments, environment) in [
        (&address_options, &[("PAXOS_DIR", "/nowhere")][..]),
        (&cluster_option, &[("PAXOS_TO", "127.0.0.1:1"), ("PAXOS_KEY", "/nowhere")]),
        (&String::new(), &[("PAXOS_DIR", directory.to_str().unwrap()), ("PAXOS_KEY", "/nowhere")]),
    ] {
        let mut get = paxos(&format!("kv get colour {arguments}"));
        assert_eq!(succeeds_with_retries(get.envs(environment.iter().copied())), "blue\n");
    }
    cluster.stop();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_client_that_finds_no_nodes_explains_why() {
    run_transcript("without_nodes");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn invalid_etcd_options_are_rejected_before_the_build() {
    run_transcript("etcd");
}
