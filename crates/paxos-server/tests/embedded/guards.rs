//! Nodes with different states, queries that panic, commands that cannot be decoded, and slow ones.

use std::{
    collections::BTreeMap,
    fs::{self, File},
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

use crate::{soon, start_all, until};

/// Its answers never show its number.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Faulty(u64);

#[derive(Serialize, Deserialize)]
enum Command {
    Set(u64),
    Increase,
    /// Makes the log longer.
    Pad(String),
    /// Each node gets another number.
    Draw,
    Sleep,
    /// These types need the names of fields.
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
        static NEXT: AtomicU64 = AtomicU64::new(0);
        self.0 = match command {
            Command::Set(number) => number,
            Command::Increase => self.0 + 1,
            Command::Pad(_) | Command::Optional { .. } | Command::Json(_) | Command::Flat { .. } => self.0,
            Command::Sleep => {
                thread::sleep(Duration::from_millis(100));
                self.0
            }
            Command::Draw => NEXT.fetch_add(1, Relaxed),
        };
    }

    fn read(&self, (): ()) {
        panic!("on purpose");
    }
}

fn configs(dir: &tempfile::TempDir, change: impl Fn(Config) -> Config) -> Vec<Config> {
    let configs = Config::on_loopback(dir, 3).unwrap().into_iter();
    configs.map(|config| change(config.metrics(([127, 0, 0, 1], 0).into()))).collect()
}

async fn restart(config: &Config) -> Replicated<Faulty> {
    start_all(&[config.clone().start(Start::Member)]).await.remove(0)
}

fn metric(node: &Replicated<Faulty>, name: &str) -> u64 {
    let (mut stream, mut text) = (TcpStream::connect(node.metrics_address().unwrap()).unwrap(), String::new());
    stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
    stream.write_all(b"GET /metrics HTTP/1.1\r\n\r\n").unwrap();
    stream.read_to_string(&mut text).unwrap();
    text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap()
}

/// What `kv status` finds.
fn status(configs: &[Config]) -> Comparison {
    let nodes = configs[0].peers().map(|(node, address)| (node, address.parse().unwrap()));
    let (config, deadline) = (client::Config::new(nodes.collect(), "paxos".into()), Instant::now() + WAIT_LIMIT);
    compare(&config, &inspect(&config, deadline), deadline)
}

#[tokio::test]
async fn idle_nodes_notice_different_states_until_they_are_equal_again() {
    let dir = tempfile::tempdir().unwrap();
    let configs = configs(&dir, |config| config);
    let nodes = start_all::<Faulty>(&configs).await;
    for (command, peers) in [(Command::Draw, 2), (Command::Set(1), 0)] {
        nodes[0].apply(command).await.unwrap();
        until(async || nodes.iter().all(|node| metric(node, DIFFERENT) == peers)).await;
        let is_expected = |found: Comparison| found.compared.len() == 3 && found.different.is_some() == (0 < peers);
        until(async || is_expected(status(&configs))).await;
    }
}

#[tokio::test]
async fn nodes_compare_their_states_while_writes_go_on_also_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let configs = configs(&dir, |config| config.protocol(Protocol::Raft));
    let mut nodes = start_all::<Faulty>(&configs).await;
    let ((), slot) = nodes[2].apply_with_slot(Command::Set(7)).await.unwrap();
    nodes[2].shutdown().await.unwrap();
    nodes[2] = restart(&configs[2]).await;
    until(async || {
        nodes[0].apply(Command::Increase).await.unwrap();
        assert!(nodes.iter().all(|node| metric(node, DIFFERENT) == 0));
        nodes.iter().all(|node| slot.0 < metric(node, "paxos_state_compared_slot"))
    })
    .await;
    nodes[0].apply(Command::Draw).await.unwrap();
    until(async || {
        nodes[0].apply(Command::Increase).await.unwrap();
        nodes.iter().all(|node| metric(node, DIFFERENT) == 2)
    })
    .await;
}

#[tokio::test]
#[cfg_attr(not(unix), ignore = "it copies files that are locked")]
async fn a_node_notices_that_a_majority_has_returned_to_old_copies() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    // The majority fetches the slots that it has not decided again.
    let multi = configs(&dirs[0], |config| config);
    let (_majority, newer) = with_old_copies(&multi, 0).await;
    let newer = newer.unwrap();
    until(async || 0 < metric(&newer, DIFFERENT)).await;
    let is_alarm = |found: Comparison| found.ahead.contains(&newer.id()) || found.different.is_some();
    until(async || is_alarm(status(&multi))).await;
    // The majority stays below the snapshot of the third node. This node still must not confirm the entries of its
    // leader.
    let mut raft = configs(&dirs[1], |config| config.protocol(Protocol::Raft));
    raft[2] = raft[2].clone().checkpoint_past(1_000);
    let (_majority, newer) = with_old_copies(&raft, 200_000).await;
    let why = match newer {
        Ok(newer) => soon(newer.ended()).await,
        Err(why) => why,
    };
    assert!(matches!(&why, NodeError::Panicked(text) if text.contains("may have the only copy")), "{why}");
}

