//! Tests the client against a cluster of real nodes, with TCP connections and data on disk.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    time::{Duration, Instant},
};

use paxos_kv::{
    Ask, Batch, Command, MAX_KEY, MAX_SESSIONS, Options, Outcome, Output, Query, Reply, Request, Service,
    client::{Client, Config, Error},
};
use paxos_messages::{Bytes, Timed, Timeouts, Tunable as _, Tuning, multi::Record};
use paxos_multi::Replica;
use paxos_node::{Config as NodeConfig, Connection, Identity, Key, Node, Store, TokenCarrying};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_testbed::{Deadline, Relay, WAIT_LIMIT, reserve_addresses};
use tempfile::TempDir;
use tokio::{runtime::Builder, task::JoinSet};

use crate::{bytes, custom::Accounts};

type KvService = Service<Replica<Batch>>;
/// Carries client requests (`Ask`) to a node's service, and its responses (`Reply`) back.
type ClientProtocol = TokenCarrying<KvService, Ask, Reply>;

/// The members and quorums, as each node's identity records them.
const MEMBERSHIP: &str = "{n1,n2,n3} 2 of 3";

fn identity(node: NodeId) -> Identity {
    Identity { node, cluster: "ours".into(), membership: MEMBERSHIP.into(), protocol: "paxos-log/1".into() }
}

/// A three-node cluster that runs in this process. Dropping it stops the nodes.
struct Cluster {
    addresses: BTreeMap<NodeId, SocketAddr>,
    data_dir: TempDir,
    nodes: BTreeMap<NodeId, Node<KvService, ClientProtocol>>,
    /// The secret with which the nodes and clients authenticate their frames.
    key: Key,
    options: Options,
}

impl Cluster {
    fn start(options: Options) -> Self {
        let addresses = NodeSet::first(3).iter().zip(reserve_addresses(3)).collect();
        let data_dir = tempfile::tempdir().unwrap();
        let key = Key::generate().unwrap();
        let mut cluster = Self { addresses, data_dir, nodes: BTreeMap::new(), key, options };
        for id in NodeSet::first(3) {
            Store::<Record<Batch>>::create(cluster.data_dir.path().join(id.to_string()), identity(id)).unwrap();
            cluster.start_node(id);
        }
        cluster
    }

    /// Starts or restarts a node from its data directory.
    fn start_node(&mut self, id: NodeId) {
        let identity = identity(id);
        let directory = self.data_dir.path().join(id.to_string());
        let (store, recovered) = Store::<Record<Batch>>::open(directory, identity.clone()).unwrap();

        let mut peers = self.addresses.clone();
        let listen_address = peers.remove(&id).unwrap();
        let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
        let replica = Replica::new(id, quorums, paxos_multi::Options::default());
        let config = NodeConfig {
            identity,
            listen: listen_address,
            peers,
            durations: Box::new(|timer| Timed::length(timer, &Timeouts::default())),
            answers: TokenCarrying::new(Request::client, Output::answer),
            key: Some(self.key.clone()),
            seed: id.0.into(),
            delay: Duration::ZERO,
        };

        let node =
            Node::start(config, Service::new(replica, self.options).tuned(Tuning::NONE), recovered, store, ()).unwrap();
        self.nodes.insert(id, node);
    }

    fn stop_node(&mut self, id: NodeId) {
        let node = self.nodes.remove(&id).unwrap();
        node.handle().stop();
        node.join().unwrap();
    }

    fn client_config(&self) -> Config {
        let config = Config::new(self.addresses.clone(), "ours".into());
        Config { key: Some(self.key.clone()), deadline: Duration::from_secs(20), ..config }
    }

    fn client(&self) -> Client {
        Client::new(self.client_config())
    }

    /// Opens a raw connection to a node. Unlike a [`Client`], it doesn't limit the number of requests in flight.
    async fn connect(&self, address: SocketAddr) -> Connection<Ask, Reply> {
        let deadline = Instant::now() + Duration::from_secs(20);
        Connection::connect(address, "ours", Some(&self.key), deadline).await.unwrap()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in self.nodes.values() {
            node.handle().stop();
        }
    }
}

