//! Tests backups that combine the directories of several stopped nodes.

use std::{collections::BTreeSet, fs};

use paxos_kv::{Batch, DigestHasher};
use paxos_messages::{
    Ballot, Slot, Vote,
    multi::{Entry, Record},
};
use paxos_process::{NodeId, NodeSet};
use paxos_raft::{Record as RaftRecord, Term};
use paxos_server::{
    Config, Protocol,
    backup::{Backup, BackupError},
};
use serde::{Serialize, de::DeserializeOwned};
use tempfile::TempDir;

use crate::{
    cluster_configs,
    replica_runs::{History, MakeReplica, Replica, Run, command, history_in, replace_data},
    start_all,
};

#[tokio::test]
async fn a_multi_paxos_backup_has_every_write_that_a_survivor_knows() {
    check_runs(Protocol::Multi, paxos_multi::Replica::new).await;
}

#[tokio::test]
async fn a_raft_backup_has_every_write_that_a_survivor_knows() {
    check_runs(Protocol::Raft, paxos_raft::Replica::new).await;
}

async fn check_runs<P: Replica>(protocol: Protocol, make: MakeReplica<P>) {
    let mut checked_writes = 0;
    for (node_count, seeds) in [(3, 0..16), (5, 16..20)] {
        let (_dir, configs) = stopped_cluster(node_count, protocol).await;
        for seed in seeds {
            let mut run = Run::new(seed, node_count, make);
            for step in 0..STEP_COUNT {
                run.take_step(step);
                if (step + 1) % STEPS_PER_CHECK == 0 {
                    checked_writes += check_all_survivors(&run, &configs, &format!("seed {seed}, step {step}"));
                }
            }
        }
    }
    assert!(checked_writes > 5_000, "the backups had to have only {checked_writes} writes");
}

/// Backs up every set of nodes, and returns the number of writes that were checked.
fn check_all_survivors<P: Replica>(run: &Run<P>, configs: &[Config], context: &str) -> usize {
    for (config, node) in configs.iter().zip(&run.nodes) {
        replace_data(config, &node.disk);
    }

    let mut checked_writes = 0;
    for bits in 1..1_u32 << configs.len() {
        let indices: Vec<_> = (0..configs.len()).filter(|index| bits >> index & 1 == 1).collect();
        let survivors: NodeSet = indices.iter().map(|index| NodeId(*index as u8 + 1)).collect();
        let (history, end) = match combine(indices.iter().map(|index| &configs[*index])) {
            Err(BackupError::Empty(_)) => (Vec::new(), Slot(0)),
            result => result.map(|backup| (history_in(&backup), Slot(backup.summary().slots))).unwrap(),
        };

        for index in &indices {
            let learned = &run.nodes[*index].longest_history;
            assert!(history.starts_with(learned), "{context}, {survivors}: {history:?} lacks {learned:?}");
        }

        let is_at_gap = !indices.iter().any(|index| run.nodes[*index].has_slot(end));
        let writes = BTreeSet::from_iter(history);
        for (slot, number) in run.commands_chosen_with(survivors) {
            assert!(writes.contains(&number) || slot > end && is_at_gap, "{context}, {survivors}: {slot} is lost");
            checked_writes += 1;
        }
    }
    checked_writes
}

#[tokio::test]
async fn a_learned_value_beats_a_vote_and_one_survivor_fills_the_gap_of_another() {
    let (_dir, configs) = stopped_cluster(3, Protocol::Multi).await;
    replace_data(&configs[0], &[vote(0, 1, 10), vote(1, 1, 11), vote(2, 1, 12), vote(4, 1, 14), vote(6, 1, 16)]);
    replace_data(&configs[1], &[learned(0, 20), vote(1, 2, 21), vote(3, 2, 23)]);

    for order in [[0, 1], [1, 0]] {
        let backup = combine(order.map(|index| &configs[index])).unwrap();
        assert_eq!(history_in(&backup), [20, 21, 12, 23, 14]);

        let summary = backup.summary();
        assert_eq!((summary.node, summary.unconfirmed, summary.left_out), (NodeId(1), 4, 1));
        for sentence in ["from n1 and n2 of", "before slot 1 are confirmed", "slot 5, so the backup omits 1 later"] {
            assert!(summary.to_string().contains(sentence), "{summary}");
        }
    }
}

#[tokio::test]
async fn a_survivor_that_has_lost_its_data_does_no_harm() {
    let (_dir, configs) = stopped_cluster(3, Protocol::Multi).await;
    replace_data(&configs[0], &[Record::<Batch>::Forgotten(7)]);
    replace_data(&configs[1], &[learned(0, 20)]);

    let backup = combine(&configs[..2]).unwrap();
    assert_eq!(history_in(&backup), [20]);
    assert!(!backup.summary().is_behind);
}

