//! Clients and tools that meet another cluster with the same name.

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
    support::{answered, ends_with, eventually, executed, paxos, run},
};

fn config(all: &Machines) -> Config {
    let nodes = (1..=3).map(|id| (NodeId(id), all.at(id))).collect();
    Config { deadline: WAIT_LIMIT, ..Config::new(nodes, "paxos".into()) }
}

fn erase(all: &mut Machines, machine: u8) {
    all.stop(machine);
    fs::remove_dir_all(all.file(machine)).unwrap();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_session_ends_with_its_cluster() {
    for protocol in ["multi", "raft", "cas", "epaxos"] {
        let (mut all, runtime) = (Machines::new(protocol), Builder::new_current_thread().enable_all().build().unwrap());
        let [busy, idle] = [(); 2].map(|()| Client::new(config(&all)));
        let staying = Client::new(Config { deadline: Duration::from_secs(1), ..config(&all) }).stay();
        eventually("the first read", || runtime.block_on(staying.get("first")).is_ok());
        [&idle, &busy].iter().for_each(|client| _ = runtime.block_on(client.put("old", "1")).unwrap());

        // The nodes get the write, but never answer it.
        (1..=3).for_each(|machine| all.node(machine).signal("STOP"));
        let mut open = Box::pin(busy.compare_and_swap("lock", None, "busy"));
        assert!(runtime.block_on(async { timeout(Duration::from_millis(50), &mut open).await }).is_err());
        (1..=3).for_each(|machine| erase(&mut all, machine));
        all.start("1 2 3", "1 2 3", "--new-cluster");
        // Other clients get the numbers of the old sessions.
        (0..6).for_each(|number| all.done(&format!("kv put new{number} 1"), 1 + number % 3));

        let outcome = runtime.block_on(open);
        assert!(matches!(&outcome, Err(Error::Unknown(why)) if why.contains("replaced")), "{protocol}: {outcome:?}");
        assert_eq!(runtime.block_on(idle.compare_and_swap("lock", None, "idle")), Ok(true), "{protocol}");
        assert_eq!(runtime.block_on(busy.compare_and_swap("lock", None, "busy")), Ok(false), "{protocol}");
        assert_eq!(runtime.block_on(busy.get("old")), Ok(None), "{protocol}");
        assert!(matches!(runtime.block_on(staying.get("lock")), Err(Error::NotDone(_))), "{protocol}");
    }
}

#[test]
fn a_change_of_members_ends_with_its_cluster() {
    let mut all = Machines::new("multi");
    let client = blocking::Client::new(config(&all)).unwrap();
    let (goal, mut is_replaced) = (Goal { leaves: Some(NodeId(3)), ..Goal::default() }, false);
    // The cluster is created again after the first report, from which the client plans its change.
    let changed = client.change_members(&goal, WAIT_LIMIT, |_, _| {
        if !std::mem::replace(&mut is_replaced, true) {
            (1..=3).for_each(|machine| erase(&mut all, machine));
            all.start("1 2 3", "1 2 3", "--new-cluster");
        }
    });
    assert!(changed.as_ref().is_err_and(|error| error.to_string().contains("replaced")), "{changed:?}");
    assert_eq!(client.members().unwrap().configuration.members.number, 0);
}

#[test]
fn two_clients_with_one_session_number_get_their_own_answers() {
    let mut all = Machines::empty("multi");
    all.start("1", "1", "--new-cluster");
    all.done("kv put first 1", 1);
    all.copy(1, 2);
    all.start("1", "1", "");
    let one = Config { nodes: [(NodeId(1), all.at(1))].into(), ..config(&all) };
    let [early, late] = [(); 2].map(|()| blocking::Client::new(one.clone()).unwrap());
    early.put("early", "1").unwrap();
    // The copy has the same cluster ID, but lacks the session.
    erase(&mut all, 1);
    fs::rename(all.file(2), all.file(1)).unwrap();
    all.start("1", "1", "");
    late.put("late", "1").unwrap();
    assert_eq!(late.compare_and_swap("lock", None, "late"), Ok(true));
    for client in [&early, &late, &early, &late] {
        assert_eq!(client.compare_and_swap("lock", None, "other"), Ok(false));
    }
}

#[test]
fn all_tools_believe_the_same_cluster_however_its_nodes_are_named() {
    let mut all = Machines::new("multi");
    // The other cluster has the first address, and leads in a higher ballot.
    erase(&mut all, 1);
    for _ in 0..6 {
        all.start("1", "1", "--new-cluster");
        all.done("kv put first other", 1);
    }
    let port = |machine| all.at(machine).port();
    for (name, host) in [("numbers", "127.0.0.1"), ("mixed", "localhost")] {
        let peers = format!("1 = \"{host}:{}\"\n2 = \"{}\"\n3 = \"{}\"\n", port(1), all.at(2), all.at(3));
        fs::create_dir(all.file(name)).unwrap();
        fs::write(all.file(name).join("cluster.toml"), format!("[peers]\n{peers}")).unwrap();
    }
    let to = format!("--to {},{},{}", all.at(1), all.at(2), all.at(3));
    for (number, target) in ["--cluster numbers", "--cluster mixed", &to].into_iter().enumerate() {
        let tool = |arguments: &str| {
            let mut command = paxos(&format!("{arguments} {target} --deadline 20s"));
            command.current_dir(all.file(""));
            command
        };
        answered(&mut tool(&format!("kv put key{number} x")));
        all.done(&format!("kv get key{number}"), 2);
        for read in ["kv get first", "kv get --stale first", "kv range first g"] {
            assert!(executed(&mut tool(read)).1.ends_with("1\n"), "{read} {target}");
        }
        let saved = answered(&mut tool(&format!("backup {number}.backup")));
        assert!(saved.contains(&format!("Keys: {}.", 2 + number)), "{target}: {saved}");
        assert_eq!(run(&mut tool("backup none --node 1")).0, 4, "{target}");
        for view in ["kv status", "members"] {
            eventually(view, || {
                let (code, text, _) = run(&mut tool(view));
                code == 0 && text.contains("belongs to another cluster") && !text.contains("n1 is the leader")
            });
        }
    }
    let client = blocking::Client::new(config(&all)).unwrap();
    assert_eq!(client.get("first"), Ok(Some("1".into())));

    all.stop(3);
    let mut tie = paxos("kv get first --cluster numbers --deadline 300ms");
    eventually("no cluster has most answers", || run(tie.current_dir(all.file(""))).2.contains("different clusters"));
}

#[test]
fn nodes_from_different_backups_name_them_and_their_advice_keeps_all_writes() {
    let mut all = Machines::empty("multi");
    all.start("1=9", "1=9", "--new-cluster");
    let checksums = ["early", "late"].map(|name| {
        all.done(&format!("kv put {name} 1"), 9);
        let saved = answered(&mut all.tool(&format!("backup {}", all.file(name).display()), 9));
        format!("the backup {}", &saved.split("Checksum: ").nth(1).unwrap()[..16])
    });
    let peers = format!("1={},2={},3={}", all.at(1), all.at(2), all.at(3));
    let restore_on = |all: &Machines, id: u8, machine: u8, file: &str| {
        let mut restore = paxos(&format!("restore {file} --data {machine} --id {id} --peers {peers} --name second"));
        answered(restore.current_dir(all.file("")));
    };
    let restore = |all: &Machines, id: u8, file: &str| restore_on(all, id, id, file);
    [(1, "early"), (2, "early"), (3, "late")].into_iter().for_each(|(id, file)| restore(&all, id, file));
    all.start("1 2 3", "1 2 3", "--name second");
    all.done("kv put paid yes --name second", 1);
    let names_both = |text: String| checksums.iter().all(|checksum| text.contains(checksum));
    eventually("the log names both", || names_both(fs::read_to_string(all.file("3.log")).unwrap()));
    eventually("members names both", || names_both(run(&mut all.tool("members --name second", 1)).1));

    all.stop(3);
    fs::rename(all.file(3), all.file("away")).unwrap();
    restore(&all, 3, "early");
    all.start("3", "1 2 3", "--name second");
    let mut transfer = paxos(&format!("kv transfer 3 --name second --to {},{},{}", all.at(1), all.at(2), all.at(3)));
    eventually("n3 leads", || run(&mut transfer).0 == 0);
    all.done("kv get paid --name second", 3);

    // The advice for a damaged file is to remove it.
    all.stop(3);
    fs::remove_file(all.file(3).join("cluster-id")).unwrap();
    all.start("3", "1 2 3", "--name second");
    eventually("n3 leads again", || run(&mut transfer).0 == 0);

    // A second cluster from the same backup takes the address of n3.
    (1..=2).for_each(|machine| all.stop(machine));
    erase(&mut all, 3);
    [(1, 7), (3, 3)].into_iter().for_each(|(id, machine)| restore_on(&all, id, machine, "early"));
    all.start("1=7 3", "1=7 2=8 3", "--name second");
    all.done("kv put twin 1 --name second", 3);
    all.start("1 2", "1 2 3", "--name second");
    eventually("the twin", || run(&mut all.tool("members --name second", 1)).1.contains("but separately"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn a_tool_does_not_take_its_own_trouble_for_that_of_the_cluster() {
    let all = Machines::new("raft");
    let mut put = all.tool("kv put unprinted 1", 1);
    eventually("the put", || run(put.stdout(fs::File::create("/dev/full").unwrap())).0 == 3);
    ends_with(all.tool("kv get first", 1).stdout(fs::File::create("/dev/full").unwrap()), 4, &["standard output"]);
}