/// Waits until the cluster has a leader and returns its ID.
async fn wait_for_leader(client: &Client) -> NodeId {
    let deadline = Deadline::after(WAIT_LIMIT);
    loop {
        deadline.check("a node leads");
        client.get(bytes("")).await.unwrap();
        for node in [1, 2, 3].map(NodeId) {
            if client.status(node).await.is_ok_and(|status| status.leads) {
                return node;
            }
        }
    }
}

#[tokio::test]
async fn a_client_can_use_all_operations() {
    let cluster = Cluster::start(Options::default());
    let client = cluster.client();

    assert_eq!(client.put(bytes("k"), bytes("a")).await, Ok(false));
    assert_eq!(client.put(bytes("k"), bytes("b")).await, Ok(true));
    assert_eq!(client.get(bytes("k")).await, Ok(Some(bytes("b"))));

    assert_eq!(client.compare_and_swap(bytes("k"), Some(bytes("a")), bytes("c")).await, Ok(false));
    assert_eq!(client.compare_and_swap(bytes("k"), Some(bytes("b")), bytes("c")).await, Ok(true));
    assert_eq!(client.append(bytes("k"), bytes("d")).await, Ok(2));
    assert_eq!(client.compare_and_swap(bytes("l"), None, bytes("e")).await, Ok(true));

    let page = client.range(bytes("k"), None, 9).await.unwrap();
    assert_eq!(page.entries, [(bytes("k"), bytes("cd")), (bytes("l"), bytes("e"))]);
    assert_eq!(client.delete(bytes("l")).await, Ok(true));
    assert_eq!(client.get(bytes("l")).await, Ok(None));

    client.read_stale(Query::Get { key: bytes("k") }).await.unwrap();
    let custom_query_result = client.ask_node::<Accounts>(NodeId(2), &"ann".into()).await;
    assert_eq!(custom_query_result, Err(Error::Failed(paxos_kv::Failure::Unreadable)), "the store has no accounts");

    let oversized_key = Bytes::from(vec![0; MAX_KEY + 1]);
    assert_eq!(client.get(oversized_key.clone()).await, Err(Error::Failed(paxos_kv::Failure::KeyTooLong)));
    assert_eq!(client.delete(oversized_key).await, Err(Error::Failed(paxos_kv::Failure::KeyTooLong)));
}

#[tokio::test]
async fn thousands_of_operations_share_a_session() {
    let cluster = Cluster::start(Options::default());
    let client = cluster.client();

    let mut tasks = JoinSet::new();
    // Start more operations than fit in a session's window.
    for number in 0..3_000_u64 {
        let client = client.clone();
        tasks.spawn(async move { client.append(bytes(&(number % 3).to_string()), bytes("x")).await.unwrap() });
    }

    let mut lengths = tasks.join_all().await;
    lengths.sort_unstable();
    let expected: Vec<u64> = (0..3_000).map(|number| number / 3 + 1).collect();
    assert_eq!(lengths, expected, "each append is executed once");
}

#[tokio::test]
async fn without_a_quorum_a_client_reports_the_correct_outcome() {
    let mut cluster = Cluster::start(Options::default());
    let client = cluster.client();
    client.put(bytes("k"), bytes("a")).await.unwrap();

    let short_deadline = Config { deadline: Duration::from_millis(1_500), ..cluster.client_config() };
    let client_with_session = Client::new(short_deadline.clone());
    let client_without_session = Client::new(short_deadline);
    let deadline = Deadline::after(WAIT_LIMIT);
    while client_with_session.put(bytes("known"), bytes("")).await.is_err() {
        deadline.check("the client opens a session");
    }

    let leader = wait_for_leader(&client).await;
    let followers: Vec<NodeId> = [1, 2, 3].map(NodeId).into_iter().filter(|node| *node != leader).collect();
    for node in &followers {
        cluster.stop_node(*node);
    }

    // A client that has no session can't open one now, so its write is certainly not executed.
    assert!(matches!(client_without_session.put(bytes("k"), bytes("b")).await, Err(Error::NotDone(_))));
    assert!(matches!(client_without_session.get(bytes("k")).await, Err(Error::NotDone(_))));

    // The leader proposes this write unless it has already noticed that it has lost its quorum. Either way, the error
    // must be consistent with the value that we read once the followers are back.
    let error = client_with_session.put(bytes("k"), bytes("c")).await.unwrap_err();

    for node in &followers {
        cluster.start_node(*node);
    }
    let value = client.get(bytes("k")).await.unwrap();
    match error {
        Error::NotDone(_) => assert_eq!(value, Some(bytes("a"))),
        Error::Unknown(_) => assert!([Some(bytes("a")), Some(bytes("c"))].contains(&value)),
        Error::Failed(failure) => panic!("{failure}"),
    }
}

