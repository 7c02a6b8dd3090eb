//! Tests the safeguards against a faulty state machine or lost writes: diverging states, queries that panic, commands
//! that can't be decoded, and slow commands.

use std::{
    collections::BTreeMap,
    fs,
    io::{Read, Write},
    net::TcpStream,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    thread,
    time::{Duration, Instant},
};

use paxos_kv::{Custom, Failure, Operation};
use paxos_server::{
    Config, Error, NodeError, Protocol, Replicated, Start, StateMachine, client,
    inspect::inspect,
    states::{Comparison, compare},
};
use paxos_testbed::WAIT_LIMIT;
use serde::{Deserialize, Serialize};

use crate::{start_all, wait_until, with_timeout};

/// A state machine that misbehaves on request. Its answers are empty, so only comparing the states can reveal that the
/// nodes have diverged.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Faulty(u64);

#[derive(Serialize, Deserialize)]
enum Command {
    Set(u64),
    Increment,
    /// Makes the log longer without changing the state.
    Pad(String),
    /// Nondeterministic: sets a different number on each node.
    Diverge,
    /// Blocks for long enough to trigger the warning about a slow command.
    Sleep,
    /// This variant and the next two need a format that includes field names, so the log's encoding can't handle them.
    Optional {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        delay: Option<u8>,
    },
    Json(serde_json::Value),
    Flat {
        #[serde(flatten)]
        rest: BTreeMap<String, u8>,
    },
}

impl StateMachine for Faulty {
    const NAME: &'static str = "faulty/1";
    type Command = Command;
    type Query = ();
    type Answer = ();

    fn apply(&mut self, command: Command) {
        static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);
        self.0 = match command {
            Command::Set(number) => number,
            Command::Increment => self.0 + 1,
            Command::Pad(_) | Command::Optional { .. } | Command::Json(_) | Command::Flat { .. } => self.0,
            Command::Sleep => {
                thread::sleep(Duration::from_millis(100));
                self.0
            }
            Command::Diverge => NEXT_NUMBER.fetch_add(1, Relaxed),
        };
    }

    fn read(&self, (): ()) {
        panic!("on purpose");
    }
}

/// Returns the configurations for three nodes that serve metrics, each adjusted by `customise`.
pub(crate) fn configs_with_metrics(dir: &tempfile::TempDir, customise: impl Fn(Config) -> Config) -> Vec<Config> {
    let configs = Config::on_loopback(dir, 3).unwrap().into_iter();
    configs.map(|config| customise(config.metrics(([127, 0, 0, 1], 0).into()))).collect()
}

/// Starts a node that already has data.
async fn restart(config: &Config) -> Replicated<Faulty> {
    start_all(&[config.clone().start(Start::Member)]).await.remove(0)
}

/// Fetches the value of the metric `name` from the node's metrics endpoint.
pub(crate) fn read_metric(node: &Replicated<impl StateMachine>, name: &str) -> u64 {
    let mut stream = TcpStream::connect(node.metrics_address().unwrap()).unwrap();
    let mut response = String::new();
    stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
    stream.write_all(b"GET /metrics HTTP/1.1\r\n\r\n").unwrap();
    stream.read_to_string(&mut response).unwrap();
    response.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap()
}

/// Compares the nodes' states in the same way as `paxos kv status`.
fn compare_states(configs: &[Config]) -> Comparison {
    let nodes = configs[0].peers().map(|(node, address)| (node, address.parse().unwrap()));
    let config = client::Config::new(nodes.collect(), "paxos".into());
    let deadline = Instant::now() + WAIT_LIMIT;
    compare(&config, &inspect(&config, deadline), deadline)
}

