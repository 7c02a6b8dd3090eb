//! Tests how Basic Paxos nodes handle invalid connections, cluster keys, oversized requests and failing disks.

use std::{
    collections::BTreeMap,
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use paxos_basic::Replica;
use paxos_codec::{FRAME_HEADER, MAX_PAYLOAD};
use paxos_messages::single::{Output, Record, Request, Timer};
use paxos_node::{
    AskError, Client, ClientError, Config, Faulty, Key, MAX_REQUEST, Matching, Node, NodeError, Peers, Store,
};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_testbed::{WAIT_LIMIT, in_private_network, needs};

use crate::{ClusterLayout, MEMBERSHIP, PROTOCOL, frame, identity};

type Value = String;
type BasicReplica = Replica<Value>;
type Answers = Matching<BasicReplica>;
type BasicClient = Client<Request<Value>, Output<Value>>;

/// Returns the deadline for a client call that starts now.
fn deadline() -> Instant {
    Instant::now() + WAIT_LIMIT
}

/// A running three-node cluster. Dropping it stops the nodes.
struct Cluster {
    layout: ClusterLayout,
    nodes: BTreeMap<NodeId, Node<BasicReplica, Answers>>,
    key: Option<Key>,
}

impl Cluster {
    fn start() -> Self {
        Self::start_with_key(None)
    }

    fn start_with_key(key: Option<Key>) -> Self {
        let mut cluster = Self { layout: ClusterLayout::new(), nodes: BTreeMap::new(), key };
        for id in NodeSet::first(3) {
            Store::<Record<Value>>::create(cluster.layout.data_directory(id), identity(id)).unwrap();
        }
        cluster.start_nodes([1, 2, 3]);
        cluster
    }

    /// Returns node `id`'s configuration, in which any output counts as the response to any request.
    fn config(&self, id: NodeId) -> Config<BasicReplica, Answers> {
        // Some retry timeouts must be long, or a node with a slow disk would never finish a ballot.
        let durations = Box::new(|Timer::Retry| Duration::from_millis(50)..=Duration::from_secs(2));
        Config { key: self.key.clone(), ..self.layout.config(id, durations, Matching::new(|_, _| true)) }
    }

    /// Restarts n1 with `records` as its recovered log, on a disk where every sync fails.
    fn restart_n1_with_failing_disk(&mut self, records: Vec<Record<Value>>) -> Node<BasicReplica, Answers> {
        self.stop_nodes([1]);
        let (store, _) = Store::open(self.layout.data_directory(NodeId(1)), identity(NodeId(1))).unwrap();
        let disk = Faulty::new(store, "fsync:1".parse().unwrap());
        Node::start(self.config(NodeId(1)), replica(NodeId(1)), records, disk, ()).unwrap()
    }

    fn start_nodes<const N: usize>(&mut self, ids: [u8; N]) {
        for id in ids.map(NodeId) {
            let (store, recovered) = Store::open(self.layout.data_directory(id), identity(id)).unwrap();
            let node = Node::start(self.config(id), replica(id), recovered, store, ()).unwrap();
            assert_eq!(node.address(), self.layout.addresses[&id]);
            self.nodes.insert(id, node);
        }
    }

    fn stop_nodes<const N: usize>(&mut self, ids: [u8; N]) {
        for id in ids.map(NodeId) {
            let node = self.nodes.remove(&id).unwrap();
            node.handle().stop();
            node.join().unwrap();
        }
    }

    fn client(&self, id: NodeId) -> BasicClient {
        Client::connect(self.layout.addresses[&id], "test", self.key.as_ref(), deadline()).unwrap()
    }

    fn send_request(&self, id: NodeId, request: Request<Value>) -> Output<Value> {
        self.client(id).ask(&request, deadline()).unwrap()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for (_, node) in std::mem::take(&mut self.nodes) {
            node.handle().stop();
            let _ = node.join();
        }
    }
}

fn replica(id: NodeId) -> BasicReplica {
    Replica::new(id, Quorums::majority(NodeSet::first(3)).unwrap())
}

/// Sends `bytes` to a node, and asserts that its reply contains `reason` and that it closes the connection.
fn assert_rejected(address: SocketAddr, bytes: &[u8], reason: &str) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
    stream.write_all(bytes).unwrap();

    let mut reply = Vec::new();
    // The node must close the connection before the timeout. This may appear as a reset, because the node hasn't read
    // all of the input.
    if let Err(error) = stream.read_to_end(&mut reply) {
        assert_eq!(error.kind(), io::ErrorKind::ConnectionReset, "{error}");
    }

    let reply = String::from_utf8_lossy(&reply);
    assert!(reply.contains(reason), "{reason:?} in {reply:?}");
}

