//! Tests taking backups of running nodes and restoring new clusters from them.

use std::{fs, future::poll_fn, path::Path, task::Poll, time::Duration};

use paxos_process::NodeId;
use paxos_server::{
    Config, NodeError, Protocol, Replicated, Start,
    backup::{Backup, BackupError},
};
use paxos_testbed::WAIT_LIMIT;
use tempfile::tempdir;

use crate::{Sum, capture_warnings, start_all, wait_for_leader, wait_until, with_timeout};

/// Returns the configuration for each node of a new cluster whose data is in `directory`.
fn configs_in(directory: &Path, node_count: u8, protocol: Protocol) -> Vec<Config> {
    Config::on_loopback(directory, node_count).unwrap().into_iter().map(|config| config.protocol(protocol)).collect()
}

/// Returns `config`, changed to restore the node from `file` into a cluster named "second".
fn restore_config(file: &Path, config: &Config) -> Config {
    config.clone().cluster("second").start(Start::FromBackup(file.to_owned())).deadline(WAIT_LIMIT)
}

async fn start(config: Config) -> Result<Replicated<Sum>, NodeError> {
    Replicated::start(config).await
}

/// Starts n4 and adds it to the cluster of `member`, whose configuration is `member_config`.
async fn add_n4(
    member: &Replicated<Sum>,
    member_config: &Config,
    cluster_name: &str,
    protocol: Protocol,
) -> Replicated<Sum> {
    let id = NodeId(4);
    let spare_configs = Config::on_loopback("", 1).unwrap(); // used only to get a free address
    let (_, address) = spare_configs[0].peers().next().unwrap();
    let config =
        Config::new(id, member_config.data().with_file_name("n4"), member_config.peers().chain([(id, address)]));

    let new_node =
        start(config.cluster(cluster_name).protocol(protocol).start(Start::Join).deadline(WAIT_LIMIT)).await.unwrap();
    with_timeout(member.add_member(id, address)).await.unwrap();
    new_node
}

#[tokio::test]
async fn restoring_a_single_node_again_after_its_cluster_has_grown_fails() {
    let dir = tempdir().unwrap();
    let [old_dir, new_dir, backup_file] = ["old", "new", "backup"].map(|name| dir.path().join(name));
    let old_node = start_all::<Sum>(&configs_in(&old_dir, 1, Protocol::Multi)).await.remove(0);
    old_node.apply(5).await.unwrap();
    old_node.backup(&backup_file).await.unwrap();

    let config = restore_config(&backup_file, &configs_in(&new_dir, 1, Protocol::Multi)[0]);
    let founder = start(config.clone()).await.unwrap();
    let _n4 = add_n4(&founder, &config, "second", Protocol::Multi).await;

    // Wipe the founder and restore it from the same backup, which would create a second cluster next to n4's.
    founder.shutdown().await.unwrap();
    fs::remove_dir_all(config.data()).unwrap();
    let reason = match start(config.clone()).await {
        Ok(node) => with_timeout(node.ended()).await,
        Err(error) => error,
    };
    assert!(matches!(&reason, NodeError::LostData(text) if text.contains("without `Start::FromBackup`")), "{reason}");
    assert_eq!(start(config).await.unwrap_err(), reason);
}

#[tokio::test]
async fn a_cluster_restored_from_the_last_survivor_restarts_grows_and_detects_data_loss() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let dir = tempdir().unwrap();
        let [old_dir, new_dir, complete_file, incomplete_file] =
            ["old", "new", "whole", "backup"].map(|name| dir.path().join(name));
        let configs = configs_in(&old_dir, 1, protocol);
        let first_node = start_all::<Sum>(&configs).await.remove(0);
        let follower = add_n4(&first_node, &configs[0], "paxos", protocol).await;

        // With a quorum, even a follower's backup is complete.
        first_node.apply(5).await.unwrap();
        let applied = first_node.status().await.unwrap().applied;
        let summary = follower.backup(&complete_file).await.unwrap();
        assert!(summary.is_complete && summary.slots >= applied.0, "{summary}");

        // Without a quorum, only a backup that is marked as incomplete can be taken.
        first_node.apply(2).await.unwrap();
        drop((first_node, follower));
        let survivor = start(configs[0].clone().deadline(NO_QUORUM_TIMEOUT)).await.unwrap();
        let error = survivor.backup(&incomplete_file).await.unwrap_err();
        assert!(matches!(error, BackupError::NoLeader(_)) && !incomplete_file.exists(), "{error}");

        let save_backup = with_timeout(async {
            loop {
                match survivor.backup_without_quorum(&incomplete_file).await {
                    Err(BackupError::Unanswered(..)) => {} // a slow machine can miss the deadline
                    result => break result.unwrap(),
                }
            }
        });
        let summary = save_backup.await;
        assert!(!summary.is_complete);
        drop(survivor);
        assert_eq!(Backup::of_directory_with::<Sum>(configs[0].data()).unwrap().summary().slots, summary.slots);

        // Restore a three-node cluster from that backup.
        let restored_configs: Vec<_> =
            configs_in(&new_dir, 3, protocol).iter().map(|config| restore_config(&incomplete_file, config)).collect();
        assert_eq!(start_all::<Sum>(&restored_configs).await[0].apply(1).await, Ok(8));

        // Run n3 with each peer in turn, so that both peers know that it has data.
        for peer in &restored_configs[..2] {
            let pair = start_all::<Sum>(&[peer.clone(), restored_configs[2].clone()]).await;
            assert_eq!(pair[1].read(|sum| sum.0).await, Ok(8), "a restart keeps the data");
        }

        // The old cluster's membership change isn't carried over to the new one.
        let nodes = start_all::<Sum>(&restored_configs[..2]).await;
        assert_eq!(nodes[0].members().await.unwrap().configuration.members.number, 0);

        // Wipe n3. It must recover its data if the protocol supports that, and must stop otherwise.
        fs::remove_dir_all(restored_configs[2].data()).unwrap();
        let wiped_node = start(restored_configs[2].clone()).await;
        match &wiped_node {
            Ok(node) if protocol.recovers_lost_disk() => {
                wait_until(async || node.read(|sum| sum.0).await == Ok(8)).await;
            }
            Ok(node) => assert!(matches!(with_timeout(node.ended()).await, NodeError::LostData(_))),
            Err(error) => assert!(matches!(error, NodeError::LostData(_)) && !protocol.recovers_lost_disk()),
        }

        assert_eq!(add_n4(&nodes[0], &restored_configs[0], "second", protocol).await.read(|sum| sum.0).await, Ok(8));
    }
}

