//! The interface between a coordination service node and the gRPC server on its *client port*, which serves the etcd
//! API. `etcd.rs` sets up both sides.

use std::{
    any::Any,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use paxos_kv::{Ask, Output, Query, Reply, client::Client};
use paxos_node::{AskError, Counts, HttpTls};
use paxos_process::NodeId;
use tokio::sync::oneshot;

use crate::{
    node::{monitor::Monitor, owner::StoreHandle, settings::Settings},
    operator::readiness::Obstacle,
};

/// The gRPC server's handle to a running node, with the client port's settings.
pub struct Running {
    /// The node's ID.
    pub id: NodeId,
    /// The name of the node's cluster.
    pub cluster: String,
    /// The address on which the server must listen for clients.
    pub listen: SocketAddr,
    /// The URL that is advertised to clients.
    pub advertised: String,
    /// Sends a request to the node's protocol process.
    pub ask: Box<dyn Fn(Ask) -> Result<oneshot::Receiver<Reply>, AskError> + Send + Sync>,
    /// A cluster client for making membership changes.
    pub client: Client,
    /// The certificates, if clients must use TLS.
    pub tls: Option<HttpTls>,
    store: Arc<dyn StoreHandle>,
    monitor: Monitor,
    metrics_provider: MetricsProvider,
    stop_sender: StopSender,
    leader_stats: Arc<Mutex<LeaderStats>>,
    retention: Option<Retention>,
    election_timeout: Duration,
}

/// How much history the leader keeps, if the operator has set a policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Retention {
    /// Keep all history until a client requests compaction.
    All,
    /// Keep the revisions from this recent period.
    Time(Duration),
    /// Keep this many revisions.
    Revisions(u32),
}

/// A pending request from the user to stop the node. The node keeps running until this value is dropped.
pub struct Stop(Option<Box<dyn FnOnce() + Send>>);

impl Drop for Stop {
    fn drop(&mut self) {
        if let Some(stop) = self.0.take() {
            stop();
        }
    }
}

/// The channel that forwards the first stop request to the currently running server.
type StopSender = Arc<Mutex<Option<oneshot::Sender<Stop>>>>;

/// The callback that renders the currently running server's metrics.
type MetricsProvider = Arc<Mutex<Option<Box<dyn Fn() -> String + Send>>>>;

/// The leader changes that a node has seen.
#[derive(Default)]
pub(crate) struct LeaderStats {
    /// The leader that the node currently knows of.
    leader: Option<NodeId>,
    change_count: u64,
}

impl Running {
    /// Returns the node's counters. They remain available while its disk is hanging.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.store.stats().counts()
    }

    /// Returns the reason why the node can't currently vote, if it can tell without contacting another node. `/ready`
    /// starts with the same check. A process that has no periodic timer counts as stuck while it is idle.
    #[must_use]
    pub fn obstacle(&self) -> Option<Obstacle> {
        self.monitor.reported_readiness(/* has_responded */ false).obstacle
    }

    /// Returns whether the node's state has diverged and no quorum shares it. The server must then not respond to
    /// reads, writes or watches.
    #[must_use]
    pub fn is_suspended(&self) -> bool {
        self.monitor.is_suspended()
    }

    /// Returns the maximum election timeout, which is the longest that a follower waits for its leader.
    #[must_use]
    pub const fn election_timeout(&self) -> Duration {
        self.election_timeout
    }

    /// Returns the operator's retention policy. If one is set, the process leaves compaction to the server.
    #[must_use]
    pub const fn retention(&self) -> Option<Retention> {
        self.retention
    }

    /// Returns the number of leader changes that this node has seen. This counts the first leader, each different
    /// leader, and the same leader returning after a period without one.
    #[must_use]
    pub fn leader_changes(&self) -> u64 {
        self.leader_stats.lock().expect("a panic ends the node").change_count
    }

    /// Inspects the node's state by calling `inspect` on the node's thread. Returns `None` if the state isn't of type
    /// `S`, or if the node is busy or has stopped.
    pub async fn look<S: 'static, T: Send + 'static>(&self, inspect: fn(&S) -> T) -> Option<T> {
        let (sender, receiver) = oneshot::channel();
        self.store.visit(Box::new(move |state| drop(sender.send(state.downcast_ref().map(inspect))))).ok()?;
        receiver.await.ok()?
    }

    /// Appends the text returned by `render` to the metrics that the node serves at `--metrics`.
    pub fn add_metrics(&self, render: impl Fn() -> String + Send + 'static) {
        *self.metrics_provider.lock().expect("a panic ends the node") = Some(Box::new(render));
    }

    /// Intercepts the first request to stop the node, so that the server can finish its last writes. A second request
    /// stops the node immediately.
    #[must_use]
    pub fn before_stop(&self) -> oneshot::Receiver<Stop> {
        let (sender, receiver) = oneshot::channel();
        *self.stop_sender.lock().expect("a panic ends the node") = Some(sender);
        receiver
    }
}

