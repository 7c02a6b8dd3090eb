//! Tests of members whose addresses are wrong or have changed, and of copies of a cluster that run alongside the
//! original.

use std::{collections::BTreeMap, fmt::Display, fs, net::SocketAddr, path::PathBuf, process::Command};

use paxos_kv::client::{Config, blocking::Client};
use paxos_process::NodeId;
use paxos_testbed::{Logs, poll, reserve_addresses};
use tempfile::TempDir;

use crate::support::{EXIT_NEGATIVE, Guard, assert_exit, eventually, paxos, run, run_with_retries};

/// Nine numbered "machines" on the loopback interface, each with its own address and data directory.
///
/// Nodes are placed on machines with a list such as `1 2=7`, which puts n1 on machine 1 and n2 on machine 7.
pub(crate) struct Machines {
    protocol: &'static str,
    addresses: Vec<SocketAddr>,
    /// The node process on each machine, by machine number.
    processes: BTreeMap<u8, Guard>,
    _logs: Logs,
    temp_dir: TempDir,
}

impl Machines {
    /// Prepares the machines without starting any nodes.
    pub(crate) fn without_nodes(protocol: &'static str) -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        Self {
            protocol,
            addresses: reserve_addresses(9),
            processes: BTreeMap::new(),
            _logs: Logs(temp_dir.path().into()),
            temp_dir,
        }
    }

    /// Creates a cluster on the first three machines, and writes the key `first` through each of them.
    pub(crate) fn with_cluster(protocol: &'static str) -> Self {
        let mut machines = Self::without_nodes(protocol);
        machines.start("1 2 3", "1 2 3", "--new-cluster");
        for machine in 1..=3 {
            machines.run_ok("kv put first 1", machine);
        }
        machines
    }

    pub(crate) fn address(&self, machine: u8) -> SocketAddr {
        self.addresses[usize::from(machine) - 1]
    }

    /// Starts `nodes` with `peers` as their `--peers`, killing any node that already runs on their machines. Both lists
    /// use the format described at [`Machines`].
    pub(crate) fn start(&mut self, nodes: &str, peers: &str, options: &str) {
        // An entry's first digit is the node ID and its last digit is the machine, so `3` is short for `3=3`.
        let parse_placement = |entry: &str| (entry.as_bytes()[0] - b'0', entry.as_bytes()[entry.len() - 1] - b'0');
        let mut peer_entries = Vec::new();
        for (id, machine) in peers.split(' ').map(parse_placement) {
            peer_entries.push(format!("{id}={}", self.address(machine)));
        }
        let peer_list = peer_entries.join(",");

        for (id, machine) in nodes.split(' ').map(parse_placement) {
            self.kill(machine);

            let mut node = paxos(&format!("node --id {id} --data {machine} --peers {peer_list} {options}"));
            let log = fs::File::create(self.temp_dir.path().join(format!("{machine}.log"))).unwrap();
            node.args(["--protocol", self.protocol]).current_dir(&self.temp_dir).stderr(log);
            self.processes.insert(machine, Guard::spawn(&mut node));
        }
    }

    pub(crate) fn kill(&mut self, machine: u8) {
        self.processes.remove(&machine);
    }

    pub(crate) fn process(&self, machine: u8) -> &Guard {
        &self.processes[&machine]
    }

    /// Returns the path of `name` in the shared temporary directory. Each machine's data directory is there, named
    /// after the machine's number.
    pub(crate) fn path(&self, name: impl Display) -> PathBuf {
        self.temp_dir.path().join(name.to_string())
    }

    /// Kills the node on machine `from` and copies its data to machine `to`.
    pub(crate) fn copy_data(&mut self, from: u8, to: u8) {
        self.kill(from);

        let target_dir = self.path(to);
        fs::create_dir(&target_dir).unwrap();
        for file in fs::read_dir(self.path(from)).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), target_dir.join(file.file_name())).unwrap();
        }
    }

    /// Builds a client command that is addressed to `machine`.
    pub(crate) fn command(&self, arguments: &str, machine: u8) -> Command {
        paxos(&format!("{arguments} --deadline 20s --to {}", self.address(machine)))
    }

    /// Runs a client command against `machine` and asserts that it succeeds.
    pub(crate) fn run_ok(&self, arguments: &str, machine: u8) {
        let (code, stdout, stderr) = run_with_retries(&mut self.command(arguments, machine));
        assert_eq!(code, 0, "{arguments}: {stdout}{stderr}");
    }

    /// Retries a command until its stderr suggests another command that contains `expected_advice`, and then runs the
    /// suggested command.
    fn follow_advice(&self, arguments: &str, machine: u8, expected_advice: &str) {
        let advice = poll(|| {
            let (.., stderr) = run(&mut self.command(arguments, machine));
            let advice = stderr.split('`').find_map(|part| Some(part[part.find(expected_advice)?..].to_owned()));
            advice.ok_or_else(|| format!("{expected_advice:?} in {stderr}"))
        });

        let (code, _, stderr) = run_with_retries(&mut paxos(&advice));
        assert_eq!(code, 0, "{expected_advice}: {stderr}");
    }
}

