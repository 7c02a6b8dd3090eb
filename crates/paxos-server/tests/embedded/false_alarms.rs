//! Tests that correct nodes never find their states different, which would keep them from serving clients.

use std::fs;

use paxos_kv::Map;
use paxos_server::{Config, NodeId, Protocol, Replicated, Start, StateMachine, Upgrade};
use serde::{Deserialize, Serialize};

use crate::{
    guards::{DIVERGED_PEERS_METRIC, configs_with_metrics, read_metric},
    start_all, wait_until, with_timeout,
};

/// Texts by number, which a snapshot saves in several parts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Texts(Map<u8, String>);

impl StateMachine for Texts {
    const NAME: &'static str = "texts";
    type Command = (u8, String);
    type Query = ();
    type Answer = u64;

    fn apply(&mut self, (number, text): (u8, String)) -> u64 {
        self.0.insert(number, text);
        self.0.len() as u64
    }

    fn read(&self, (): ()) -> u64 {
        self.0.len() as u64
    }

    fn part(&self, after: Option<&Self>) -> Option<Self> {
        self.0.part(after.map(|after| &after.0), 3).map(Self)
    }

    fn join(&mut self, part: Self) {
        self.0.append(part.0);
    }
}

/// The next version of [`Texts`], which has a different state and different answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct CountedTexts(Texts, u64);

impl StateMachine for CountedTexts {
    const NAME: &'static str = Texts::NAME;
    const VERSION: u32 = 2;
    type Command = (u8, String);
    type Query = ();
    type Answer = u64;

    fn upgrade() -> Upgrade<Self> {
        Upgrade::with(|texts| Self(texts, 0))
    }

    fn apply(&mut self, command: (u8, String)) -> u64 {
        self.1 += 1;
        self.0.apply(command) + self.1
    }

    fn read(&self, (): ()) -> u64 {
        self.1
    }
}

#[tokio::test]
async fn snapshots_lost_disks_and_membership_changes_raise_no_alarm() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let dir = tempfile::tempdir().unwrap();
        let configs = configs_with_metrics(&dir, |config| config.protocol(protocol).checkpoint_threshold(1_000));
        let mut nodes = start_all::<Texts>(&configs).await;
        assert_no_alarm(&nodes, NO_NODES).await;

        // n3 misses a snapshot, and receives it from a peer. In Multi-Paxos, it can even lose its disk.
        nodes.remove(2).shutdown().await.unwrap();
        write_past_a_snapshot(&nodes[0]).await;
        if protocol == Protocol::Multi {
            fs::remove_dir_all(configs[2].data()).unwrap();
        }
        nodes.push(start(configs[2].clone().start(Start::Member)).await);
        assert_no_alarm(&nodes, NO_NODES).await;

        // n4 starts as a learner and replaces n1.
        let id = NodeId(4);
        let spare_configs = Config::on_loopback("", 1).unwrap(); // used only to get a free address
        let (_, address) = spare_configs[0].peers().next().unwrap();
        let config = Config::new(id, dir.path().join("n4"), configs[0].peers().chain([(id, address)]));
        nodes.push(start(config.protocol(protocol).metrics(([127, 0, 0, 1], 0).into()).start(Start::Join)).await);
        with_timeout(nodes[1].replace_member(NodeId(1), id, address)).await.unwrap();
        assert_no_alarm(&nodes[1..], NO_NODES).await;
    }
}

#[tokio::test]
async fn a_restore_and_a_rolling_upgrade_raise_no_alarm() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let backup_file = dirs[0].path().join("backup");
    let source = start::<Texts>(Config::on_loopback(&dirs[0], 1).unwrap().remove(0)).await;
    write_past_a_snapshot(&source).await;
    source.backup(&backup_file).await.unwrap();

    let configs = configs_with_metrics(&dirs[1], |config| {
        config.cluster("second").protocol(Protocol::Raft).start(Start::FromBackup(backup_file.clone()))
    });
    let mut old_nodes = start_all::<Texts>(&configs).await;
    assert_no_alarm(&old_nodes, NO_NODES).await;

    let mut new_nodes = Vec::new();
    for config in configs {
        old_nodes.remove(0).shutdown().await.unwrap();
        new_nodes.push(start::<CountedTexts>(config.start(Start::Member)).await);
        assert_no_alarm(&new_nodes, &old_nodes).await;
    }

    // The counter runs once the new version is in effect.
    wait_until(async || {
        new_nodes[0].apply((0, String::new())).await.unwrap();
        new_nodes[0].read(|texts| texts.1).await.unwrap() > 0
    })
    .await;
    assert_no_alarm(&new_nodes, NO_NODES).await;
}

async fn start<M: StateMachine>(config: Config) -> Replicated<M> {
    start_all(&[config]).await.remove(0)
}

/// Writes more than the 8 MiB after which a node takes a snapshot.
async fn write_past_a_snapshot(node: &Replicated<Texts>) {
    for number in 0..50 {
        node.apply((number % 10, "x".repeat(200_000))).await.unwrap();
    }
}

/// Waits until every node has compared a state that includes a new write, first under load and then at rest. Asserts
/// throughout that no node reports a difference or rejects a read.
async fn assert_no_alarm(
    nodes: &[Replicated<impl StateMachine<Command = (u8, String)>>],
    others: &[Replicated<Texts>],
) {
    for is_under_load in [true, false] {
        let (_, slot) = nodes[0].apply_with_slot((100, "first".into())).await.unwrap();
        wait_until(async || {
            if is_under_load {
                nodes[0].apply((101, "next".into())).await.unwrap();
            }
            compared_slot(nodes).await.min(compared_slot(others).await) >= slot.0
        })
        .await;
    }
}

/// Asserts that none of `nodes` has raised an alarm, and returns the slot up to which all of them have been compared.
async fn compared_slot(nodes: &[Replicated<impl StateMachine>]) -> u64 {
    let mut lowest_slot = u64::MAX;
    for node in nodes {
        node.read_local(|_| ()).await.unwrap();
        lowest_slot = lowest_slot.min(read_metric(node, "paxos_state_compared_slot"));
        assert_eq!(read_metric(node, DIVERGED_PEERS_METRIC), 0, "{}", node.id());
    }
    lowest_slot
}

const NO_NODES: &[Replicated<Texts>] = &[];
