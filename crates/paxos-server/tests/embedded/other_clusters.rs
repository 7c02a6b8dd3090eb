//! A node whose peers' addresses belong to another cluster with the same name.

use std::time::Duration;

use paxos_process::NodeId;
use paxos_server::{Config, Start};
use paxos_testbed::WAIT_LIMIT;
use tempfile::tempdir;

use crate::{Sum, start_all};

#[tokio::test]
async fn a_handle_never_leaves_the_cluster_of_its_node() {
    let place = tempdir().unwrap();
    let configs = Config::on_loopback(place.path(), 3).unwrap();
    assert_eq!(start_all::<Sum>(&configs).await[0].apply(1).await, Ok(1));
    let peers: Vec<_> = configs[0].peers().skip(1).collect();
    let other = |id| Config::new(NodeId(id), place.path().join(format!("other{id}")), peers.clone());
    let others = start_all::<Sum>(&[2, 3].map(|id| other(id).start(Start::NewCluster).deadline(WAIT_LIMIT))).await;
    assert_eq!(others[0].apply(10).await, Ok(10));

    let alone = paxos_server::Replicated::<Sum>::start(configs[0].clone().deadline(Duration::from_secs(1)));
    assert!(alone.await.unwrap().apply(100).await.is_err());
    assert_eq!(others[0].read(|sum| sum.0).await, Ok(10));
}