#[tokio::test]
async fn a_client_replaces_an_expired_session() {
    let cluster = Cluster::start(Options::default());
    let client = cluster.client();
    assert_eq!(client.append(bytes("k"), bytes("x")).await, Ok(1));

    // Open so many other sessions that this client's session expires.
    let mut opened_count = 0;
    while opened_count < MAX_SESSIONS {
        let connection = cluster.connect(cluster.addresses[&wait_for_leader(&client).await]).await;
        let responses: Vec<_> = (0..512).map(|_| connection.ask(&Ask::Execute(Command::Open { nonce: 0 }))).collect();
        for response in responses {
            // Any other response means that the node is no longer the leader, and the outer loop finds the new one.
            opened_count += usize::from(matches!(response.await, Ok(Reply::Done(Outcome::Opened(_)))));
        }
    }

    // If a slow node didn't respond to the first attempt, the client can't know whether the append was executed. We
    // know that it wasn't, because the session had expired, so it is safe to retry.
    let mut result = client.append(bytes("k"), bytes("y")).await;
    while matches!(result, Err(Error::Unknown(_))) {
        result = client.append(bytes("k"), bytes("y")).await;
    }
    assert_eq!(result, Ok(2));
    assert_eq!(client.get(bytes("k")).await, Ok(Some(bytes("xy"))));
}

#[tokio::test]
async fn a_client_that_never_reads_its_responses_does_not_block_others() {
    let cluster = Cluster::start(Options::default());
    let client = cluster.client();
    // Store 32 values of 16 KiB, so that a range read has a large response.
    for index in 0..32 {
        client.put(bytes(&format!("page {index:02}")), vec![0; 16 << 10]).await.unwrap();
    }

    // The relay is a TCP proxy. The empty pattern makes it hold back all responses, like a client that doesn't read
    // them.
    let relay = Relay::to(cluster.addresses[&wait_for_leader(&client).await]);
    let stalled_connection = cluster.connect(relay.address()).await;
    relay.hold_answers_with("");

    // Together, the responses take up half a gigabyte, which exceeds both the per-client limit and the limit for all
    // clients.
    let range_read = Ask::Read(Query::Range { start: bytes("page"), end: None, limit: u32::MAX });
    let _pending_responses: Vec<_> = (0..1_000).map(|_| stalled_connection.ask(&range_read)).collect();

    for index in 0..200 {
        assert_eq!(client.append(bytes("log"), bytes("x")).await, Ok(index + 1));
        assert!(client.range(bytes("page"), None, 99).await.unwrap().entries.len() > 16);
    }
}

/// Creates a client that reaches each node through a relay (a TCP proxy) and waits up to `attempt_timeout` for each
/// attempt.
fn client_with_relays(cluster: &Cluster, attempt_timeout: Duration) -> (Client, BTreeMap<NodeId, Relay>) {
    let relays: BTreeMap<_, _> = cluster.addresses.iter().map(|(id, address)| (*id, Relay::to(*address))).collect();
    let nodes = relays.iter().map(|(id, relay)| (*id, relay.address())).collect();
    (Client::new(Config { nodes, attempt: attempt_timeout, ..cluster.client_config() }), relays)
}

#[tokio::test]
async fn a_cluster_key_hides_the_values_from_the_network() {
    let cluster = Cluster::start(Options::default());
    let (client, relays) = client_with_relays(&cluster, Duration::from_secs(2));
    for relay in relays.values() {
        relay.hold_answers_with("a-secret-value");
    }

    client.put(bytes("password"), bytes("a-secret-value")).await.unwrap();
    let response = client.get(bytes("password")).await;

    assert!(!relays.values().any(Relay::has_held), "a relay has seen the value");
    assert_eq!(response, Ok(Some(bytes("a-secret-value"))));
}

