//! Tests a node whose peers' addresses have been taken over by a different cluster with the same name.

use std::time::Duration;

use paxos_process::NodeId;
use paxos_server::{Config, Start};
use paxos_testbed::WAIT_LIMIT;
use tempfile::tempdir;

use crate::{Sum, start_all};

#[tokio::test]
async fn a_handle_never_sends_commands_to_another_cluster() {
    // Run a three-node cluster once. Its nodes stop when their handles are dropped.
    let dir = tempdir().unwrap();
    let configs = Config::on_loopback(dir.path(), 3).unwrap();
    assert_eq!(start_all::<Sum>(&configs).await[0].apply(1).await, Ok(1));

    // Start a new cluster at the addresses of n2 and n3.
    let peers: Vec<_> = configs[0].peers().skip(1).collect();
    let other_config = |id| Config::new(NodeId(id), dir.path().join(format!("other{id}")), peers.clone());
    let other_nodes =
        start_all::<Sum>(&[2, 3].map(|id| other_config(id).start(Start::NewCluster).deadline(WAIT_LIMIT))).await;
    assert_eq!(other_nodes[0].apply(10).await, Ok(10));

    // The original n1 now has no quorum, and its command must not reach the new cluster.
    let config = configs[0].clone().deadline(Duration::from_secs(1));
    let original_node = paxos_server::Replicated::<Sum>::start(config).await.unwrap();
    assert!(original_node.apply(100).await.is_err());
    drop(original_node);
    assert_eq!(other_nodes[0].read(|sum| sum.0).await, Ok(10));
}
