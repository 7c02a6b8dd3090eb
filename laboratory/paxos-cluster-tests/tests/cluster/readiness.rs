//! Which nodes can vote now, and what a node without a leader says.

use std::{
    fs,
    io::{self, Write},
    net::TcpStream,
};

use paxos_kv::client::{Config, NodeId, blocking::Client};
use paxos_testbed::{Relay, WAIT_LIMIT};
use serde_json::{Value, json};

use crate::support::{Cluster, answered, ends_with, eventually, paxos, run, with};

#[test]
fn a_raft_node_that_fetches_a_few_large_slots_cannot_vote() {
    catches_up_on_a_slow_link("raft");
}

#[test]
fn a_multi_paxos_node_that_fetches_a_few_large_slots_cannot_vote() {
    catches_up_on_a_slow_link("multi");
}

#[test]
fn a_node_without_a_leader_is_not_ready_while_it_catches_up() {
    for protocol in ["basic", "epaxos"] {
        let (cluster, link) = with_third_behind(protocol, "--metrics 127.0.0.1:0");
        eventually("n3 has a quorum", || !http(&cluster, 3, "ready").contains("no quorum"));
        assert!(http(&cluster, 3, "ready").starts_with("HTTP/1.1 503"));
        link.heal();
        eventually("n3 is ready", || http(&cluster, 3, "ready").starts_with("HTTP/1.1 200"));
    }
}

#[test]
fn a_node_without_a_leader_is_not_ready_before_the_first_report() {
    // These nodes report their progress at each election timeout. Until then, n2 cannot know what it lacks.
    let mut cluster = Cluster::store("basic");
    assert!((1..=2).all(|node| cluster.start_as(node, with(&format!("{FOUNDER} --election 500s..600s")))));
    eventually("n2 has a quorum", || !http(&cluster, 2, "ready").contains("no quorum"));
    let answer = http(&cluster, 2, "ready");
    assert!(answer.starts_with("HTTP/1.1 503"), "{answer}");
    assert!(http(&cluster, 2, "metrics").contains("\npaxos_can_vote 0"));
}

/// n3 has restarted with these `options`, and lacks 6 MB. Its link is slow until the test heals it.
fn with_third_behind(protocol: &'static str, options: &str) -> (Cluster, Relay) {
    let mut cluster = Cluster::store(protocol);
    let direct = cluster.addresses[2].clone();
    let link = Relay::to(direct.parse().unwrap());
    cluster.addresses[2] = link.address().to_string();
    assert!((1..=2).all(|node| cluster.start_as(node, with(FOUNDER))));
    cluster.addresses[2] = direct;
    assert!(cluster.start_as(3, with(FOUNDER)));
    eventually("n3 is ready", || http(&cluster, 3, "ready").starts_with("HTTP/1.1 200"));
    cluster.kill(3);
    let nodes = (1..=2).map(NodeId).zip(&cluster.addresses).map(|(node, address)| (node, address.parse().unwrap()));
    let client = Client::new(Config::new(nodes.collect(), "paxos".into())).unwrap();
    (0..100).for_each(|_| eventually("a large write", || client.put("large", vec![7; 60_000]).is_ok()));
    link.throttle(100_000);
    assert!(cluster.start_as(3, with(options)));
    (cluster, link)
}

fn catches_up_on_a_slow_link(protocol: &'static str) {
    let (cluster, link) = with_third_behind(protocol, "--metrics 127.0.0.1:0 --election 20s..30s");
    let to = cluster.addresses.join(",");
    let command = |words: &str| paxos(&format!("{words} --to {to}"));
    eventually("n3 knows the leader", || http(&cluster, 3, "metrics").contains("\npaxos_has_leader 1"));
    assert!(http(&cluster, 3, "ready").starts_with("HTTP/1.1 503"));
    ends_with(&mut command("members remove 2 --wait 1s --deadline 20s"), 1, &["would have no quorum", "n3"]);
    // If the machine has stalled, the command may ask the leader before it learns that n3 is behind.
    let outcomes = ["leadership was not transferred to n3", "n3 has not become the leader"];
    let (code, _, stderr) = run(&mut command("kv transfer 3 --deadline 3s"));
    assert!(code == 4 && outcomes.iter().any(|outcome| stderr.contains(outcome)), "{code}: {stderr}");
    eventually("n3 counts as a failure", || {
        let members = json_in(&format!("members --to {to}"));
        assert_eq!((&members["tolerates"], &members["tolerates_at_best"]), (&json!(0), &json!(1)), "{members}");
        members["can_vote"] == json!(["n1", "n2"])
    });
    assert_eq!(json_in(&format!("kv status --to {to}"))["nodes"][2]["can_vote"], false);
    link.heal();
    eventually("n3 is ready", || http(&cluster, 3, "ready").starts_with("HTTP/1.1 200"));
    eventually("the alarm ends", || {
        (1..=3).any(|node| http(&cluster, node, "metrics").contains("\npaxos_failures_tolerated 1"))
    });
}

