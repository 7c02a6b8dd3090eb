//! Each promise of `Replicated`. All tests run on a runtime with one thread.

use std::{
    fs,
    io::{ErrorKind, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    pin::pin,
    sync::mpsc,
    time::Duration,
};

use paxos_server::{Config, Error, Goal, NodeError, NodeId, Protocol, Replicated, Slot, Start, client};
use paxos_testbed::WAIT_LIMIT;
use tempfile::tempdir;
use tokio::{
    runtime::Builder,
    select,
    task::{JoinSet, spawn_blocking, yield_now},
};

use crate::{Sum, configs, leader_of, soon, start_all, until};

async fn start(config: Config) -> Result<Replicated<Sum>, NodeError> {
    soon(Replicated::start(config)).await
}

// ANCHOR: three
#[tokio::test]
async fn two_nodes_continue_without_the_third() -> anyhow::Result<()> {
    let (directory, mut nodes) = (tempdir()?, Vec::new());
    for config in Config::on_loopback(&directory, 3)? {
        nodes.push(Replicated::<Sum>::start(config.deadline(Duration::from_secs(60))).await?);
    }
    nodes[0].apply(7).await?;
    nodes[0].shutdown().await?;
    assert_eq!(nodes[1].read(|sum| sum.0).await?, 7);
    Ok(())
}
// ANCHOR_END: three

#[tokio::test]
async fn each_node_of_four_clusters_reads_what_another_one_has_applied() {
    let mut clusters = JoinSet::new();
    for protocol in Protocol::ALL.into_iter().filter(|protocol| protocol.has_log()) {
        clusters.spawn(async move {
            let (_place, configs) = configs(3, protocol);
            let nodes = start_all::<Sum>(&configs).await;
            for round in 0..9 {
                let (writer, reader, sum) = (&nodes[round / 3], &nodes[round % 3], 3 * round as u64);
                assert_eq!(writer.apply(1).await, Ok(sum + 1));
                assert_eq!(reader.read(|sum| sum.0).await, Ok(sum + 1), "{protocol:?}");
                let (sum, slot) = writer.apply_with_slot(1).await.unwrap();
                assert_eq!(reader.read_after(slot, |sum| sum.0).await, Ok(sum), "{protocol:?}");
                let (sum, slot) = writer.apply_with_slot(1).await.unwrap();
                assert_eq!(writer.client().ask_node_after::<Sum>(reader.id(), slot, &()).await, Ok(sum));
            }
            assert!(protocol.has_leader() || nodes[0].leader().borrow().is_none());
        });
    }
    clusters.join_all().await;
}

#[tokio::test]
async fn commands_are_executed_once_and_reads_are_current_while_the_leader_ends() {
    for (protocol, leases) in [(Protocol::Multi, true), (Protocol::Raft, false)] {
        let (_place, configs) = configs(3, protocol);
        let mut nodes = start_all::<Sum>(&configs.into_iter().map(|it| it.leases(leases)).collect::<Vec<_>>()).await;
        let (leader, mut callers) = (nodes.remove(leader_of(&nodes).await), JoinSet::new());
        for caller in 0..20 {
            let (writer, reader) = (nodes[caller % 2].clone(), nodes[0].clone());
            callers.spawn(async move {
                for _ in 0..10 {
                    let sum = writer.apply(1).await.unwrap();
                    assert!(sum <= reader.read(|sum| sum.0).await.unwrap());
                }
            });
        }
        until(async || 30 < leader.read_local(|sum| sum.0).await.unwrap()).await;
        drop(leader);
        callers.join_all().await;
        assert_eq!(nodes[1].read(|sum| sum.0).await, Ok(200));
    }
}

#[tokio::test]
async fn a_leader_hands_over_when_it_is_shut_down() {
    let (_place, mut configs) = configs(3, Protocol::Multi);
    // Only n1 starts an election by itself.
    configs[0] = configs[0].clone().election(Duration::from_secs(2)..=Duration::from_secs(2));
    configs[1..].iter_mut().for_each(|config| *config = config.clone().election(50 * WAIT_LIMIT..=60 * WAIT_LIMIT));
    let nodes = start_all::<Sum>(&configs).await;
    nodes[0].apply(1).await.unwrap();
    let (applied, first, second) = tokio::join!(nodes[0].apply(1), nodes[0].shutdown(), nodes[0].shutdown());
    assert_eq!((applied, first, second), (Ok(2), Ok(()), Ok(())));
    assert_eq!(nodes[1].apply(1).await, Ok(3));
    assert_eq!(nodes[0].apply(1).await, Err(Error::Ended(NodeError::Stopped)));
    assert_eq!(nodes[0].read_local(|_| ()).await, Err(Error::Ended(NodeError::Stopped)));
    assert!(soon(nodes[0].leader().wait_for(Option::is_some)).await.is_err(), "the channel is closed");
    assert_eq!(start(configs[0].clone()).await.unwrap().read(|sum| sum.0).await, Ok(3));
}

#[tokio::test]
async fn without_a_quorum_only_local_reads_work() {
    let (_place, configs) = configs(3, Protocol::Multi);
    let node = start(configs[0].clone().deadline(Duration::from_millis(100))).await.unwrap();
    assert!(matches!(node.apply(1).await, Err(Error::NotDone(_))));
    assert!(matches!(node.read(|_| ()).await, Err(Error::NotDone(_))));
    assert!(matches!(node.read_after(Slot(1), |_| ()).await, Err(Error::NotDone(_))));
    until(async || node.read_local(|sum| sum.0).await == Ok(0)).await;
    until(async || node.status().await.is_ok_and(|status| status.leader.is_none())).await;
    until(async || node.readiness().await.is_ok_and(|it| it.obstacle.is_some() && it.age.is_none())).await;
}

#[tokio::test]
async fn a_panic_fails_its_read_but_a_panic_in_apply_ends_the_node() {
    let (_place, configs) = configs(1, Protocol::Multi);
    let node = start(configs[0].clone()).await.unwrap();
    assert_eq!(node.read::<()>(|_| panic!("on purpose")).await, Err(Error::Panicked("on purpose".into())));
    assert!(tokio::spawn(async { panic!("in an unrelated task") }).await.is_err());
    assert_eq!(node.apply(1).await, Ok(1));
    assert!(matches!(node.apply(u64::MAX).await, Err(Error::Unknown(_))));
    assert_eq!(soon(node.ended()).await, NodeError::Panicked("the sum is too large".into()));
    assert_eq!(node.shutdown().await, Err(node.ended().await));
}

#[tokio::test]
async fn dropped_futures_and_handles_leave_nothing_behind() {
    async fn abandon(future: impl Future) {
        select! { biased; _ = future => {}, () = yield_now() => {} }
    }
    let (_place, configs) = configs(1, Protocol::Multi);
    abandon(start(configs[0].clone())).await;
    let node = start(configs[0].clone()).await.unwrap();
    node.apply(1).await.unwrap();
    for _ in 0..=paxos_kv::WINDOW {
        abandon(node.apply(0)).await;
        abandon(node.read(|_| ())).await;
    }
    assert_eq!((node.apply(1).await, node.read(|sum| sum.0).await), (Ok(2), Ok(2)));
    drop(node);
    let node = start(configs[0].clone()).await.unwrap();
    assert_eq!(node.read(|sum| sum.0).await, Ok(2));

    // The thread of the node drops the last handle.
    let ((sender, last), mut leader) = (mpsc::channel(), node.leader());
    abandon(node.read_local(move |_| drop(last.recv()))).await;
    drop(sender.send(node));
    assert!(soon(leader.wait_for(|_| false)).await.is_err());
}

#[tokio::test]
async fn each_mistake_at_the_start_has_its_type() {
    let ((place, configs), (_other, others)) = (configs(1, Protocol::Multi), configs(1, Protocol::Raft));
    let (config, taken) = (|| configs[0].clone(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (taken, second) = (taken.local_addr().unwrap(), Duration::from_secs(1));
    let error = async |config| start(config).await.unwrap_err();
    for invalid in [
        config().protocol(Protocol::Cas),
        config().heartbeat(Duration::MAX),
        config().election(2 * second..=second),
        config().start(Start::Join),
        Config::new(NodeId(2), place.path(), config().peers()),
        Config::new(NodeId(64), place.path(), [(NodeId(64), taken)]),
        Config::new(NodeId(1), place.path(), [(NodeId(1), "no port")]),
    ] {
        let error = error(invalid.clone()).await;
        assert!(matches!(&error, NodeError::Config(text) if !text.contains("--")), "{invalid:?}: {error}");
    }
    for (invalid, methods) in [
        (config().expect_data(true), ["`Start::NewCluster`", "`Config::expect_data`"]),
        (others[0].clone().thrifty(true), ["`Config::thrifty`", "`Config::protocol`"]),
        (others[0].clone().start(Start::Member), ["`Start::NewCluster`", "`Replicated::replace_member`"]),
    ] {
        let text = error(invalid).await.to_string();
        assert!(
            methods.iter().all(|it| text.contains(it)) && !text.contains("--") && !text.contains("PAXOS"),
            "{text}"
        );
    }
    assert!(matches!(error(config().listen(taken)).await, NodeError::Listen(ErrorKind::AddrInUse, _)));
    assert!(matches!(error(config().start(Start::Member).expect_data(true)).await, NodeError::LostData(_)));
    assert!(matches!(error(others[0].clone().start(Start::Member)).await, NodeError::LostData(_)));
    assert_eq!(fs::read_dir(&place).unwrap().count(), 0);
    assert!(matches!(error(config().metrics(taken)).await, NodeError::Listen(ErrorKind::AddrInUse, _)));
    let node = start(config()).await.unwrap();
    assert!(matches!(error(config()).await, NodeError::Locked(_)));
    drop(node);
    assert!(matches!(error(config().cluster("other")).await, NodeError::ForeignData(_)));
}

#[tokio::test]
async fn errors_name_a_forgotten_new_cluster_and_their_advice_works() {
    // In the last case, the cause is at the other nodes.
    let cases = [(1, 1, Start::Member), (3, 3, Start::Member), (3, 1, Start::NewCluster)];
    for (count, running, how) in cases {
        let ((_place, configs), mut nodes) = (configs(count, Protocol::Multi), Vec::new());
        for config in &configs[..running] {
            nodes.push(start(config.clone().start(how.clone()).deadline(Duration::from_millis(50))).await.unwrap());
        }
        let cause = if how == Start::Member { "has found no data" } else { "doesn't know of a leader yet" };
        let names_it =
            |error| matches!(error, Error::NotDone(why) if why.contains(cause) && why.contains("`Start::NewCluster`"));
        until(async || names_it(nodes[0].apply(1).await.unwrap_err())).await;
        until(async || names_it(nodes[0].read(|_| ()).await.unwrap_err())).await;
        drop(nodes);
        assert_eq!(start_all::<Sum>(&configs).await[0].apply(1).await, Ok(1));
    }
}

#[test]
fn an_idle_runtime_with_unfinished_calls_delays_no_other() {
    let idle = Builder::new_current_thread().enable_all().build().unwrap();
    let (_place, configs) = configs(3, Protocol::Multi);
    let nodes = idle.block_on(start_all::<Sum>(&configs));
    for node in &nodes {
        idle.block_on(node.client().current_slot()).unwrap();
        idle.block_on(node.apply(0)).unwrap();
    }
    assert_eq!(idle.metrics().num_alive_tasks(), 0, "the connections are elsewhere");
    // These calls begin, and are never polled again.
    let node = &nodes[(idle.block_on(leader_of(&nodes)) + 1) % 3];
    let mut both = pin!(async { tokio::join!(node.apply(0), node.read(|_| ())) });
    idle.block_on(async {
        select! { biased; _ = &mut both => {}, () = yield_now() => {} }
    });

    let without_io_or_time = Builder::new_current_thread().build().unwrap();
    without_io_or_time.block_on(async {
        let callers: JoinSet<_> = (0..=paxos_kv::WINDOW)
            .map(|_| node.clone())
            .map(|node| async move { node.apply(1).await.unwrap() })
            .collect();
        callers.join_all().await;
        assert_eq!(node.read(|sum| sum.0).await, Ok(paxos_kv::WINDOW + 1));
        node.shutdown().await.unwrap();
    });
}

#[tokio::test]
async fn a_moved_member_votes_at_its_new_address() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let ((_place, configs), (_other, spare)) = (configs(3, protocol), configs(1, protocol));
        let (mut nodes, id, address) =
            (start_all::<Sum>(&configs).await, NodeId(3), spare[0].peers().next().unwrap().1);
        nodes[2].apply(5).await.unwrap();
        soon(nodes.pop().unwrap().shutdown()).await.unwrap();
        // After an election, the leader can refuse a change until it has measured its follower.
        until(async || nodes[0].move_member(id, address).await.is_ok()).await;
        assert_eq!(nodes[1].members().await.unwrap().configuration.members.addresses[&id], address);
        for (id, address) in [(NodeId(9), address), (NodeId(99), address), (id, "no port")] {
            assert!(matches!(soon(nodes[0].move_member(id, address)).await, Err(Error::Refused(_))), "{id} {address}");
        }

        let peers = configs[2].peers().map(|(peer, old)| (peer, if peer == id { address } else { old }));
        let moved =
            start(Config::new(id, configs[2].data(), peers).protocol(protocol).deadline(WAIT_LIMIT)).await.unwrap();
        assert_eq!(moved.read(|sum| sum.0).await, Ok(5));
        soon(nodes[0].shutdown()).await.unwrap();
        assert_eq!(nodes[1].apply(1).await, Ok(6), "the quorum needs the moved node");
    }
}

#[tokio::test]
async fn a_wiped_node_that_claims_to_be_new_recovers_or_ends() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (_place, configs) = configs(3, protocol);
        let mut nodes = start_all::<Sum>(&configs).await;
        nodes[0].apply(5).await.unwrap();
        nodes.pop().unwrap().read(|_| ()).await.unwrap();
        fs::remove_dir_all(configs[2].data()).unwrap();
        match start(configs[2].clone()).await {
            node if protocol.recalls() => assert_eq!(node.unwrap().read(|sum| sum.0).await, Ok(5)),
            Ok(node) => assert!(matches!(soon(node.ended()).await, NodeError::LostData(_))),
            Err(error) => assert!(matches!(error, NodeError::LostData(_))),
        }
    }
}

