//! Tests each guarantee that `Replicated`, the handle to an embedded node, documents. All the tests use single-threaded
//! runtimes.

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

use crate::{Sum, cluster_configs, start_all, wait_for_leader, wait_until, with_timeout};

async fn start(config: Config) -> Result<Replicated<Sum>, NodeError> {
    with_timeout(Replicated::start(config)).await
}

// ANCHOR: three
#[tokio::test]
async fn two_nodes_continue_without_the_third() -> anyhow::Result<()> {
    let directory = tempdir()?;
    let mut nodes = Vec::new();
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
async fn every_node_reads_the_writes_of_every_node_in_all_log_protocols() {
    let mut clusters = JoinSet::new();
    for protocol in Protocol::ALL.into_iter().filter(|protocol| protocol.has_log()) {
        clusters.spawn(async move {
            let (_dir, configs) = cluster_configs(3, protocol);
            let nodes = start_all::<Sum>(&configs).await;

            // Try all nine pairs of a writer and a reader. Each round adds 3 to the sum.
            for round in 0..9 {
                let writer = &nodes[round / 3];
                let reader = &nodes[round % 3];
                let initial_sum = 3 * round as u64;
                assert_eq!(writer.apply(1).await, Ok(initial_sum + 1));
                assert_eq!(reader.read(|sum| sum.0).await, Ok(initial_sum + 1), "{protocol:?}");

                let (sum, slot) = writer.apply_with_slot(1).await.unwrap();
                assert_eq!(reader.read_after(slot, |sum| sum.0).await, Ok(sum), "{protocol:?}");

                let (sum, slot) = writer.apply_with_slot(1).await.unwrap();
                assert_eq!(writer.client().ask_node_after::<Sum>(reader.id(), slot, &()).await, Ok(sum));
            }

            // A leaderless protocol never reports a leader.
            assert!(protocol.has_leader() || nodes[0].leader().borrow().is_none());
        });
    }

    clusters.join_all().await;
}

#[tokio::test]
async fn commands_execute_once_and_reads_stay_linearizable_across_a_failover() {
    for (protocol, use_leases) in [(Protocol::Multi, true), (Protocol::Raft, false)] {
        let (_dir, configs) = cluster_configs(3, protocol);
        let configs: Vec<_> = configs.into_iter().map(|config| config.leases(use_leases)).collect();
        let mut nodes = start_all::<Sum>(&configs).await;
        let leader = nodes.remove(wait_for_leader(&nodes).await);

        let mut callers = JoinSet::new();
        for caller in 0..20 {
            let writer = nodes[caller % 2].clone();
            let reader = nodes[0].clone();
            callers.spawn(async move {
                for _ in 0..10 {
                    let sum = writer.apply(1).await.unwrap();
                    assert!(reader.read(|sum| sum.0).await.unwrap() >= sum);
                }
            });
        }

        // Stop the leader partway through the writes.
        wait_until(async || leader.read_local(|sum| sum.0).await.unwrap() > 30).await;
        drop(leader);
        callers.join_all().await;

        assert_eq!(nodes[1].read(|sum| sum.0).await, Ok(200));
    }
}

#[tokio::test]
async fn a_leader_transfers_leadership_when_it_is_shut_down() {
    let (_dir, mut configs) = cluster_configs(3, Protocol::Multi);
    // Only n1 times out during the test, so the other nodes can only become leader through a transfer.
    configs[0] = configs[0].clone().election(Duration::from_secs(2)..=Duration::from_secs(2));
    for config in &mut configs[1..] {
        *config = config.clone().election(50 * WAIT_LIMIT..=60 * WAIT_LIMIT);
    }
    let nodes = start_all::<Sum>(&configs).await;
    nodes[0].apply(1).await.unwrap();

    // A command that is in flight completes, and a second call to `shutdown` does no harm.
    let (apply_result, first_shutdown, second_shutdown) =
        tokio::join!(nodes[0].apply(1), nodes[0].shutdown(), nodes[0].shutdown());
    assert_eq!((apply_result, first_shutdown, second_shutdown), (Ok(2), Ok(()), Ok(())));
    assert_eq!(nodes[1].apply(1).await, Ok(3));

    // The stopped node rejects further calls, but can be started again.
    assert_eq!(nodes[0].apply(1).await, Err(Error::Ended(NodeError::Stopped)));
    assert_eq!(nodes[0].read_local(|_| ()).await, Err(Error::Ended(NodeError::Stopped)));
    assert!(with_timeout(nodes[0].leader().wait_for(Option::is_some)).await.is_err(), "the channel is closed");

    assert_eq!(start(configs[0].clone()).await.unwrap().read(|sum| sum.0).await, Ok(3));
}

#[tokio::test]
async fn without_a_quorum_only_local_reads_work() {
    let (_dir, configs) = cluster_configs(3, Protocol::Multi);
    let node = start(configs[0].clone().deadline(Duration::from_millis(100))).await.unwrap();

    assert!(matches!(node.apply(1).await, Err(Error::NotDone(_))));
    assert!(matches!(node.read(|_| ()).await, Err(Error::NotDone(_))));
    assert!(matches!(node.read_after(Slot(1), |_| ()).await, Err(Error::NotDone(_))));

    wait_until(async || node.read_local(|sum| sum.0).await == Ok(0)).await;
    wait_until(async || node.status().await.is_ok_and(|status| status.leader.is_none())).await;
    wait_until(async || {
        node.readiness().await.is_ok_and(|readiness| readiness.obstacle.is_some() && readiness.age.is_none())
    })
    .await;
}

#[tokio::test]
async fn the_node_survives_a_panic_in_a_read_but_not_in_apply() {
    let (_dir, configs) = cluster_configs(1, Protocol::Multi);
    let node = start(configs[0].clone()).await.unwrap();

    assert_eq!(node.read::<()>(|_| panic!("on purpose")).await, Err(Error::Panicked("on purpose".into())));
    assert!(tokio::spawn(async { panic!("in an unrelated task") }).await.is_err());
    assert_eq!(node.apply(1).await, Ok(1));

    // The overflow makes `apply` panic, which stops the node.
    assert!(matches!(node.apply(u64::MAX).await, Err(Error::Unknown(_))));
    assert_eq!(with_timeout(node.ended()).await, NodeError::Panicked("the sum is too large".into()));
    assert_eq!(node.shutdown().await, Err(node.ended().await));
}

#[tokio::test]
async fn dropping_futures_and_handles_leaks_nothing() {
    /// Starts `future`, and drops it if it doesn't complete immediately.
    async fn abandon(future: impl Future) {
        select! { biased; _ = future => {}, () = yield_now() => {} }
    }

    let (_dir, configs) = cluster_configs(1, Protocol::Multi);
    abandon(start(configs[0].clone())).await;
    let node = start(configs[0].clone()).await.unwrap();
    node.apply(1).await.unwrap();

    // Abandon more calls than a client session may have unacknowledged at once.
    for _ in 0..=paxos_kv::WINDOW {
        abandon(node.apply(0)).await;
        abandon(node.read(|_| ())).await;
    }
    assert_eq!((node.apply(1).await, node.read(|sum| sum.0).await), (Ok(2), Ok(2)));

    // Dropping the last handle releases the port and the data directory, so the node can start again.
    drop(node);
    let node = start(configs[0].clone()).await.unwrap();
    assert_eq!(node.read(|sum| sum.0).await, Ok(2));

    // Make the node's own thread drop the last handle. The node must still stop.
    let (handle_sender, handle_receiver) = mpsc::channel();
    let mut leader = node.leader();
    abandon(node.read_local(move |_| drop(handle_receiver.recv()))).await;
    drop(handle_sender.send(node));
    assert!(with_timeout(leader.wait_for(|_| false)).await.is_err());
}

#[tokio::test]
async fn each_startup_problem_has_its_own_error_variant() {
    let (dir, configs) = cluster_configs(1, Protocol::Multi);
    let (_raft_dir, raft_configs) = cluster_configs(1, Protocol::Raft);
    let config = || configs[0].clone();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let used_address = listener.local_addr().unwrap();
    let one_second = Duration::from_secs(1);
    let start_error = async |config| start(config).await.unwrap_err();

    // Each of these configurations is invalid, and the error must not mention command-line flags.
    for invalid_config in [
        config().protocol(Protocol::Cas),
        config().heartbeat(Duration::MAX),
        config().election(2 * one_second..=one_second),
        config().start(Start::Join),
        Config::new(NodeId(2), dir.path(), config().peers()),
        Config::new(NodeId(64), dir.path(), [(NodeId(64), used_address)]),
        Config::new(NodeId(1), dir.path(), [(NodeId(1), "no port")]),
    ] {
        let error = start_error(invalid_config.clone()).await;
        assert!(matches!(&error, NodeError::Config(text) if !text.contains("--")), "{invalid_config:?}: {error}");
    }

    // The advice must refer to the API, and not to flags or environment variables.
    for (invalid_config, expected_names) in [
        (config().expect_data(true), ["`Start::NewCluster`", "`Config::expect_data`"]),
        (raft_configs[0].clone().thrifty(true), ["`Config::thrifty`", "`Config::protocol`"]),
        (raft_configs[0].clone().start(Start::Member), ["`Start::NewCluster`", "`Replicated::replace_member`"]),
    ] {
        let text = start_error(invalid_config).await.to_string();
        assert!(
            expected_names.iter().all(|name| text.contains(name)) && !text.contains("--") && !text.contains("PAXOS"),
            "{text}"
        );
    }

    // A node that fails in one of these ways leaves no files behind.
    assert!(matches!(start_error(config().listen(used_address)).await, NodeError::Listen(ErrorKind::AddrInUse, _)));
    assert!(matches!(start_error(config().start(Start::Member).expect_data(true)).await, NodeError::LostData(_)));
    assert!(matches!(start_error(raft_configs[0].clone().start(Start::Member)).await, NodeError::LostData(_)));
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 0);

    assert!(matches!(start_error(config().metrics(used_address)).await, NodeError::Listen(ErrorKind::AddrInUse, _)));
    let node = start(config()).await.unwrap();
    assert!(matches!(start_error(config()).await, NodeError::Locked(_)));
    drop(node);
    assert!(matches!(start_error(config().cluster("other")).await, NodeError::ForeignData(_)));
}

