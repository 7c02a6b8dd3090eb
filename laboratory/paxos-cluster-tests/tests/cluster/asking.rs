//! Tests of how `paxos kv` finds its nodes (--to, --cluster or the environment), and of its error messages.

use std::{fs, net::TcpListener};

use serde_json::{Value, json};

use crate::{
    local::{Local, transcript::follow},
    support::{answered, ends_with, eventually, paxos, run},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_silent_address_is_named_and_delays_no_other_node() {
    let mut local = Local::start();
    let kv = |command: &str, target: &str| paxos(&format!("kv {command} {target}"));
    // The system accepts connections to this address, but no program ever answers on them.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let target = local.by_address(|node| node != "n2", Some(&address));
    let (_, stdout, _) = run(&mut kv("status", &target));
    let row = stdout.lines().find(|line| line.contains(&address)).unwrap_or_else(|| panic!("{stdout}"));
    assert!(row.starts_with('?') && row.contains("did not respond in time"), "{stdout}");
    let (_, stdout, _) = run(&mut kv("status --json", &target));
    let status: Value = serde_json::from_str(&stdout).unwrap();
    let unknown = json!({ "node": null, "address": address, "error": "did not respond in time" });
    assert!(status["nodes"].as_array().unwrap().contains(&unknown), "{status}");

    eventually("the other nodes name n2", || run(&mut kv("transfer 2", &target)).0 == 0);

    answered(&mut kv("put colour blue", &local.by_address(|_| true, Some(&address))));
    let alone = local.by_address(|_| false, Some(&address));
    ends_with(&mut kv("put colour red --deadline 100ms", &alone), 4, &["no node accepted a connection"]);
    assert_eq!(local.ok("get colour"), "blue");
    local.stop();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn one_follower_is_enough_for_each_tool() {
    let mut local = Local::start();
    let leader = local.leader();
    let (follower, third) = [("n1", "n2"), ("n2", "n3"), ("n3", "n1")]
        .into_iter()
        .find(|(follower, third)| ![*follower, *third].contains(&leader.as_str()))
        .unwrap();
    let target = local.by_address(|node| node == follower, None);
    let tool = |words: &str| paxos(&format!("{words} {target}"));
    eventually("the status has all nodes", || {
        let (code, stdout, _) = run(&mut tool("kv status --json"));
        let status: Value = serde_json::from_str(&stdout).unwrap();
        code == 0 && (0..3).all(|position| status["nodes"][position]["can_vote"] == true)
    });
    eventually("the third node leads", || run(&mut tool(&format!("kv transfer {third}"))).0 == 0);
    answered(&mut tool("kv put colour blue"));
    answered(tool(&format!("backup --node {third}")).arg(local.directory().join("third.backup")));
    ends_with(&mut tool("kv transfer 9 --deadline 20s"), 2, &["n9 is not a member of this cluster"]);
    eventually("n4 is a learner", || run(&mut tool("members add 4=127.0.0.1:1 --learner")).0 == 0);
    // The test would not wait for this deadline.
    ends_with(&mut tool("kv transfer 4 --deadline 30m"), 4, &["n4 is a learner", "members promote 4 --to"]);
    local.stop();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn leadership_is_not_handed_over_to_a_node_that_does_not_answer() {
    let mut local = Local::start();
    let leader = local.leader();
    let other = if leader == "n1" { "n2" } else { "n1" };
    local.stop_node(other);
    // The test would not wait for this deadline.
    let mut transfer = local.kv_command(&format!("transfer {} --json --deadline 30m", &other[1..]));
    let failure: Value = serde_json::from_str(&ends_with(&mut transfer, 4, &[])).unwrap();
    let why = failure["error"].as_str().unwrap();
    assert!(
        why.starts_with(&format!("leadership was not transferred to {other}: no response from 127.0.0.1:")),
        "{why}"
    );
    local.stop();
    // On a busy machine, an election can also change the leader. So the test searches the logs for a request to hand
    // over leadership.
    for node in ["n1", "n2", "n3"] {
        let log = fs::read_to_string(local.directory().join(format!("{node}.log"))).unwrap();
        assert!(log.contains("ready") && !log.contains("received a request to transfer leadership"), "{log}");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_command_line_overrides_the_environment() {
    let mut local = Local::start();
    assert_eq!(local.ok("put colour blue"), "done");
    let directory = local.directory();
    let here = format!("--cluster {}", directory.display());
    let to = local.by_address(|_| true, None);
    for (arguments, environment) in [
        (&to, &[("PAXOS_DIR", "/nowhere")][..]),
        (&here, &[("PAXOS_TO", "127.0.0.1:1"), ("PAXOS_KEY", "/nowhere")]),
        (&String::new(), &[("PAXOS_DIR", directory.to_str().unwrap()), ("PAXOS_KEY", "/nowhere")]),
    ] {
        let mut get = paxos(&format!("kv get colour {arguments}"));
        assert_eq!(answered(get.envs(environment.iter().copied())), "blue\n");
    }
    local.stop();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_client_without_nodes_says_why() {
    follow("without_nodes");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn wrong_options_of_etcd_are_refused_before_its_build() {
    follow("etcd");
}