/// This is Figure 8 (e) of the Raft paper: the entry from term 2 is committed, and the one from term 3 never will be.
#[tokio::test]
async fn a_raft_log_with_a_later_term_loses_if_it_lacks_a_committed_entry() {
    let (_dir, configs) = stopped_cluster(3, Protocol::Raft).await;
    let entry = |slot, term, number| RaftRecord::Appended(Slot(slot), Term(term), Entry::Command(command(number)));
    replace_data(&configs[0], &[RaftRecord::Term(Term(4)), entry(0, 1, 10), entry(1, 2, 11)]);
    replace_data(&configs[1], &[RaftRecord::Term(Term(3)), entry(0, 1, 10), entry(1, 3, 21)]);
    assert_eq!(history_in(&combine(&configs[..2]).unwrap()), [10, 21]);

    let write_bookmark = |config: &Config, term, end| {
        let bookmark = [term, end, DigestHasher::new().word(term).word(end).finish()];
        fs::write(config.data().join("chosen"), bookmark.map(u64::to_le_bytes).concat()).unwrap();
    };

    // n3 knew that the entry was committed, but crashed before it had synced its own copy.
    replace_data(&configs[2], &[RaftRecord::Term(Term(2)), entry(0, 1, 10)]);
    for end in [2, 5] {
        write_bookmark(&configs[2], 2, end);
        assert_eq!(history_in(&combine(&configs).unwrap()), [10, 11]);
    }

    write_bookmark(&configs[0], 2, 2);
    let backup = combine(&configs[..2]).unwrap();
    assert_eq!((history_in(&backup), backup.summary().unconfirmed), (vec![10, 11], 0));

    // Both entries can be committed only if the cluster has lost some of its promises.
    write_bookmark(&configs[1], 3, 2);
    assert_refused([&configs[0], &configs[1]], "different values for slot 1");
}

#[tokio::test]
async fn directories_that_do_not_belong_together_are_refused() {
    let (_dir, configs) = stopped_cluster(3, Protocol::Multi).await;
    let (_other_dir, other_cluster) = stopped_cluster(3, Protocol::Multi).await;
    let (_raft_dir, raft_cluster) = stopped_cluster(3, Protocol::Raft).await;

    assert_refused([&configs[0], &other_cluster[1]], "different clusters");
    assert_refused([&configs[0], &raft_cluster[1]], "they run");

    assert_logs_refused(&configs, [learned(0, 10), learned(0, 20)]);
    assert_logs_refused(&configs, [vote(0, 1, 10), vote(0, 1, 20)]);

    for (marker, reason) in [("disagreement", "has disagreed"), ("diverged", "has diverged")] {
        fs::write(configs[2].data().join(marker), "0").unwrap();
        assert_refused([&configs[0], &configs[2]], reason);
    }
}

fn assert_logs_refused<R: Serialize + DeserializeOwned>(configs: &[Config], records: [R; 2]) {
    for (config, record) in configs.iter().zip(records) {
        replace_data(config, &[record]);
    }
    assert_refused([&configs[0], &configs[1]], "different values for slot 0");
}

fn assert_refused(configs: [&Config; 2], reason: &str) {
    let message = combine(configs).unwrap_err().to_string();
    assert!(message.contains(reason), "{message}");
    assert!(configs.iter().all(|config| message.contains(config.data().to_str().unwrap())), "{message}");
}

/// Runs a new cluster until all its nodes have met, and stops it.
async fn stopped_cluster(node_count: u8, protocol: Protocol) -> (TempDir, Vec<Config>) {
    let (dir, configs) = cluster_configs(node_count, protocol);
    let nodes = start_all::<History>(&configs).await;
    for node in &nodes {
        node.apply(0).await.unwrap();
    }
    (dir, configs)
}

fn combine<'a>(configs: impl IntoIterator<Item = &'a Config>) -> Result<Backup, BackupError> {
    let directories: Vec<_> = configs.into_iter().map(Config::data).collect();
    Backup::of_directories_with::<History>(&directories)
}

fn vote(slot: u64, round: u64, number: u64) -> Record<Batch> {
    let ballot = Ballot { round, node: NodeId(1) };
    Record::Accepted(Slot(slot), Vote { ballot, value: Entry::Command(command(number)) })
}

fn learned(slot: u64, number: u64) -> Record<Batch> {
    Record::Learned(Slot(slot), Entry::Command(command(number)))
}

const STEP_COUNT: u64 = 2_000;
const STEPS_PER_CHECK: u64 = 200;
