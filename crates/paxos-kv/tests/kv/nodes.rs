//! Tests of the client with real nodes.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    time::{Duration, Instant},
};

use paxos_kv::{
    Ask, Batch, Command, MAX_KEY, MAX_SESSIONS, Options, Outcome, Output, Query, Reply, Request, Service,
    client::{Client, Config, Error},
};
use paxos_messages::{Bytes, Timed, Timeouts, multi::Record};
use paxos_multi::Replica;
use paxos_node::{Carried, Config as NodeConfig, Connection, Identity, Key, Node, Store};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_testbed::{Deadline, Relay, WAIT_LIMIT, reserve_addresses};
use tempfile::TempDir;
use tokio::{runtime::Builder, task::JoinSet};

use crate::{bytes, custom::Accounts};

type Kv = Service<Replica<Batch>>;
type Answers = Carried<Kv, Ask, Reply>;

const MEMBERSHIP: &str = "{n1,n2,n3} 2 of 3";

/// Three nodes, with their addresses and disks. The nodes stop when this value is dropped.
struct Cluster {
    addresses: BTreeMap<NodeId, SocketAddr>,
    disks: TempDir,
    nodes: BTreeMap<NodeId, Node<Kv, Answers>>,
    key: Key,
    options: Options,
}

impl Cluster {
    fn start(options: Options) -> Self {
        let addresses = NodeSet::first(3).iter().zip(reserve_addresses(3)).collect();
        let (disks, key) = (tempfile::tempdir().unwrap(), Key::generate().unwrap());
        let mut cluster = Self { addresses, disks, nodes: BTreeMap::new(), key, options };
        (1..=3).for_each(|id| cluster.start_node(NodeId(id)));
        cluster
    }

    fn start_node(&mut self, id: NodeId) {
        let (cluster, membership, protocol) = ("ours".into(), MEMBERSHIP.into(), "paxos-log/1".into());
        let identity = Identity { node: id, cluster, membership, protocol };
        let directory = self.disks.path().join(id.to_string());
        let (store, recovered) = Store::<Record<Batch>>::open(directory, identity.clone()).unwrap();
        let mut peers = self.addresses.clone();
        let listen = peers.remove(&id).unwrap();
        let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
        let replica = Replica::new(id, quorums, paxos_multi::Options::default());
        let config = NodeConfig {
            identity,
            listen,
            peers,
            durations: Box::new(|timer| Timed::length(timer, &Timeouts::default())),
            answers: Carried::new(Request::client, Output::answer),
            key: Some(self.key.clone()),
            seed: id.0.into(),
            delay: Duration::ZERO,
        };
        let node = Node::start(config, Service::new(replica, self.options), recovered, store, ()).unwrap();
        self.nodes.insert(id, node);
    }

    fn stop_node(&mut self, id: NodeId) {
        let node = self.nodes.remove(&id).unwrap();
        node.handle().stop();
        node.join().unwrap();
    }

    fn config(&self) -> Config {
        let config = Config::new(self.addresses.clone(), "ours".into());
        Config { key: Some(self.key.clone()), deadline: Duration::from_secs(20), ..config }
    }

    fn client(&self) -> Client {
        Client::new(self.config())
    }

    /// A plain connection to a node. Unlike a [`Client`], it does not limit the number of requests in progress.
    async fn connect(&self, address: SocketAddr) -> Connection<Ask, Reply> {
        let deadline = Instant::now() + Duration::from_secs(20);
        Connection::connect(address, "ours", Some(&self.key), deadline).await.unwrap()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.nodes.values().for_each(|node| node.handle().stop());
    }
}

/// Waits until a node leads, and returns it.
async fn leader(client: &Client) -> NodeId {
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
    let unknown = client.ask_node::<Accounts>(NodeId(2), &"ann".into()).await;
    assert_eq!(unknown, Err(Error::Failed(paxos_kv::Failure::Unreadable)), "the store has no accounts");
    let long = Bytes::from(vec![0; MAX_KEY + 1]);
    assert_eq!(client.get(long.clone()).await, Err(Error::Failed(paxos_kv::Failure::KeyTooLong)));
    assert_eq!(client.delete(long).await, Err(Error::Failed(paxos_kv::Failure::KeyTooLong)));
}

