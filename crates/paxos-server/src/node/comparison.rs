//! Compares a node's state with that of its peers in the background, to detect replicas that have diverged.
//!
//! The node connects to each peer in the same way as an operator's tool, and requests its *samples*, which are digests
//! of its state at certain slots. The protocols therefore need no message for this. If the states differ, the node logs
//! an error, and its [`DivergenceTracker`] decides whether it is *suspended*, which means that it serves no clients.
//! The [`Suspender`] carries out that decision.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
        mpsc::{self, RecvTimeoutError, TryRecvError},
    },
    time::{Duration, Instant},
};

use paxos_host::divergence::{Comparison, Decision, DivergenceTracker};
use paxos_kv::{Ask, Reply, client::Config};
use paxos_node::{ClientError, Roster};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use tracing::{error, info};

use crate::{
    NodeError,
    node::{
        monitor::Monitor,
        owner::{Owner, StoreHandle},
        responder::Responder,
        settings::Settings,
        suspender::{Suspender, suspended_since},
    },
    operator::{
        inspect::{SLOW_NODE_TIMEOUT, ask, query_node},
        readiness::Readiness,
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
    owner: &Arc<dyn Owner>,
) -> Result<(Arc<ComparisonResults>, mpsc::Sender<()>), NodeError> {
    let (stop_sender, stop_receiver) = mpsc::channel();
    let results = Arc::default();
    let roster = responder.membership.as_ref().map(|membership| membership.roster.clone());
    let (_, client_config) = settings.for_bound_client();
    let mut comparer = StateComparer {
        node: settings.id,
        client_config,
        fixed_quorums: roster.is_none().then_some(settings.quorums),
        roster: roster.unwrap_or_else(|| Roster::new(settings.id, settings.peers.clone())),
        sampler: responder.sampler.clone(),
        monitor: responder.monitor.clone(),
        tracker: DivergenceTracker::new(settings.id, suspended_since(settings)?),
        suspender: Suspender::new(settings, responder.monitor.clone(), owner),
        results: Arc::clone(&results),
    };

    comparer.suspender.update_process(&*store);
    spawn(&format!("{} compare", settings.id), move || comparer.run(&*store, &stop_receiver))
        .map_err(NodeError::from_thread_spawn)?;
    Ok((results, stop_sender))
}

/// The state of the comparison thread.
struct StateComparer {
    node: NodeId,
    /// The client configuration, which holds the cluster's name and key.
    client_config: Config,
    /// The quorums, if the protocol doesn't support membership changes.
    fixed_quorums: Option<Quorums>,
    /// The peers' current addresses.
    roster: Roster,
    sampler: Sampler,
    monitor: Monitor,
    tracker: DivergenceTracker,
    suspender: Suspender,
    results: Arc<ComparisonResults>,
}

/// What this node knows about a connected peer.
#[derive(Default)]
struct PeerState {
    /// The number of the current connection. A peer may restart with a different program or different data between two
    /// rounds.
    connection_number: u64,
    /// The number of rounds since the peer was last queried.
    rounds_since_query: u32,
    /// The query that is in progress. It is dropped with the connection, because its result may then be out of date.
    query: Option<PendingQuery>,
}

/// A query to one peer. It runs on its own thread, so that a peer that hangs delays neither the other queries nor a
/// suspension.
struct PendingQuery {
    result: mpsc::Receiver<Result<QueryResult, ClientError>>,
    /// When the round that started the query stops waiting for it. A later round then picks up the result.
    wait_deadline: Instant,
}

/// What a query has found out about a peer.
struct QueryResult {
    /// `None` if the two nodes haven't sampled a common slot.
    comparison: Option<Comparison>,
    /// Whether this node is a suspended leader, and the peer serves clients.
    is_successor: bool,
}

impl StateComparer {
    /// Runs one round of comparisons per [`ROUND_INTERVAL`], until the sender for `stop_receiver` is dropped.
    fn run(&mut self, store: &dyn StoreHandle, stop_receiver: &mpsc::Receiver<()>) {
        let mut peers = BTreeMap::new();
        let mut previously_applied = None;
        let start = Instant::now();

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
            self.start_queries(&own_samples, connections, &mut peers);
            let successors = self.collect_results(&mut peers);

            // A node that has stopped in the meantime no longer owns its data directory.
            if stop_receiver.try_recv() == Err(TryRecvError::Empty) {
                self.end_round(peers.keys().copied().collect(), start.elapsed());
                self.suspender.update_process(store);
                self.suspender.transfer_leadership(store, successors);
            }
        }
    }

    /// Starts a query to each connected peer that is due. `connections` holds each peer's connection number.
    fn start_queries(
        &mut self,
        own_samples: &Samples,
        connections: BTreeMap<NodeId, u64>,
        peers: &mut BTreeMap<NodeId, PeerState>,
    ) {
        // Forget the peers that have disconnected or reconnected.
        for (node, _) in peers.extract_if(.., |node, peer| connections.get(node) != Some(&peer.connection_number)) {
            self.tracker.forget(node);
        }

        for (node, connection_number) in connections {
            let peer = peers.entry(node).or_insert(PeerState { connection_number, ..PeerState::default() });
            peer.rounds_since_query += 1;

            // Query a peer less often if it is outdated, or if it already matches this node's latest sample.
            let latest_sampled_slot = own_samples.digests.keys().next_back();
            let last_result = self.tracker.comparison(node).map(|comparison| (comparison.slot, comparison.is_equal));
            let matches_latest_sample = last_result == latest_sampled_slot.map(|&slot| (slot, true));
            if peer.query.is_some() || (matches_latest_sample && peer.rounds_since_query < IDLE_QUERY_ROUNDS) {
                continue;
            }

            peer.query = self.start_query(own_samples, node);
            peer.rounds_since_query = 0;
        }
    }

    /// Starts comparing this node with `peer`. Returns `None` if the peer's address is unknown or no thread can be
    /// started.
    fn start_query(&self, own_samples: &Samples, peer: NodeId) -> Option<PendingQuery> {
        let address = self.roster.address(peer)?;
        let client_config = self.client_config.clone();
        let own_samples = own_samples.clone();
        let needs_successor = self.monitor.is_suspended() && self.monitor.readiness().leads();

        let (sender, result) = mpsc::channel();
        let query = move || {
            let result = address.reach(next_deadline(), |address, deadline| {
                let config = Config { nodes: [(peer, address)].into(), ..client_config.clone() };
                let comparison = compare_with(&config, peer, &own_samples, deadline)?;
                Ok(QueryResult { comparison, is_successor: needs_successor && is_serving(&config, peer) })
            });
            let _ = sender.send(result); // the peer may have disconnected in the meantime
        };
        spawn(&format!("{} query {peer}", self.node), query).ok()?;
        Some(PendingQuery { result, wait_deadline: Instant::now() + QUERY_WAIT_TIMEOUT })
    }

    /// Records the results of the queries that have finished, and logs when two states diverge or match again. Returns
    /// the peers to which this node could transfer leadership.
    fn collect_results(&mut self, peers: &mut BTreeMap<NodeId, PeerState>) -> NodeSet {
        let mut successors = NodeSet::EMPTY;
        for (&node, peer) in peers {
            let Some(query) = peer.query.take() else { continue };
            let result = match query.result.recv_timeout(query.wait_deadline.saturating_duration_since(Instant::now()))
            {
                Ok(result) => result,
                Err(RecvTimeoutError::Timeout) => {
                    peer.query = Some(query);
                    continue;
                }
                Err(RecvTimeoutError::Disconnected) => continue,
            };

            let Ok(QueryResult { comparison, is_successor }) = result else { continue };
            if is_successor {
                successors.insert(node);
            }

            let Some(comparison) = comparison else { continue };
            let slot = comparison.slot;
            self.results.latest_slot.fetch_max(slot.0, Relaxed);

            let own_id = self.node;
            let was_equal = !self.tracker.different_peers().contains(node);
            self.tracker.record(node, comparison);
            let is_equal = !self.tracker.different_peers().contains(node);
            if was_equal && !is_equal {
                error!(
                    target: "paxos::node", node = %own_id,
                    "ALARM: {own_id} and {node} have different states at {slot}. {ADVICE}"
                );
            } else if is_equal && !was_equal {
                info!(target: "paxos::node", node = %own_id, "{own_id} and {node} have the same state again at {slot}");
            }
        }

        self.results.diverged_peers.store(self.tracker.different_peers().len() as u64, Relaxed);
        successors
    }

    /// Suspends or resumes the node, as the comparisons with the `connected` peers require.
    fn end_round(&mut self, connected: NodeSet, now: Duration) {
        let current_quorums = self.monitor.readiness().members.map(|configuration| configuration.members.quorums);
        let Some(quorums) = self.fixed_quorums.or(current_quorums) else { return };

        let decision = self.tracker.end_round(&quorums, connected, now);
        self.monitor.set_in_doubt(self.tracker.is_in_doubt());
        match decision {
            Decision::Serve => self.suspender.resume(),
            Decision::Suspend { since } => self.suspender.suspend(since),
        }
    }
}