#[tokio::test]
async fn idle_nodes_report_divergence() {
    let dir = tempfile::tempdir().unwrap();
    let configs = configs_with_metrics(&dir, |config| config);
    let nodes = start_all::<Faulty>(&configs).await;

    // Each node sees both of its peers match, and then diverge.
    for (command, diverged_peer_count) in [(Command::Set(1), 0), (Command::Diverge, 2)] {
        nodes[0].apply(command).await.unwrap();
        wait_until(async || nodes.iter().all(|node| read_metric(node, DIVERGED_PEERS_METRIC) == diverged_peer_count))
            .await;
        let is_expected = |comparison: Comparison| {
            comparison.compared.len() == 3 && comparison.different.is_some() == (diverged_peer_count > 0)
        };
        wait_until(async || is_expected(compare_states(&configs))).await;
    }
}

#[tokio::test]
async fn nodes_compare_states_during_writes_and_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let configs = configs_with_metrics(&dir, |config| config.protocol(Protocol::Raft));
    let mut nodes = start_all::<Faulty>(&configs).await;

    let ((), slot) = nodes[2].apply_with_slot(Command::Set(7)).await.unwrap();
    nodes[2].shutdown().await.unwrap();
    nodes[2] = restart(&configs[2]).await;

    // The nodes keep comparing their states, and don't raise a false alarm.
    wait_until(async || {
        nodes[0].apply(Command::Increment).await.unwrap();
        assert!(nodes.iter().all(|node| read_metric(node, DIVERGED_PEERS_METRIC) == 0));
        nodes.iter().all(|node| read_metric(node, "paxos_state_compared_slot") > slot.0)
    })
    .await;

    // A real divergence is detected while the writes continue.
    nodes[0].apply(Command::Diverge).await.unwrap();
    let write_until_rejected = async { while nodes[0].apply(Command::Increment).await.is_ok() {} };
    let all_report_divergence =
        wait_until(async || nodes.iter().all(|node| read_metric(node, DIVERGED_PEERS_METRIC) == 2));
    tokio::select! {
        () = all_report_divergence => {}
        () = write_until_rejected => panic!("a write failed, but some nodes report no divergence"),
    }
}

#[tokio::test]
#[cfg_attr(not(unix), ignore = "it copies files that are locked")]
async fn a_node_detects_that_the_majority_was_rolled_back() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());

    // In Multi-Paxos, the majority fetches the lost slots from the third node, except for those in which it has already
    // chosen a new value.
    let multi_configs = configs_with_metrics(&dirs[0], |config| config);
    let (_majority, third_node) = roll_back_majority(&multi_configs, 0).await;
    let third_node = third_node.unwrap();
    wait_until(async || read_metric(&third_node, DIVERGED_PEERS_METRIC) > 0).await;
    let shows_divergence =
        |comparison: Comparison| comparison.ahead.contains(&third_node.id()) || comparison.different.is_some();
    wait_until(async || shows_divergence(compare_states(&multi_configs))).await;
    wait_until(async || third_node.read_local(|_| ()).await.is_err()).await;

    // In Raft, the majority's log ends before the third node's snapshot. Even so, the third node must not acknowledge
    // the leader's entries.
    let mut raft_configs = configs_with_metrics(&dirs[1], |config| config.protocol(Protocol::Raft));
    raft_configs[2] = raft_configs[2].clone().checkpoint_threshold(1_000);
    let (_majority, third_node) = roll_back_majority(&raft_configs, 200_000).await;
    let reason = match third_node {
        Ok(node) => with_timeout(node.ended()).await,
        Err(error) => error,
    };
    assert!(matches!(&reason, NodeError::Panicked(text) if text.contains("may have the only copy")), "{reason}");
}

