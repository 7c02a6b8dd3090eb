//! The stream of the executed commands. `versions.rs` follows it across an upgrade.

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
    Sum, configs,
    jobs::{Command, Jobs, now, wait_for_job},
    leader_of, soon, start_all, until,
};

#[tokio::test]
async fn all_nodes_deliver_the_same_commands_while_readers_join_and_the_leader_ends() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (_place, configs) = configs(3, protocol);
        let mut nodes = start_all::<Sum>(&configs).await;
        let leader = nodes.remove(leader_of(&nodes).await);
        let (_, mut first) = nodes[0].follow(|_| ()).await.unwrap();
        let mut callers = JoinSet::new();
        for caller in 0..20 {
            let node = nodes[caller % 2].clone();
            callers.spawn(async move {
                for _ in 0..10 {
                    node.apply(1).await.unwrap();
                }
            });
        }
        let (mut all, mut later) = (until_sum(&mut first, 0, 30).await, Vec::new());
        drop(leader);
        for _ in 0..5 {
            later.push(nodes[1].follow_local(|sum| sum.0).await.unwrap());
            later.push(nodes[1].follow(|sum| sum.0).await.unwrap());
        }
        callers.join_all().await;
        all.extend(until_sum(&mut first, 30, 200).await);
        for [before, after] in all.array_windows() {
            let position = if before.slot == after.slot { before.position + 1 } else { 0 };
            assert!(before.slot <= after.slot && after.position == position, "{before:?} {after:?}");
        }
        for (sum, mut commands) in later {
            assert_eq!(all.partition_point(|it| it.slot < commands.first_slot()), sum as usize);
            assert_eq!(until_sum(&mut commands, sum, 200).await, all[sum as usize..]);
        }
    }
}

/// Reads the commands that raise the sum from `from` to `to`, each by 1. A future that must wait is dropped first.
async fn until_sum(commands: &mut Commands<Sum>, from: u64, to: u64) -> Vec<Executed<u64, u64>> {
    let mut all = Vec::new();
    for sum in from + 1..=to {
        let at_once = select! { biased; next = commands.next() => Some(next), () = yield_now() => None };
        let executed = if let Some(next) = at_once { next } else { soon(commands.next()).await }.unwrap();
        assert_eq!((executed.command, executed.answer, executed.version), (1, Some(sum), 1));
        all.push(executed);
    }
    all
}

#[tokio::test]
async fn repeated_commands_refused_ones_and_queries_in_the_log_are_not_delivered() {
    use paxos_kv::Command::{Do, Open};
    let (_place, configs) = configs(1, Protocol::Multi);
    let node = start_all::<Sum>(&configs).await.remove(0);
    let (_, mut commands) = node.follow(|_| ()).await.unwrap();
    let address = configs[0].peers().next().unwrap().1.parse().unwrap();
    let client = Connection::<Ask, Reply>::connect(address, "paxos", None, Instant::now() + WAIT_LIMIT).await.unwrap();
    let execute = async |command: paxos_kv::Command| loop {
        if let Reply::Done(outcome) = client.ask(&Ask::Execute(command.clone())).await.unwrap() {
            return outcome;
        }
    };
    let Outcome::Opened(open) = soon(execute(Open { nonce: 1 })).await else { panic!("no session") };
    let add = |number| Custom::<Sum>::operation(&number).unwrap();
    let query = Operation::Read(Custom::<Sum>::query(&()).unwrap());
    let sent = [(open, 0, add(1)), (open, 0, add(1)), (SessionId(99), 0, add(2)), (open, 1, query), (open, 2, add(4))];
    for (session, sequence, operation) in sent {
        soon(execute(Do { session, sequence, acknowledged: 0, operation })).await;
    }
    for expected in [(1, Some(1)), (4, Some(5))] {
        assert_eq!(soon(commands.next()).await.map(|it| (it.command, it.answer)), Ok(expected));
    }
}

#[tokio::test]
async fn a_stream_ends_with_its_node_and_a_new_one_begins_after_the_old_commands() {
    for protocol in [Protocol::Multi, Protocol::Raft, Protocol::Basic] {
        let (_place, configs) = configs(1, protocol);
        let node = start_all::<Sum>(&configs).await.remove(0);
        let (_, mut unread) = node.follow(|_| ()).await.unwrap();
        node.apply(1).await.unwrap();
        let (_, mut waiting) = node.follow(|_| ()).await.unwrap();
        let (end, ()) = tokio::join!(biased; soon(waiting.next()), async { drop(node) });
        assert_eq!(end, Err(FollowError::Ended(NodeError::Stopped)));
        let old = until_sum(&mut unread, 0, 1).await.remove(0);
        assert_eq!(unread.next().await, end);

        let node = start_all::<Sum>(&configs).await.remove(0);
        let (sum, mut commands) = node.follow(|sum| sum.0).await.unwrap();
        assert!(sum == 1 && old.slot < commands.first_slot());
        node.apply(1).await.unwrap();
        until_sum(&mut commands, 1, 2).await;
    }
}