#[tokio::test]
async fn errors_point_out_a_missing_new_cluster_option() {
    // Each case is `(nodes in the cluster, nodes running, start mode)`. In the last case, this node is configured
    // correctly, and the problem is that the other nodes aren't running.
    let cases = [(1, 1, Start::Member), (3, 3, Start::Member), (3, 1, Start::NewCluster)];
    for (node_count, running_count, start_mode) in cases {
        let (_dir, configs) = cluster_configs(node_count, Protocol::Multi);
        let mut nodes = Vec::new();
        for config in &configs[..running_count] {
            nodes.push(
                start(config.clone().start(start_mode.clone()).deadline(Duration::from_millis(50))).await.unwrap(),
            );
        }

        let cause = if start_mode == Start::Member { "has found no data" } else { "doesn't know of a leader yet" };
        let gives_advice = |error| match error {
            Error::NotDone(text) => text.contains(cause) && text.contains("`Start::NewCluster`"),
            _ => false,
        };
        wait_until(async || gives_advice(nodes[0].apply(1).await.unwrap_err())).await;
        wait_until(async || gives_advice(nodes[0].read(|_| ()).await.unwrap_err())).await;

        // Following the advice must fix the problem.
        drop(nodes);
        assert_eq!(start_all::<Sum>(&configs).await[0].apply(1).await, Ok(1));
    }
}