#[tokio::test]
async fn a_client_replaces_an_unresponsive_connection() {
    let cluster = Cluster::start(Options::default());
    let (client, relays) = client_with_relays(&cluster, Duration::from_millis(200));
    assert_eq!(client.append(bytes("k"), bytes("x")).await, Ok(1));

    for length in 2..5 {
        // The open connections stop carrying data, without any error.
        for relay in relays.values() {
            relay.forget_all();
        }
        assert_eq!(client.append(bytes("k"), bytes("x")).await, Ok(length));
    }
}

#[test]
fn a_client_can_be_used_on_several_runtimes() {
    let cluster = Cluster::start(Options::default());
    let client = cluster.client();
    for length in 1..4 {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        assert_eq!(runtime.block_on(client.append(bytes("k"), bytes("x"))), Ok(length));
    }
}

/// Sends 1,000 concurrent reads through a new client and returns how many connections it made to each node.
async fn count_connections_after_burst(cluster: &Cluster) -> BTreeMap<NodeId, usize> {
    let (client, relays) = client_with_relays(cluster, Duration::from_secs(20));

    let mut tasks = JoinSet::new();
    for _ in 0..1_000 {
        let client = client.clone();
        tasks.spawn(async move { client.get(bytes("k")).await });
    }
    for response in tasks.join_all().await {
        assert_eq!(response, Ok(None));
    }

    relays.iter().map(|(id, relay)| (*id, relay.accepted())).collect()
}

#[tokio::test]
async fn concurrent_callers_share_one_connection_to_a_node() {
    let cluster = Cluster::start(Options::default());
    let connections = count_connections_after_burst(&cluster).await;
    assert!(connections.values().all(|count| *count <= 1), "{connections:?}");
}

#[tokio::test]
async fn concurrent_callers_share_a_connection_attempt() {
    let mut cluster = Cluster::start(Options::default());
    let setup_client = cluster.client();

    // Stop n1, and make sure that the other nodes have a leader.
    setup_client.put(bytes("begin"), bytes("")).await.unwrap();
    cluster.stop_node(NodeId(1));
    setup_client.put(bytes("without it"), bytes("")).await.unwrap();

    let connections = count_connections_after_burst(&cluster).await;
    // The client may retry n1 if another node still names it as the leader, but it must not do so once per caller.
    assert!((1..500).contains(&connections[&NodeId(1)]), "{connections:?}");
}

#[tokio::test]
async fn a_client_detects_an_address_that_belongs_to_another_node() {
    let cluster = Cluster::start(Options::default());
    let mut nodes = cluster.addresses.clone();
    nodes.insert(NodeId(1), nodes[&NodeId(2)]);
    let client = Client::new(Config { nodes, ..cluster.client_config() });

    let Err(Error::NotDone(reason)) = client.status(NodeId(1)).await else { panic!("n2 was accepted as n1") };
    assert!(reason.contains("n1: ") && reason.contains("found n2"), "{reason}");
    client.status(NodeId(2)).await.unwrap();
}

/// No append may be lost or duplicated while the leader is stopped and restarted three times. The nodes take snapshots
/// often enough that each restart begins from one. The `paxos demo` tests check histories with many clients.
#[tokio::test]
async fn leaders_restart_from_their_snapshots() {
    let mut cluster = Cluster::start(Options { compact_after: 200, ..Options::default() });
    let client = cluster.client();

    for round in 0..3 {
        let leader = wait_for_leader(&client).await;
        for index in 1..=20 {
            if index == 15 {
                cluster.stop_node(leader);
            }
            assert_eq!(client.append(bytes("k"), bytes("x")).await, Ok(20 * round + index));
        }
        cluster.start_node(leader);
    }

    // All nodes must converge to the same state.
    let deadline = Deadline::after(WAIT_LIMIT);
    let mut states = Vec::new();
    while states.len() < 3 || states.iter().any(|state| *state != states[0]) {
        deadline.check(format_args!("the nodes agree: {states:?}"));
        tokio::time::sleep(Duration::from_millis(10)).await;
        states.clear();
        for node in [1, 2, 3].map(NodeId) {
            states.extend(client.status(node).await.map(|status| (status.applied, status.digest)));
        }
    }
}