#[tokio::test]
async fn a_leader_replaces_itself() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let ((place, configs), (_other, spare)) = (configs(3, protocol), configs(1, protocol));
        let (nodes, id, address) = (start_all::<Sum>(&configs).await, NodeId(4), spare[0].peers().next().unwrap().1);
        nodes[0].apply(5).await.unwrap();
        let config = Config::new(id, place.path().join("n4"), configs[0].peers().chain([(id, address)]));
        let config = config.protocol(protocol).start(Start::Join).deadline(WAIT_LIMIT);
        soon(start(config.clone()).await.unwrap().shutdown()).await.unwrap(); // while it waits
        let (new, old) = (start(config).await.unwrap(), leader_of(&nodes).await);
        soon(nodes[old].replace_member(nodes[old].id(), id, address)).await.unwrap();
        assert_eq!(soon(nodes[old].ended()).await, NodeError::Removed);
        assert_eq!((new.apply(1).await, new.read(|sum| sum.0).await), (Ok(6), Ok(6)));
        assert!(new.members().await.unwrap().configuration.members.voters().contains(id));
        assert!(matches!(new.remove_member(NodeId(9)).await, Err(Error::Refused(_))));
        assert!(matches!(new.add_member(NodeId(99), address).await, Err(Error::Refused(_))));
    }
}