/// Returns the two nodes that run with old copies, and the start of the third one.
async fn with_old_copies(configs: &[Config], padding: usize) -> ([Node; 2], Result<Node, NodeError>) {
    let nodes = start_all::<Faulty>(configs).await;
    for node in &nodes {
        node.apply(Command::Increase).await.unwrap();
    }
    let files = configs[..2].iter().flat_map(|config| fs::read_dir(config.data()).unwrap());
    let read = |file: fs::DirEntry| Some((file.path(), fs::read(file.path()).ok()?));
    let copies: Vec<_> = files.flatten().filter_map(read).collect();
    for _ in 0..70 {
        nodes[2].apply(Command::Pad("x".repeat(padding))).await.unwrap();
    }
    nodes[2].read(|_| ()).await.unwrap();
    nodes.into_iter().rev().for_each(drop);
    copies.iter().for_each(|(file, bytes)| fs::write(file, bytes).unwrap());
    let majority = [restart(&configs[0]).await, restart(&configs[1]).await];
    majority[0].apply(Command::Set(100)).await.unwrap();
    (majority, Node::start(configs[2].clone().start(Start::Member).deadline(WAIT_LIMIT)).await)
}

type Node = Replicated<Faulty>;

#[tokio::test]
async fn each_kind_of_read_fails_alone_if_it_panics() {
    for leases in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let configs = configs(&dir, |config| config.leases(leases));
        let mut nodes = start_all::<Faulty>(&configs).await;
        let (client, failed) = (nodes[0].client(), Err(client::Error::Failed(Failure::Unreadable)));
        assert_eq!(client.ask::<Faulty>(&()).await, failed);
        until(async || client.ask_node::<Faulty>(nodes[1].id(), &()).await == failed).await;
        let logged = Operation::Read(Custom::<Faulty>::query(&()).unwrap());
        assert_eq!(client.execute(logged).await.map(drop), failed);
        nodes[2].apply(Command::Set(7)).await.unwrap();
        nodes[2].shutdown().await.unwrap();
        nodes[2] = restart(&configs[2]).await;
        for node in &nodes {
            assert_eq!(node.read(|state| state.0).await.unwrap(), 7);
        }
    }
}

#[tokio::test]
async fn a_command_that_cannot_be_decoded_is_refused_with_this_cause() {
    let (_place, configs) = crate::configs(1, Protocol::Multi);
    let node = start_all::<Faulty>(&configs).await.remove(0);
    let commands: [fn() -> Command; 3] =
        [|| Command::Optional { delay: None }, || Command::Json(7.into()), || Command::Flat { rest: [].into() }];
    for command in commands {
        let Err(Error::Encoding(why)) = node.apply(command()).await else { panic!("another result") };
        assert!(why.contains("guards::Command") && why.contains("skip_serializing_if"), "{why}");
        assert_eq!(node.apply_with_slot(command()).await, Err(Error::Encoding(why.clone())));
        let expected = [client::Error::NotDone(why), client::Error::Failed(Failure::Unreadable)];
        assert!(expected.contains(&node.client().apply::<Faulty>(&command()).await.unwrap_err()));
    }
    assert_eq!(node.apply(Command::Optional { delay: Some(1) }).await, Ok(()));
}

#[tokio::test]
async fn a_slow_command_causes_a_warning() {
    // All tests of this program share the subscriber, but only this one has a node n7.
    let (dir, (_other, spare)) = (tempfile::tempdir().unwrap(), crate::configs(1, Protocol::Multi));
    let (log, id) = (dir.path().join("log"), paxos_server::NodeId(7));
    let subscriber = tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_ansi(false);
    subscriber.with_writer(File::create(&log).unwrap()).init();
    let config = Config::new(id, dir.path().join("n7"), spare[0].peers().map(|(_, address)| (id, address)));
    let node = start_all::<Faulty>(&[config.start(Start::NewCluster)]).await.remove(0);
    node.apply(Command::Sleep).await.unwrap();
    let log = fs::read_to_string(log).unwrap();
    assert!(log.lines().any(|line| line.contains("`apply` is slow") && line.contains("node=n7")), "{log}");
}

const DIFFERENT: &str = "paxos_peers_with_different_state";