#[tokio::test]
async fn thousands_of_operations_share_a_session() {
    let cluster = Cluster::start(Options::default());
    let client = cluster.client();
    let mut tasks = JoinSet::new();
    // These are more operations than fit into the window of a session.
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
async fn without_a_quorum_a_client_reports_the_right_outcome() {
    let mut cluster = Cluster::start(Options::default());
    let client = cluster.client();
    client.put(bytes("k"), bytes("a")).await.unwrap();
    let hasty = Config { deadline: Duration::from_millis(1_500), ..cluster.config() };
    let (known, without_session) = (Client::new(hasty.clone()), Client::new(hasty));
    while known.put(bytes("known"), bytes("")).await.is_err() {} // until it has a session
    let leads = leader(&client).await;
    let others: Vec<NodeId> = [1, 2, 3].map(NodeId).into_iter().filter(|node| *node != leads).collect();
    others.iter().for_each(|node| cluster.stop_node(*node));

    // A client without a session cannot open one now, so its write is not executed.
    assert!(matches!(without_session.put(bytes("k"), bytes("b")).await, Err(Error::NotDone(_))));
    assert!(matches!(without_session.get(bytes("k")).await, Err(Error::NotDone(_))));
    // The leader proposes the write unless it has noticed the lost quorum. In both cases, the error must be right.
    let error = known.put(bytes("k"), bytes("c")).await.unwrap_err();
    others.iter().for_each(|node| cluster.start_node(*node));
    let value = client.get(bytes("k")).await.unwrap();
    match error {
        Error::NotDone(_) => assert_eq!(value, Some(bytes("a"))),
        Error::Unknown(_) => assert!([Some(bytes("a")), Some(bytes("c"))].contains(&value)),
        Error::Failed(failure) => panic!("{failure}"),
    }
}

#[tokio::test]
async fn a_session_that_has_expired_is_replaced() {
    let cluster = Cluster::start(Options::default());
    let client = cluster.client();
    assert_eq!(client.append(bytes("k"), bytes("x")).await, Ok(1));
    // Other clients open so many sessions that the session of this client expires.
    let mut opened = 0;
    while opened < MAX_SESSIONS {
        let others = cluster.connect(cluster.addresses[&leader(&client).await]).await;
        let asked: Vec<_> = (0..512).map(|_| others.ask(&Ask::Execute(Command::Open { nonce: 0 }))).collect();
        for answer in asked {
            // Any other answer comes from a node that no longer leads. Then the loop asks the new leader.
            opened += usize::from(matches!(answer.await, Ok(Reply::Done(Outcome::Opened(_)))));
        }
    }
    // If a slow node did not answer the first attempt, the client cannot know whether the append was executed. It
    // was not, because the session had expired.
    let mut appended = client.append(bytes("k"), bytes("y")).await;
    while matches!(appended, Err(Error::Unknown(_))) {
        appended = client.append(bytes("k"), bytes("y")).await;
    }
    assert_eq!(appended, Ok(2));
    assert_eq!(client.get(bytes("k")).await, Ok(Some(bytes("xy"))));
}

#[tokio::test]
async fn a_client_that_reads_no_answers_does_not_disturb_the_others() {
    let cluster = Cluster::start(Options::default());
    let client = cluster.client();
    for nth in 0..32 {
        client.put(bytes(&format!("page {nth:02}")), vec![0; 16 << 10]).await.unwrap();
    }
    let relay = Relay::to(cluster.addresses[&leader(&client).await]);
    let silent = cluster.connect(relay.address()).await;
    relay.hold_answers_with("");
    // All answers together have half a gigabyte, which is more than the limits for one client and for all clients.
    let page = Ask::Read(Query::Range { start: bytes("page"), end: None, limit: u32::MAX });
    let _waiting: Vec<_> = (0..1_000).map(|_| silent.ask(&page)).collect();
    for nth in 0..200 {
        assert_eq!(client.append(bytes("log"), bytes("x")).await, Ok(nth + 1));
        assert!(client.range(bytes("page"), None, 99).await.unwrap().entries.len() > 16);
    }
}

/// A client that reaches each node through a relay, with the time limit `attempt` for one node.
fn client_with_relays(cluster: &Cluster, attempt: Duration) -> (Client, BTreeMap<NodeId, Relay>) {
    let relays: BTreeMap<_, _> = cluster.addresses.iter().map(|(id, address)| (*id, Relay::to(*address))).collect();
    let nodes = relays.iter().map(|(id, relay)| (*id, relay.address())).collect();
    (Client::new(Config { nodes, attempt, ..cluster.config() }), relays)
}

#[tokio::test]
async fn a_client_replaces_a_connection_without_answers() {
    let cluster = Cluster::start(Options::default());
    let (client, relays) = client_with_relays(&cluster, Duration::from_millis(200));
    assert_eq!(client.append(bytes("k"), bytes("x")).await, Ok(1));
    for length in 2..5 {
        relays.values().for_each(Relay::forget_all);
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

/// Sends 1,000 reads at once with a new client, and returns the number of connections to each node.
async fn connections_for_many(cluster: &Cluster) -> BTreeMap<NodeId, usize> {
    let (client, relays) = client_with_relays(cluster, Duration::from_secs(20));
    let mut tasks = JoinSet::new();
    for _ in 0..1_000 {
        let client = client.clone();
        tasks.spawn(async move { client.get(bytes("k")).await });
    }
    tasks.join_all().await.into_iter().for_each(|answer| assert_eq!(answer, Ok(None)));
    relays.iter().map(|(id, relay)| (*id, relay.accepted())).collect()
}

#[tokio::test]
async fn concurrent_callers_share_one_connection_to_a_node() {
    let cluster = Cluster::start(Options::default());
    let made = connections_for_many(&cluster).await;
    assert!(made.values().all(|made| *made <= 1), "{made:?}");
}

#[tokio::test]
async fn concurrent_callers_share_an_attempt_to_connect() {
    let mut cluster = Cluster::start(Options::default());
    let watcher = cluster.client();
    watcher.put(bytes("begin"), bytes("")).await.unwrap();
    cluster.stop_node(NodeId(1));
    watcher.put(bytes("without it"), bytes("")).await.unwrap();
    let made = connections_for_many(&cluster).await;
    // The client may try n1 again if another node names n1 as the leader, but not once for each caller.
    assert!((1..500).contains(&made[&NodeId(1)]), "{made:?}");
}

#[tokio::test]
async fn a_client_detects_a_wrong_address() {
    let cluster = Cluster::start(Options::default());
    let mut nodes = cluster.addresses.clone();
    nodes.insert(NodeId(1), nodes[&NodeId(2)]);
    let client = Client::new(Config { nodes, ..cluster.config() });
    let Err(Error::NotDone(why)) = client.status(NodeId(1)).await else { panic!("n2 was accepted as n1") };
    assert!(why.contains("n1: ") && why.contains("found n2"), "{why}");
    client.status(NodeId(2)).await.unwrap();
}

/// No append may be lost or repeated while the leader stops and restarts three times. The nodes make snapshots so often
/// that they restart from one. The tests of `paxos demo` check the history of many clients.
#[tokio::test]
async fn leaders_restart_from_their_snapshots() {
    let mut cluster = Cluster::start(Options { compact_after: 200, ..Options::default() });
    let client = cluster.client();
    for round in 0..3 {
        let leads = leader(&client).await;
        for nth in 1..=20 {
            if nth == 15 {
                cluster.stop_node(leads);
            }
            assert_eq!(client.append(bytes("k"), bytes("x")).await, Ok(20 * round + nth));
        }
        cluster.start_node(leads);
    }
    // All nodes must reach the same state.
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
