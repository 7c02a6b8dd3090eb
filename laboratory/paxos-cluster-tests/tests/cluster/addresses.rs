//! Wrong and changed addresses of members, and copies of a cluster.

use std::{collections::BTreeMap, fmt::Display, fs, net::SocketAddr, path::PathBuf, process::Command};

use paxos_kv::client::{Config, blocking::Client};
use paxos_process::NodeId;
use paxos_testbed::{Logs, poll, reserve_addresses};
use tempfile::TempDir;

use crate::support::{Guard, ends_with, eventually, executed, paxos, run};

/// Numbered machines, each with an address and a data directory. A list such as `1 2=7` means: n1 on machine 1, n2 on
/// machine 7.
pub(crate) struct Machines {
    protocol: &'static str,
    addresses: Vec<SocketAddr>,
    running: BTreeMap<u8, Guard>,
    _logs: Logs,
    place: TempDir,
}

impl Machines {
    pub(crate) fn empty(protocol: &'static str) -> Self {
        let place = tempfile::tempdir().unwrap();
        Self {
            protocol,
            addresses: reserve_addresses(9),
            running: BTreeMap::new(),
            _logs: Logs(place.path().into()),
            place,
        }
    }

    /// Creates a cluster on the first three machines.
    pub(crate) fn new(protocol: &'static str) -> Self {
        let mut machines = Self::empty(protocol);
        machines.start("1 2 3", "1 2 3", "--new-cluster");
        (1..=3).for_each(|machine| machines.done("kv put first 1", machine));
        machines
    }

    pub(crate) fn at(&self, machine: u8) -> SocketAddr {
        self.addresses[usize::from(machine) - 1]
    }

    pub(crate) fn start(&mut self, nodes: &str, peers: &str, options: &str) {
        let pair = |word: &str| (word.as_bytes()[0] - b'0', word.as_bytes()[word.len() - 1] - b'0');
        let peers: Vec<_> =
            peers.split(' ').map(pair).map(|(id, machine)| format!("{id}={}", self.at(machine))).collect();
        for (id, machine) in nodes.split(' ').map(pair) {
            self.stop(machine);
            let mut node = paxos(&format!("node --id {id} --data {machine} --peers {} {options}", peers.join(",")));
            let log = fs::File::create(self.place.path().join(format!("{machine}.log"))).unwrap();
            node.args(["--protocol", self.protocol]).current_dir(&self.place).stderr(log);
            self.running.insert(machine, Guard::spawn(&mut node));
        }
    }

    pub(crate) fn stop(&mut self, machine: u8) {
        self.running.remove(&machine);
    }

    pub(crate) fn node(&self, machine: u8) -> &Guard {
        &self.running[&machine]
    }

    /// A file or directory beside the data directories. Each of these has the number of its machine as its name.
    pub(crate) fn file(&self, name: impl Display) -> PathBuf {
        self.place.path().join(name.to_string())
    }

    /// Stops a node, and copies its data.
    pub(crate) fn copy(&mut self, from: u8, to: u8) {
        self.stop(from);
        let [from, to] = [from, to].map(|machine| self.place.path().join(machine.to_string()));
        fs::create_dir(&to).unwrap();
        for file in fs::read_dir(from).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), to.join(file.file_name())).unwrap();
        }
    }

    pub(crate) fn tool(&self, arguments: &str, machine: u8) -> Command {
        paxos(&format!("{arguments} --deadline 20s --to {}", self.at(machine)))
    }

    pub(crate) fn done(&self, arguments: &str, machine: u8) {
        let (code, stdout, stderr) = executed(&mut self.tool(arguments, machine));
        assert_eq!(code, 0, "{arguments}: {stdout}{stderr}");
    }

    /// Runs a command until it advises `expected`, and then follows this advice.
    fn follow(&self, arguments: &str, machine: u8, expected: &str) {
        let advice = poll(|| {
            let (.., stderr) = run(&mut self.tool(arguments, machine));
            let advice = stderr.split('`').find_map(|part| Some(part[part.find(expected)?..].to_owned()));
            advice.ok_or_else(|| format!("{expected:?} in {stderr}"))
        });
        let (code, _, stderr) = executed(&mut paxos(&advice));
        assert_eq!(code, 0, "{expected}: {stderr}");
    }
}

#[test]
fn a_mistyped_address_gets_no_vote_and_a_dead_node_is_replaced_only_once() {
    for protocol in ["multi", "raft"] {
        let mut all = Machines::new(protocol);
        all.stop(3);
        all.start("4", "1 4", "--join");
        ends_with(
            &mut all.tool(&format!("members replace 3 4={}", all.at(3)), 1),
            1,
            &["another port", "members remove 3"],
        );
        ends_with(&mut all.tool(&format!("members move 3={}", all.at(2)), 1), 1, &["n2 already has the address"]);
        all.done(&format!("members add --learner 5={}", all.at(5)), 1);
        all.follow(
            &format!("members replace 3 4={} --wait 1s", all.at(9)),
            1,
            &format!("members move 4={}", all.at(4)),
        );
        eventually("the learner is advised", || {
            run(&mut all.tool("members", 1)).1.contains("members replace 3 4 --to")
        });
        (0..2).for_each(|_| all.done(&format!("members replace 3 4={}", all.at(4)), 1));
        ends_with(&mut all.tool("members replace 3 5", 1), 1, &["already replaced or removed n3"]);
        all.follow("members replace 3 5", 1, "members remove 5");
        all.done("kv transfer 4", 1);
        all.done("kv put second 2", 1);
    }
}