#[test]
fn an_idle_runtime_with_unfinished_calls_does_not_block_other_runtimes() {
    let idle_runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let (_dir, configs) = cluster_configs(3, Protocol::Multi);
    let nodes = idle_runtime.block_on(start_all::<Sum>(&configs));

    for node in &nodes {
        idle_runtime.block_on(node.client().current_slot()).unwrap();
        idle_runtime.block_on(node.apply(0)).unwrap();
    }
    assert_eq!(idle_runtime.metrics().num_alive_tasks(), 0, "the connections are elsewhere");

    // Start two calls on a follower, and never poll them again.
    let follower = &nodes[(idle_runtime.block_on(wait_for_leader(&nodes)) + 1) % 3];
    let mut stalled_calls = pin!(async { tokio::join!(follower.apply(0), follower.read(|_| ())) });
    idle_runtime.block_on(async {
        select! { biased; _ = &mut stalled_calls => {}, () = yield_now() => {} }
    });

    // Calls from another runtime must still complete, even if it has neither I/O nor timers enabled.
    let bare_runtime = Builder::new_current_thread().build().unwrap();
    bare_runtime.block_on(async {
        let callers: JoinSet<_> = (0..=paxos_kv::WINDOW)
            .map(|_| follower.clone())
            .map(|node| async move { node.apply(1).await.unwrap() })
            .collect();
        callers.join_all().await;
        assert_eq!(follower.read(|sum| sum.0).await, Ok(paxos_kv::WINDOW + 1));
        follower.shutdown().await.unwrap();
    });
}