#[test]
fn a_restarted_survivor_has_its_keys_and_members_and_says_how_old_they_may_be() {
    for protocol in ["multi", "raft"] {
        let mut cluster = Cluster::store(protocol);
        assert!((1..=2).all(|node| cluster.start_as(node, with(FOUNDER))));
        let to = format!("--to {}", cluster.addresses[0]);
        answered(&mut cluster.kv("put colour blue"));
        answered(&mut paxos(&format!("members remove 3 --deadline 20s {to}")));
        eventually("n1 knows that n3 may stop", || json_in(&format!("members {to}"))["nodes"][0]["behind"] == 0);
        eventually("n1 is current", || json_in(&format!("kv get colour --stale {to}"))["knows"]["current"] == true);
        cluster.kill(2);
        eventually("n1 has no leader", || http(&cluster, 1, "ready").contains("no leader is known"));
        ends_with(&mut paxos(&format!("kv get colour --stale {to}")), 0, &["n1 doesn't know of a leader", " s old"]);
        cluster.kill(1);
        assert!(cluster.start(1));
        let range = || paxos(&format!("kv range --stale {to}"));
        assert_eq!(ends_with(&mut range(), 0, &["arbitrarily old", "last written"]), "colour\tblue\n");
        if protocol == "raft" {
            cluster.kill(1);
            fs::write(cluster.data(1).join("chosen"), [1; 24]).unwrap();
            assert!(cluster.start(1));
            assert_eq!(ends_with(&mut range(), 0, &["doesn't know whether they are chosen", "--node 1"]), "");
        }
        let members = json_in(&format!("members {to}"));
        assert_eq!((&members["voters"], &members["confirmed"]), (&json!(["n1", "n2"]), &json!(false)), "{members}");
        assert!(members["advice"][0].as_str().unwrap().starts_with("Not responding: n2. "), "{members}");
        assert_eq!(members["nodes"][0]["knows"]["current"], false);
    }
}

#[test]
fn a_node_that_has_lost_its_data_is_not_ready() {
    let mut cluster = Cluster::store("multi");
    assert!(cluster.start_as(1, with("--metrics 127.0.0.1:0")));
    eventually("it gives the reason", || http(&cluster, 1, "ready").contains("lost its data"));
}

#[test]
fn a_store_without_a_log_needs_a_quorum_and_counts_its_keys_as_they_change() {
    for protocol in ["cas", "epaxos"] {
        let mut cluster = Cluster::store(protocol);
        assert!(cluster.start_as(1, with(FOUNDER)));
        eventually("n1 is alone", || http(&cluster, 1, "ready").contains("isn't connected to any other member"));
        assert!(cluster.start_as(2, with(FOUNDER)));
        for write in ["put a long", "put b 1", "put a 22", "delete b"] {
            answered(&mut cluster.kv(write));
        }
        for _ in 0..2 {
            eventually("n1 is ready", || http(&cluster, 1, "ready").starts_with("HTTP/1.1 200"));
            let has = |line| http(&cluster, 1, "metrics").contains(line);
            eventually("one key remains", || has("\npaxos_keys 1\n") && has("\npaxos_store_bytes 3\n"));
            cluster.kill(1);
            assert!(cluster.start_as(1, with(FOUNDER)));
        }
    }
}

/// What a command prints with `--json`, whatever its exit code is.
fn json_in(arguments: &str) -> Value {
    serde_json::from_str(&run(paxos(arguments).arg("--json")).1).unwrap()
}

fn http(cluster: &Cluster, node: usize, path: &str) -> String {
    let port = fs::read_to_string(cluster.data(node).join("metrics-port")).unwrap();
    let mut stream = TcpStream::connect(format!("127.0.0.1:{port}")).unwrap();
    stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
    stream.write_all(format!("GET /{path} HTTP/1.1\r\n\r\n").as_bytes()).unwrap();
    io::read_to_string(stream).unwrap()
}

const FOUNDER: &str = "--new-cluster --metrics 127.0.0.1:0";
