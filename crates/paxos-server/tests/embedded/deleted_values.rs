//! Tests that the backups of a custom state machine, and the nodes restored from them, hold only the current state.

use std::{fs, mem, path::Path, slice, thread};

use paxos_kv::{Batch, Command, Custom, SessionId};
use paxos_messages::{
    Ballot, Slot, Vote,
    multi::{Entry, Record},
};
use paxos_node::{Disk as _, Identity, Store};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_server::{
    Config, Protocol, Replicated, Start, StateMachine,
    backup::{Backup, BackupError},
    client,
};
use paxos_testbed::WAIT_LIMIT;
use serde::{Deserialize, Serialize};
use tempfile::tempdir;
use tokio::{
    sync::{Mutex, Notify},
    task::spawn_blocking,
};

use crate::{Sum, cluster_configs, start_all, wait_until, with_timeout};

/// Holds one text. A command replaces it and responds with the previous one, which the client's session then stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Vault(String);

impl StateMachine for Vault {
    const NAME: &'static str = "vault";
    type Command = String;
    type Query = ();
    type Answer = String;

    fn apply(&mut self, text: String) -> String {
        mem::replace(&mut self.0, text)
    }

    fn read(&self, (): ()) -> String {
        self.0.clone()
    }
}

#[tokio::test]
async fn no_way_of_taking_a_backup_keeps_an_overwritten_value() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (dir, configs) = cluster_configs(1, protocol);
        let files = ["embedded", "cluster", "node", "directory"].map(|name| dir.path().join(name));
        let node = start_all::<Vault>(&configs).await.remove(0);
        node.apply(SECRET.into()).await.unwrap();
        assert_eq!(node.apply(CURRENT.into()).await.unwrap(), SECRET);

        node.backup(&files[0]).await.unwrap();
        let config = client_config(&configs[0]);
        let take_backups = move || [Backup::of_cluster(&config), Backup::of_node(&config, NodeId(1))];
        for (backup, file) in spawn_blocking(take_backups).await.unwrap().into_iter().zip(&files[1..]) {
            backup.unwrap().save(file).unwrap();
        }

        // Only the right state machine can execute the log of a stopped node.
        drop(node);
        let data = configs[0].data();
        assert!(matches!(Backup::of_directory(data), Err(BackupError::NeedsCode(_))));
        assert!(matches!(Backup::of_directory_with::<Sum>(data), Err(BackupError::NeedsCode(_))));
        Backup::of_directory_with::<Vault>(data).unwrap().save(&files[3]).unwrap();

        for file in &files {
            assert!(!contains_secret(file), "{}", file.display());
            assert_restores_only_the_current_value(file, protocol).await;
        }
    }
}

#[tokio::test]
async fn a_node_without_a_quorum_executes_its_unconfirmed_entries_for_the_backup() {
    let (dir, configs) = cluster_configs(2, Protocol::Multi);
    drop(start_all::<Vault>(&configs[..1]).await);

    // Give the node votes that it can't confirm on its own. The last one comes after a gap.
    let data = configs[0].data();
    let (mut log, _) = Store::open(data, Identity::read(data).unwrap()).unwrap();
    for (slot, text) in [(0, SECRET), (1, CURRENT), (3, SECRET)] {
        let operation = Custom::<Vault>::operation(&text.into()).unwrap();
        let write = Command::Do { session: SessionId(1), sequence: slot, acknowledged: 0, operation };
        let value = Entry::Command(Batch::of(&[Command::Open { nonce: slot }, write]));
        let ballot = Ballot { round: 100, node: NodeId(2) };
        log.append(&Record::Accepted(Slot(slot), Vote { ballot, value })).unwrap();
    }
    log.sync().unwrap();
    drop(log);

    let node = start_all::<Vault>(&configs[..1]).await.remove(0);
    let config = client_config(&configs[0]);
    let backup = spawn_blocking(move || Backup::of_node(&config, NodeId(1))).await.unwrap().unwrap();
    let summary = backup.summary();
    assert_eq!((summary.slots, summary.unconfirmed, summary.left_out), (2, 2, 1));
    assert_eq!(node.status().await.unwrap().applied, Slot(0), "the node's own state is unchanged");

    let file = dir.path().join("backup");
    backup.save(&file).unwrap();
    assert!(!contains_secret(&file));
    assert_restores_only_the_current_value(&file, Protocol::Multi).await;
}

