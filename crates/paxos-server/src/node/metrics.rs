//! The metrics of a node: the counters of its driver, and those of the store, which `paxos kv status` shows too. The
//! same server reports whether the node is ready.
//!
//! The counters of the driver are always available. Only the process of the protocol can report the counters of the
//! store. It stops answering if its disk hangs, and metrics are needed most at such a moment. So the
//! metrics server waits only briefly for the process. If there is no answer, it leaves out the counters of the store.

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
use paxos_kv::Status;
use paxos_node::{MetricsServer, Roster};
use tokio::{runtime::Builder, time::timeout};

use crate::{
    node::{
        answers::Responder,
        comparison::Findings,
        monitor::Monitor,
        owner::{Access, Owner},
        probe::Probe,
        settings::Settings,
    },
    operator::{
        readiness::{Obstacle, Readiness, tolerated},
        wire::{Question, unpack},
    },
};

/// Serves the metrics of a node with these `settings` at `address`, until the returned server is dropped.
pub(crate) fn serve_at(
    address: SocketAddr,
    settings: &Settings,
    handle: Arc<dyn Access>,
    responder: &Responder,
    findings: Arc<Findings>,
    owner: Arc<dyn Owner>,
) -> anyhow::Result<MetricsServer> {
    let is_reserved = |port| settings.peers.values().any(|peer| peer.port() == port);
    let listener = listen(address, &settings.data, is_reserved);
    let listener = listener.with_context(|| format!("cannot serve metrics at {address}"))?;
    let roster = responder.members.as_ref().map(|members| members.roster.clone());
    let probe = Probe::new(
        settings.for_own_cluster().1,
        roster.unwrap_or_else(|| Roster::new(settings.id, settings.peers.clone())),
    );
    serve(listener, handle, responder.monitor.clone(), findings, Some(probe), move || owner.metrics())
}

/// Serves the metrics of a node at `listener`, and whether the node can vote now.
fn serve(
    listener: TcpListener,
    handle: Arc<dyn Access>,
    monitor: Monitor,
    findings: Arc<Findings>,
    probe: Option<Probe>,
    more: impl Fn() -> Option<String> + Send + 'static,
) -> anyhow::Result<MetricsServer> {
    let waiting = Arc::new(Builder::new_current_thread().enable_time().build().context("cannot serve metrics")?);
    let asked = Arc::clone(&handle);
    let runtime = Arc::clone(&waiting);
    let measured = monitor.clone();
    let probe = probe.map(RefCell::new);
    let write = move |text: &mut String| {
        handle.stats().counts().write_text(text);
        gauge(
            text,
            "inputs_waiting",
            "Messages and requests waiting for the protocol thread.",
            handle.waiting() as u64,
        );
        let different = findings.different.load(Relaxed);
        let slot = findings.slot.load(Relaxed);
        gauge(
            text,
            "peers_with_different_state",
            "Connected peers whose state differs from this node's. Must be 0.",
            different,
        );
        gauge(text, "state_compared_slot", "Latest slot at which the state was compared with a peer's.", slot);
        let status = waiting.block_on(status(&*handle));
        let answers = "Whether the protocol thread responds promptly. It doesn't while the disk is hanging or the \
                       node is stopping.";
        gauge(text, "process_answers", answers, status.is_some().into());
        write_readiness(&measured.verdict(status.is_some()), text);
        if let Some(status) = status {
            write_status(&status, text);
        }
        text.extend(more());
    };
    let ready = move || {
        let own = monitor.verdict(runtime.block_on(status(&*asked)).is_some());
        match own.obstacle.or_else(|| probe.as_ref()?.borrow_mut().obstacle(&own)) {
            None => Ok(()),
            Some(Obstacle::NoLeader) => Err("no leader is known".into()),
            Some(obstacle) => Err(format!("the node {obstacle}")),
        }
    };
    MetricsServer::serve_ready(listener, write, ready).context("cannot serve metrics")
}

