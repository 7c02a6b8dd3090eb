//! Changes of members, with real processes.

use std::{
    fs,
    process::Command,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
};

use paxos_kv::client::blocking::Client;
use serde_json::{Value, json};

use crate::{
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
fn three_become_five_and_all_first_nodes_leave_while_a_client_writes() {
    for options in ["--protocol multi --leases", "--protocol raft"] {
        let mut cluster = Local::start_with(options);
        let directory = cluster.directory();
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
        ends_with(&mut members("add 2 --deadline 20s"), 1, &["n2 was removed, and an ID is never used again"]);
        cluster.stop();
        cluster.start_again();
        assert_eq!(cluster.pids.keys().collect::<Vec<_>>(), ["n4", "n5", "n6"]);
        let kept = cluster.ok("range");
        let kept: Vec<u32> = kept.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok()).collect();
        assert!(!acknowledged.is_empty() && acknowledged.iter().all(|number| kept.contains(number)), "{options}");

        cluster.stop_node("n4");
        ends_with(&mut members("remove 5 --deadline 20s --wait 1s"), 1, &["would have no quorum", "n4"]);
        cluster.stop_node("n5");
        ends_with(&mut members("remove 5 --deadline 500ms"), 4, &["If the majority is lost"]);
    }
}

/// The leader has never heard from n3, so it cannot know its version.
#[test]
fn the_first_change_replaces_a_dead_machine_by_a_node_that_needs_a_snapshot() {
    for protocol in ["multi", "raft"] {
        let mut cluster = Cluster::store(protocol);
        assert!([1, 2].into_iter().all(|node| cluster.start_as(node, founding)));
        answered(&mut cluster.kv("put colour blue"));
        let client = Client::new(paxos_kv::client::Config::new(
            [1, 2]
                .map(|node| (paxos_process::NodeId(node), cluster.addresses[usize::from(node - 1)].parse().unwrap()))
                .into(),
            "paxos".into(),
        ));
        let (client, large) = (client.unwrap(), vec![7; 200_000]);
        (0..LARGE).for_each(|_| eventually("a large write", || client.put("large", large.clone()).is_ok()));
        assert!(!cluster.data(1).join("members.toml").exists(), "nothing new is stored before the first change");

        let (place, address) = (
            tempfile::tempdir().unwrap(),
            Cluster::new().addresses.into_iter().find(|free| !cluster.addresses.contains(free)).unwrap(),
        );
        let mut replace = Guard::spawn(&mut paxos(&format!(
            "members replace 3 4={address} --deadline 20s --to {}",
            cluster.addresses[0]
        )));
        let printed =
            std::iter::from_fn(|| replace.line()).find_map(|line| Some(line.split_once("paxos node")?.1.to_owned()));
        let log = place.path().join("log");
        let fourth = || {
            let mut command = paxos(&format!("node {}", printed.as_ref().unwrap().replace('\'', "")));
            Guard::spawn(command.current_dir(place.path()).stderr(fs::File::create(&log).unwrap()))
        };
        let logs = |words: &str| eventually(words, || fs::read_to_string(&log).unwrap().contains(words));
        let running = fourth();
        assert_eq!(replace.exit_code(), Some(0));
        logs("has installed a snapshot");

        // Only its peers can tell n3 that it was removed.
        assert!(cluster.start_as(3, founding));
        assert_eq!(cluster.node(3).exit_code(), Some(0));
        assert!(cluster.node(3).line().unwrap().starts_with("n3 was removed from the cluster"));

        // n1 has its first options, and n4 is the only other node that runs.
        [1, 2].into_iter().for_each(|node| cluster.kill(node));
        assert!(cluster.start_as(1, with("--expect-data")));
        assert_eq!(answered(&mut paxos(&format!("kv get colour --deadline 20s --to {address}"))), "blue\n");
        assert!(cluster.start(2));

        // n4 has voted. So without its disk, it must not start as a new node, although it has the same options.
        drop(running);
        fs::remove_dir_all(place.path().join("n4")).unwrap();
        let _running = fourth();
        logs(if protocol == "multi" { "it votes again" } else { "members replace 4" });
    }
}

#[test]
fn a_store_without_a_leader_refuses_with_the_reason() {
    let cluster = Local::start_with("--protocol cas");
    let mut add = paxos("members add 4 --deadline 20s --cluster");
    ends_with(add.arg(cluster.directory()), 1, &["only the members of a log with a leader can change"]);
}

/// After this many large writes, a new node needs a snapshot.
const LARGE: usize = 100;
