//! Compares a node's state with that of its peers in the background, to detect replicas that have diverged.
//!
//! The node connects to each peer in the same way as an operator's tool, and requests its *samples*, which are digests
//! of its state at certain slots. The protocols therefore need no message for this. If the states differ, the node logs
//! an error but keeps running, because it cannot know which state is correct.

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
    node::{owner::StoreHandle, responder::Responder, settings::Settings},
    operator::{
        inspect::{SLOW_NODE_TIMEOUT, ask, query_node},
        samples::{Sampler, Samples},
        states::{ADVICE, confirmed_log_end},
        wire::{Question, unpack},
    },
    os::threads::spawn,
};

/// The results of the comparisons, which are exported as metrics.
#[derive(Default)]
pub(crate) struct ComparisonResults {
    /// The number of connected peers whose state differs from this node's.
    pub(crate) diverged_peers: AtomicU64,
    /// The latest slot at which the state was compared.
    pub(crate) latest_slot: AtomicU64,
}

/// Starts comparing states on a new thread, which runs until the returned sender is dropped.
pub(crate) fn start(
    settings: &Settings,
    responder: &Responder,
    store: Arc<dyn StoreHandle>,
) -> io::Result<(Arc<ComparisonResults>, mpsc::Sender<()>)> {
    let (stop_sender, stop_receiver) = mpsc::channel();
    let results = Arc::default();
    let roster = responder.membership.as_ref().map(|membership| membership.roster.clone());
    let (_, client_config) = settings.for_bound_client();
    let comparer = StateComparer {
        node: settings.id,
        client_config,
        roster: roster.unwrap_or_else(|| Roster::new(settings.id, settings.peers.clone())),
        sampler: responder.sampler.clone(),
        results: Arc::clone(&results),
    };

    spawn(&format!("{} compare", settings.id), move || comparer.run(&*store, &stop_receiver))?;
    Ok((results, stop_sender))
}

/// The state of the comparison thread.
struct StateComparer {
    node: NodeId,
    /// The client configuration, which holds the cluster's name and key.
    client_config: Config,
    /// The peers' current addresses.
    roster: Roster,
    sampler: Sampler,
    results: Arc<ComparisonResults>,
}

/// What this node knows about a connected peer.
#[derive(Default)]
struct PeerState {
    /// The number of the current connection. A peer may restart with a different program or different data between two
    /// rounds.
    connection_number: u64,
    last_comparison: Option<Comparison>,
    /// The number of rounds since the peer was last queried.
    rounds_since_query: u32,
    /// Whether the peer runs a version that is too old to provide samples.
    is_outdated: bool,
}

/// The result of comparing this node's state with a peer's.
#[derive(Clone, Copy, PartialEq)]
struct Comparison {
    slot: Slot,
    is_equal: bool,
}

impl StateComparer {
    /// Runs one round of comparisons per [`ROUND_INTERVAL`], until the sender for `stop_receiver` is dropped.
    fn run(&self, store: &dyn StoreHandle, stop_receiver: &mpsc::Receiver<()>) {
        let mut peers = BTreeMap::new();
        let mut previously_applied = None;

        while stop_receiver.recv_timeout(ROUND_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            // Request a new sample if the state hasn't advanced since the previous round.
            let requested_slot = previously_applied.filter(|_| self.sampler.is_cooldown_over());
            let query = Question::Samples { wanted: requested_slot };
            let Ok(pending_reply) = store.submit(query.into()) else { continue };
            let Ok(reply) = pending_reply.blocking_recv() else { continue };
            let Ok(Some(own_samples)) = unpack::<Option<Samples>>(&reply) else { return }; // this store has no log
            previously_applied = Some(own_samples.applied);

            let connected_peers = store.stats().counts().peers.into_iter().filter(|(_, peer)| peer.connected);
            let connections = connected_peers.map(|(node, peer)| (node, peer.connections)).collect();
            self.compare_with_peers(&own_samples, connections, &mut peers);
        }
    }