/// Opens the port of the metrics server. With port 0, the system chooses a free port. The data directory `data` stores
/// this port, so that a node that starts again uses the same one.
///
/// The port of a peer is free while the peer is down. If the metrics server listened there, the peer could not start
/// again. So a reserved port is refused, and held until another one is found.
fn listen(address: SocketAddr, data: &Path, mut is_reserved: impl FnMut(u16) -> bool) -> io::Result<TcpListener> {
    if address.port() != 0 {
        return TcpListener::bind(address);
    }
    let file = data.join("metrics-port");
    let earlier = fs::read_to_string(&file).ok().and_then(|port| port.parse().ok());
    let mut port = earlier.unwrap_or(0);
    let mut refused = Vec::new();
    loop {
        match TcpListener::bind((address.ip(), port)) {
            Ok(listener) => {
                let found = listener.local_addr()?.port();
                if !is_reserved(found) {
                    if port == 0 {
                        let _ = fs::write(&file, found.to_string()); // without the file, the next port is another one
                    }
                    return Ok(listener);
                }
                refused.push(listener);
            }
            Err(_) if port != 0 => {} // another program uses the earlier port
            Err(error) => return Err(error),
        }
        port = 0;
    }
}

/// The status of the store without its digest, or `None` if the process does not answer in time.
pub(crate) async fn status(handle: &dyn Access) -> Option<Status> {
    unpack(&timeout(MOMENT, handle.ask(Question::Counters.into()).ok()?).await.ok()?.ok()?).ok()?
}

fn write_readiness(own: &Readiness, text: &mut String) {
    gauge(text, "can_vote", "Whether this node can vote now, as far as it knows.", own.obstacle.is_none().into());
    if let Some(age) = own.age {
        gauge(
            text,
            "state_age_seconds",
            "Time since this node last had every slot that it knew to be chosen.",
            age.as_secs(),
        );
    }
    let Some(members) = own.members.as_ref().filter(|_| own.leads()) else { return };
    let failures = tolerated(members, own.can_vote()).unwrap_or(0);
    gauge(
        text,
        "failures_tolerated",
        "Number of further voter failures that the cluster can tolerate. Only the leader reports this.",
        failures as u64,
    );
    text.push_str("# HELP paxos_peer_can_vote Whether a follower can vote now.\n# TYPE paxos_peer_can_vote gauge\n");
    for (peer, verdict) in &own.followers {
        let _ = writeln!(text, "paxos_peer_can_vote{{peer=\"{peer}\"}} {}", u8::from(verdict.is_ok()));
    }
}

fn write_status(status: &Status, text: &mut String) {
    let leader = status.leader.map_or(0, |leader| leader.0.into());
    gauge(text, "leads", "Whether this node is the leader and is serving clients.", status.leads.into());
    gauge(text, "leader", "ID of the leader known to this node, or 0 if there is none.", leader);
    let has_leader = status.leaderless || status.leader.is_some();
    gauge(
        text,
        "has_leader",
        "Whether this node knows of a leader. Always 1 in a leaderless protocol.",
        has_leader.into(),
    );
    gauge(text, "ballot_round", "The round of the leader's ballot.", status.ballot.map_or(0, |ballot| ballot.round));
    gauge(text, "chosen_slot", "The first slot that is not known to be chosen.", status.chosen.0);
    gauge(text, "applied_slot", "The first slot that hasn't been applied.", status.applied.0);
    gauge(text, "keys", "Keys that have a value.", status.keys);
    gauge(text, "store_bytes", "Bytes of all keys and values.", status.bytes);
    gauge(text, "sessions", "Open sessions.", status.sessions);
    gauge(
        text,
        "batches_under_way",
        "Batches that have been proposed but are not yet known to be chosen.",
        status.under_way,
    );
    gauge(text, "commands_queued", "Commands waiting to be proposed.", status.queued);
    gauge(text, "reads_waiting", "Reads waiting for the leadership to be confirmed.", status.reads);
}

fn gauge(text: &mut String, name: &str, what: &str, value: u64) {
    // Writing to a `String` never fails.
    let _ = write!(text, "# HELP paxos_{name} {what}\n# TYPE paxos_{name} gauge\npaxos_{name} {value}\n");
}

