//! Tests that a node with a cluster key logs and counts its connections with releases that can't encrypt them.

use std::fs;

use tempfile::NamedTempFile;
use tracing::subscriber::{DefaultGuard, set_default};

use super::*;
use crate::link::old_release;

const KEY: Key = Key::from_bytes([1; 32]);

/// Collects what the current thread logs.
struct Log {
    file: NamedTempFile,
    _guard: DefaultGuard,
}

impl Log {
    fn capture() -> Self {
        let file = NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(file.reopen().unwrap()).finish();
        Self { file, _guard: set_default(subscriber) }
    }

    fn warnings(&self) -> Vec<String> {
        let text = fs::read_to_string(&self.file).unwrap();
        text.lines().filter(|line| line.contains("is not encrypted")).map(String::from).collect()
    }
}

fn metrics(stats: &Stats) -> String {
    let mut text = String::new();
    stats.counts().write_text(&mut text);
    text
}

async fn wait_for_metric(stats: &Stats, expected: &str) {
    wait_until(expected, || metrics(stats).lines().any(|line| line == expected)).await;
}

/// Connects as a caller of release 0.12.2, and also returns the caller's own address.
async fn connect_old_caller(address: SocketAddr, role: Role, fields: Fields) -> (Channel<Stream>, SocketAddr) {
    let socket = TcpStream::connect(address).await.unwrap();
    let own_address = socket.local_addr().unwrap();
    (old_release::connect(socket.into(), &KEY, role, fields).await, own_address)
}

#[tokio::test]
async fn old_callers_are_all_counted_and_logged_at_a_limited_rate() {
    let log = Log::capture();
    let (listener, _inbox) = new_listener(node_context(1, Some(&KEY)), 1000);
    let address = spawn_listener(&listener).await;
    let stats = &listener.context.stats;

    let start = Instant::now();
    let (client, client_address) = connect_old_caller(address, Role::Client, Fields::default()).await;
    for _ in 0..9 {
        connect_old_caller(address, Role::Operator, Fields::default()).await;
    }
    let Identity { membership, protocol, .. } = listener.context.identity.clone();
    let role = Role::Peer { id: NodeId(2), to: NodeId(1), membership, protocol };
    let (peer, peer_address) = connect_old_caller(address, role, peer_fields()).await;

    wait_for_metric(stats, "paxos_plaintext_connections_total 11").await;
    let warnings = log.warnings();
    for (caller, address) in [("from a client", client_address), ("from n2", peer_address)] {
        let is_logged = warnings.iter().any(|line| line.contains(caller) && line.contains(&address.to_string()));
        assert!(is_logged, "{caller}: {warnings:?}");
    }
    assert!(warnings.len() as u64 <= 3 + start.elapsed().as_secs() / 60, "{warnings:?}");

    drop((client, peer));
    wait_for_metric(stats, "paxos_plaintext_connections 0").await;
}

#[tokio::test]
async fn a_link_to_an_old_peer_is_reported_at_a_limited_rate() {
    let log = Log::capture();
    let old_peer = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = old_peer.local_addr().unwrap();
    let (listener, inbox) = new_listener(node_context(2, Some(&KEY)), 1000);
    let stats = &listener.context.stats;

    let start = Instant::now();
    let _send = spawn_link(link_to_n1(listener.context.clone(), address.into(), WAIT_LIMIT), &inbox);
    for count in 1..=3 {
        let (socket, _) = old_peer.accept().await.unwrap();
        let fields = Fields::new(&node_context(1, None).read_state(|handshake| handshake.reply(Some(NodeId(2)))));
        let _channel = old_release::accept(socket.into(), &KEY, fields).await;

        wait_until("the link connects", || stats.counts().peers[&NodeId(1)].connections == count).await;
        wait_for_metric(stats, "paxos_peer_encrypted{peer=\"n1\"} 0").await;
    }

    let warnings = log.warnings();
    assert!(warnings[0].contains("to n1") && warnings[0].contains(&address.to_string()), "{warnings:?}");
    assert!(warnings.len() as u64 <= 1 + start.elapsed().as_secs() / 60, "{warnings:?}");
}

#[tokio::test]
async fn current_releases_and_nodes_without_a_key_are_not_reported() {
    let log = Log::capture();
    for key in [Some(&KEY), None] {
        let (n1, inbox) = new_listener(node_context(1, key), 1 << 20);
        let (n2, _inbox) = new_listener(node_context(2, key), 1000);
        let address = spawn_listener(&n1).await;

        let _client = connect_client(address, key).await.unwrap();
        let mut try_deliver = spawn_link(link_to_n1(n2.context.clone(), address.into(), WAIT_LIMIT), &inbox);
        wait_until("the link connects", || try_deliver(1)).await;

        if key.is_some() {
            wait_for_metric(&n1.context.stats, "paxos_plaintext_connections_total 0").await;
            wait_for_metric(&n2.context.stats, "paxos_peer_encrypted{peer=\"n1\"} 1").await;
        } else {
            let text = metrics(&n1.context.stats);
            assert!(!text.contains("plaintext") && !text.contains("encrypted"), "{text}");
        }
    }
    assert_eq!(log.warnings(), [""; 0]);
}