#[tokio::test]
async fn blocking_clients_and_monitoring_reach_an_embedded_node() {
    let (_place, configs) = configs(1, Protocol::Multi);
    let node = start(configs[0].clone().metrics(([127, 0, 0, 1], 0).into())).await.unwrap();
    let nodes = configs[0].peers().map(|(id, at)| (id, at.parse().unwrap())).collect();
    let config =
        client::Config { deadline: WAIT_LIMIT, attempt: WAIT_LIMIT, ..client::Config::new(nodes, "paxos".into()) };
    let metrics = node.metrics_address().unwrap();
    let outside = spawn_blocking(move || {
        let client = client::blocking::Client::new(config).unwrap();
        let (_, slot) = client.apply_with_slot::<Sum>(&1).unwrap();
        assert!(slot <= client.status(NodeId(1)).unwrap().applied);
        let unchanged = client.change_members(&Goal::default(), WAIT_LIMIT, |_, _| {}).unwrap();
        assert_eq!(unchanged.configuration, client.members().unwrap().configuration);
        let (mut connection, mut text) = (TcpStream::connect(metrics).unwrap(), String::new());
        connection.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        connection.read_to_string(&mut text).unwrap();
        assert!(text.contains("paxos_syncs_total"), "{text}");
    });
    soon(outside).await.unwrap();
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_node_leaves_the_signals_and_the_limits_of_its_process_alone() {
    use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, setrlimit};
    let (_, hard) = getrlimit(RLIMIT_NOFILE).unwrap();
    setrlimit(RLIMIT_NOFILE, hard.min(4_000), hard).unwrap(); // a little less than `paxos node` wants
    let (_place, configs) = configs(1, Protocol::Multi);
    let node = start(configs[0].clone()).await.unwrap();
    node.apply(1).await.unwrap();
    assert_eq!(getrlimit(RLIMIT_NOFILE), Ok((hard.min(4_000), hard)));
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap();
    assert_eq!(u64::from_str_radix(caught.trim(), 16).unwrap() & 0x4003, 0, "SIGHUP, SIGINT and SIGTERM");
}