/// An arbitrary value for the handshake's random nonce.
const NONCE: [u8; 32] = *b"GCM-SIV1ENCRYPT1 and other bytes";
const HANDSHAKE_VERSION: u16 = 8;
/// The field that a peer must send, which is an empty cluster ID.
const FIELDS: &[(u8, &[u8])] = &[(4, &[0; 8])];
/// The encoding of the role of a caller that is another node.
const PEER_ROLE: u32 = 0;
/// Values for the `has_key` field of a `Hello`.
const WITH_KEY: bool = true;
const WITHOUT_KEY: bool = false;

/// Builds the `Hello` frame with which node `from` starts its handshake with node `to`.
fn hello_frame(cluster: &str, has_key: bool, from: u8, to: u8, membership: &str) -> Vec<u8> {
    frame(&(HANDSHAKE_VERSION, cluster, has_key, NONCE, PEER_ROLE, from, to, membership, PROTOCOL, FIELDS))
}

#[test]
fn a_node_rejects_invalid_connections_and_gives_the_reason() {
    let cluster = Cluster::start();
    let address = cluster.layout.addresses[&NodeId(1)];

    // If the machine stalls while the nodes are connecting, n1 may reject a real peer too. Count only the rejections
    // after its first response.
    cluster.send_request(NodeId(1), Request::Learn);
    let rejection_count = || cluster.nodes[&NodeId(1)].handle().stats().counts().strangers_refused;
    let initial_rejections = rejection_count();

    let hello_from = |id| hello_frame("test", WITHOUT_KEY, id, 1, MEMBERSHIP);
    assert_rejected(address, b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "the data received has an unknown format");
    assert_rejected(address, &frame(&(9_u16, "test", PEER_ROLE, 2_u8, 1_u8, MEMBERSHIP)), "version 9 of the protocol");
    let old_hello = (7_u16, "test", WITHOUT_KEY, NONCE, PEER_ROLE, 2_u8, 1_u8, MEMBERSHIP, PROTOCOL);
    assert_rejected(address, &frame(&old_hello), "the caller runs a release older than 0.13.0");
    assert_rejected(address, &hello_frame("other", WITHOUT_KEY, 2, 1, MEMBERSHIP), "cluster \"other\"");
    assert_rejected(
        address,
        &hello_frame("test", WITH_KEY, 2, 1, MEMBERSHIP),
        "the caller has a cluster key, but this node has none",
    );
    assert_rejected(address, &hello_from(1), "n1 is not a peer of n1"); // the node itself
    assert_rejected(address, &hello_from(4), "n4 is not a peer of n1");
    assert_rejected(address, &hello_from(64), "out of range");
    assert_rejected(address, &hello_frame("test", WITHOUT_KEY, 2, 3, MEMBERSHIP), "n2 expects n3, but this is n1");
    assert_rejected(
        address,
        &hello_frame("test", WITHOUT_KEY, 2, 1, "{n2} 1 of 1"),
        "n2 has the members and quorums \"{n2} 1 of 1\"",
    );
    assert_rejected(address, &frame(&"x".repeat(1024)), "the limit is 1024"); // too long for a handshake
    assert_rejected(address, &[hello_from(2), frame(&u32::MAX)].concat(), ""); // not a valid message
    let other_protocol =
        (HANDSHAKE_VERSION, "test", WITHOUT_KEY, NONCE, PEER_ROLE, 2_u8, 1_u8, MEMBERSHIP, "words/1", FIELDS);
    assert_rejected(
        address,
        &frame(&other_protocol),
        "n2 uses the protocol \"words/1\", but this node uses \"paxos/1\"",
    );

    // Overwrite the length field of a valid header, without updating its checksum.
    let mut oversized_header = frame(&0_u8)[..FRAME_HEADER].to_vec();
    oversized_header[4..8].copy_from_slice(&u32::MAX.to_le_bytes());
    assert_rejected(address, &oversized_header, "does not match its checksum");

    // The node still works.
    let chosen = cluster.send_request(NodeId(1), Request::Propose("blue".into()));
    assert_eq!(chosen, Output::Learned("blue".into()));

    let rejections = rejection_count() - initial_rejections;
    assert!((12..=13).contains(&rejections), "{rejections}"); // all but the caller with a valid handshake
}

