//! Tests `Replicated::follow`, the stream of executed commands. `versions.rs` tests the stream across an upgrade.

use std::{collections::BTreeSet, fs, path::Path, time::Instant};

use paxos_kv::{Ask, Custom, Operation, Outcome, Reply, SessionId};
use paxos_node::Connection;
use paxos_server::{Commands, Executed, FollowError, NodeError, Protocol, Replicated};
use paxos_testbed::WAIT_LIMIT;
use tokio::{
    select,
    task::{JoinSet, yield_now},
};

use crate::{
    Sum, cluster_configs,
    jobs::{Command, Jobs, now, wait_for_job},
    start_all, wait_for_leader, wait_until, with_timeout,
};

#[tokio::test]
async fn all_readers_see_the_same_commands_across_a_failover() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (_dir, configs) = cluster_configs(3, protocol);
        let mut nodes = start_all::<Sum>(&configs).await;
        let leader = nodes.remove(wait_for_leader(&nodes).await);
        let (_, mut first_stream) = nodes[0].follow(|_| ()).await.unwrap();

        let mut writers = JoinSet::new();
        for writer in 0..20 {
            let node = nodes[writer % 2].clone();
            writers.spawn(async move {
                for _ in 0..10 {
                    node.apply(1).await.unwrap();
                }
            });
        }

        // Stop the leader part of the way through, and add more readers while the writes continue.
        let mut history = read_increments(&mut first_stream, 0, 30).await;
        let mut late_readers = Vec::new();
        drop(leader);
        for _ in 0..5 {
            late_readers.push(nodes[1].follow_local(|sum| sum.0).await.unwrap());
            late_readers.push(nodes[1].follow(|sum| sum.0).await.unwrap());
        }
        writers.join_all().await;
        history.extend(read_increments(&mut first_stream, 30, 200).await);

        // Slots never decrease, and the positions within each slot count up from 0.
        for [previous, next] in history.array_windows() {
            let expected_position = if previous.slot == next.slot { previous.position + 1 } else { 0 };
            assert!(previous.slot <= next.slot && next.position == expected_position, "{previous:?} {next:?}");
        }

        // Each late reader's stream must start exactly where its state ends.
        for (sum, mut commands) in late_readers {
            assert_eq!(history.partition_point(|executed| executed.slot < commands.first_slot()), sum as usize);
            assert_eq!(read_increments(&mut commands, sum, 200).await, history[sum as usize..]);
        }
    }
}

/// Reads and checks the commands that raise the sum from `start_sum` to `end_sum` in steps of 1. To exercise cancel
/// safety, it cancels and repeats any `next` call that isn't ready immediately.
async fn read_increments(commands: &mut Commands<Sum>, start_sum: u64, end_sum: u64) -> Vec<Executed<u64, u64>> {
    let mut increments = Vec::new();
    for sum in start_sum + 1..=end_sum {
        let immediate_result = select! { biased; next = commands.next() => Some(next), () = yield_now() => None };
        let executed = match immediate_result {
            Some(next) => next.unwrap(),
            None => with_timeout(commands.next()).await.unwrap(),
        };
        assert_eq!((executed.command, executed.answer, executed.version), (1, Some(sum), 1));
        increments.push(executed);
    }
    increments
}

#[tokio::test]
async fn duplicates_rejected_commands_and_queries_are_not_delivered() {
    use paxos_kv::Command::{Do, Open};

    let (_dir, configs) = cluster_configs(1, Protocol::Multi);
    let node = start_all::<Sum>(&configs).await.remove(0);
    let (_, mut commands) = node.follow(|_| ()).await.unwrap();

    // Use a raw connection, so that the test controls the sessions and sequence numbers.
    let (_, address) = configs[0].peers().next().unwrap();
    let address = address.parse().unwrap();
    let client = Connection::<Ask, Reply>::connect(address, "paxos", None, Instant::now() + WAIT_LIMIT).await.unwrap();
    let execute = async |command: paxos_kv::Command| loop {
        if let Reply::Done(outcome) = client.ask(&Ask::Execute(command.clone())).await.unwrap() {
            return outcome;
        }
    };
    let Outcome::Opened(session) = with_timeout(execute(Open { nonce: 1 })).await else { panic!("no session") };

    let add = |number| Custom::<Sum>::operation(&number).unwrap();
    let query = Operation::Read(Custom::<Sum>::query(&()).unwrap());
    let requests = [
        (session, 0, add(1)),
        (session, 0, add(1)),       // a duplicate
        (SessionId(99), 0, add(2)), // an unknown session
        (session, 1, query),
        (session, 2, add(4)),
    ];
    for (session, sequence, operation) in requests {
        with_timeout(execute(Do { session, sequence, acknowledged: 0, operation })).await;
    }

    // Only the two additions are delivered, each as `(command, answer)`.
    for expected in [(1, Some(1)), (4, Some(5))] {
        let executed = with_timeout(commands.next()).await;
        assert_eq!(executed.map(|executed| (executed.command, executed.answer)), Ok(expected));
    }
}