/// The file holds a log with both values. It was written by `paxos backup` in the format of version 0.12.2.
#[tokio::test]
async fn a_node_executes_the_log_in_a_backup_before_it_stores_anything() {
    let file = Path::new("tests/embedded/vault-log.backup");
    assert!(contains_secret(file));
    assert_restores_only_the_current_value(file, Protocol::Multi).await;

    // `Backup::restore` has to copy the log. Such a node must still have the same digest as one that has executed it.
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (_dir, configs) = cluster_configs(2, protocol);
        let quorums = Quorums::majority(NodeSet::first(2)).unwrap();
        Backup::read(file).unwrap().restore(configs[0].data(), NodeId(1), "second", protocol, &quorums).unwrap();
        let nodes = start_all::<Vault>(&[
            configs[0].clone().cluster("second").start(Start::Member),
            configs[1].clone().cluster("second").start(Start::FromBackup(file.into())),
        ])
        .await;

        assert_eq!(nodes[0].apply("next".into()).await.unwrap(), CURRENT);
        wait_until(async || nodes[0].status().await.unwrap().digest == nodes[1].status().await.unwrap().digest).await;
    }
}

/// A state whose encoding waits for as long as the test holds [`ENCODING_GATE`].
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
struct Slow(u64);

static ENCODING_GATE: Mutex<()> = Mutex::const_new(());
static ENCODING_STARTED: Notify = Notify::const_new();

impl Serialize for Slow {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if thread::current().name() == Some("backup") {
            ENCODING_STARTED.notify_one();
            drop(ENCODING_GATE.blocking_lock());
        }
        serializer.serialize_newtype_struct("Slow", &self.0)
    }
}

impl StateMachine for Slow {
    const NAME: &'static str = "slow";
    type Command = ();
    type Query = ();
    type Answer = u64;

    fn apply(&mut self, (): ()) -> u64 {
        self.0 += 1;
        self.0
    }

    fn read(&self, (): ()) -> u64 {
        self.0
    }
}

#[tokio::test]
async fn a_node_keeps_serving_while_it_encodes_backups() {
    let (dir, configs) = cluster_configs(1, Protocol::Multi);
    let node: Replicated<Slow> = start_all(&configs).await.remove(0);
    node.apply(()).await.unwrap();

    let gate = ENCODING_GATE.lock().await;
    let write_meanwhile = async {
        with_timeout(ENCODING_STARTED.notified()).await;
        assert_eq!(node.apply(()).await, Ok(2));
        drop(gate);
    };
    let [first_file, second_file] = ["first", "second"].map(|name| dir.path().join(name));
    let (first, second, ()) = tokio::join!(node.backup(first_file), node.backup(second_file), write_meanwhile);
    assert!(first.unwrap().is_complete && second.unwrap().is_complete);
}

/// Restores `file` as a cluster of one node, and checks its state and its log.
async fn assert_restores_only_the_current_value(file: &Path, protocol: Protocol) {
    let dir = tempdir().unwrap();
    let config = Config::on_loopback(&dir, 1).unwrap().remove(0);
    let config = config.protocol(protocol).cluster("second").start(Start::FromBackup(file.into()));

    let node = start_all::<Vault>(slice::from_ref(&config)).await.remove(0);
    assert_eq!(node.read(|vault| vault.0.clone()).await.unwrap(), CURRENT);
    assert!(!contains_secret(&config.data().join("wal")));
}

/// Returns the configuration for a client of the node with this `config`.
fn client_config(config: &Config) -> client::Config {
    let nodes = config.peers().take(1).map(|(id, address)| (id, address.to_string().parse().unwrap())).collect();
    client::Config { deadline: WAIT_LIMIT, ..client::Config::new(nodes, "paxos".into()) }
}

fn contains_secret(file: &Path) -> bool {
    fs::read(file).unwrap().windows(SECRET.len()).any(|bytes| bytes == SECRET.as_bytes())
}

const SECRET: &str = "overwritten-secret";
const CURRENT: &str = "current-value";
