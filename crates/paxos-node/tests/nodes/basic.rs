//! Nodes of Basic Paxos, with invalid connections and a disk that fails.

use std::{
    collections::BTreeMap,
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use paxos_basic::Replica;
use paxos_codec::MAX_PAYLOAD;
use paxos_messages::single::{Output, Record, Request, Timer};
use paxos_node::{AskError, Client, ClientError, Config, Faulty, Key, MAX_REQUEST, Matching, Node, NodeError, Store};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_testbed::WAIT_LIMIT;

use crate::{MEMBERSHIP, PROTOCOL, Places, frame, identity};

type Value = String;
type Basic = Replica<Value>;
type Answers = Matching<Basic>;
type Asker = Client<Request<Value>, Output<Value>>;

fn deadline() -> Instant {
    Instant::now() + WAIT_LIMIT
}

/// A cluster of three nodes, with their addresses and disks. The nodes stop when it is dropped.
struct Cluster {
    places: Places,
    nodes: BTreeMap<NodeId, Node<Basic, Answers>>,
    key: Option<Key>,
}

impl Cluster {
    fn start() -> Self {
        Self::start_with(None)
    }

    fn start_with(key: Option<Key>) -> Self {
        let mut cluster = Self { places: Places::new(), nodes: BTreeMap::new(), key };
        cluster.start_nodes([1, 2, 3]);
        cluster
    }

    fn config(&self, id: NodeId) -> Config<Basic, Answers> {
        // Some retries must wait for a long time. Otherwise, a node with a slow disk would never finish a ballot.
        let durations = Box::new(|Timer::Retry| Duration::from_millis(50)..=Duration::from_secs(2));
        Config { key: self.key.clone(), ..self.places.config(id, durations, Matching::new(|_, _| true)) }
    }

    /// Stops n1, and starts it again with these records, on a disk on which every sync fails.
    fn with_failing_disk(&mut self, records: Vec<Record<Value>>) -> Node<Basic, Answers> {
        self.stop_nodes([1]);
        let (store, _) = Store::open(self.places.disk(NodeId(1)), identity(NodeId(1))).unwrap();
        let disk = Faulty::new(store, "fsync:1".parse().unwrap());
        Node::start(self.config(NodeId(1)), replica(NodeId(1)), records, disk, ()).unwrap()
    }

    fn start_nodes<const N: usize>(&mut self, ids: [u8; N]) {
        for id in ids.map(NodeId) {
            let (store, recovered) = Store::open(self.places.disk(id), identity(id)).unwrap();
            let node = Node::start(self.config(id), replica(id), recovered, store, ()).unwrap();
            assert_eq!(node.address(), self.places.addresses[&id]);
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

    fn client(&self, id: NodeId) -> Asker {
        Client::connect(self.places.addresses[&id], "test", self.key.as_ref(), deadline()).unwrap()
    }

    fn ask(&self, id: NodeId, request: Request<Value>) -> Output<Value> {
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

fn replica(id: NodeId) -> Basic {
    Replica::new(id, Quorums::majority(NodeSet::first(3)).unwrap())
}

/// Sends these bytes to a node, which must answer with the reason `why` and close the connection.
fn refuses(address: SocketAddr, bytes: &[u8], why: &str) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
    stream.write_all(bytes).unwrap();
    let mut answer = Vec::new();
    // The node must close the connection in time. It can reset the connection, because it has not read everything.
    if let Err(error) = stream.read_to_end(&mut answer) {
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset, "{error}");
    }
    let answer = String::from_utf8_lossy(&answer);
    assert!(answer.contains(why), "{why:?} in {answer:?}");
}

const NONCE: [u8; 32] = [7; 32];

/// The hello of a peer in version 7. The 0 in it is the role of the caller: a peer.
fn hello(cluster: &str, keyed: bool, peer: u8, to: u8, membership: &str) -> Vec<u8> {
    frame(&(7_u16, cluster, keyed, NONCE, 0_u32, peer, to, membership, PROTOCOL))
}

#[test]
fn a_node_refuses_invalid_connections_with_the_reason() {
    let cluster = Cluster::start();
    let address = cluster.places.addresses[&NodeId(1)];
    // If the machine stalls while the nodes connect, this node can also refuse a peer. So only the refusals after its
    // first answer count.
    cluster.ask(NodeId(1), Request::Learn);
    let refused = || cluster.nodes[&NodeId(1)].handle().stats().counts().strangers_refused;
    let before = refused();
    let peer = |id| hello("test", false, id, 1, MEMBERSHIP);
    refuses(address, b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "the data received has an unknown format");
    refuses(address, &frame(&(2_u16, "test", 0_u32, 2_u8, 1_u8, MEMBERSHIP)), "version 2 of the protocol");
    refuses(address, &hello("other", false, 2, 1, MEMBERSHIP), "cluster \"other\"");
    refuses(address, &hello("test", true, 2, 1, MEMBERSHIP), "the caller has a cluster key, but this node has none");
    refuses(address, &peer(1), "n1 is not a peer of n1"); // the node itself
    refuses(address, &peer(4), "n4 is not a peer of n1");
    refuses(address, &peer(64), "out of range");
    refuses(address, &hello("test", false, 2, 3, MEMBERSHIP), "n2 expects n3, but this is n1");
    refuses(address, &hello("test", false, 2, 1, "{n2} 1 of 1"), "n2 has the members and quorums \"{n2} 1 of 1\"");
    refuses(address, &frame(&"x".repeat(1024)), "the limit is 1024"); // too long before the end of the handshake
    refuses(address, &[peer(2), frame(&u32::MAX)].concat(), ""); // not a message
    let other_protocol = (7_u16, "test", false, NONCE, 0_u32, 2_u8, 1_u8, MEMBERSHIP, "words/1");
    refuses(address, &frame(&other_protocol), "n2 uses the protocol \"words/1\", but this node uses \"paxos/1\"");

    let mut oversize = frame(&0_u8)[..16].to_vec();
    oversize[4..8].copy_from_slice(&u32::MAX.to_le_bytes());
    refuses(address, &oversize, "does not match its checksum");
    let chosen = cluster.ask(NodeId(1), Request::Propose("blue".into()));
    assert_eq!(chosen, Output::Learned("blue".into()));
    let refused = refused() - before;
    assert!((12..=13).contains(&refused), "{refused}"); // all except the caller that had finished its handshake
}

#[test]
fn a_cluster_with_a_key_refuses_clients_and_peers_without_it() {
    let key = Key::generate().unwrap();
    let cluster = Cluster::start_with(Some(key.clone()));
    let chosen = cluster.ask(NodeId(1), Request::Propose("blue".into()));
    assert_eq!(chosen, Output::Learned("blue".into()));
    let address = cluster.places.addresses[&NodeId(1)];
    let refused = |key: Option<&Key>| match Asker::connect(address, "test", key, deadline()) {
        Err(ClientError::Refused(reason)) => reason,
        other => panic!("the node accepts the client: {:?}", other.map(drop)),
    };
    assert_eq!(refused(None), "the caller has no cluster key, but this node has one");
    assert_eq!(refused(Some(&Key::generate().unwrap())), "the node has a different cluster key");
    // This caller sends something else instead of a proof.
    refuses(address, &[hello("test", true, 2, 1, MEMBERSHIP), frame(&0_u32)].concat(), "");
    assert_eq!(cluster.ask(NodeId(2), Request::Learn), chosen);
}

/// A value whose proposal is `over` bytes longer than allowed. In a payload, the type of the request takes 4 bytes, and
/// the length of the text takes 8 bytes.
fn value(over: usize) -> Value {
    "x".repeat(MAX_REQUEST - 12 + over)
}

/// Two of three nodes can choose a value, and every node can learn it after a restart. This must also work with the
/// longest value.
#[test]
fn the_longest_value_can_be_chosen_learned_and_promised() {
    let mut cluster = Cluster::start();
    assert_eq!(cluster.client(NodeId(3)).node(), NodeId(3));
    let chosen = Output::Learned(value(0));
    cluster.stop_nodes([3]);
    assert!(cluster.ask(NodeId(1), Request::Propose(value(0))) == chosen);
    cluster.stop_nodes([1, 2]);
    // n3 does not know the value. It learns the value from a promise with a vote, which must fit into a frame.
    cluster.start_nodes([2, 3]);
    assert!(cluster.ask(NodeId(3), Request::Learn) == chosen);
    assert!(cluster.ask(NodeId(2), Request::Propose("green".into())) == chosen);
    cluster.start_nodes([1]);
    assert!(cluster.ask(NodeId(1), Request::Learn) == chosen);
}

#[test]
fn a_request_that_is_too_long_is_refused_and_ends_no_node() {
    let cluster = Cluster::start();
    // The first request is the longest that fits into a frame with ID and tag. The second is one byte over the limit.
    for over in [MAX_PAYLOAD - MAX_REQUEST - 24, 1] {
        for id in [1, 2, 3] {
            let refused = cluster.client(NodeId(id)).ask(&Request::Propose(value(over)), deadline());
            let Err(ClientError::Refused(reason)) = refused.map(drop) else { panic!("it was not refused") };
            assert!(reason.contains(&format!("the limit is {MAX_REQUEST}")), "{reason}");
            let asked = cluster.nodes[&NodeId(id)].handle().ask(Request::Propose(value(over)));
            assert_eq!(asked.err(), Some(AskError::TooLong));
        }
    }
    let longest = Request::Propose(value(MAX_PAYLOAD - MAX_REQUEST));
    let unsent = cluster.client(NodeId(1)).ask(&longest, deadline());
    assert!(matches!(unsent, Err(ClientError::Unsent(_))), "{:?}", unsent.map(drop));
    let Output::NothingChosen { .. } = cluster.ask(NodeId(1), Request::Learn) else { panic!("it was executed") };
    let asked = cluster.nodes[&NodeId(2)].handle().ask(Request::Propose(value(0))).unwrap();
    assert!(asked.blocking_recv().unwrap() == Output::Learned(value(0)));
    assert!(cluster.ask(NodeId(3), Request::Learn) == Output::Learned(value(0)));
}

#[test]
fn a_failed_sync_ends_the_node_and_its_connections() {
    let mut cluster = Cluster::start();
    let node = cluster.with_failing_disk(vec![]);
    let lost = cluster.client(NodeId(1)).ask(&Request::Propose("blue".into()), deadline());
    assert!(matches!(lost, Err(ClientError::Lost(_))), "{lost:?}");
    let Err(NodeError::Disk(error)) = node.join() else { panic!("the node continues") };
    assert!(error.to_string().contains("input/output error"), "{error}");
}

#[test]
fn a_broken_invariant_ends_the_node_with_its_reason() {
    let mut cluster = Cluster::start();
    let node = cluster.with_failing_disk(vec![Record::Round(paxos_messages::Ballot { round: 1, node: NodeId(2) })]);
    let Err(NodeError::Panicked(reason)) = node.join() else { panic!("the node uses the records of another node") };
    assert!(reason.contains("a ballot of another node"), "{reason}");
}
