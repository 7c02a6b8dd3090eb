//! Serves a node's metrics over HTTP: the counters of its *driver* (the event loop that performs its I/O), and the
//! store's counters that `paxos kv status` also shows. The same server reports whether the node is ready.
//!
//! The driver's counters are always available, but only the *process* (the protocol's state machine) can report those
//! of the store. The process stops responding if its disk hangs, which is when metrics are needed most. The server
//! therefore waits only briefly for the process, and omits the store's counters if it gets no response.

use std::{
    cell::RefCell,
    fmt::Write as _,
    fs, io,
    net::{SocketAddr, TcpListener},
    path::Path,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use anyhow::Context;
use paxos_host::readiness::tolerated;
use paxos_kv::Status;
use paxos_node::{MetricsServer, Roster};
use tokio::{runtime::Builder, time::timeout};

use crate::{
    node::{
        comparison::ComparisonResults,
        monitor::Monitor,
        owner::{Owner, StoreHandle},
        probe::ReadinessProbe,
        responder::Responder,
        settings::Settings,
    },
    operator::{
        readiness::{Obstacle, Readiness},
        wire::{Question, unpack},
    },
};

/// Serves a node's metrics at `address` until the returned server is dropped.
pub(crate) fn serve_at(
    address: SocketAddr,
    settings: &Settings,
    store: Arc<dyn StoreHandle>,
    responder: &Responder,
    comparisons: Arc<ComparisonResults>,
    owner: Arc<dyn Owner>,
) -> anyhow::Result<MetricsServer> {
    let is_peer_port = |port| settings.peers.values().any(|peer| peer.port() == port);
    let listener = bind_listener(address, &settings.data_dir, is_peer_port);
    let listener = listener.with_context(|| format!("cannot serve metrics at {address}"))?;

    let roster = responder.membership.as_ref().map(|membership| membership.roster.clone());
    let (_, client_config) = settings.for_bound_client();
    let probe =
        ReadinessProbe::new(client_config, roster.unwrap_or_else(|| Roster::new(settings.id, settings.peers.clone())));
    serve(listener, store, responder.monitor.clone(), comparisons, Some(probe), move || owner.extra_metrics())
}

/// Serves a node's metrics on `listener`, along with its readiness, which is whether it can currently vote.
fn serve(
    listener: TcpListener,
    store: Arc<dyn StoreHandle>,
    monitor: Monitor,
    comparisons: Arc<ComparisonResults>,
    probe: Option<ReadinessProbe>,
    extra_metrics: impl Fn() -> Option<String> + Send + 'static,
) -> anyhow::Result<MetricsServer> {
    // Each of the two endpoints below needs its own references to the runtime, the store and the monitor.
    let metrics_runtime =
        Arc::new(Builder::new_current_thread().enable_time().build().context("cannot serve metrics")?);
    let readiness_store = Arc::clone(&store);
    let readiness_runtime = Arc::clone(&metrics_runtime);
    let metrics_monitor = monitor.clone();
    let probe = probe.map(RefCell::new);

    let write_metrics = move |text: &mut String| {
        store.stats().counts().write_text(text);
        write_gauge(
            text,
            "inputs_waiting",
            "Messages and requests waiting for the protocol thread.",
            store.queued_inputs() as u64,
        );

        let diverged_peers = comparisons.diverged_peers.load(Relaxed);
        let compared_slot = comparisons.latest_slot.load(Relaxed);
        write_gauge(
            text,
            "peers_with_different_state",
            "Connected peers whose state differs from this node's. Must be 0.",
            diverged_peers,
        );
        write_gauge(
            text,
            "state_compared_slot",
            "Latest slot at which the state was compared with a peer's.",
            compared_slot,
        );

        let status = metrics_runtime.block_on(fetch_status(&*store));
        let help = "Whether the protocol thread responds promptly. It doesn't while the disk is hanging or the \
                    node is stopping.";
        write_gauge(text, "process_answers", help, status.is_some().into());
        write_readiness(&metrics_monitor.reported_readiness(status.is_some()), text);
        if let Some(status) = status {
            write_status(&status, text);
        }
        text.extend(extra_metrics());
    };

    let check_readiness = move || {
        let has_responded = readiness_runtime.block_on(fetch_status(&*readiness_store)).is_some();
        let readiness = monitor.reported_readiness(has_responded);

        // If the node itself sees nothing that keeps it from voting, ask the leader too.
        match readiness.obstacle.or_else(|| probe.as_ref()?.borrow_mut().check(&readiness)) {
            None => Ok(()),
            Some(Obstacle::NoLeader) => Err("no leader is known".into()),
            Some(obstacle) => Err(format!("the node {obstacle}")),
        }
    };

    MetricsServer::start(listener, write_metrics, check_readiness).context("cannot serve metrics")
}

/// Binds the metrics server's listener. If the port is 0, the operating system picks a free one, which is stored in
/// `data_dir` so that the node reuses it after a restart.
///
/// A peer's port is free while that peer is down, and if the metrics server took it, the peer couldn't restart.
/// Reserved ports are therefore rejected, and kept bound until another port has been found.
fn bind_listener(
    address: SocketAddr,
    data_dir: &Path,
    mut is_reserved: impl FnMut(u16) -> bool,
) -> io::Result<TcpListener> {
    if address.port() != 0 {
        return TcpListener::bind(address);
    }

    let port_file = data_dir.join("metrics-port");
    let previous_port = fs::read_to_string(&port_file).ok().and_then(|port| port.parse().ok());
    let mut port = previous_port.unwrap_or(0);
    let mut rejected_listeners = Vec::new();

    // Try the previous port first, and then let the operating system pick ports until one isn't reserved.
    loop {
        match TcpListener::bind((address.ip(), port)) {
            Ok(listener) => {
                let bound_port = listener.local_addr()?.port();
                if !is_reserved(bound_port) {
                    if port == 0 {
                        // If this fails, the node just picks a different port next time.
                        let _ = fs::write(&port_file, bound_port.to_string());
                    }
                    return Ok(listener);
                }
                rejected_listeners.push(listener);
            }
            Err(_) if port != 0 => {} // another program has taken the previous port
            Err(error) => return Err(error),
        }
        port = 0;
    }
}

/// Returns the store's status without its digest, or `None` if the process doesn't respond in time.
pub(crate) async fn fetch_status(store: &dyn StoreHandle) -> Option<Status> {
    let pending_reply = store.submit(Question::Counters.into()).ok()?;
    let reply = timeout(STATUS_TIMEOUT, pending_reply).await.ok()?.ok()?;
    unpack(&reply).ok()?
}

/// Appends the gauges that show whether this node can vote and, on the leader, whether its followers can.
fn write_readiness(readiness: &Readiness, text: &mut String) {
    write_gauge(
        text,
        "can_vote",
        "Whether this node can vote now, as far as it knows.",
        readiness.obstacle.is_none().into(),
    );
    if let Some(age) = readiness.age {
        write_gauge(
            text,
            "state_age_seconds",
            "Time since this node last had every slot that it knew to be chosen.",
            age.as_secs(),
        );
    }

    // Only the leader reports the remaining metrics.
    let Some(configuration) = readiness.members.as_ref().filter(|_| readiness.leads()) else { return };
    let tolerated_failures = tolerated(configuration, readiness.can_vote()).unwrap_or(0);
    write_gauge(
        text,
        "failures_tolerated",
        "Number of further voter failures that the cluster can tolerate. Only the leader reports this.",
        tolerated_failures as u64,
    );

    text.push_str("# HELP paxos_peer_can_vote Whether a follower can vote now.\n# TYPE paxos_peer_can_vote gauge\n");
    for (peer, verdict) in &readiness.followers {
        let _ = writeln!(text, "paxos_peer_can_vote{{peer=\"{peer}\"}} {}", u8::from(verdict.is_ok()));
    }
}

/// Appends the store's gauges.
fn write_status(status: &Status, text: &mut String) {
    let leader = status.leader.map_or(0, |leader| leader.0.into());
    write_gauge(text, "leads", "Whether this node is the leader and is serving clients.", status.leads.into());
    write_gauge(text, "leader", "ID of the leader known to this node, or 0 if there is none.", leader);
    let has_leader = status.leaderless || status.leader.is_some();
    write_gauge(
        text,
        "has_leader",
        "Whether this node knows of a leader. Always 1 in a leaderless protocol.",
        has_leader.into(),
    );

    write_gauge(
        text,
        "ballot_round",
        "The round of the leader's ballot.",
        status.ballot.map_or(0, |ballot| ballot.round),
    );
    write_gauge(text, "chosen_slot", "The first slot that is not known to be chosen.", status.chosen.0);
    write_gauge(text, "applied_slot", "The first slot that hasn't been applied.", status.applied.0);

    write_gauge(text, "keys", "Keys that have a value.", status.keys);
    write_gauge(text, "store_bytes", "Bytes of all keys and values.", status.bytes);
    write_gauge(text, "sessions", "Open sessions.", status.sessions);

    write_gauge(
        text,
        "batches_under_way",
        "Batches that have been proposed but are not yet known to be chosen.",
        status.under_way,
    );
    write_gauge(text, "commands_queued", "Commands waiting to be proposed.", status.queued);
    write_gauge(text, "reads_waiting", "Reads waiting for the leadership to be confirmed.", status.reads);
}

/// Appends a gauge in the Prometheus text format.
fn write_gauge(text: &mut String, name: &str, help: &str, value: u64) {
    // Writing to a `String` never fails.
    let _ = write!(text, "# HELP paxos_{name} {help}\n# TYPE paxos_{name} gauge\npaxos_{name} {value}\n");
}

/// How long to wait for the process to respond. This is longer than it takes to write and sync a batch, but shorter
/// than the timeouts of monitoring tools.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use std::{
        io::{Read, Write},
        net::TcpStream,
        sync::mpsc::{Receiver, channel},
        time::Instant,
    };

    use paxos_kv::{Batch, Service, Tunable as _, Tuning};
    use paxos_messages::multi::Record;
    use paxos_multi::{Options, Replica};
    use paxos_node::{Disk, Node};
    use paxos_process::{NodeId, NodeSet};
    use paxos_quorums::Quorums;

    use super::*;
    use crate::{Protocol, node::responder::tests::test_config};

    /// Far longer than any test here needs.
    const TEST_TIMEOUT: Duration = Duration::from_secs(20);

    /// A disk whose syncs block until the channel's sender is dropped.
    struct HangingDisk(Receiver<()>);

    impl Disk<Record<Batch>> for HangingDisk {
        type Error = &'static str;

        fn append(&mut self, _: &Record<Batch>) -> Result<(), &'static str> {
            Ok(())
        }

        fn sync(&mut self) -> Result<(), &'static str> {
            let _ = self.0.recv();
            Ok(())
        }

        fn is_long(&self) -> bool {
            false
        }

        fn checkpoint(&mut self, _: Vec<Record<Batch>>) -> Result<(), &'static str> {
            Ok(())
        }
    }

    #[test]
    fn metrics_server_avoids_the_ports_of_peers_that_are_down() {
        let any_port = SocketAddr::from(([127, 0, 0, 1], 0));
        let mut offered_ports = Vec::new();
        let data_dir = tempfile::tempdir().unwrap();
        let pick_port = |is_reserved: &mut dyn FnMut(u16) -> bool| {
            bind_listener(any_port, data_dir.path(), is_reserved).unwrap().local_addr().unwrap().port()
        };

        // The first two ports on offer count as reserved, so the server takes the third.
        let picked_port = pick_port(&mut |port| {
            offered_ports.push(port);
            offered_ports.len() < 3
        });
        assert!(offered_ports[2] == picked_port && !offered_ports[..2].contains(&picked_port), "{offered_ports:?}");

        // A restarted node reuses its port. Another program may take the port between two starts, so try several times.
        assert!((0..9).any(|_| pick_port(&mut |_| false) == pick_port(&mut |_| false)));

        // The node picks a different port if the previous one now belongs to a peer or is in use.
        let previous_port = pick_port(&mut |_| false);
        let new_port = pick_port(&mut |port| port == previous_port);
        assert_ne!(new_port, previous_port);
        let _occupier = TcpListener::bind(("127.0.0.1", new_port));
        assert_ne!(pick_port(&mut |_| false), new_port);
    }

    #[test]
    fn metrics_are_served_while_the_disk_hangs() {
        let id = NodeId(1);
        let any_port = SocketAddr::from(([127, 0, 0, 1], 0));
        let quorums = Quorums::majority(NodeSet::only(id)).unwrap();
        let identity = crate::identity(Protocol::Multi.format_id(), id, "alone", &quorums);
        let config = test_config(identity, &[(id, any_port)].into(), Duration::from_millis(20));
        let service = Service::new(Replica::new(id, quorums, Options::default()), paxos_kv::Options::default())
            .tuned(Tuning::NONE);

        let (release_disk, disk_released) = channel();
        let monitor = config.answers.monitor.clone();
        let node = Node::start(config, service, vec![], HangingDisk(disk_released), monitor.clone()).unwrap();
        let listener = TcpListener::bind(any_port).unwrap();
        let server = serve(listener, Arc::new(node.handle()), monitor, Arc::default(), None, || None).unwrap();
        // Rebind the sender, so that a failed assertion releases the sync before the server is dropped.
        let release_disk = release_disk;
        let scrape_until = |expected: &str| {
            let deadline = Instant::now() + TEST_TIMEOUT;
            loop {
                let mut stream = TcpStream::connect(server.address()).unwrap();
                stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
                stream.write_all(b"GET /metrics HTTP/1.1\r\n\r\n").unwrap();
                let mut response = String::new();
                stream.read_to_string(&mut response).expect("an answer, whatever the process does");

                assert!(response.contains("\npaxos_syncs_total "), "{response}");
                if response.contains(expected) {
                    return response;
                }
                assert!(Instant::now() < deadline, "{expected} in {response}");
            }
        };

        assert!(!scrape_until("\npaxos_process_answers 0\n").contains("paxos_keys"));

        drop(release_disk);
        assert!(scrape_until("\npaxos_leads 1\n").contains("\npaxos_process_answers 1\n"));

        node.handle().stop();
        node.join().unwrap();
    }
}
