//! Tests restarts with leases, which let a leader serve reads without contacting a quorum for a limited time. A node
//! that forms a quorum by itself can elect itself without contacting anyone, but must still wait for the leases from
//! its previous run to expire.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

use paxos_server::{Config, Error, NodeError, Protocol, Replicated};
use paxos_testbed::WAIT_LIMIT;
use tempfile::TempDir;

use crate::{Sum, start_all, with_timeout};

#[tokio::test]
async fn a_single_node_quorum_waits_out_its_old_leases_whatever_its_new_settings() {
    let assert_waits = async |protocol, use_leases, election_timeout| {
        let (_dir, config) = node_with_old_leases(protocol, OLD_ELECTION_TIMEOUT).await;
        let config = config.leases(use_leases).election(election_timeout..=election_timeout);
        let started_at = Instant::now();
        start_all::<Sum>(&[config]).await[0].apply(1).await.unwrap();
        assert!(started_at.elapsed() >= OLD_ELECTION_TIMEOUT, "{protocol:?}, {use_leases}, {election_timeout:?}");
    };

    let check_all_settings = async |protocol| {
        tokio::join!(
            assert_waits(protocol, false, SHORT_TIMEOUT),
            assert_waits(protocol, true, SHORT_TIMEOUT),
            assert_waits(protocol, true, OLD_ELECTION_TIMEOUT)
        )
    };
    tokio::join!(check_all_settings(Protocol::Multi), check_all_settings(Protocol::Raft));
}

#[tokio::test]
async fn a_node_waiting_for_old_leases_stays_responsive_and_waits_again_after_a_restart() {
    let (_dir, config) = node_with_old_leases(Protocol::Raft, 10 * WAIT_LIMIT).await;
    let config =
        config.election(SHORT_TIMEOUT..=SHORT_TIMEOUT).metrics(([127, 0, 0, 1], 0).into()).deadline(3 * SHORT_TIMEOUT);

    for _ in 0..2 {
        let node = with_timeout(Replicated::<Sum>::start(config.clone())).await.unwrap();
        // The node can't serve writes yet, but it still reports metrics, shows that it isn't ready, and shuts down.
        assert!(matches!(node.apply(1).await, Err(Error::NotDone(_) | Error::Unknown(_))));
        crate::wait_until(async || http_get(&node, "metrics").contains("paxos_process_answers 1")).await;
        assert!(http_get(&node, "ready").starts_with("HTTP/1.1 503"));
        with_timeout(node.shutdown()).await.unwrap();
    }
}

#[tokio::test]
async fn a_damaged_lease_file_prevents_startup_until_it_is_removed() {
    let (_dir, config) = node_with_old_leases(Protocol::Multi, 10 * WAIT_LIMIT).await;
    let lease_file = config.data().join("leases");

    for content in [&b""[..], b"600", b"\xff"] {
        fs::write(&lease_file, content).unwrap();
        let result = Replicated::<Sum>::start(config.clone()).await;
        assert!(matches!(&result, Err(NodeError::DamagedData(text)) if text.contains("remove only this file")));
    }

    fs::remove_file(lease_file).unwrap();
    start_all::<Sum>(&[config]).await[0].apply(1).await.unwrap();
}

/// Runs a node once with leases and the given election timeout, and returns its directory and a configuration that has
/// neither setting. The node is one of three, but its weight makes it a quorum by itself.
async fn node_with_old_leases(protocol: Protocol, election_timeout: Duration) -> (TempDir, Config) {
    let dir = tempfile::tempdir().unwrap();
    let config = Config::on_loopback(&dir, 3).unwrap().remove(0);
    // Both phases need a total weight of 3, and the nodes have the weights 3, 1 and 1.
    let config = config.protocol(protocol).quorums("weighted:3,3:3,1,1".parse().unwrap()).heartbeat(SHORT_TIMEOUT / 5);

    let node = Replicated::<Sum>::start(config.clone().leases(true).election(election_timeout..=election_timeout))
        .await
        .unwrap();
    node.shutdown().await.unwrap();
    (dir, config)
}

/// Fetches `/path` from the node's metrics endpoint, and returns the whole HTTP response.
fn http_get(node: &Replicated<Sum>, path: &str) -> String {
    let mut stream = TcpStream::connect(node.metrics_address().unwrap()).unwrap();
    let mut response = String::new();
    stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
    stream.write_all(format!("GET /{path} HTTP/1.1\r\n\r\n").as_bytes()).unwrap();
    stream.read_to_string(&mut response).unwrap();
    response
}

/// The election timeout of the previous run, which is how long the restarted node has to wait.
const OLD_ELECTION_TIMEOUT: Duration = Duration::from_millis(1_500);
/// An election timeout that is much shorter than the previous run's.
const SHORT_TIMEOUT: Duration = Duration::from_millis(100);
