//! Tests that an embedded node doesn't serve the network without authentication.

use paxos_server::{Config, Key, NodeError, NodeId, Replicated, Start};
use paxos_testbed::{WAIT_LIMIT, in_private_network, needs};
use tempfile::tempdir;
use tokio::runtime::Builder;

use crate::Sum;

#[needs("namespaces", "ip")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn a_node_needs_a_key_or_permission_to_serve_the_network() {
    in_private_network("authentication::a_node_needs_a_key_or_permission_to_serve_the_network", || {
        Builder::new_current_thread().enable_all().build().unwrap().block_on(start_nodes_on_the_network());
    });
}

async fn start_nodes_on_the_network() {
    let directory = tempdir().unwrap();
    let backup_file = directory.path().join("backup");
    let config = |name: &str| {
        let config = Config::new(NodeId(1), directory.path().join(name), [(NodeId(1), "192.0.2.1:7001")]);
        config.cluster(name).start(Start::NewCluster).deadline(WAIT_LIMIT)
    };

    let node = Replicated::<Sum>::start(config("key").key(Key::generate().unwrap())).await.unwrap();
    node.apply(7).await.unwrap();
    node.backup(&backup_file).await.unwrap();
    drop(node);

    let node = Replicated::<Sum>::start(config("trusted").allow_unauthenticated(true)).await.unwrap();
    node.apply(7).await.unwrap();
    drop(node);

    for start in [Start::NewCluster, Start::Member, Start::FromBackup(backup_file)] {
        let Err(NodeError::Unauthenticated(message)) = Replicated::<Sum>::start(config("open").start(start)).await
        else {
            panic!("the node must refuse to start");
        };
        assert!(message.contains("`Config::key`") && message.contains("`Config::allow_unauthenticated`"), "{message}");
        assert!(!directory.path().join("open").exists());
    }
}
