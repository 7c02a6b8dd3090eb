//! The interface between a node and the gRPC server at its client port: see `etcd.rs`.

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

/// A running node, for its gRPC server.
pub struct Running {
    /// The ID of the node.
    pub id: NodeId,
    /// The name of its cluster.
    pub cluster: String,
    /// The address at which it must serve clients.
    pub listen: SocketAddr,
    /// The URL at which clients reach it.
    pub advertised: String,
    /// Sends a request to its process.
    pub ask: Box<dyn Fn(Ask) -> Result<oneshot::Receiver<Reply>, AskError> + Send + Sync>,
    /// A client of the cluster, for changes of members.
    pub client: Client,
}

/// Starts a server. It stops when the result is dropped.
pub type Start = fn(Running) -> anyhow::Result<Box<dyn Any>>;

/// The history that a leader keeps, if the operator has chosen it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Retention {
    /// Only clients compact.
    All,
    /// The revisions of this time.
    Time(Duration),
    /// This number of revisions.
    Revisions(u32),
}

/// What a server needs for TLS, metrics, probes and compaction.
pub struct Port {
    /// The certificates, if clients must use TLS.
    pub tls: Option<HttpTls>,
    node: Arc<dyn StoreHandle>,
    monitor: Monitor,
    metrics: Metrics,
    warning: Warning,
    leaders: Leaders,
    retention: Option<Retention>,
    election_timeout: Duration,
}

/// A request of the user to stop the node. The node continues to run until this is dropped.
pub struct Stop(Option<Box<dyn FnOnce() + Send>>);

impl Drop for Stop {
    fn drop(&mut self) {
        self.0.take().into_iter().for_each(|stop| stop());
    }
}

/// Passes the first request to stop to the server that runs now.
type Warning = Arc<Mutex<Option<oneshot::Sender<Stop>>>>;

/// Returns the metrics of the server that runs now.
type Metrics = Arc<Mutex<Option<Box<dyn Fn() -> String + Send>>>>;

/// The leader that the node knows, and how often it has got one.
type Leaders = Arc<Mutex<(Option<NodeId>, u64)>>;

impl Port {
    /// The counters of the node. They are also available while its disk hangs.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.node.stats().counts()
    }

    /// Why the node cannot vote now, as far as it knows without asking another node. `/ready` begins with the same
    /// verdict. A process without a regular timer counts as stuck while it is idle.
    #[must_use]
    pub fn obstacle(&self) -> Option<Obstacle> {
        self.monitor.reported_readiness(false).obstacle
    }

    /// The longest time for which a follower waits for its leader.
    #[must_use]
    pub const fn election_timeout(&self) -> Duration {
        self.election_timeout
    }

    /// The history that the operator wants. If there is one, the process does not compact, and leaves this to the
    /// server.
    #[must_use]
    pub const fn retention(&self) -> Option<Retention> {
        self.retention
    }

    /// How often the node has got a leader: the first one, another one, or the same after a time without one.
    #[must_use]
    pub fn leader_changes(&self) -> u64 {
        self.leaders.lock().expect("a panic ends the node").1
    }

    /// Calls `look` on the thread of the node. Returns `None` if its state is not an `S`, or if it is busy or has
    /// stopped.
    pub async fn look<S: 'static, T: Send + 'static>(&self, look: fn(&S) -> T) -> Option<T> {
        let (sender, seen) = oneshot::channel();
        self.node.visit(Box::new(move |state| drop(sender.send(state.downcast_ref().map(look))))).ok()?;
        seen.await.ok()?
    }

    /// Adds the result of `text` to the metrics that the node serves at `--metrics`.
    pub fn add_metrics(&self, text: impl Fn() -> String + Send + 'static) {
        *self.metrics.lock().expect("a panic ends the node") = Some(Box::new(text));
    }

    /// Receives the first request to stop the node, so that the server can still use the node for its last writes. A
    /// second request stops the node at once.
    #[must_use]
    pub fn before_stop(&self) -> oneshot::Receiver<Stop> {
        let (sender, receiver) = oneshot::channel();
        *self.warning.lock().expect("a panic ends the node") = Some(sender);
        receiver
    }
}

/// A [`Start`] that also gets the [`Port`].
pub(crate) type StartAt = Box<dyn Fn(Running, Port) -> anyhow::Result<Box<dyn Any>> + Send + Sync>;

/// How a node serves clients.
pub(crate) struct Serve {
    pub(crate) start: StartAt,
    pub(crate) tls: Option<HttpTls>,
    pub(crate) metrics: Metrics,
    pub(crate) warning: Warning,
    pub(crate) leaders: Leaders,
    pub(crate) retention: Option<Retention>,
    pub(crate) listen: SocketAddr,
    pub(crate) advertised: String,
}

impl Serve {
    /// Counts the changes of the leader.
    pub(crate) fn told(&self, output: &Output) {
        let leader = match output {
            Output::Leads { ballot } => Some(ballot.node),
            Output::Follows { leader } => *leader,
            Output::Applied { .. } | Output::Restored { .. } | Output::Answer { .. } => return,
        };
        let (last, changes) = &mut *self.leaders.lock().expect("a panic ends the node");
        *changes += u64::from(leader.is_some() && leader != *last);
        *last = leader;
    }

    /// Calls `stop` when the server allows it, or at once if the server does not wait for it.
    pub(crate) fn before_stop(&self, stop: Box<dyn FnOnce() + Send>) {
        let stop = Stop(Some(stop));
        let server = self.warning.lock().expect("a panic ends the node").take();
        if let Some(server) = server {
            let _ = server.send(stop); // the server may have ended
        }
    }

    /// Starts the server of this node.
    pub(crate) fn start(
        &self,
        settings: &Settings,
        node: Arc<dyn StoreHandle>,
        monitor: Monitor,
    ) -> anyhow::Result<Box<dyn Any>> {
        let (nodes, config) = settings.for_bound_client();
        if let Some(tls) = &self.tls {
            tls.is_reached_at(&self.listen.to_string());
            tls.is_reached_at(self.advertised.split_once("://").map_or(&self.advertised, |(_, address)| address));
        }
        let metrics = Arc::clone(&self.metrics);
        let warning = Arc::clone(&self.warning);
        let leaders = Arc::clone(&self.leaders);
        let port = Port {
            tls: self.tls.clone(),
            node: Arc::clone(&node),
            monitor,
            metrics,
            warning,
            leaders,
            retention: self.retention,
            election_timeout: *settings.config.election.end(),
        };
        let running = Running {
            id: settings.id,
            cluster: settings.cluster.clone(),
            listen: self.listen,
            advertised: self.advertised.clone(),
            ask: Box::new(move |ask| match &ask {
                // The process divides a call that is too long for a frame.
                Ask::ReadStale(Query::Custom { query }) => {
                    let bytes = query.len();
                    node.submit_sized(ask.into(), bytes)
                }
                _ => node.submit(ask.into()),
            }),
            client: Client::at(nodes, config),
        };
        (self.start)(running, port)
    }
}