#[tokio::test]
async fn a_slow_reader_falls_behind_alone_and_can_begin_again() {
    let (_place, configs) = configs(1, Protocol::Multi);
    let node = start_all::<Jobs>(&configs).await.remove(0);
    let ((_, mut slow), (_, mut quick)) = (node.follow(|_| ()).await.unwrap(), node.follow(|_| ()).await.unwrap());
    for number in 0..70 {
        node.apply(long(number)).await.unwrap();
        assert!(soon(quick.next()).await.unwrap().command == long(number));
    }
    for _ in 0..2 {
        assert_eq!(slow.next().await.map(drop), Err(FollowError::FallenBehind));
    }
    let (_, mut again) = node.follow(|_| ()).await.unwrap();
    node.apply(Command::Add((0, "next".into()))).await.unwrap();
    assert_eq!(soon(again.next()).await.unwrap().command, Command::Add((0, "next".into())));
}

#[tokio::test]
async fn a_reader_falls_behind_when_its_node_installs_a_snapshot() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (_place, configs) = configs(3, protocol);
        let configs: Vec<_> = configs.into_iter().map(|config| config.checkpoint_past(1_000)).collect();
        let mut nodes = start_all::<Jobs>(&configs).await;
        nodes.pop().unwrap().read(|_| ()).await.unwrap();
        nodes[0].apply(Command::Add((0, "missed".into()))).await.unwrap();
        // When its directory is smaller than the commands, a node has a snapshot in their place.
        let mut written = 0;
        until(async || {
            nodes[0].apply(long(0)).await.unwrap();
            written += LONG as u64;
            configs[..2].iter().all(|config| size(config.data()) < written / 2)
        })
        .await;
        drop(nodes);
        let late = start_all::<Jobs>(&configs[2..]).await.remove(0);
        let (state, mut commands) = late.follow_local(Jobs::clone).await.unwrap();
        assert_eq!(state, Jobs::default());
        let _others = start_all::<Jobs>(&configs[..2]).await;
        assert_eq!(soon(commands.next()).await.map(drop), Err(FollowError::FallenBehind), "{protocol:?}");
        assert_ne!(late.follow(Jobs::clone).await.unwrap().0, state);
    }
}

#[tokio::test]
async fn twenty_waiting_workers_get_one_job_each_and_an_expired_claim_is_given_again() {
    let (_place, configs) = configs(3, Protocol::Multi);
    let (nodes, mut workers) = (start_all::<Jobs>(&configs).await, JoinSet::new());
    for worker in 0..20 {
        let node: Replicated<Jobs> = nodes[worker % 3].clone();
        workers.spawn(async move {
            let job = wait_for_job(&node).await.unwrap();
            node.apply(Command::Finish(job.clone())).await.unwrap();
            job.1
        });
    }
    let names: BTreeSet<_> = (0..20).map(|number| format!("job {number}")).collect();
    for name in &names {
        nodes[0].apply(Command::Add((0, name.clone()))).await.unwrap();
    }
    assert_eq!(BTreeSet::from_iter(soon(workers.join_all()).await), names);

    nodes[0].apply(Command::Add((0, "abandoned".into()))).await.unwrap();
    let (expiry, _) = nodes[0].apply(Command::Claim { now: now() - 59 }).await.unwrap().unwrap();
    assert_eq!(nodes[1].apply(Command::Claim { now: expiry - 1 }).await, Ok(None));
    assert_eq!(soon(wait_for_job(&nodes[2])).await.unwrap().1, "abandoned");
    assert_eq!(nodes[0].read(Jobs::clone).await, nodes[2].read(Jobs::clone).await);
}

/// A long command without an effect.
fn long(number: u64) -> Command {
    Command::Finish((number, "x".repeat(LONG)))
}

fn size(directory: &Path) -> u64 {
    let files = fs::read_dir(directory).unwrap().flatten();
    files.filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum()
}

const LONG: usize = 250_000;
