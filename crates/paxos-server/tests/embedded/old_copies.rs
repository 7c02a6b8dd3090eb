//! Nodes with old copies of their data, and the node that is right among them.

use std::{fs, path::PathBuf};

use paxos_kv::Batch;
use paxos_messages::{
    Slot, Vote,
    multi::{self, Entry},
};
use paxos_node::{Disk, Identity, Store};
use paxos_raft as raft;
use paxos_server::{Config, NodeError, Protocol, Replicated, Start, backup::Backup};
use serde::{Serialize, de::DeserializeOwned};

use crate::{Sum, leader_of, soon, start_all, until};

#[tokio::test]
async fn a_long_log_of_an_earlier_term_does_not_hide_an_old_copy() {
    with_stale_end::<raft::Record<Batch>>(Protocol::Raft, |old, newer| {
        let is_term = |record: &&_| matches!(record, raft::Record::Term(_) | raft::Record::Voted(..));
        let Some(raft::Record::Term(term) | raft::Record::Voted(term, _)) = old.iter().rfind(is_term) else { panic!() };
        let entries = (0..STALE).map(|slot| raft::Record::Appended(Slot(slot), *term, Entry::Noop));
        entries.chain(newer.iter().rfind(is_term).cloned()).collect()
    })
    .await;
}

#[tokio::test]
async fn a_late_vote_of_an_earlier_ballot_does_not_hide_an_old_copy() {
    with_stale_end::<multi::Record<Batch>>(Protocol::Multi, |old, newer| {
        let promised = |log: &[_]| {
            log.iter().rev().find_map(|it| if let multi::Record::Promised(ballot) = it { Some(*ballot) } else { None })
        };
        let vote = Vote { ballot: promised(old).unwrap(), value: Entry::Noop };
        vec![multi::Record::Accepted(Slot(STALE), vote), multi::Record::Promised(promised(newer).unwrap())]
    })
    .await;
}

/// Runs two of three nodes twice. A follower then gets the data of its first run, and further records. `stale_end`
/// makes them from the logs after both runs.
async fn with_stale_end<R: Serialize + DeserializeOwned>(protocol: Protocol, stale_end: fn(&[R], &[R]) -> Vec<R>) {
    let dir = tempfile::tempdir().unwrap();
    let configs = &configs(&dir, protocol)[..2];
    start_all::<Sum>(configs).await[0].apply(1).await.unwrap();
    let copies = [0, 1].map(|node| copy(&configs[node]));
    let mut nodes = start_all::<Sum>(configs).await;
    nodes[0].apply(2).await.unwrap();
    let follower = 1 - leader_of(&nodes).await;
    drop(nodes.remove(follower));
    let (config, data) = (&configs[follower], configs[follower].data());
    let newer = Store::<R>::read(data).unwrap();
    restore(&copies[follower]);
    let (mut store, old) = Store::<R>::open(data, Identity::read(data).unwrap()).unwrap();
    stale_end(&old, &newer).iter().for_each(|record| store.append(record).unwrap());
    store.sync().unwrap();
    drop(store);
    let why = end_of(config).await;
    assert!(matches!(why, NodeError::OldCopy(_)), "{why}");
}

#[tokio::test]
async fn the_node_that_disagrees_with_old_copies_keeps_its_writes_for_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let configs = configs(&dir, Protocol::Raft);
    start_all::<Sum>(&configs).await[0].apply(1).await.unwrap();
    let copies = [0, 1].map(|node| copy(&configs[node]));
    let nodes = start_all::<Sum>(&configs).await;
    for _ in 0..20 {
        nodes[2].apply(1).await.unwrap();
    }
    assert_eq!(nodes[2].read(|sum| sum.0).await.unwrap(), 21);
    let right = term(&nodes).await;
    drop(nodes);
    copies.iter().for_each(|copy| restore(copy));
    let mut wrong = Vec::new();
    until(async || {
        wrong.clear();
        wrong = start_all::<Sum>(&configs[..2]).await;
        right < term(&wrong).await
    })
    .await;

    let why = end_of(&configs[2]).await;
    let is_explained =
        |text: &str| text.starts_with("Agreement: ") && text.contains("only copy of acknowledged writes");
    assert!(matches!(&why, NodeError::Panicked(text) if is_explained(text)), "{why}");
    assert_eq!(Replicated::<Sum>::start(configs[2].clone()).await.unwrap_err(), why);
    let file = dir.path().join("n3.backup");
    Backup::of_directory(configs[2].data()).unwrap().save(&file).unwrap();
    let new = Config::on_loopback(dir.path().join("saved"), 1).unwrap().remove(0);
    let saved = start_all::<Sum>(&[new.cluster("saved").start(Start::FromBackup(file))]).await;
    assert_eq!(saved[0].read(|sum| sum.0).await.unwrap(), 21);
}

fn configs(dir: &tempfile::TempDir, protocol: Protocol) -> Vec<Config> {
    Config::on_loopback(dir, 3).unwrap().into_iter().map(|config| config.protocol(protocol)).collect()
}

/// The term of a leader.
async fn term(nodes: &[Replicated<Sum>]) -> u64 {
    let mut ballot = None;
    until(async || {
        ballot = nodes[leader_of(nodes).await].status().await.unwrap().ballot;
        ballot.is_some()
    })
    .await;
    ballot.unwrap().round
}

/// Starts a node that must end by itself.
async fn end_of(config: &Config) -> NodeError {
    match Replicated::<Sum>::start(config.clone()).await {
        Ok(node) => soon(node.ended()).await,
        Err(why) => why,
    }
}

/// The files of a stopped node.
fn copy(config: &Config) -> Vec<(PathBuf, Vec<u8>)> {
    let files = fs::read_dir(config.data()).unwrap().map(|file| file.unwrap().path());
    files.map(|file| (file.clone(), fs::read(file).unwrap())).collect()
}

fn restore(copy: &[(PathBuf, Vec<u8>)]) {
    copy.iter().for_each(|(file, bytes)| fs::write(file, bytes).unwrap());
}

/// A slot far after those of the test.
const STALE: u64 = 100;