/// Compares this node with `peer` at the latest slot that both have sampled. Returns `None` if there is no such slot.
fn compare_with(
    config: &Config,
    peer: NodeId,
    own_samples: &Samples,
    deadline: Instant,
) -> Result<Option<Comparison>, ClientError> {
    let peer_samples: Option<Samples> = query_node(config, peer, Question::Samples { wanted: None }, deadline)?;
    let Some(peer_samples) = peer_samples else { return Ok(None) };

    // If a majority was started from old copies of its data, it may never reach this node's slots again. Being
    // ahead of the leader therefore counts as a difference.
    let is_ahead_of_leader = peer_samples.applied < own_samples.applied
        && matches!(ask(config, peer, &Ask::Status, next_deadline())?, Reply::Status(status) if status.leads)
        && confirmed_log_end(config, peer, next_deadline()).is_some_and(|end| end < own_samples.applied);
    if is_ahead_of_leader {
        return Ok(Some(Comparison { slot: own_samples.applied, is_equal: false }));
    }

    Ok(own_samples.compare(&peer_samples).map(|(slot, is_equal)| Comparison { slot, is_equal }))
}

/// Whether `peer` reports that nothing keeps it from serving clients. Any obstacle could hide a suspension.
fn is_serving(config: &Config, peer: NodeId) -> bool {
    query_node::<Readiness>(config, peer, Question::Readiness, next_deadline())
        .is_ok_and(|report| report.obstacle.is_none())
}

/// Returns a fresh deadline. Each request gets one, because it needs its own handshake of up to four round trips.
fn next_deadline() -> Instant {
    Instant::now() + SLOW_NODE_TIMEOUT
}

/// The time between two rounds of comparisons.
const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// How long a round waits for the queries that it has started.
const QUERY_WAIT_TIMEOUT: Duration = Duration::from_millis(250);
/// The number of rounds between queries to a peer while this node's state doesn't change. The peer may have a different
/// state after a restart.
const IDLE_QUERY_ROUNDS: u32 = 10;
