//! Changes of members, with real processes.

use std::{
    fs,
    process::Command,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
};

use paxos_kv::client::{Config, NodeId, blocking::Client};
use paxos_testbed::reserve_address;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    diagnoses::reports,
    local::Local,
    support::{Cluster, Guard, answered, ends_with, eventually, executed, founding, paxos, with},
};

/// Runs a `paxos members` command that must succeed. Returns its result.
fn done(command: &mut Command) -> Value {
    let (code, stdout, stderr) = executed(command.arg("--json"));
    assert_eq!(code, 0, "{command:?}: {stdout}{stderr}");
    serde_json::from_str(&stdout).unwrap()
}

/// Ends the writes of a test, also if it fails.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn three_become_five_and_all_first_nodes_leave_while_a_client_writes() {
    let mut cluster = Local::start_with("--leases");
    let directory = cluster.directory();
    let first_file = fs::read(directory.join("cluster.toml")).unwrap();
    let members = |arguments: &str| paxos(&format!("members {arguments} --cluster {}", directory.display()));
    let ([writer, idle], stop) = ([0, 1].map(|_| Client::open(&directory).unwrap()), AtomicBool::new(false));
    eventually("the first write", || idle.put("colour", "blue").is_ok());
    let acknowledged = thread::scope(|threads| {
        let write = |number: &u32| writer.put(number.to_string().as_str(), "kept").is_ok();
        let (stopped, _stop) = (|_: &u32| !stop.load(Relaxed), Stop(&stop));
        let writing = threads.spawn(move || (0..).take_while(stopped).filter(write).collect::<Vec<_>>());
        assert_eq!(done(&mut members("add 4"))["tolerates"], 1);
        assert_eq!(done(&mut members("add 5 --learner"))["learners"], json!(["n5"]));
        assert_eq!(done(&mut members("promote 5"))["tolerates"], 2);
        assert_eq!(done(&mut members("add 5"))["changed"], false);
        cluster.stop_node("n1");
        assert_eq!(done(&mut members("replace 1 6"))["may_stop"], json!(["n1"]));
        cluster.stop_node("n2");
        done(&mut members("remove 2"));
        cluster.ok("transfer 3");
        assert_eq!(done(&mut members("remove 3"))["voters"], json!(["n4", "n5", "n6"]));
        cluster.until("n3 stops by itself", |_, event| event["event"] == "removed" && event["node"] == "n3");
        eventually("the idle client finds the new nodes", || idle.get("colour") == Ok(Some("blue".into())));
        stop.store(true, Relaxed);
        writing.join().unwrap()
    });
    ends_with(&mut members("add 2 --deadline 20s"), 1, &["n2 was removed, and IDs are never reused"]);
    ends_with(&mut members("replace 4 5 --deadline 20s"), 2, &["n5 cannot replace n4", "members remove 4"]);
    cluster.stop();
    fs::write(directory.join("cluster.toml"), first_file).unwrap(); // it names only removed nodes
    cluster.start_again();
    assert_eq!(cluster.pids.keys().collect::<Vec<_>>(), ["n4", "n5", "n6"]);
    let kept = cluster.ok("range");
    let kept: Vec<u32> = kept.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok()).collect();
    assert!(!acknowledged.is_empty() && acknowledged.iter().all(|number| kept.contains(number)));

    cluster.stop_node("n4");
    ends_with(&mut members("remove 5 --deadline 20s --wait 1s"), 1, &["would have no quorum", "n4"]);
    cluster.stop_node("n5");
    let mut without_quorum = members("remove 5 --deadline 500ms");
    ends_with(&mut without_quorum, 4, &["the membership was not changed"]);
    reports(&mut without_quorum, 4, &["not enough for a quorum", "shows how to recover"], &[]);
}

/// A new node that is started with the command that `paxos members` has printed.
struct Joiner {
    address: String,
    command: String,
    place: TempDir,
    running: Option<Guard>,
}