/// How long to wait for the answer of the process. It needs less time to write and sync a batch, and monitoring
/// programs wait longer for their answer.
const MOMENT: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use std::{
        io::{Read, Write},
        net::TcpStream,
        sync::mpsc::{Receiver, channel},
        time::Instant,
    };

    use paxos_kv::{Batch, Service};
    use paxos_messages::multi::Record;
    use paxos_multi::{Options, Replica};
    use paxos_node::{Disk, Node};
    use paxos_process::{NodeId, NodeSet};
    use paxos_quorums::Quorums;

    use super::*;
    use crate::{Protocol, node::answers::tests::config};

    /// Far longer than any test here needs.
    const HANG_LIMIT: Duration = Duration::from_secs(20);

    /// A disk on which a sync lasts until the sender is dropped.
    struct Hung(Receiver<()>);

    impl Disk<Record<Batch>> for Hung {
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
    fn no_server_takes_the_port_of_a_peer_that_is_down() {
        let anywhere = SocketAddr::from(([127, 0, 0, 1], 0));
        let mut reserved = Vec::new();
        let data = tempfile::tempdir().unwrap();
        let chosen_unless = |is_reserved: &mut dyn FnMut(u16) -> bool| {
            listen(anywhere, data.path(), is_reserved).unwrap().local_addr().unwrap().port()
        };
        let chosen = chosen_unless(&mut |port| {
            reserved.push(port);
            reserved.len() < 3
        });
        assert!(reserved[2] == chosen && !reserved[..2].contains(&chosen), "{reserved:?}");
        // A node that starts again uses the same port. Another program can take the port between two starts, so this
        // has several tries.
        assert!((0..9).any(|_| chosen_unless(&mut |_| false) == chosen_unless(&mut |_| false)));
        // It uses another port if the earlier one now belongs to a peer, or is taken.
        let earlier = chosen_unless(&mut |_| false);
        let other = chosen_unless(&mut |port| port == earlier);
        assert_ne!(other, earlier);
        let _taken = TcpListener::bind(("127.0.0.1", other));
        assert_ne!(chosen_unless(&mut |_| false), other);
    }

    #[test]
    fn metrics_are_served_while_the_disk_hangs() {
        let id = NodeId(1);
        let anywhere = SocketAddr::from(([127, 0, 0, 1], 0));
        let quorums = Quorums::majority(NodeSet::only(id)).unwrap();
        let identity = crate::identity(Protocol::Multi.words(), id, "alone", &quorums);
        let config = config(identity, &[(id, anywhere)].into(), Duration::from_millis(20));
        let service = Service::new(Replica::new(id, quorums, Options::default()), paxos_kv::Options::default());
        let (heals, hangs) = channel();
        let monitor = config.answers.monitor.clone();
        let node = Node::start(config, service, vec![], Hung(hangs), monitor.clone()).unwrap();
        let listener = TcpListener::bind(anywhere).unwrap();
        let server = serve(listener, Arc::new(node.handle()), monitor, Arc::default(), None, || None).unwrap();
        let heals = heals; // so that a failed assertion ends the sync before it drops the server
        let says = |words: &str| {
            let deadline = Instant::now() + HANG_LIMIT;
            loop {
                let mut stream = TcpStream::connect(server.address()).unwrap();
                stream.set_read_timeout(Some(HANG_LIMIT)).unwrap();
                stream.write_all(b"GET /metrics HTTP/1.1\r\n\r\n").unwrap();
                let mut answer = String::new();
                stream.read_to_string(&mut answer).expect("an answer, whatever the process does");
                assert!(answer.contains("\npaxos_syncs_total "), "{answer}");
                if answer.contains(words) {
                    return answer;
                }
                assert!(Instant::now() < deadline, "{words} in {answer}");
            }
        };
        assert!(!says("\npaxos_process_answers 0\n").contains("paxos_keys"));
        drop(heals);
        assert!(says("\npaxos_leads 1\n").contains("\npaxos_process_answers 1\n"));
        node.handle().stop();
        node.join().unwrap();
    }
}
