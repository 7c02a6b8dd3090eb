//! Tests nodes that were rolled back to an old copy of their data, and what happens to the node that still has the
//! current data.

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

use crate::{Sum, start_all, wait_for_leader, wait_until, with_timeout};

#[tokio::test]
async fn a_long_log_from_an_earlier_term_does_not_hide_an_old_copy() {
    // Append many entries from the old term, followed by the record of the new term.
    assert_old_copy_is_detected::<raft::Record<Batch>>(Protocol::Raft, |old_log, new_log| {
        let is_term_record = |record: &&_| matches!(record, raft::Record::Term(_) | raft::Record::Voted(..));
        let Some(raft::Record::Term(term) | raft::Record::Voted(term, _)) = old_log.iter().rfind(is_term_record) else {
            panic!()
        };
        let entries = (0..DISTANT_SLOT).map(|slot| raft::Record::Appended(Slot(slot), *term, Entry::Noop));
        entries.chain(new_log.iter().rfind(is_term_record).cloned()).collect()
    })
    .await;
}

#[tokio::test]
async fn a_high_slot_vote_from_an_earlier_ballot_does_not_hide_an_old_copy() {
    // Append a vote for a distant slot in the old ballot, followed by the promise of the new ballot.
    assert_old_copy_is_detected::<multi::Record<Batch>>(Protocol::Multi, |old_log, new_log| {
        let last_promise = |log: &[_]| {
            log.iter().rev().find_map(|record| match record {
                multi::Record::Promised(ballot) => Some(*ballot),
                _ => None,
            })
        };
        let vote = Vote { ballot: last_promise(old_log).unwrap(), value: Entry::Noop };
        vec![multi::Record::Accepted(Slot(DISTANT_SLOT), vote), multi::Record::Promised(last_promise(new_log).unwrap())]
    })
    .await;
}

/// Checks that a rolled-back follower stops with `OldCopy`, even if extra records make its log look up to date.
///
/// Runs two of three nodes twice, rolls the follower back to its data from the first run, and appends the records that
/// `build_extra_records` derives from the follower's logs after the first and the second run.
async fn assert_old_copy_is_detected<R: Serialize + DeserializeOwned>(
    protocol: Protocol,
    build_extra_records: fn(&[R], &[R]) -> Vec<R>,
) {
    let dir = tempfile::tempdir().unwrap();
    let configs = &three_node_configs(&dir, protocol)[..2];
    start_all::<Sum>(configs).await[0].apply(1).await.unwrap();
    let old_copies = [0, 1].map(|index| copy_files(&configs[index]));

    let mut nodes = start_all::<Sum>(configs).await;
    nodes[0].apply(2).await.unwrap();
    let follower_index = 1 - wait_for_leader(&nodes).await;
    drop(nodes.remove(follower_index));

    let config = &configs[follower_index];
    let data_dir = configs[follower_index].data();
    let new_log = Store::<R>::read(data_dir).unwrap();
    restore_files(&old_copies[follower_index]);
    let (mut store, old_log) = Store::<R>::open(data_dir, Identity::read(data_dir).unwrap()).unwrap();
    for record in &build_extra_records(&old_log, &new_log) {
        store.append(record).unwrap();
    }
    store.sync().unwrap();
    drop(store);

    let reason = run_until_stopped(config).await;
    assert!(matches!(reason, NodeError::OldCopy(_)), "{reason}");
}

#[tokio::test]
async fn a_node_that_disagrees_with_a_rolled_back_majority_keeps_its_writes_for_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let configs = three_node_configs(&dir, Protocol::Raft);
    start_all::<Sum>(&configs).await[0].apply(1).await.unwrap();
    let old_copies = [0, 1].map(|index| copy_files(&configs[index]));

    let nodes = start_all::<Sum>(&configs).await;
    for _ in 0..20 {
        nodes[2].apply(1).await.unwrap();
    }
    assert_eq!(nodes[2].read(|sum| sum.0).await.unwrap(), 21);
    let original_term = leader_term(&nodes).await;
    drop(nodes);

    // Roll back n1 and n2, and restart them until they have reached a higher term than n3 has seen.
    for copy in &old_copies {
        restore_files(copy);
    }
    let mut rolled_back_nodes = Vec::new();
    wait_until(async || {
        rolled_back_nodes.clear();
        rolled_back_nodes = start_all::<Sum>(&configs[..2]).await;
        leader_term(&rolled_back_nodes).await > original_term
    })
    .await;

    // n3 stops instead of following them, and fails in the same way at its next start.
    let reason = run_until_stopped(&configs[2]).await;
    let is_explained =
        |text: &str| text.starts_with("Agreement: ") && text.contains("only copy of acknowledged writes");
    assert!(matches!(&reason, NodeError::Panicked(text) if is_explained(text)), "{reason}");
    assert_eq!(Replicated::<Sum>::start(configs[2].clone()).await.unwrap_err(), reason);

    // A backup of n3 still contains the writes that the majority lost.
    let file = dir.path().join("n3.backup");
    Backup::of_directory_with::<Sum>(configs[2].data()).unwrap().save(&file).unwrap();
    let config = Config::on_loopback(dir.path().join("saved"), 1).unwrap().remove(0);
    let restored_nodes = start_all::<Sum>(&[config.cluster("saved").start(Start::FromBackup(file))]).await;
    assert_eq!(restored_nodes[0].read(|sum| sum.0).await.unwrap(), 21);
}

fn three_node_configs(dir: &tempfile::TempDir, protocol: Protocol) -> Vec<Config> {
    Config::on_loopback(dir, 3).unwrap().into_iter().map(|config| config.protocol(protocol)).collect()
}

/// Waits until one of the nodes is the leader, and returns its term.
async fn leader_term(nodes: &[Replicated<Sum>]) -> u64 {
    let mut ballot = None;
    wait_until(async || {
        ballot = nodes[wait_for_leader(nodes).await].status().await.unwrap().ballot;
        ballot.is_some()
    })
    .await;
    ballot.unwrap().round
}

/// Starts a node that is expected to stop by itself, and returns the reason.
async fn run_until_stopped(config: &Config) -> NodeError {
    match Replicated::<Sum>::start(config.clone()).await {
        Ok(node) => with_timeout(node.ended()).await,
        Err(error) => error,
    }
}

/// Returns the path and contents of each file in a stopped node's data directory.
fn copy_files(config: &Config) -> Vec<(PathBuf, Vec<u8>)> {
    let files = fs::read_dir(config.data()).unwrap().map(|file| file.unwrap().path());
    files.map(|file| (file.clone(), fs::read(file).unwrap())).collect()
}

/// Writes back the files that [`copy_files`] returned.
fn restore_files(copy: &[(PathBuf, Vec<u8>)]) {
    for (file, bytes) in copy {
        fs::write(file, bytes).unwrap();
    }
}

/// A slot far beyond those that the tests' commands use.
const DISTANT_SLOT: u64 = 100;