#[tokio::test]
async fn a_leftover_start_from_backup_gets_a_warning() {
    let warnings = capture_warnings(8);
    let dir = tempdir().unwrap();
    let backup_file = dir.path().join("backup");
    let old_node = start_all::<Sum>(&configs_in(dir.path(), 1, Protocol::Multi)).await.remove(0);
    old_node.backup(&backup_file).await.unwrap();

    let spare_configs = Config::on_loopback("", 1).unwrap(); // used only to get a free address
    let peers = spare_configs[0].peers().map(|(_, address)| (NodeId(8), address));
    let config = restore_config(&backup_file, &Config::new(NodeId(8), dir.path().join("n8"), peers));
    for should_warn in [false, true] {
        let node = start(config.clone()).await.unwrap();
        node.apply(1).await.unwrap();
        node.shutdown().await.unwrap();
        assert_eq!(warnings().contains("was started with `Start::FromBackup`"), should_warn, "{}", warnings());
    }
}

#[tokio::test]
async fn a_dropped_backup_leaves_no_file() {
    let [node_dir, backup_dir] = [(); 2].map(|()| tempdir().unwrap());
    let backup_file = backup_dir.path().join("backup");
    let node = start_all::<Sum>(&configs_in(node_dir.path(), 1, Protocol::Multi)).await.remove(0);
    node.apply(5).await.unwrap();

    // Poll the future only until there is a file, so that the other thread goes on alone.
    let has_files = || fs::read_dir(&backup_dir).unwrap().next().is_some();
    for _ in 0..20 {
        let mut backup = Box::pin(node.backup(&backup_file));
        let is_finished = with_timeout(poll_fn(|context| {
            context.waker().wake_by_ref();
            if has_files() { Poll::Ready(false) } else { backup.as_mut().poll(context).map(|result| result.is_ok()) }
        }));
        if is_finished.await {
            fs::remove_file(&backup_file).unwrap();
        }

        drop(backup);
        wait_until(async || !has_files()).await;
    }
    node.backup(&backup_file).await.unwrap();
}

#[tokio::test]
async fn only_nodes_from_the_same_backup_form_a_cluster() {
    let dir = tempdir().unwrap();
    let protocol = Protocol::Multi;
    let [old_dir, new_dir, early_backup, late_backup] =
        ["old", "new", "early", "late"].map(|name| dir.path().join(name));
    let node = start_all::<Sum>(&configs_in(&old_dir, 1, protocol)).await.remove(0);
    for file in [&early_backup, &late_backup] {
        node.apply(1).await.unwrap();
        node.backup(file).await.unwrap();
    }

    // A restored cluster must not reuse the name of the original.
    let configs = configs_in(&new_dir, 3, protocol);
    assert!(matches!(
        start(restore_config(&late_backup, &configs[0]).cluster("paxos")).await,
        Err(NodeError::Config(_))
    ));

    // Start one node from each backup, and one without a backup.
    let first_config = restore_config(&late_backup, &configs[0]);
    let mut nodes = start_all::<Sum>(&[
        first_config.clone(),
        restore_config(&early_backup, &configs[1]),
        configs[2].clone().cluster("second"),
    ])
    .await;
    assert!(
        tokio::time::timeout(3 * NO_QUORUM_TIMEOUT, wait_for_leader(&nodes)).await.is_err(),
        "no two of them are a quorum"
    );

    // n2 already has data from the early backup, so it must be wiped before it can use the late one.
    nodes.clear();
    let second_config = restore_config(&late_backup, &configs[1]);
    assert!(matches!(start(second_config.clone()).await, Err(NodeError::ForeignData(_))));
    fs::remove_dir_all(second_config.data()).unwrap();
    let second_node = start(second_config).await.unwrap();

    // n1 can't check its data against a damaged backup file, but starts once the file is gone.
    fs::write(&late_backup, "damaged").unwrap();
    assert!(
        matches!(start(first_config.clone()).await, Err(NodeError::ForeignData(text)) if text.contains("cannot check"))
    );
    fs::remove_file(&late_backup).unwrap();
    let _first_node = start(first_config).await.unwrap();
    assert_eq!(second_node.read(|sum| sum.0).await, Ok(2));

    // A backup of a different state machine is rejected.
    let kv_backup_config =
        restore_config("tests/embedded/store-1.backup".as_ref(), &configs_in(dir.path(), 1, protocol)[0]);
    assert!(
        matches!(start(kv_backup_config).await, Err(NodeError::ForeignData(text)) if text.contains("key-value store"))
    );
}

/// How long to wait for a quorum that isn't available.
const NO_QUORUM_TIMEOUT: Duration = Duration::from_millis(400);
