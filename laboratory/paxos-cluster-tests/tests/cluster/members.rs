//! Tests of membership changes (`paxos members`) on real processes.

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
    diagnostics::assert_reports,
    local::Local,
    support::{
        Cluster, EXIT_FAILURE, EXIT_NEGATIVE, EXIT_USAGE, Guard, assert_exit, eventually, extra_options,
        new_cluster_flag, paxos, run_with_retries, succeeds_with_retries,
    },
};

/// Runs a `paxos members` command that must succeed, and returns its JSON output.
fn change_members(command: &mut Command) -> Value {
    let (code, stdout, stderr) = run_with_retries(command.arg("--json"));
    assert_eq!(code, 0, "{command:?}: {stdout}{stderr}");
    serde_json::from_str(&stdout).unwrap()
}

/// Sets a flag when it is dropped, so that a test's writer thread stops even if the test fails.
struct StopOnDrop<'a> {
    flag: &'a AtomicBool,
}

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.flag.store(true, Relaxed);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn all_founders_can_be_replaced_while_a_client_writes() {
    let mut cluster = Local::start_with("--leases");
    let directory = cluster.directory();
    let original_config = fs::read(directory.join("cluster.toml")).unwrap();
    let members_command = |arguments: &str| paxos(&format!("members {arguments} --cluster {}", directory.display()));

    let [writing_client, idle_client] = [0, 1].map(|_| Client::open(&directory).unwrap());
    let should_stop = AtomicBool::new(false);
    eventually("the first write", || idle_client.put("colour", "blue").is_ok());

    let acknowledged_keys = thread::scope(|scope| {
        // Write the keys 0, 1, 2 and so on in the background, and collect the ones that were acknowledged.
        let try_write = |number: &u32| writing_client.put(number.to_string().as_str(), "kept").is_ok();
        let should_continue = |_: &u32| !should_stop.load(Relaxed);

        let _stop_guard = StopOnDrop { flag: &should_stop };
        let writer_thread =
            scope.spawn(move || (0..).take_while(should_continue).filter(try_write).collect::<Vec<_>>());

        // Grow from three voters to five.
        assert_eq!(change_members(&mut members_command("add 4"))["tolerates"], 1);
        assert_eq!(change_members(&mut members_command("add 5 --learner"))["learners"], json!(["n5"]));
        assert_eq!(change_members(&mut members_command("promote 5"))["tolerates"], 2);
        assert_eq!(change_members(&mut members_command("add 5"))["changed"], false);

        // Take out the three founding members.
        cluster.stop_node("n1");
        assert_eq!(change_members(&mut members_command("replace 1 6"))["may_stop"], json!(["n1"]));
        cluster.stop_node("n2");
        change_members(&mut members_command("remove 2"));
        cluster.kv_succeeds("transfer 3");
        assert_eq!(change_members(&mut members_command("remove 3"))["voters"], json!(["n4", "n5", "n6"]));
        cluster.wait_for_event("n3 stops by itself", |_, event| event["event"] == "removed" && event["node"] == "n3");

        eventually("the idle client finds the new nodes", || idle_client.get("colour") == Ok(Some("blue".into())));
        should_stop.store(true, Relaxed);
        writer_thread.join().unwrap()
    });

    assert_exit(
        &mut members_command("add 2 --deadline 20s"),
        EXIT_NEGATIVE,
        &["n2 was removed, and IDs are never reused"],
    );
    assert_exit(
        &mut members_command("replace 4 5 --deadline 20s"),
        EXIT_USAGE,
        &["n5 cannot replace n4", "members remove 4"],
    );

    cluster.stop();
    fs::write(directory.join("cluster.toml"), original_config).unwrap(); // it lists only removed nodes
    cluster.restart();
    assert_eq!(cluster.pids.keys().collect::<Vec<_>>(), ["n4", "n5", "n6"]);

    let range_output = cluster.kv_succeeds("range");
    let stored_keys: Vec<u32> =
        range_output.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok()).collect();
    assert!(!acknowledged_keys.is_empty() && acknowledged_keys.iter().all(|number| stored_keys.contains(number)));

    cluster.stop_node("n4");
    assert_exit(
        &mut members_command("remove 5 --deadline 20s --wait 1s"),
        EXIT_NEGATIVE,
        &["would have no quorum", "n4"],
    );

    cluster.stop_node("n5");
    let mut remove_without_quorum = members_command("remove 5 --deadline 500ms");
    assert_exit(&mut remove_without_quorum, EXIT_FAILURE, &["the membership was not changed"]);
    assert_reports(&mut remove_without_quorum, EXIT_FAILURE, &["not enough for a quorum", "shows how to recover"], &[]);
}

