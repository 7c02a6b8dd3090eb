//! Follows the steps of "Disaster recovery" in `docs/src/backups.md`. The survivors are n2 and n3.

use std::{fs, path::Path, process::Command};

use paxos_server::{Config, Protocol, Replicated, Start, StateMachine};
use paxos_testbed::{WAIT_LIMIT, reserve_addresses};
use serde::{Deserialize, Serialize};

use crate::{
    local::Local,
    support::{EXIT_FAILURE, assert_exit, paxos, run_json, succeeds},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals and cp")]
fn the_store_is_restored_from_its_survivors() {
    for protocol in ["multi", "raft"] {
        // n2 misses the second write.
        let mut old_cluster = Local::start_with(&format!("--protocol {protocol}"));
        old_cluster.kv_succeeds("put colour blue");
        old_cluster.wait_for_convergence();
        old_cluster.stop_node("n2");
        old_cluster.kv_succeeds("put size large");
        old_cluster.stop();

        let mut new_cluster = Local::not_started();
        let machine = new_cluster.path().to_owned();
        copy_survivors(&old_cluster.directory(), &machine);

        let report = run_json(paxos("backup rescue.backup --data n2 --data n3 --json").current_dir(&machine));
        assert_eq!(report["nodes"], serde_json::json!(["n2", "n3"]));
        assert_eq!(report["complete"], false);

        let port = reserve_addresses(3)[0].port();
        succeeds(paxos(&format!("restore rescue.backup --cluster cluster --port {port}")).current_dir(&machine));
        new_cluster.restart();
        assert_eq!(new_cluster.kv_succeeds("get colour"), "blue");
        assert_eq!(new_cluster.kv_succeeds("get size"), "large");

        new_cluster.stop();
        let mut mixed_backup = paxos("backup mixed.backup --data n2 --data cluster/n1");
        assert_exit(mixed_backup.current_dir(&machine), EXIT_FAILURE, &["cluster/n1 and n2 cannot be combined"]);
        assert!(!fs::exists(machine.join("mixed.backup")).unwrap());
    }
}

#[tokio::test]
#[cfg_attr(not(unix), ignore = "needs Unix: cp")]
async fn a_custom_state_machine_is_restored_from_its_survivors() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let [old_dir, machine] = [(); 2].map(|()| tempfile::tempdir().unwrap());

        // n2 misses the second write.
        let mut nodes = start_cluster(old_dir.path(), 5, |config| config.protocol(protocol)).await;
        nodes[1].apply(5).await.unwrap();
        drop(nodes.remove(1));
        nodes[1].apply(2).await.unwrap();
        drop(nodes);

        copy_survivors(old_dir.path(), machine.path());
        let backup = || paxos("backup rescue.backup --data n2 --data n3");
        assert_exit(backup().current_dir(&machine), EXIT_FAILURE, &["--include-log"]);
        succeeds(backup().arg("--include-log").current_dir(&machine));

        let start = Start::FromBackup(machine.path().join("rescue.backup"));
        let restore = |config: Config| config.protocol(protocol).cluster("second").start(start.clone());
        let nodes = start_cluster(&machine.path().join("new"), 3, restore).await;
        assert_eq!(nodes[0].read(|sum| sum.0).await, Ok(7));
    }
}

fn copy_survivors(cluster_dir: &Path, machine: &Path) {
    succeeds(Command::new("cp").args(["-a", "n2", "n3"]).arg(machine).current_dir(cluster_dir));
}

async fn start_cluster(dir: &Path, node_count: u8, customise: impl Fn(Config) -> Config) -> Vec<Replicated<Sum>> {
    let mut nodes = Vec::new();
    for config in Config::on_loopback(dir, node_count).unwrap() {
        nodes.push(Replicated::start(customise(config).deadline(WAIT_LIMIT)).await.unwrap());
    }
    nodes
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    const NAME: &'static str = "sum/1";
    type Command = u64;
    type Query = ();
    type Answer = ();

    fn apply(&mut self, number: u64) {
        self.0 += number;
    }

    fn read(&self, (): ()) {}
}