#[tokio::test]
async fn a_moved_member_votes_at_its_new_address() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (_dir, configs) = cluster_configs(3, protocol);
        let (_spare_dir, spare_configs) = cluster_configs(1, protocol);
        let mut nodes = start_all::<Sum>(&configs).await;
        let id = NodeId(3);
        let (_, new_address) = spare_configs[0].peers().next().unwrap();
        nodes[2].apply(5).await.unwrap();

        with_timeout(nodes.pop().unwrap().shutdown()).await.unwrap();
        // A newly elected leader may reject the change until it has measured its follower's progress, so retry.
        wait_until(async || nodes[0].move_member(id, new_address).await.is_ok()).await;
        assert_eq!(nodes[1].members().await.unwrap().configuration.members.addresses[&id], new_address);

        // An unknown ID, an out-of-range ID and an invalid address are all rejected.
        for (id, address) in [(NodeId(9), new_address), (NodeId(99), new_address), (id, "no port")] {
            assert!(
                matches!(with_timeout(nodes[0].move_member(id, address)).await, Err(Error::Refused(_))),
                "{id} {address}"
            );
        }

        // Start the node at its new address, and stop n1 so that the cluster depends on the moved node.
        let peers =
            configs[2].peers().map(|(peer, old_address)| (peer, if peer == id { new_address } else { old_address }));
        let moved_node =
            start(Config::new(id, configs[2].data(), peers).protocol(protocol).deadline(WAIT_LIMIT)).await.unwrap();
        assert_eq!(moved_node.read(|sum| sum.0).await, Ok(5));
        with_timeout(nodes[0].shutdown()).await.unwrap();
        assert_eq!(nodes[1].apply(1).await, Ok(6), "the quorum needs the moved node");
    }
}

#[tokio::test]
async fn a_wiped_node_that_claims_to_be_new_recovers_or_stops() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (_dir, configs) = cluster_configs(3, protocol);
        let mut nodes = start_all::<Sum>(&configs).await;
        nodes[0].apply(5).await.unwrap();

        // Stop n3 once it has caught up, and delete its data.
        nodes.pop().unwrap().read(|_| ()).await.unwrap();
        fs::remove_dir_all(configs[2].data()).unwrap();

        // The node must recover its data if the protocol supports that, and must stop otherwise.
        match start(configs[2].clone()).await {
            node if protocol.recovers_lost_disk() => assert_eq!(node.unwrap().read(|sum| sum.0).await, Ok(5)),
            Ok(node) => assert!(matches!(with_timeout(node.ended()).await, NodeError::LostData(_))),
            Err(error) => assert!(matches!(error, NodeError::LostData(_))),
        }
    }
}