    /// Compares this node with each connected peer that is due, and logs when their states diverge or match again.
    /// `connections` holds each peer's connection number.
    fn compare_with_peers(
        &self,
        own_samples: &Samples,
        connections: BTreeMap<NodeId, u64>,
        peers: &mut BTreeMap<NodeId, PeerState>,
    ) {
        // Forget the peers that have disconnected or reconnected.
        peers.retain(|node, peer| connections.get(node) == Some(&peer.connection_number));

        for (node, connection_number) in connections {
            let peer = peers.entry(node).or_insert(PeerState { connection_number, ..PeerState::default() });
            peer.rounds_since_query += 1;

            // Query a peer less often if it is outdated, or if it already matches this node's latest sample.
            let latest_sampled_slot = own_samples.digests.keys().next_back();
            let matches_latest_sample =
                peer.last_comparison == latest_sampled_slot.map(|&slot| Comparison { slot, is_equal: true });
            if (peer.is_outdated && peer.rounds_since_query < OUTDATED_QUERY_ROUNDS)
                || (matches_latest_sample && peer.rounds_since_query < IDLE_QUERY_ROUNDS)
            {
                continue;
            }

            let result = self.compare_with(own_samples, node);
            peer.rounds_since_query = 0;
            // An old version dismisses a request that it doesn't recognise.
            peer.is_outdated = matches!(result, Err(ClientError::Dismissed(_)));
            let Ok(Some(Comparison { slot, is_equal })) = result else { continue };
            self.results.latest_slot.fetch_max(slot.0, Relaxed);

            // A match at an earlier slot doesn't disprove a difference at a later one.
            if is_equal && peer.last_comparison.is_some_and(|previous| slot < previous.slot) {
                continue;
            }

            let own_id = self.node;
            let was_equal = !peer.has_diverged();
            peer.last_comparison = Some(Comparison { slot, is_equal });
            if was_equal && !is_equal {
                error!(
                    target: "paxos::node", node = %own_id,
                    "ALARM: {own_id} and {node} have different states at {slot}. {ADVICE}"
                );
            } else if is_equal && !was_equal {
                info!(target: "paxos::node", node = %own_id, "{own_id} and {node} have the same state again at {slot}");
            }
        }

        let diverged_count = peers.values().filter(|peer| peer.has_diverged()).count();
        self.results.diverged_peers.store(diverged_count as u64, Relaxed);
    }

    /// Compares this node with `peer` at the latest slot that both have sampled. Returns `None` if there is no such
    /// slot or the peer's address is unknown.
    fn compare_with(&self, own_samples: &Samples, peer: NodeId) -> Result<Option<Comparison>, ClientError> {
        let Some(address) = self.roster.address(peer) else { return Ok(None) };
        // Each request gets a fresh deadline, because it needs its own handshake of up to four round trips.
        let next_deadline = || Instant::now() + SLOW_NODE_TIMEOUT;

        address.reach(next_deadline(), |address, deadline| {
            let config = Config { nodes: [(peer, address)].into(), ..self.client_config.clone() };
            let peer_samples: Option<Samples> =
                query_node(&config, peer, Question::Samples { wanted: None }, deadline)?;
            let Some(peer_samples) = peer_samples else { return Ok(None) };

            // If a majority was started from old copies of its data, it may never reach this node's slots again. Being
            // ahead of the leader therefore counts as a difference.
            let is_ahead_of_leader = peer_samples.applied < own_samples.applied
                && matches!(ask(&config, peer, &Ask::Status, next_deadline())?, Reply::Status(status) if status.leads)
                && confirmed_log_end(&config, peer, next_deadline()).is_some_and(|end| end < own_samples.applied);
            if is_ahead_of_leader {
                return Ok(Some(Comparison { slot: own_samples.applied, is_equal: false }));
            }
            Ok(own_samples.compare(&peer_samples).map(|(slot, is_equal)| Comparison { slot, is_equal }))
        })
    }
}

impl PeerState {
    const fn has_diverged(&self) -> bool {
        matches!(self.last_comparison, Some(Comparison { is_equal: false, .. }))
    }
}

/// The time between two rounds of comparisons.
const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// The number of rounds between queries to a peer while this node's state doesn't change. The peer may have a different
/// state after a restart.
const IDLE_QUERY_ROUNDS: u32 = 10;
/// The number of rounds between queries to an outdated peer, which may log every request that it doesn't recognise.
const OUTDATED_QUERY_ROUNDS: u32 = 1_200;