#[tokio::test]
async fn a_stream_ends_with_its_node_and_is_not_replayed_after_a_restart() {
    for protocol in [Protocol::Multi, Protocol::Raft, Protocol::Basic] {
        let (_dir, configs) = cluster_configs(1, protocol);
        let node = start_all::<Sum>(&configs).await.remove(0);
        let (_, mut unread_stream) = node.follow(|_| ()).await.unwrap();
        node.apply(1).await.unwrap();
        let (_, mut waiting_stream) = node.follow(|_| ()).await.unwrap();

        // When the node stops, each stream delivers its remaining commands and then ends.
        let (end_of_stream, ()) = tokio::join!(biased; with_timeout(waiting_stream.next()), async { drop(node) });
        assert_eq!(end_of_stream, Err(FollowError::Ended(NodeError::Stopped)));
        let old_command = read_increments(&mut unread_stream, 0, 1).await.remove(0);
        assert_eq!(unread_stream.next().await, end_of_stream);

        // After a restart, the old command is part of the state, and the new stream starts after it.
        let node = start_all::<Sum>(&configs).await.remove(0);
        let (sum, mut commands) = node.follow(|sum| sum.0).await.unwrap();
        assert!(sum == 1 && old_command.slot < commands.first_slot());
        node.apply(1).await.unwrap();
        read_increments(&mut commands, 1, 2).await;
    }
}

#[tokio::test]
async fn only_the_slow_reader_falls_behind_and_it_can_follow_again() {
    let (_dir, configs) = cluster_configs(1, Protocol::Multi);
    let node = start_all::<Jobs>(&configs).await.remove(0);
    let (_, mut slow_stream) = node.follow(|_| ()).await.unwrap();
    let (_, mut fast_stream) = node.follow(|_| ()).await.unwrap();

    // Together, these commands exceed the backlog's limit of 16 MiB.
    for number in 0..70 {
        node.apply(large_command(number)).await.unwrap();
        assert!(with_timeout(fast_stream.next()).await.unwrap().command == large_command(number));
    }
    for _ in 0..2 {
        assert_eq!(slow_stream.next().await.map(drop), Err(FollowError::FallenBehind));
    }

    let (_, mut new_stream) = node.follow(|_| ()).await.unwrap();
    node.apply(Command::Add((0, "next".into()))).await.unwrap();
    assert_eq!(with_timeout(new_stream.next()).await.unwrap().command, Command::Add((0, "next".into())));
}

#[tokio::test]
async fn a_reader_falls_behind_when_its_node_installs_a_snapshot() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (_dir, configs) = cluster_configs(3, protocol);
        let configs: Vec<_> = configs.into_iter().map(|config| config.checkpoint_threshold(1_000)).collect();
        let mut nodes = start_all::<Jobs>(&configs).await;

        // Stop n3 once it has caught up, and write a command that it misses.
        nodes.pop().unwrap().read(|_| ()).await.unwrap();
        nodes[0].apply(Command::Add((0, "missed".into()))).await.unwrap();

        // Write until n1 and n2 have compacted their logs. A data directory that is much smaller than the commands
        // written must hold a snapshot instead of them.
        let mut written_bytes = 0;
        wait_until(async || {
            nodes[0].apply(large_command(0)).await.unwrap();
            written_bytes += LARGE_COMMAND_BYTES as u64;
            configs[..2].iter().all(|config| directory_size(config.data()) < written_bytes / 2)
        })
        .await;

        // Restart n3 alone and subscribe, and only then start the nodes that will send it a snapshot.
        drop(nodes);
        let lagging_node = start_all::<Jobs>(&configs[2..]).await.remove(0);
        let (state, mut commands) = lagging_node.follow_local(Jobs::clone).await.unwrap();
        assert_eq!(state, Jobs::default());

        let _other_nodes = start_all::<Jobs>(&configs[..2]).await;
        assert_eq!(with_timeout(commands.next()).await.map(drop), Err(FollowError::FallenBehind), "{protocol:?}");
        assert_ne!(lagging_node.follow(Jobs::clone).await.unwrap().0, state);
    }
}

#[tokio::test]
async fn each_worker_gets_one_job_and_an_expired_claim_is_reassigned() {
    let (_dir, configs) = cluster_configs(3, Protocol::Multi);
    let nodes = start_all::<Jobs>(&configs).await;
    let mut workers = JoinSet::new();
    for worker in 0..20 {
        let node: Replicated<Jobs> = nodes[worker % 3].clone();
        workers.spawn(async move {
            let job = wait_for_job(&node).await.unwrap();
            node.apply(Command::Finish(job.clone())).await.unwrap();
            let (_, name) = job;
            name
        });
    }

    let names: BTreeSet<_> = (0..20).map(|number| format!("job {number}")).collect();
    for name in &names {
        nodes[0].apply(Command::Add((0, name.clone()))).await.unwrap();
    }
    assert_eq!(BTreeSet::from_iter(with_timeout(workers.join_all()).await), names);

    // Claims last 60 seconds, so one that is backdated by 59 seconds expires almost immediately.
    nodes[0].apply(Command::Add((0, "abandoned".into()))).await.unwrap();
    let (expiry, _) = nodes[0].apply(Command::Claim { now: now() - 59 }).await.unwrap().unwrap();
    assert_eq!(nodes[1].apply(Command::Claim { now: expiry - 1 }).await, Ok(None));
    let (_, name) = with_timeout(wait_for_job(&nodes[2])).await.unwrap();
    assert_eq!(name, "abandoned");
    assert_eq!(nodes[0].read(Jobs::clone).await, nodes[2].read(Jobs::clone).await);
}

/// Returns a large command that has no effect on the state.
fn large_command(number: u64) -> Command {
    Command::Finish((number, "x".repeat(LARGE_COMMAND_BYTES)))
}

/// Returns the total size in bytes of the files in `directory`.
fn directory_size(directory: &Path) -> u64 {
    let files = fs::read_dir(directory).unwrap().flatten();
    files.filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum()
}

const LARGE_COMMAND_BYTES: usize = 250_000;