#[needs("namespaces", "ip")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn a_node_needs_a_key_or_permission_to_serve_the_network() {
    in_private_network("basic::a_node_needs_a_key_or_permission_to_serve_the_network", || {
        let mut cluster = Cluster::start();
        cluster.stop_nodes([1]);
        let id = NodeId(1);
        let start = |address: &str, key, peers| {
            let (store, recovered) = Store::open(cluster.layout.data_directory(id), identity(id)).unwrap();
            let config = Config { listen: address.parse().unwrap(), key, ..cluster.config(id) };
            let node = Node::start_with_peers(peers, config, replica(id), recovered, store, ())?;
            node.handle().stop();
            node.join().map_err(io::Error::other)
        };

        for address in ["192.0.2.1:7001", "0.0.0.0:7001"] {
            assert_eq!(start(address, None, Peers::default()).unwrap_err().kind(), io::ErrorKind::InvalidInput);
            start(address, Some(Key::generate().unwrap()), Peers::default()).unwrap();
            start(address, None, Peers::default().allow_unauthenticated(true)).unwrap();
        }
    });
}

#[test]
fn a_cluster_with_a_key_rejects_clients_and_peers_without_it() {
    let key = Key::generate().unwrap();
    let cluster = Cluster::start_with_key(Some(key.clone()));
    let chosen = cluster.send_request(NodeId(1), Request::Propose("blue".into()));
    assert_eq!(chosen, Output::Learned("blue".into()));

    let address = cluster.layout.addresses[&NodeId(1)];
    let rejection_reason = |key: Option<&Key>| match BasicClient::connect(address, "test", key, deadline()) {
        Err(ClientError::Refused(reason)) => reason,
        other => panic!("the node accepts the client: {:?}", other.map(drop)),
    };
    assert_eq!(rejection_reason(None), "the caller has no cluster key, but this node has one");
    assert_eq!(rejection_reason(Some(&Key::generate().unwrap())), "the node has a different cluster key");

    // This caller sends an arbitrary frame instead of proving that it holds the key.
    assert_rejected(address, &[hello_frame("test", WITH_KEY, 2, 1, MEMBERSHIP), frame(&0_u32)].concat(), "");
    assert_eq!(cluster.send_request(NodeId(2), Request::Learn), chosen);
}

/// Returns a value whose proposal exceeds the request size limit by `excess_bytes`. The encoding adds 12 bytes: 4 for
/// the request type and 8 for the string's length.
fn value_over_limit_by(excess_bytes: usize) -> Value {
    const ENCODING_OVERHEAD_BYTES: usize = 12;
    "x".repeat(MAX_REQUEST - ENCODING_OVERHEAD_BYTES + excess_bytes)
}