/// A new node that is started with the command printed by `paxos members`.
struct JoiningNode {
    address: String,
    /// The arguments of the printed `paxos node` command.
    arguments: String,
    temp_dir: TempDir,
    process: Option<Guard>,
}

impl JoiningNode {
    /// Runs `paxos members`, starts the node with the command that it prints, and waits for the change to succeed.
    /// `members_arguments` must end with the new node's ID.
    fn join(cluster: &Cluster, members_arguments: &str) -> Self {
        let address = reserve_address().to_string();
        let target = &cluster.addresses[0];
        let mut members_process =
            Guard::spawn(&mut paxos(&format!("members {members_arguments}={address} --deadline 20s --to {target}")));

        let parse_arguments = |line: String| {
            let (_, arguments) = line.split_once("paxos node")?;
            Some(arguments.replace(['\'', '"'], ""))
        };
        let arguments = std::iter::from_fn(|| members_process.line()).find_map(parse_arguments).unwrap();

        let mut node = Self { address, arguments, temp_dir: tempfile::tempdir().unwrap(), process: None };
        node.start();
        assert_eq!(members_process.exit_code(), Some(0));
        node
    }

    fn start(&mut self) {
        let mut node = paxos(&format!("node {}", self.arguments));
        let log = fs::File::create(self.temp_dir.path().join("log")).unwrap();
        self.process = Some(Guard::spawn(node.current_dir(&self.temp_dir).stderr(log)));
    }

    fn wait_for_log(&self, expected_text: &str) {
        eventually(expected_text, || {
            fs::read_to_string(self.temp_dir.path().join("log")).unwrap().contains(expected_text)
        });
    }

    /// Simulates a lost disk: kills the node, deletes `data_dir`, and restarts the node with the same options.
    fn restart_without_data(&mut self, data_dir: &str) {
        self.process = None;
        fs::remove_dir_all(self.temp_dir.path().join(data_dir)).unwrap();
        self.start();
    }
}

#[test]
fn new_nodes_replace_a_dead_one_install_snapshots_and_detect_a_lost_disk() {
    for protocol in ["multi", "raft"] {
        let mut cluster = Cluster::with_protocol(protocol);
        assert!([1, 2].into_iter().all(|node| cluster.start_with(node, new_cluster_flag)));
        succeeds_with_retries(&mut cluster.kv_command("put colour blue"));
        assert!(!cluster.data_dir(1).join("members.toml").exists(), "nothing new is stored before the first change");

        // n3 has never run.
        let mut n4 = JoiningNode::join(&cluster, "replace 3 4");

        // n3 can only find out from its peers that it was removed.
        assert!(cluster.start_with(3, new_cluster_flag));
        assert_eq!(cluster.process(3).exit_code(), Some(0));
        assert!(cluster.process(3).line().unwrap().starts_with("n3 was removed from the cluster"));

        // The log is compacted after 8 MiB of writes, so the next node to join needs a snapshot.
        let config = Config::new([(NodeId(4), n4.address.parse().unwrap())].into(), "paxos".into());
        let client = Client::new(config).unwrap();
        for _ in 0..50 {
            eventually("a large write", || client.put("large", vec![7; 200_000]).is_ok());
        }

        let n5 = JoiningNode::join(&cluster, "add --learner 5");
        n5.wait_for_log("has installed a snapshot");

        let mut add_invalid_address = paxos(&format!("members add 6=0.0.0.0:7 --deadline 20s --to {}", n5.address));
        assert_exit(&mut add_invalid_address, EXIT_NEGATIVE, &["invalid address"]);
        let n4_alias = n4.address.replace("127.0.0.1", "localhost");
        let mut add_existing_address = paxos(&format!("members add 6={n4_alias} --deadline 20s --to {}", n5.address));
        assert_exit(&mut add_existing_address, EXIT_NEGATIVE, &["n4 is already a member"]);

        // n1 restarts with its original `--peers`, and n4 is the only other voter that is running.
        for node in [1, 2] {
            cluster.kill(node);
        }
        assert!(cluster.start_with(1, extra_options("--expect-data")));
        assert_eq!(
            succeeds_with_retries(&mut paxos(&format!("kv get colour --deadline 20s --to {}", n5.address))),
            "blue\n"
        );
        assert!(cluster.start(2));

        // n4 has voted, so after losing its data it must not start as if it were a new node.
        n4.restart_without_data("n4");
        n4.wait_for_log(if protocol == "multi" { "it votes again" } else { "members replace 4" });
    }
}

#[test]
fn a_leaderless_store_rejects_membership_changes_and_explains_why() {
    let cluster = Local::start_with("--protocol cas");
    let mut add = paxos("members add 4 --deadline 20s --cluster");
    assert_exit(add.arg(cluster.directory()), EXIT_NEGATIVE, &["membership changes require a leader-based log"]);
}
