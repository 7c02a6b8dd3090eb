//! Tests that a node's disk keeps every value that the node has learned, and that each way of backing up the node finds
//! those values. The logs come from the seeded runs in `replica_runs.rs`.

use paxos_kv::client;
use paxos_process::NodeId;
use paxos_server::{
    Config, Protocol, Start,
    backup::{Backup, BackupError},
};
use paxos_testbed::WAIT_LIMIT;

use crate::{
    cluster_configs,
    replica_runs::{History, MakeReplica, Node, Replica, Run, history_in, replace_data},
    start_all,
};

#[tokio::test]
async fn a_multi_paxos_node_keeps_what_it_has_learned() {
    check_runs(Protocol::Multi, paxos_multi::Replica::new).await;
}

#[tokio::test]
async fn a_raft_node_keeps_what_it_has_learned() {
    check_runs(Protocol::Raft, paxos_raft::Replica::new).await;
}

/// Backs up each log that n1 has had after a restart or a compaction, and starts a real node on the last log of a run.
async fn check_runs<P: Replica>(protocol: Protocol, make: MakeReplica<P>) {
    let (_dir, configs) = cluster_configs(3, protocol);
    let nodes = start_all::<History>(&configs).await;
    nodes[0].apply(0).await.unwrap();
    drop(nodes);
    let config = configs[0].clone().start(Start::Member);

    let mut checked_commands = 0;
    for seed in 0..SEED_COUNT {
        let mut run = Run::new(seed, 3, make);
        for step in 0..STEP_COUNT {
            let has_rebuilt_n1 = run.take_step(step);
            let Node { disk, longest_history, .. } = &run.nodes[0];
            if has_rebuilt_n1 && !longest_history.is_empty() {
                replace_data(&config, disk);
                let history = history_in(&Backup::of_directory_with::<History>(config.data()).unwrap());
                assert!(history.starts_with(longest_history), "seed {seed}: {history:?} lacks {longest_history:?}");
                checked_commands += longest_history.len();
            }
        }

        replace_data(&config, &run.nodes[0].disk);
        assert_backups_agree(&config, seed).await;
    }
    assert!(checked_commands > 1_000, "the runs applied only {checked_commands} commands");
}

/// Backs up the directory, the node after it has restarted without its peers, and the directory again.
async fn assert_backups_agree(config: &Config, seed: u64) {
    let stopped = match Backup::of_directory_with::<History>(config.data()) {
        Err(BackupError::Empty(_)) => return,
        result => result.unwrap(),
    };

    let node = start_all::<History>(&[config.clone().checkpoint_threshold(1)]).await.remove(0);
    let addresses = config.peers().map(|(node, address)| (node, address.parse().unwrap()));
    let mut client_config = client::Config::new(addresses.take(1).collect(), "paxos".into());
    client_config.deadline = WAIT_LIMIT;
    let running = Backup::of_node(&client_config, NodeId(1)).unwrap();
    node.shutdown().await.unwrap();
    let stopped_again = Backup::of_directory_with::<History>(config.data()).unwrap();

    let describe = |backup: &Backup| {
        let summary = backup.summary();
        (history_in(backup), summary.slots, summary.left_out, summary.last_term, summary.last_ballot)
    };
    assert_eq!(describe(&running), describe(&stopped), "seed {seed}");
    assert_eq!(describe(&stopped_again), describe(&stopped), "seed {seed}");
}

const SEED_COUNT: u64 = 20;
const STEP_COUNT: u64 = 2_000;