/// Two of the three nodes can choose a value, and every node can learn it after a restart. This must work even for the
/// longest value allowed.
#[test]
fn the_longest_value_can_be_chosen_learned_and_promised() {
    let mut cluster = Cluster::start();
    assert_eq!(cluster.client(NodeId(3)).node(), NodeId(3));
    let chosen = Output::Learned(value_over_limit_by(0));

    cluster.stop_nodes([3]);
    assert!(cluster.send_request(NodeId(1), Request::Propose(value_over_limit_by(0))) == chosen);
    cluster.stop_nodes([1, 2]);

    // n3 doesn't know the value. It has to learn it from a promise that carries n2's vote, and that promise must fit in
    // a frame.
    cluster.start_nodes([2, 3]);
    assert!(cluster.send_request(NodeId(3), Request::Learn) == chosen);
    assert!(cluster.send_request(NodeId(2), Request::Propose("green".into())) == chosen);
    cluster.start_nodes([1]);
    assert!(cluster.send_request(NodeId(1), Request::Learn) == chosen);
}

#[test]
fn an_oversized_request_is_rejected_without_stopping_any_node() {
    let cluster = Cluster::start();

    // The first request is the longest that fits in a frame along with its ID and authentication tag, which take 24
    // bytes. The second is one byte over the limit.
    for excess_bytes in [MAX_PAYLOAD - MAX_REQUEST - 24, 1] {
        for id in [1, 2, 3] {
            let remote_result =
                cluster.client(NodeId(id)).ask(&Request::Propose(value_over_limit_by(excess_bytes)), deadline());
            let Err(ClientError::Refused(reason)) = remote_result.map(drop) else { panic!("it was not refused") };
            assert!(reason.contains(&format!("the limit is {MAX_REQUEST}")), "{reason}");
            let local_result =
                cluster.nodes[&NodeId(id)].handle().ask(Request::Propose(value_over_limit_by(excess_bytes)));
            assert_eq!(local_result.err(), Some(AskError::TooLong));
        }
    }

    // A request that doesn't fit in a frame is never sent.
    let too_long_to_send = Request::Propose(value_over_limit_by(MAX_PAYLOAD - MAX_REQUEST));
    let result = cluster.client(NodeId(1)).ask(&too_long_to_send, deadline());
    assert!(matches!(result, Err(ClientError::Unsent(_))), "{:?}", result.map(drop));
    let Output::NothingChosen { .. } = cluster.send_request(NodeId(1), Request::Learn) else {
        panic!("it was executed")
    };

    // The nodes still accept a request of exactly the maximum size.
    let response = cluster.nodes[&NodeId(2)].handle().ask(Request::Propose(value_over_limit_by(0))).unwrap();
    assert!(response.blocking_recv().unwrap() == Output::Learned(value_over_limit_by(0)));
    assert!(cluster.send_request(NodeId(3), Request::Learn) == Output::Learned(value_over_limit_by(0)));
}

#[test]
fn a_failed_sync_stops_the_node_and_closes_its_connections() {
    let mut cluster = Cluster::start();
    let node = cluster.restart_n1_with_failing_disk(vec![]);

    let result = cluster.client(NodeId(1)).ask(&Request::Propose("blue".into()), deadline());
    assert!(matches!(result, Err(ClientError::Lost(_))), "{result:?}");

    let Err(NodeError::Disk(error)) = node.join() else { panic!("the node continues") };
    assert!(error.to_string().contains("input/output error"), "{error}");
}

#[test]
fn a_violated_invariant_stops_the_node_and_reports_the_reason() {
    let mut cluster = Cluster::start();
    // The log claims that n1 opened one of n2's ballots, which makes the replay panic.
    let node =
        cluster.restart_n1_with_failing_disk(vec![Record::Round(paxos_messages::Ballot { round: 1, node: NodeId(2) })]);

    let Err(NodeError::Panicked(reason)) = node.join() else { panic!("the node uses the records of another node") };
    assert!(reason.contains("a ballot of another node"), "{reason}");
}
