//! A node that is a quorum alone needs no connection to elect itself, and must still respect the leases of its last
//! run.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

use paxos_server::{Config, Error, NodeError, Protocol, Replicated};
use paxos_testbed::WAIT_LIMIT;
use tempfile::TempDir;

use crate::{Sum, soon, start_all};

#[tokio::test]
async fn a_quorum_of_one_node_waits_for_its_earlier_leases_with_any_settings() {
    let check = async |protocol, leases, election| {
        let (_dir, config) = after_leases(protocol, PROMISED).await;
        let (config, begin) = (config.leases(leases).election(election..=election), Instant::now());
        start_all::<Sum>(&[config]).await[0].apply(1).await.unwrap();
        assert!(PROMISED <= begin.elapsed(), "{protocol:?}, {leases}, {election:?}");
    };
    let all = async |protocol| {
        tokio::join!(check(protocol, false, SHORT), check(protocol, true, SHORT), check(protocol, true, PROMISED))
    };
    tokio::join!(all(Protocol::Multi), all(Protocol::Raft));
}

#[tokio::test]
async fn a_waiting_node_answers_and_stops_and_its_next_start_waits_again() {
    let (_dir, config) = after_leases(Protocol::Raft, 10 * WAIT_LIMIT).await;
    let config = config.election(SHORT..=SHORT).metrics(([127, 0, 0, 1], 0).into()).deadline(3 * SHORT);
    for _ in 0..2 {
        let node = soon(Replicated::<Sum>::start(config.clone())).await.unwrap();
        assert!(matches!(node.apply(1).await, Err(Error::NotDone(_) | Error::Unknown(_))));
        crate::until(async || page(&node, "metrics").contains("paxos_process_answers 1")).await;
        assert!(page(&node, "ready").starts_with("HTTP/1.1 503"));
        soon(node.shutdown()).await.unwrap();
    }
}

#[tokio::test]
async fn a_node_does_not_guess_what_it_has_promised() {
    let (_dir, config) = after_leases(Protocol::Multi, 10 * WAIT_LIMIT).await;
    let file = config.data().join("leases");
    for content in [&b""[..], b"600", b"\xff"] {
        fs::write(&file, content).unwrap();
        let started = Replicated::<Sum>::start(config.clone()).await;
        assert!(matches!(&started, Err(NodeError::DamagedData(why)) if why.contains("remove only this file")));
    }
    fs::remove_file(file).unwrap();
    start_all::<Sum>(&[config]).await[0].apply(1).await.unwrap();
}

/// The heaviest of three nodes, after a run with leases and this election timeout. The returned options have neither.
async fn after_leases(protocol: Protocol, election: Duration) -> (TempDir, Config) {
    let dir = tempfile::tempdir().unwrap();
    let config = Config::on_loopback(&dir, 3).unwrap().remove(0);
    let config = config.protocol(protocol).quorums("weighted:3,3:3,1,1".parse().unwrap()).heartbeat(SHORT / 5);
    let node = Replicated::<Sum>::start(config.clone().leases(true).election(election..=election)).await.unwrap();
    node.shutdown().await.unwrap();
    (dir, config)
}

fn page(node: &Replicated<Sum>, name: &str) -> String {
    let (mut stream, mut text) = (TcpStream::connect(node.metrics_address().unwrap()).unwrap(), String::new());
    stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
    stream.write_all(format!("GET /{name} HTTP/1.1\r\n\r\n").as_bytes()).unwrap();
    stream.read_to_string(&mut text).unwrap();
    text
}

const PROMISED: Duration = Duration::from_millis(1_500);
const SHORT: Duration = Duration::from_millis(100);