/// Rolls back two of the three nodes to old copies of their data, has them choose a new command, and then restarts the
/// third node. Returns the two nodes and the result of starting the third.
///
/// `padding_bytes` is the size of each of the commands that the rollback loses.
async fn roll_back_majority(configs: &[Config], padding_bytes: usize) -> ([Node; 2], Result<Node, NodeError>) {
    let nodes = start_all::<Faulty>(configs).await;
    for node in &nodes {
        node.apply(Command::Increment).await.unwrap();
    }

    // Copy the files of n1 and n2.
    let files = configs[..2].iter().flat_map(|config| fs::read_dir(config.data()).unwrap());
    let read_file = |file: fs::DirEntry| Some((file.path(), fs::read(file.path()).ok()?));
    let old_files: Vec<_> = files.flatten().filter_map(read_file).collect();

    // Write commands that the copies don't contain.
    for _ in 0..70 {
        nodes[2].apply(Command::Pad("x".repeat(padding_bytes))).await.unwrap();
    }
    nodes[2].read(|_| ()).await.unwrap();

    // Stop the nodes, n3 first, and put the copies back.
    for node in nodes.into_iter().rev() {
        drop(node);
    }
    for (file, bytes) in &old_files {
        fs::write(file, bytes).unwrap();
    }

    let majority = [restart(&configs[0]).await, restart(&configs[1]).await];
    majority[0].apply(Command::Set(100)).await.unwrap();
    (majority, Node::start(configs[2].clone().start(Start::Member).deadline(WAIT_LIMIT)).await)
}

type Node = Replicated<Faulty>;

#[tokio::test]
async fn a_panicking_query_fails_without_harming_the_cluster() {
    for use_leases in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let configs = configs_with_metrics(&dir, |config| config.leases(use_leases));
        let mut nodes = start_all::<Faulty>(&configs).await;

        // Try a linearizable query, a query to one node, and a query that goes through the log.
        let client = nodes[0].client();
        let expected_error = Err(client::Error::Failed(Failure::Unreadable));
        assert_eq!(client.ask::<Faulty>(&()).await, expected_error);
        wait_until(async || client.ask_node::<Faulty>(nodes[1].id(), &()).await == expected_error).await;
        let logged_query = Operation::Read(Custom::<Faulty>::query(&()).unwrap());
        assert_eq!(client.execute(logged_query).await.map(drop), expected_error);

        // The cluster still works, and a node can restart with the query in its log.
        nodes[2].apply(Command::Set(7)).await.unwrap();
        nodes[2].shutdown().await.unwrap();
        nodes[2] = restart(&configs[2]).await;
        for node in &nodes {
            assert_eq!(node.read(|state| state.0).await.unwrap(), 7);
        }
    }
}

#[tokio::test]
async fn an_undecodable_command_is_rejected_with_an_explanation() {
    let (_dir, configs) = crate::cluster_configs(1, Protocol::Multi);
    let node = start_all::<Faulty>(&configs).await.remove(0);
    let command_builders: [fn() -> Command; 3] =
        [|| Command::Optional { delay: None }, || Command::Json(7.into()), || Command::Flat { rest: [].into() }];

    for build_command in command_builders {
        let Err(Error::Encoding(reason)) = node.apply(build_command()).await else { panic!("another result") };
        assert!(reason.contains("guards::Command") && reason.contains("skip_serializing_if"), "{reason}");
        assert_eq!(node.apply_with_slot(build_command()).await, Err(Error::Encoding(reason.clone())));
        let allowed_errors = [client::Error::NotDone(reason), client::Error::Failed(Failure::Unreadable)];
        assert!(allowed_errors.contains(&node.client().apply::<Faulty>(&build_command()).await.unwrap_err()));
    }

    assert_eq!(node.apply(Command::Optional { delay: Some(1) }).await, Ok(()));
}

#[tokio::test]
async fn a_slow_command_logs_a_warning() {
    let warnings = crate::capture_warnings(7);
    let dir = tempfile::tempdir().unwrap();
    let (_spare_dir, spare_configs) = crate::cluster_configs(1, Protocol::Multi);
    let id = paxos_server::NodeId(7);

    let config = Config::new(id, dir.path().join("n7"), spare_configs[0].peers().map(|(_, address)| (id, address)));
    let node = start_all::<Faulty>(&[config.start(Start::NewCluster)]).await.remove(0);
    node.apply(Command::Sleep).await.unwrap();

    assert!(warnings().contains("`apply` is slow"), "{}", warnings());
}

/// The number of peers whose state differs from this node's.
pub(crate) const DIVERGED_PEERS_METRIC: &str = "paxos_peers_with_different_state";