/// A function that starts the server. The server stops when the returned value is dropped.
pub(crate) type StartServer = Box<dyn Fn(Running) -> anyhow::Result<Box<dyn Any>> + Send + Sync>;

/// The node's side of the client port: how to start the server, and the state that is shared with it.
pub(crate) struct ClientServer {
    pub(crate) start: StartServer,
    pub(crate) tls: Option<HttpTls>,
    pub(crate) metrics_provider: MetricsProvider,
    pub(crate) stop_sender: StopSender,
    pub(crate) leader_stats: Arc<Mutex<LeaderStats>>,
    pub(crate) retention: Option<Retention>,
    pub(crate) listen: SocketAddr,
    pub(crate) advertised_url: String,
}

impl ClientServer {
    /// Updates the leader statistics from one of the store's outputs.
    pub(crate) fn on_output(&self, output: &Output) {
        let leader = match output {
            Output::Leads { ballot } => Some(ballot.node),
            Output::Follows { leader } => *leader,
            Output::Applied { .. } | Output::Restored { .. } | Output::Answer { .. } => return,
        };

        let mut stats = self.leader_stats.lock().expect("a panic ends the node");
        if leader.is_some() && leader != stats.leader {
            stats.change_count += 1;
        }
        stats.leader = leader;
    }

    /// Calls `stop` once the server allows it, or immediately if the server isn't intercepting stop requests.
    pub(crate) fn before_stop(&self, stop: Box<dyn FnOnce() + Send>) {
        // Dropping a `Stop` stops the node, which happens right here if no server receives it.
        let stop = Stop(Some(stop));
        let sender = self.stop_sender.lock().expect("a panic ends the node").take();
        if let Some(sender) = sender {
            let _ = sender.send(stop); // the server may already have stopped
        }
    }

    /// Starts the server for a running node.
    pub(crate) fn start(
        &self,
        settings: &Settings,
        store: Arc<dyn StoreHandle>,
        monitor: Monitor,
    ) -> anyhow::Result<Box<dyn Any>> {
        let (nodes, config) = settings.for_bound_client();
        // Register the addresses that a renewed certificate must remain valid for.
        if let Some(tls) = &self.tls {
            tls.is_reached_at(&self.listen.to_string());
            tls.is_reached_at(
                self.advertised_url.split_once("://").map_or(&self.advertised_url, |(_, address)| address),
            );
        }

        let running = Running {
            tls: self.tls.clone(),
            store: Arc::clone(&store),
            monitor,
            metrics_provider: Arc::clone(&self.metrics_provider),
            stop_sender: Arc::clone(&self.stop_sender),
            leader_stats: Arc::clone(&self.leader_stats),
            retention: self.retention,
            election_timeout: *settings.config.election.end(),
            id: settings.id,
            cluster: settings.cluster.clone(),
            listen: self.listen,
            advertised: self.advertised_url.clone(),
            ask: Box::new(move |request| match &request {
                // The coordination service sends its calls as custom queries. One call may exceed a network frame, in
                // which case the process splits it.
                Ask::ReadStale(Query::Custom { query }) => {
                    let bytes = query.len();
                    store.submit_sized(request.into(), bytes)
                }
                _ => store.submit(request.into()),
            }),
            client: Client::at(nodes, config),
        };

        (self.start)(running)
    }
}