impl Joiner {
    /// Runs `paxos members` to its end. `arguments` end with the ID of the new node.
    fn of(cluster: &Cluster, arguments: &str) -> Self {
        let address = reserve_address().to_string();
        let to = &cluster.addresses[0];
        let mut members = Guard::spawn(&mut paxos(&format!("members {arguments}={address} --deadline 20s --to {to}")));
        let printed = |line: String| Some(line.split_once("paxos node")?.1.replace(['\'', '"'], ""));
        let command = std::iter::from_fn(|| members.line()).find_map(printed).unwrap();
        let mut joiner = Self { address, command, place: tempfile::tempdir().unwrap(), running: None };
        joiner.start();
        assert_eq!(members.exit_code(), Some(0));
        joiner
    }

    fn start(&mut self) {
        let (mut node, log) =
            (paxos(&format!("node {}", self.command)), fs::File::create(self.place.path().join("log")));
        self.running = Some(Guard::spawn(node.current_dir(&self.place).stderr(log.unwrap())));
    }

    fn logs(&self, words: &str) {
        eventually(words, || fs::read_to_string(self.place.path().join("log")).unwrap().contains(words));
    }

    /// Starts the node again with the same options, but with an empty directory.
    fn lose(&mut self, data: &str) {
        self.running = None;
        fs::remove_dir_all(self.place.path().join(data)).unwrap();
        self.start();
    }
}

#[test]
fn a_dead_machine_is_replaced_and_new_nodes_get_a_snapshot_or_lose_their_disk() {
    for protocol in ["multi", "raft"] {
        let mut cluster = Cluster::store(protocol);
        assert!([1, 2].into_iter().all(|node| cluster.start_as(node, founding)));
        answered(&mut cluster.kv("put colour blue"));
        assert!(!cluster.data(1).join("members.toml").exists(), "nothing new is stored before the first change");
        // The leader has never heard from n3, so it cannot know its version.
        let mut fourth = Joiner::of(&cluster, "replace 3 4");

        // Only its peers can tell n3 that it was removed.
        assert!(cluster.start_as(3, founding));
        assert_eq!(cluster.node(3).exit_code(), Some(0));
        assert!(cluster.node(3).line().unwrap().starts_with("n3 was removed from the cluster"));

        // The log is compacted after 8 MiB.
        let config = Config::new([(NodeId(4), fourth.address.parse().unwrap())].into(), "paxos".into());
        let client = Client::new(config).unwrap();
        (0..50).for_each(|_| eventually("a large write", || client.put("large", vec![7; 200_000]).is_ok()));
        let fifth = Joiner::of(&cluster, "add --learner 5");
        fifth.logs("has installed a snapshot");

        let mut add = paxos(&format!("members add 6=0.0.0.0:7 --deadline 20s --to {}", fifth.address));
        ends_with(&mut add, 1, &["invalid address"]);
        let same = fourth.address.replace("127.0.0.1", "localhost");
        let mut add = paxos(&format!("members add 6={same} --deadline 20s --to {}", fifth.address));
        ends_with(&mut add, 1, &["n4 is already a member"]);

        // n1 has its first options, and n4 is the only other voter that runs.
        [1, 2].into_iter().for_each(|node| cluster.kill(node));
        assert!(cluster.start_as(1, with("--expect-data")));
        assert_eq!(answered(&mut paxos(&format!("kv get colour --deadline 20s --to {}", fifth.address))), "blue\n");
        assert!(cluster.start(2));

        // n4 has voted, so it must not start as a new node.
        fourth.lose("n4");
        fourth.logs(if protocol == "multi" { "it votes again" } else { "members replace 4" });
    }
}

#[test]
fn a_store_without_a_leader_refuses_with_the_reason() {
    let cluster = Local::start_with("--protocol cas");
    let mut add = paxos("members add 4 --deadline 20s --cluster");
    ends_with(add.arg(cluster.directory()), 1, &["membership changes require a leader-based log"]);
}
