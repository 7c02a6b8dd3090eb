//! Backups of running nodes, and the clusters that begin with them.

use std::{fs, path::Path, time::Duration};

use paxos_process::NodeId;
use paxos_server::{
    Config, NodeError, Protocol, Replicated, Start,
    backup::{Backup, BackupError},
};
use paxos_testbed::WAIT_LIMIT;
use tempfile::tempdir;

use crate::{Sum, leader_of, soon, start_all};

fn cluster(directory: &Path, nodes: u8, protocol: Protocol) -> Vec<Config> {
    Config::on_loopback(directory, nodes).unwrap().into_iter().map(|config| config.protocol(protocol)).collect()
}

fn from(file: &Path, config: &Config) -> Config {
    config.clone().cluster("second").start(Start::FromBackup(file.to_owned())).deadline(WAIT_LIMIT)
}

async fn start(config: Config) -> Result<Replicated<Sum>, NodeError> {
    Replicated::start(config).await
}

/// Adds n4 to the cluster of `member`, which has these options.
async fn join(member: &Replicated<Sum>, config: &Config, name: &str, protocol: Protocol) -> Replicated<Sum> {
    let (id, spare) = (NodeId(4), Config::on_loopback("", 1).unwrap());
    let address = spare[0].peers().next().unwrap().1;
    let config = Config::new(id, config.data().with_file_name("n4"), config.peers().chain([(id, address)]));
    let new = start(config.cluster(name).protocol(protocol).start(Start::Join).deadline(WAIT_LIMIT)).await.unwrap();
    soon(member.add_member(id, address)).await.unwrap();
    new
}

#[tokio::test]
async fn a_node_that_was_restored_alone_stops_its_second_cluster() {
    let place = tempdir().unwrap();
    let [old, new, file] = ["old", "new", "backup"].map(|name| place.path().join(name));
    let source = start_all::<Sum>(&cluster(&old, 1, Protocol::Multi)).await.remove(0);
    source.apply(5).await.unwrap();
    source.backup(&file).await.unwrap();
    let config = from(&file, &cluster(&new, 1, Protocol::Multi)[0]);
    let founder = start(config.clone()).await.unwrap();
    let _caller = join(&founder, &config, "second", Protocol::Multi).await;
    founder.shutdown().await.unwrap();
    fs::remove_dir_all(config.data()).unwrap();
    let why = match start(config.clone()).await {
        Ok(node) => soon(node.ended()).await,
        Err(why) => why,
    };
    assert!(matches!(&why, NodeError::LostData(text) if text.contains("without `Start::FromBackup`")), "{why}");
    assert_eq!(start(config).await.unwrap_err(), why);
}

#[tokio::test]
async fn the_last_node_becomes_a_cluster_that_restarts_grows_and_notices_a_lost_disk() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let place = tempdir().unwrap();
        let [old, new, whole, file] = ["old", "new", "whole", "backup"].map(|name| place.path().join(name));
        let configs = cluster(&old, 1, protocol);
        let first = start_all::<Sum>(&configs).await.remove(0);
        let follower = join(&first, &configs[0], "paxos", protocol).await;
        first.apply(5).await.unwrap();
        let (applied, summary) = (first.status().await.unwrap().applied, follower.backup(&whole).await.unwrap());
        assert!(summary.is_complete && applied.0 <= summary.slots, "{summary}");
        first.apply(2).await.unwrap();
        drop((first, follower));
        let alone = start(configs[0].clone().deadline(SHORT)).await.unwrap();
        let summary = soon(async {
            loop {
                match alone.backup(&file).await {
                    Err(BackupError::Unanswered(..)) => {} // this machine is slower than the deadline
                    saved => break saved.unwrap(),
                }
            }
        });
        let summary = summary.await;
        assert!(!summary.is_complete);
        drop(alone);
        assert_eq!(Backup::of_directory(configs[0].data()).unwrap().summary().slots, summary.slots);

        let configs: Vec<_> = cluster(&new, 3, protocol).iter().map(|config| from(&file, config)).collect();
        assert_eq!(start_all::<Sum>(&configs).await[0].apply(1).await, Ok(8));
        // Each pair runs alone once, so that both peers know the data of n3.
        for peer in &configs[..2] {
            let pair = start_all::<Sum>(&[peer.clone(), configs[2].clone()]).await;
            assert_eq!(pair[1].read(|sum| sum.0).await, Ok(8), "a restart keeps the data");
        }
        let nodes = start_all::<Sum>(&configs[..2]).await;
        assert_eq!(nodes[0].members().await.unwrap().configuration.members.number, 0);
        fs::remove_dir_all(configs[2].data()).unwrap();
        let wiped = start(configs[2].clone()).await;
        match &wiped {
            Ok(node) if protocol.recalls() => crate::until(async || node.read(|sum| sum.0).await == Ok(8)).await,
            Ok(node) => assert!(matches!(soon(node.ended()).await, NodeError::LostData(_))),
            Err(error) => assert!(matches!(error, NodeError::LostData(_)) && !protocol.recalls()),
        }
        assert_eq!(join(&nodes[0], &configs[0], "second", protocol).await.read(|sum| sum.0).await, Ok(8));
    }
}

#[tokio::test]
async fn only_nodes_from_the_same_backup_form_a_cluster() {
    let (place, protocol) = (tempdir().unwrap(), Protocol::Multi);
    let [old, new, early, late] = ["old", "new", "early", "late"].map(|name| place.path().join(name));
    let node = start_all::<Sum>(&cluster(&old, 1, protocol)).await.remove(0);
    for file in [&early, &late] {
        node.apply(1).await.unwrap();
        node.backup(file).await.unwrap();
    }
    let configs = cluster(&new, 3, protocol);
    assert!(matches!(start(from(&late, &configs[0]).cluster("paxos")).await, Err(NodeError::Config(_))));
    let first = from(&late, &configs[0]);
    let mut nodes =
        start_all::<Sum>(&[first.clone(), from(&early, &configs[1]), configs[2].clone().cluster("second")]).await;
    assert!(tokio::time::timeout(3 * SHORT, leader_of(&nodes)).await.is_err(), "no two of them are a quorum");
    nodes.clear();
    let second = from(&late, &configs[1]);
    assert!(matches!(start(second.clone()).await, Err(NodeError::ForeignData(_))));
    fs::remove_dir_all(second.data()).unwrap();
    let second = start(second).await.unwrap();
    fs::write(&late, "damaged").unwrap();
    assert!(matches!(start(first.clone()).await, Err(NodeError::ForeignData(why)) if why.contains("cannot check")));
    fs::remove_file(&late).unwrap();
    let _first = start(first).await.unwrap();
    assert_eq!(second.read(|sum| sum.0).await, Ok(2));

    let store = from("tests/embedded/store-1.backup".as_ref(), &cluster(place.path(), 1, protocol)[0]);
    assert!(matches!(start(store).await, Err(NodeError::ForeignData(why)) if why.contains("key-value store")));
}

/// How long to wait for a quorum that cannot answer.
const SHORT: Duration = Duration::from_millis(400);
