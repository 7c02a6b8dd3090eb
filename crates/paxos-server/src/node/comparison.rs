//! Compares the state of a node with those of its peers, in the background.
//!
//! The node asks them for their samples as an operator does, so the protocols need no message for it. A difference is
//! reported, but the node continues: it cannot know which state is the right one.

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
        mpsc::{self, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

use paxos_kv::{Ask, Reply, client::Config};
use paxos_messages::Slot;
use paxos_node::{ClientError, Roster};
use paxos_process::NodeId;
use tracing::{error, info};

use crate::{
    node::{answers::Responder, owner::Access, settings::Settings},
    operator::{
        inspect::{SLOW_NODE, ask, question},
        samples::{Sampler, Samples},
        states::{ADVICE, confirmed_end},
        wire::{Question, unpack},
    },
    os::threads::spawn,
};

/// The results of the comparisons, for the metrics.
#[derive(Default)]
pub(crate) struct Findings {
    /// The number of connected peers with another state.
    pub(crate) different: AtomicU64,
    /// The newest slot at which the state was compared.
    pub(crate) slot: AtomicU64,
}

/// Compares the states on a new thread, until the second result is dropped.
pub(crate) fn start(
    settings: &Settings,
    responder: &Responder,
    handle: Arc<dyn Access>,
) -> io::Result<(Arc<Findings>, mpsc::Sender<()>)> {
    let (running, ended) = mpsc::channel();
    let findings = Arc::default();
    let roster = responder.members.as_ref().map(|members| members.roster.clone());
    let comparing = Comparing {
        node: settings.id,
        cluster: settings.for_own_cluster().1,
        roster: roster.unwrap_or_else(|| Roster::new(settings.id, settings.peers.clone())),
        sampler: responder.sampler.clone(),
        findings: Arc::clone(&findings),
    };
    spawn(&format!("{} compare", settings.id), move || comparing.run(&*handle, &ended))?;
    Ok((findings, running))
}

struct Comparing {
    node: NodeId,
    /// The name and the key of the cluster.
    cluster: Config,
    roster: Roster,
    sampler: Sampler,
    findings: Arc<Findings>,
}

/// What this node knows about a connected peer.
#[derive(Default)]
struct Peer {
    /// The number of the connection. A peer can restart with another program or other data between two rounds.
    connection: u64,
    /// The slot of the last comparison, and whether the states were equal.
    compared: Option<(Slot, bool)>,
    /// The number of rounds since the peer was asked.
    rounds: u32,
    /// Whether its program is too old to have samples.
    is_old: bool,
}

impl Comparing {
    fn run(&self, handle: &dyn Access, ended: &mpsc::Receiver<()>) {
        let mut peers = BTreeMap::new();
        let mut applied = None;
        while ended.recv_timeout(ROUND) == Err(RecvTimeoutError::Timeout) {
            let wanted = applied.filter(|_| self.sampler.has_rested());
            let Ok(answer) = handle.ask(Question::Samples { wanted }.into()) else { continue };
            let Ok(answer) = answer.blocking_recv() else { continue };
            let Ok(Some(own)) = unpack::<Option<Samples>>(&answer) else { return }; // this store has no log
            applied = Some(own.applied);
            let connected = handle.stats().counts().peers.into_iter().filter(|(_, peer)| peer.connected);
            self.round(&own, connected.map(|(node, peer)| (node, peer.connections)).collect(), &mut peers);
        }
    }

    fn round(&self, own: &Samples, connected: BTreeMap<NodeId, u64>, peers: &mut BTreeMap<NodeId, Peer>) {
        peers.retain(|node, peer| connected.get(node) == Some(&peer.connection));
        for (node, connection) in connected {
            let peer = peers.entry(node).or_insert(Peer { connection, ..Peer::default() });
            peer.rounds += 1;
            let is_settled = peer.compared == own.digests.keys().next_back().map(|slot| (*slot, true));
            if (peer.is_old && peer.rounds < OLD_ROUNDS) || (is_settled && peer.rounds < IDLE_ROUNDS) {
                continue;
            }
            let result = self.compare(own, node);
            (peer.rounds, peer.is_old) = (0, matches!(result, Err(ClientError::Dismissed(_))));
            let Ok(Some((slot, is_equal))) = result else { continue };
            self.findings.slot.fetch_max(slot.0, Relaxed);
            // Equal states at an earlier slot say nothing about a difference.
            if is_equal && peer.compared.is_some_and(|(before, _)| slot < before) {
                continue;
            }
            let id = self.node;
            let was_equal = !peer.differs();
            peer.compared = Some((slot, is_equal));
            if was_equal && !is_equal {
                error!(target: "paxos::node", node = %id, "ALARM: {id} and {node} have different states at {slot}. {ADVICE}");
            } else if is_equal && !was_equal {
                info!(target: "paxos::node", node = %id, "{id} and {node} have the same state again at {slot}");
            }
        }
        self.findings.different.store(peers.values().filter(|peer| peer.differs()).count() as u64, Relaxed);
    }

    /// The newest slot at which this node can be compared with `peer`, and whether their states are equal there.
    fn compare(&self, own: &Samples, peer: NodeId) -> Result<Option<(Slot, bool)>, ClientError> {
        let Some(address) = self.roster.address(peer) else { return Ok(None) };
        // Each request has its own handshake, which takes up to four round trips.
        let next = || Instant::now() + SLOW_NODE;
        address.reach(next(), |address, deadline| {
            let config = Config { nodes: [(peer, address)].into(), ..self.cluster.clone() };
            let other: Option<Samples> = question(&config, peer, Question::Samples { wanted: None }, deadline)?;
            let Some(other) = other else { return Ok(None) };
            // If a majority has started with old copies, it may never reach the slots of this node again.
            let is_ahead = other.applied < own.applied
                && matches!(ask(&config, peer, &Ask::Status, next())?, Reply::Status(status) if status.leads)
                && confirmed_end(&config, peer, next()).is_some_and(|end| end < own.applied);
            Ok(if is_ahead { Some((own.applied, false)) } else { own.compare(&other) })
        })
    }
}

impl Peer {
    const fn differs(&self) -> bool {
        matches!(self.compared, Some((_, false)))
    }
}

const ROUND: Duration = Duration::from_millis(500);
/// How often a peer is asked if nothing has changed here. It can have another state after a restart.
const IDLE_ROUNDS: u32 = 10;
/// How often an older program is asked. It may log each request that it does not know.
const OLD_ROUNDS: u32 = 1_200;