#[test]
fn a_mistyped_address_gets_no_vote_and_a_dead_node_is_replaced_only_once() {
    for protocol in ["multi", "raft"] {
        let mut machines = Machines::with_cluster(protocol);
        machines.kill(3);
        machines.start("4", "1 4", "--join");

        // An address that already belongs to a member is rejected.
        let mut replace = machines.command(&format!("members replace 3 4={}", machines.address(3)), 1);
        assert_exit(&mut replace, EXIT_NEGATIVE, &["another port", "members remove 3"]);
        let mut move_n3 = machines.command(&format!("members move 3={}", machines.address(2)), 1);
        assert_exit(&mut move_n3, EXIT_NEGATIVE, &["n2 already has the address"]);

        machines.run_ok(&format!("members add --learner 5={}", machines.address(5)), 1);

        // n4 runs on machine 4, but the operator gives the address of machine 9.
        let mistyped_change = format!("members replace 3 4={} --wait 1s", machines.address(9));
        machines.follow_advice(&mistyped_change, 1, &format!("members move 4={}", machines.address(4)));
        eventually("the learner is advised", || {
            let (_, stdout, _) = run(&mut machines.command("members", 1));
            stdout.contains("members replace 3 4 --to")
        });

        // Repeating the replacement succeeds, but replacing n3 with a different node doesn't.
        for _ in 0..2 {
            machines.run_ok(&format!("members replace 3 4={}", machines.address(4)), 1);
        }
        assert_exit(
            &mut machines.command("members replace 3 5", 1),
            EXIT_NEGATIVE,
            &["already replaced or removed n3"],
        );
        machines.follow_advice("members replace 3 5", 1, "members remove 5");

        machines.run_ok("kv transfer 4", 1);
        machines.run_ok("kv put second 2", 1);
    }
}

#[test]
fn a_node_moves_while_the_others_keep_their_options() {
    for protocol in ["multi", "raft"] {
        let mut machines = Machines::with_cluster(protocol);
        let nodes = (1..=3).map(|id| (NodeId(id), machines.address(id))).collect();
        let client = Client::new(Config::new(nodes, "paxos".into())).unwrap();

        // n3 moves to machine 6.
        machines.copy_data(3, 6);
        machines.start("3=6", "1 2 3=6", "");
        machines.follow_advice("members", 1, &format!("members move 3={}", machines.address(6)));
        machines.run_ok("kv transfer 3", 1);
        eventually("a client with the old address writes", || client.put("second", "2").is_ok());

        // A move to a wrong address can be undone by following the advice.
        let mistyped_move = format!("members move 2={} --wait 500ms", machines.address(9));
        machines.follow_advice(&mistyped_move, 1, &format!("members move 2={}", machines.address(2)));

        // n1 is down during the next move, and afterwards needs the moved node for a quorum.
        machines.kill(1);
        machines.copy_data(2, 5);
        machines.start("2=5 3=6", "1 2=5 3=6", "");
        machines.run_ok(&format!("members move 2={}", machines.address(5)), 6);
        machines.run_ok("kv transfer 2", 6);

        machines.kill(6);
        machines.start("1", "1 2 3", "");
        machines.run_ok("kv put third 3", 5);
    }
}