#[test]
fn a_node_moves_while_the_others_keep_their_options() {
    for protocol in ["multi", "raft"] {
        let mut all = Machines::new(protocol);
        let client =
            Client::new(Config::new((1..=3).map(|id| (NodeId(id), all.at(id))).collect(), "paxos".into())).unwrap();
        all.copy(3, 6);
        all.start("3=6", "1 2 3=6", "");
        all.follow("members", 1, &format!("members move 3={}", all.at(6)));
        all.done("kv transfer 3", 1);
        eventually("a client with the old address writes", || client.put("second", "2").is_ok());
        all.follow(&format!("members move 2={} --wait 500ms", all.at(9)), 1, &format!("members move 2={}", all.at(2)));

        // n1 misses the next move, and then needs the moved node for a quorum.
        all.stop(1);
        all.copy(2, 5);
        all.start("2=5 3=6", "1 2=5 3=6", "");
        all.done(&format!("members move 2={}", all.at(5)), 6);
        all.done("kv transfer 2", 6);
        all.stop(6);
        all.start("1", "1 2 3", "");
        all.done("kv put third 3", 5);
    }
}

#[test]
fn an_emptied_founder_stops_its_second_cluster() {
    for (protocol, advice) in [("multi", "with --join"), ("raft", "members replace 1")] {
        let mut all = Machines::empty(protocol);
        all.start("1", "1", "--new-cluster");
        all.start("2", "1 2", "--join");
        all.done(&format!("members add 2={}", all.at(2)), 1);
        all.stop(1);
        let data = all.place.path().join("1");
        fs::remove_dir_all(&data).unwrap();
        for _ in 0..2 {
            all.start("1", "1", "--new-cluster");
            assert_ne!(all.running.get_mut(&1).unwrap().exit_code(), Some(0));
            let log = fs::read_to_string(data.with_extension("log")).unwrap();
            assert!(log.contains("The node won't run") && log.contains(advice), "{log}");
        }
        fs::remove_file(data.join("second-cluster")).unwrap();
        all.start("1", "1", "");
        all.done("kv put separate 1", 1);
    }
}

#[test]
fn a_node_finds_two_others_that_have_swapped_their_addresses() {
    let mut all = Machines::new("raft");
    (2..=3).for_each(|machine| all.stop(machine));
    for (from, to) in [("2", "aside"), ("3", "2"), ("aside", "3")] {
        fs::rename(all.place.path().join(from), all.place.path().join(to)).unwrap();
    }
    all.start("2=3 3=2", "1 2=3 3=2", "");
    all.follow("members", 1, &format!("members move 2={} 3={}", all.at(3), all.at(2)));
    all.done("kv transfer 1", 2);
}

#[test]
fn a_copy_and_its_clients_leave_the_original_alone() {
    for protocol in ["multi", "raft"] {
        let mut all = Machines::new(protocol);
        all.done(&format!("members move 1={}", all.at(1)), 1);
        eventually("all nodes know", || (1..=3).all(|id| all.place.path().join(format!("{id}/members.toml")).exists()));
        (1..=2).for_each(|machine| all.copy(machine, machine + 5));
        all.start("1 2", "1 2 3", "");
        // For n3, the copy has only the address of the original.
        all.start("1=6 2=7", "1=6 2=7", "");
        eventually("n2 leads the copy", || run(&mut all.tool("kv transfer 2", 6)).0 == 0);
        all.done("kv put drill x", 6);
        all.start("4", "1=6 4", "--join");
        all.done(&format!("members replace 3 4={}", all.at(4)), 6);
        all.done("kv get drill", 4);
        all.done("kv transfer 3", 1);
        assert_eq!(executed(&mut all.tool("kv get drill", 3)).0, 1);
        let mut both = paxos(&format!("kv get drill --to {},{}", all.at(1), all.at(6)));
        eventually("the refusal", || {
            let (.., stderr) = run(&mut both);
            stderr.contains("a copy of it is running") && stderr.contains("Specify the addresses of only one cluster")
        });
    }
}

#[test]
fn a_client_avoids_another_cluster_at_the_address_of_a_dead_member() {
    let mut all = Machines::new("multi");
    let config = Config::new((1..=3).map(|id| (NodeId(id), all.at(id))).collect(), "paxos".into());
    let client = Client::new(Config { deadline: std::time::Duration::from_secs(1), ..config }).unwrap();
    eventually("the first write", || client.put("second", "2").is_ok());
    (2..=3).for_each(|machine| all.stop(machine));
    fs::remove_dir_all(all.place.path().join("3")).unwrap();
    all.start("3", "3", "--new-cluster");
    all.done("kv put other 1", 3);
    let mut both = paxos(&format!("kv get other --to {},{}", all.at(1), all.at(3)));
    eventually("the members of each", || {
        run(&mut both).2.contains("This is n1, whose cluster has the members n1, n2 and n3")
    });
    let alias = format!("members move 3=localhost:{}", all.at(3).port());
    ends_with(&mut all.tool(&alias, 3), 1, &["first restart it with 3=localhost"]);
    eventually("no node leads", || run(&mut all.tool("members", 1)).0 == 1);
    assert!(client.put("third", "3").is_err());
}
