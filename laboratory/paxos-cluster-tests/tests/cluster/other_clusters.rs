//! Tests of clients and commands that encounter a different cluster with the same name, or that can't print their
//! output. A list such as `1=7 3` puts n1 on machine 7 and n3 on machine 3 (see [`Machines`]).

use std::{fs, time::Duration};

use paxos_kv::{
    client::{Client, Config, Error, blocking},
    members::Goal,
};
use paxos_process::NodeId;
use paxos_testbed::WAIT_LIMIT;
use tokio::{runtime::Builder, time::timeout};

use crate::{
    addresses::Machines,
    support::{
        EXIT_FAILURE, EXIT_UNKNOWN, assert_exit, eventually, paxos, run, run_with_retries, succeeds_with_retries,
    },
};

/// Returns a client configuration for machines 1 to 3.
fn client_config(machines: &Machines) -> Config {
    let nodes = (1..=3).map(|id| (NodeId(id), machines.address(id))).collect();
    Config { deadline: WAIT_LIMIT, ..Config::new(nodes, "paxos".into()) }
}

/// Kills the node on `machine` and deletes its data.
fn erase_data(machines: &mut Machines, machine: u8) {
    machines.kill(machine);
    fs::remove_dir_all(machines.path(machine)).unwrap();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_session_ends_when_its_cluster_is_replaced() {
    for protocol in ["multi", "raft", "cas", "epaxos"] {
        let mut machines = Machines::with_cluster(protocol);
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let [busy_client, idle_client] = [(); 2].map(|()| Client::new(client_config(&machines)));
        // `pin_cluster` keeps this client from ever switching to another cluster.
        let pinned_client =
            Client::new(Config { deadline: Duration::from_secs(1), ..client_config(&machines) }).pin_cluster();
        eventually("the first read", || runtime.block_on(pinned_client.get("first")).is_ok());
        for client in [&idle_client, &busy_client] {
            runtime.block_on(client.put("old", "1")).unwrap();
        }

        // The paused nodes receive the write, but never respond to it.
        for machine in 1..=3 {
            machines.process(machine).signal("STOP");
        }
        let mut pending_write = Box::pin(busy_client.compare_and_swap("lock", None, "busy"));
        assert!(runtime.block_on(async { timeout(Duration::from_millis(50), &mut pending_write).await }).is_err());

        // Recreate the cluster, and let other clients take the numbers of the old sessions.
        for machine in 1..=3 {
            erase_data(&mut machines, machine);
        }
        machines.start("1 2 3", "1 2 3", "--new-cluster");
        for number in 0..6 {
            machines.run_ok(&format!("kv put new{number} 1"), 1 + number % 3);
        }

        let outcome = runtime.block_on(pending_write);
        assert!(
            matches!(&outcome, Err(Error::Unknown(reason)) if reason.contains("replaced")),
            "{protocol}: {outcome:?}"
        );
        assert_eq!(runtime.block_on(idle_client.compare_and_swap("lock", None, "idle")), Ok(true), "{protocol}");
        assert_eq!(runtime.block_on(busy_client.compare_and_swap("lock", None, "busy")), Ok(false), "{protocol}");
        assert_eq!(runtime.block_on(busy_client.get("old")), Ok(None), "{protocol}");
        assert!(matches!(runtime.block_on(pinned_client.get("lock")), Err(Error::NotDone(_))), "{protocol}");
    }
}

#[test]
fn a_membership_change_fails_when_its_cluster_is_replaced() {
    let mut machines = Machines::with_cluster("multi");
    let client = blocking::Client::new(client_config(&machines)).unwrap();
    let goal = Goal { leaves: Some(NodeId(3)), ..Goal::default() };
    let mut is_replaced = false;

    // Recreate the cluster right after the first membership report, which the client uses to plan its change.
    let result = client.change_members(&goal, WAIT_LIMIT, |_, _| {
        if !is_replaced {
            is_replaced = true;
            for machine in 1..=3 {
                erase_data(&mut machines, machine);
            }
            machines.start("1 2 3", "1 2 3", "--new-cluster");
        }
    });

    assert!(result.as_ref().is_err_and(|error| error.to_string().contains("replaced")), "{result:?}");
    // The new cluster's membership is still at version 0.
    assert_eq!(client.members().unwrap().configuration.members.number, 0);
}

#[test]
fn two_clients_with_the_same_session_number_get_their_own_responses() {
    let mut machines = Machines::without_nodes("multi");
    machines.start("1", "1", "--new-cluster");
    machines.run_ok("kv put first 1", 1);
    machines.copy_data(1, 2);
    machines.start("1", "1", "");

    let config = Config { nodes: [(NodeId(1), machines.address(1))].into(), ..client_config(&machines) };
    let [early_client, late_client] = [(); 2].map(|()| blocking::Client::new(config.clone()).unwrap());
    early_client.put("early", "1").unwrap();

    // Roll back to the copy, which has the same cluster ID but doesn't contain the early client's session.
    erase_data(&mut machines, 1);
    fs::rename(machines.path(2), machines.path(1)).unwrap();
    machines.start("1", "1", "");
    late_client.put("late", "1").unwrap();

    assert_eq!(late_client.compare_and_swap("lock", None, "late"), Ok(true));
    for client in [&early_client, &late_client, &early_client, &late_client] {
        assert_eq!(client.compare_and_swap("lock", None, "other"), Ok(false));
    }
}

#[test]
fn all_commands_pick_the_same_cluster_however_its_nodes_are_specified() {
    let mut machines = Machines::with_cluster("multi");

    // A second cluster takes over the first address. Restarting it several times makes it lead with a higher ballot.
    erase_data(&mut machines, 1);
    for _ in 0..6 {
        machines.start("1", "1", "--new-cluster");
        machines.run_ok("kv put first other", 1);
    }

    // The nodes can be specified in a `cluster.toml`, with or without a host name, or with `--to`.
    let port = |machine| machines.address(machine).port();
    for (name, host) in [("numbers", "127.0.0.1"), ("mixed", "localhost")] {
        let peers =
            format!("1 = \"{host}:{}\"\n2 = \"{}\"\n3 = \"{}\"\n", port(1), machines.address(2), machines.address(3));
        fs::create_dir(machines.path(name)).unwrap();
        fs::write(machines.path(name).join("cluster.toml"), format!("[peers]\n{peers}")).unwrap();
    }
    let to_option = format!("--to {},{},{}", machines.address(1), machines.address(2), machines.address(3));

    for (number, target) in ["--cluster numbers", "--cluster mixed", &to_option].into_iter().enumerate() {
        let command_for = |arguments: &str| {
            let mut command = paxos(&format!("{arguments} {target} --deadline 20s"));
            command.current_dir(machines.path(""));
            command
        };

        succeeds_with_retries(&mut command_for(&format!("kv put key{number} x")));
        machines.run_ok(&format!("kv get key{number}"), 2);
        for read in ["kv get first", "kv get --stale first", "kv range first g"] {
            let (_, stdout, _) = run_with_retries(&mut command_for(read));
            assert!(stdout.ends_with("1\n"), "{read} {target}");
        }

        let backup_output = succeeds_with_retries(&mut command_for(&format!("backup {number}.backup")));
        assert!(backup_output.contains(&format!("Keys: {}.", 2 + number)), "{target}: {backup_output}");
        let (code, ..) = run(&mut command_for("backup none --node 1"));
        assert_eq!(code, EXIT_FAILURE, "{target}");

        for subcommand in ["kv status", "members"] {
            eventually(subcommand, || {
                let (code, stdout, _) = run(&mut command_for(subcommand));
                code == 0 && stdout.contains("belongs to another cluster") && !stdout.contains("n1 is the leader")
            });
        }
    }

    let client = blocking::Client::new(client_config(&machines)).unwrap();
    assert_eq!(client.get("first"), Ok(Some("1".into())));

    // Now the same number of nodes responds for each cluster, so the client can't pick one.
    machines.kill(3);
    let mut get = paxos("kv get first --cluster numbers --deadline 300ms");
    eventually("no cluster has most answers", || {
        let (.., stderr) = run(get.current_dir(machines.path("")));
        stderr.contains("different clusters")
    });
}

#[test]
fn nodes_restored_from_different_backups_report_it_and_lose_no_writes() {
    let mut machines = Machines::without_nodes("multi");
    machines.start("1=9", "1=9", "--new-cluster");
    let backup_descriptions = ["early", "late"].map(|name| {
        machines.run_ok(&format!("kv put {name} 1"), 9);
        let backup_output =
            succeeds_with_retries(&mut machines.command(&format!("backup {}", machines.path(name).display()), 9));
        let checksum = &backup_output.split("Checksum: ").nth(1).unwrap()[..16];
        format!("the backup {checksum}")
    });

    let peers = format!("1={},2={},3={}", machines.address(1), machines.address(2), machines.address(3));
    let restore_on = |machines: &Machines, id: u8, machine: u8, file: &str| {
        let mut restore = paxos(&format!("restore {file} --data {machine} --id {id} --peers {peers} --name second"));
        succeeds_with_retries(restore.current_dir(machines.path("")));
    };
    let restore = |machines: &Machines, id: u8, file: &str| restore_on(machines, id, id, file);

    // n3 is restored from a different backup than n1 and n2.
    for (id, file) in [(1, "early"), (2, "early"), (3, "late")] {
        restore(&machines, id, file);
    }
    machines.start("1 2 3", "1 2 3", "--name second");
    machines.run_ok("kv put paid yes --name second", 1);

    let names_both_backups = |text: String| backup_descriptions.iter().all(|description| text.contains(description));
    eventually("the log names both", || names_both_backups(fs::read_to_string(machines.path("3.log")).unwrap()));
    eventually("members names both", || {
        let (_, stdout, _) = run(&mut machines.command("members --name second", 1));
        names_both_backups(stdout)
    });

    // Follow the advice, which is to restore n3 from the same backup as the others.
    machines.kill(3);
    fs::rename(machines.path(3), machines.path("away")).unwrap();
    restore(&machines, 3, "early");
    machines.start("3", "1 2 3", "--name second");

    let addresses = [1, 2, 3].map(|machine| machines.address(machine).to_string()).join(",");
    let mut transfer = paxos(&format!("kv transfer 3 --name second --to {addresses}"));
    let mut transfer_succeeds = || {
        let (code, ..) = run(&mut transfer);
        code == 0
    };
    eventually("n3 leads", &mut transfer_succeeds);
    machines.run_ok("kv get paid --name second", 3);

    // The advice for a damaged `cluster-id` file is to delete it.
    machines.kill(3);
    fs::remove_file(machines.path(3).join("cluster-id")).unwrap();
    machines.start("3", "1 2 3", "--name second");
    eventually("n3 leads again", &mut transfer_succeeds);

    // A second cluster, restored from the same backup, takes over n3's address.
    for machine in 1..=2 {
        machines.kill(machine);
    }
    erase_data(&mut machines, 3);
    for (id, machine) in [(1, 7), (3, 3)] {
        restore_on(&machines, id, machine, "early");
    }
    machines.start("1=7 3", "1=7 2=8 3", "--name second");
    machines.run_ok("kv put twin 1 --name second", 3);

    machines.start("1 2", "1 2 3", "--name second");
    eventually("the twin", || {
        let (_, stdout, _) = run(&mut machines.command("members --name second", 1));
        stdout.contains("but separately")
    });
}

/// Writing to `/dev/full` always fails. The put has been executed by then, so its exit code must indicate an unknown
/// outcome, not that nothing was executed.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn a_failure_to_print_is_not_blamed_on_the_cluster() {
    let machines = Machines::with_cluster("raft");
    let mut put = machines.command("kv put unprinted 1", 1);
    eventually("the put", || {
        let (code, ..) = run(put.stdout(fs::File::create("/dev/full").unwrap()));
        code == EXIT_UNKNOWN
    });

    let mut get = machines.command("kv get first", 1);
    assert_exit(get.stdout(fs::File::create("/dev/full").unwrap()), EXIT_FAILURE, &["standard output"]);
}

/// Half of the addresses that n3 remembers now belong to another cluster, so counting responses can't find its own.
#[test]
fn a_node_without_a_log_finds_its_leader_by_the_stored_cluster_id() {
    let mut machines = Machines::with_cluster("multi");
    for learner in [4, 5] {
        machines.run_ok(&format!("members add --learner {learner}={}", machines.address(learner)), 1);
    }
    eventually("n3 stores both learners", || {
        let members = fs::read_to_string(machines.path("3/members.toml")).unwrap_or_default();
        members.contains(&machines.address(5).to_string())
    });

    machines.kill(3);
    for file in ["3/wal", "3/lock"] {
        fs::remove_file(machines.path(file)).unwrap();
    }
    for learner in [4, 5] {
        machines.run_ok(&format!("members remove {learner}"), 1);
    }
    machines.start("4 5", "4 5", "--new-cluster");
    machines.run_ok("kv put other 1", 4);

    machines.start("3", "1 2 3", "");
    eventually("n3 fetches its own cluster's data", || {
        let log = fs::read(machines.path("3/wal")).unwrap_or_default();
        String::from_utf8_lossy(&log).contains("first")
    });
}