#[tokio::test]
async fn a_leader_replaces_itself() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let (dir, configs) = cluster_configs(3, protocol);
        let (_spare_dir, spare_configs) = cluster_configs(1, protocol);
        let nodes = start_all::<Sum>(&configs).await;
        let id = NodeId(4);
        let (_, address) = spare_configs[0].peers().next().unwrap();
        nodes[0].apply(5).await.unwrap();

        let config = Config::new(id, dir.path().join("n4"), configs[0].peers().chain([(id, address)]));
        let config = config.protocol(protocol).start(Start::Join).deadline(WAIT_LIMIT);
        // A node can be shut down while it is still waiting to be added.
        with_timeout(start(config.clone()).await.unwrap().shutdown()).await.unwrap();

        let new_node = start(config).await.unwrap();
        let leader_index = wait_for_leader(&nodes).await;
        with_timeout(nodes[leader_index].replace_member(nodes[leader_index].id(), id, address)).await.unwrap();
        assert_eq!(with_timeout(nodes[leader_index].ended()).await, NodeError::Removed);

        assert_eq!((new_node.apply(1).await, new_node.read(|sum| sum.0).await), (Ok(6), Ok(6)));
        assert!(new_node.members().await.unwrap().configuration.members.voters().contains(id));

        // An unknown ID and an out-of-range ID are rejected.
        assert!(matches!(new_node.remove_member(NodeId(9)).await, Err(Error::Refused(_))));
        assert!(matches!(new_node.add_member(NodeId(99), address).await, Err(Error::Refused(_))));
    }
}

#[tokio::test]
async fn blocking_clients_and_monitoring_reach_an_embedded_node() {
    let (_dir, configs) = cluster_configs(1, Protocol::Multi);
    let node = start(configs[0].clone().metrics(([127, 0, 0, 1], 0).into())).await.unwrap();
    let addresses = configs[0].peers().map(|(id, address)| (id, address.parse().unwrap())).collect();
    let config =
        client::Config { deadline: WAIT_LIMIT, attempt: WAIT_LIMIT, ..client::Config::new(addresses, "paxos".into()) };
    let metrics_address = node.metrics_address().unwrap();

    let client_task = spawn_blocking(move || {
        let client = client::blocking::Client::new(config).unwrap();
        let (_, slot) = client.apply_with_slot::<Sum>(&1).unwrap();
        assert!(slot <= client.status(NodeId(1)).unwrap().applied);
        let report = client.change_members(&Goal::default(), WAIT_LIMIT, |_, _| {}).unwrap();
        assert_eq!(report.configuration, client.members().unwrap().configuration);

        let mut connection = TcpStream::connect(metrics_address).unwrap();
        let mut response = String::new();
        connection.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        connection.read_to_string(&mut response).unwrap();
        assert!(response.contains("paxos_syncs_total"), "{response}");
    });
    with_timeout(client_task).await.unwrap();
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_node_does_not_change_signal_handlers_or_resource_limits() {
    use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, setrlimit};

    let (_, hard_limit) = getrlimit(RLIMIT_NOFILE).unwrap();
    // Set the limit a little below what `paxos node` would raise it to.
    setrlimit(RLIMIT_NOFILE, hard_limit.min(4_000), hard_limit).unwrap();

    let (_dir, configs) = cluster_configs(1, Protocol::Multi);
    let node = start(configs[0].clone()).await.unwrap();
    node.apply(1).await.unwrap();

    assert_eq!(getrlimit(RLIMIT_NOFILE), Ok((hard_limit.min(4_000), hard_limit)));

    // `SigCgt` is a mask of the signals that have a handler, in which signal n is bit n - 1.
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let caught_signals = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap();
    let stop_signals = 0x4003; // signals 1, 2 and 15
    assert_eq!(u64::from_str_radix(caught_signals.trim(), 16).unwrap() & stop_signals, 0, "SIGHUP, SIGINT and SIGTERM");
}