#[test]
fn a_founder_that_lost_its_data_does_not_run_a_second_cluster() {
    for (protocol, advice) in [("multi", "with --join"), ("raft", "members replace 1")] {
        let mut machines = Machines::without_nodes(protocol);
        machines.start("1", "1", "--new-cluster");
        machines.start("2", "1 2", "--join");
        machines.run_ok(&format!("members add 2={}", machines.address(2)), 1);

        machines.kill(1);
        let data_dir = machines.path(1);
        fs::remove_dir_all(&data_dir).unwrap();
        // The first attempt leaves the marker file `second-cluster`, and the second attempt must fail too.
        for _ in 0..2 {
            machines.start("1", "1", "--new-cluster");
            assert_ne!(machines.processes.get_mut(&1).unwrap().exit_code(), Some(0));
            let log = fs::read_to_string(data_dir.with_extension("log")).unwrap();
            assert!(log.contains("The node won't run") && log.contains(advice), "{log}");
        }

        // Deleting the marker file lets the node run as a separate cluster.
        fs::remove_file(data_dir.join("second-cluster")).unwrap();
        machines.start("1", "1", "");
        machines.run_ok("kv put separate 1", 1);
    }
}

#[test]
fn a_node_detects_that_two_peers_have_swapped_addresses() {
    let mut machines = Machines::with_cluster("raft");
    for machine in 2..=3 {
        machines.kill(machine);
    }

    for (from, to) in [("2", "aside"), ("3", "2"), ("aside", "3")] {
        fs::rename(machines.path(from), machines.path(to)).unwrap();
    }
    machines.start("2=3 3=2", "1 2=3 3=2", "");

    machines.follow_advice("members", 1, &format!("members move 2={} 3={}", machines.address(3), machines.address(2)));
    machines.run_ok("kv transfer 1", 2);
}

#[test]
fn a_copy_of_a_cluster_and_its_clients_do_not_affect_the_original() {
    for protocol in ["multi", "raft"] {
        let mut machines = Machines::with_cluster(protocol);
        machines.run_ok(&format!("members move 1={}", machines.address(1)), 1);
        eventually("all nodes know", || (1..=3).all(|id| machines.path(format!("{id}/members.toml")).exists()));

        for machine in 1..=2 {
            machines.copy_data(machine, machine + 5);
        }
        machines.start("1 2", "1 2 3", "");

        // The copy runs on machines 6 and 7. The only address that it has for n3 is that of the original n3.
        machines.start("1=6 2=7", "1=6 2=7", "");
        eventually("n2 leads the copy", || {
            let (code, ..) = run(&mut machines.command("kv transfer 2", 6));
            code == 0
        });
        machines.run_ok("kv put drill x", 6);
        machines.start("4", "1=6 4", "--join");
        machines.run_ok(&format!("members replace 3 4={}", machines.address(4)), 6);
        machines.run_ok("kv get drill", 4);

        // The original doesn't have the key that was written to the copy.
        machines.run_ok("kv transfer 3", 1);
        let (code, ..) = run_with_retries(&mut machines.command("kv get drill", 3));
        assert_eq!(code, EXIT_NEGATIVE);

        let mut get_from_both = paxos(&format!("kv get drill --to {},{}", machines.address(1), machines.address(6)));
        eventually("the refusal", || {
            let (.., stderr) = run(&mut get_from_both);
            stderr.contains("a copy of it is running") && stderr.contains("Specify the addresses of only one cluster")
        });
    }
}

#[test]
fn a_client_avoids_another_cluster_at_the_address_of_a_dead_member() {
    let mut machines = Machines::with_cluster("multi");
    let config = Config::new((1..=3).map(|id| (NodeId(id), machines.address(id))).collect(), "paxos".into());
    let client = Client::new(Config { deadline: std::time::Duration::from_secs(1), ..config }).unwrap();
    eventually("the first write", || client.put("second", "2").is_ok());

    // The cluster loses its quorum, and a new cluster starts at n3's address.
    for machine in 2..=3 {
        machines.kill(machine);
    }
    fs::remove_dir_all(machines.path(3)).unwrap();
    machines.start("3", "3", "--new-cluster");
    machines.run_ok("kv put other 1", 3);

    let mut get_from_both = paxos(&format!("kv get other --to {},{}", machines.address(1), machines.address(3)));
    eventually("the members of each", || {
        let (.., stderr) = run(&mut get_from_both);
        stderr.contains("This is n1, whose cluster has the members n1, n2 and n3")
    });

    let move_to_alias = format!("members move 3=localhost:{}", machines.address(3).port());
    assert_exit(&mut machines.command(&move_to_alias, 3), EXIT_NEGATIVE, &["first restart it with 3=localhost"]);

    eventually("no node leads", || {
        let (code, ..) = run(&mut machines.command("members", 1));
        code == EXIT_NEGATIVE
    });
    assert!(client.put("third", "3").is_err());
}
