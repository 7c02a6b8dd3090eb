//! The client's connection pool, with one connection per node. The first caller that needs a connection opens it on
//! behalf of all callers.
//!
//! The client notices when a connection is closed, but a network device can also drop a connection silently. All
//! requests on it are then lost, and the operating system takes many minutes to detect this. If a request times out and
//! no data has arrived on the connection in the meantime, the caller therefore [discards](Connections::discard) the
//! connection, and the next request to that node opens a new one.
//!
//! All connections lead to the same cluster, which [`ClusterView`] selects with a *survey*: a handshake with every
//! configured address. In its handshake, each node *claims* a cluster ID. If another cluster replaces the selected one,
//! a new [`Era`] starts and the client forgets everything that it knows about the nodes.

use std::{
    boxed::Box,
    collections::BTreeMap,
    mem,
    string::{String, ToString},
    sync::{Arc, Mutex, MutexGuard},
};

use paxos_host::trust::{ClusterView, Era};
use paxos_members::Report;
use paxos_node::{Address, ClientError, Key};
use paxos_process::{NodeId, NodeSet};
use tokio::{
    sync::Mutex as AsyncMutex,
    time::{Instant, timeout_at},
};

use super::{
    Config,
    failures::FailureKind,
    survey::{ConnectTimeouts, Connector, Handshakes, NodeConnection, PendingHandshake},
};

/// The connections to the nodes of a cluster.
pub(super) struct Connections {
    connector: Connector,
    cluster: Mutex<Cluster>,
    /// Held while connecting if the client hasn't chosen a cluster yet, so that only one caller runs the first survey.
    first_survey_lock: AsyncMutex<()>,
}

/// A failure to connect. A caller that waited for another caller's attempt gets a different `error` but the same
/// `kind`.
pub(super) struct ConnectError {
    pub(super) error: ClientError,
    pub(super) kind: FailureKind,
}

/// The client's view of its cluster, and an entry for each member.
struct Cluster {
    view: ClusterView<Address>,
    nodes: BTreeMap<NodeId, Arc<NodeEntry>>,
}

/// The connection to one node during one era.
#[derive(Default)]
struct NodeEntry {
    era: Era,
    state: Mutex<ConnectionState>,
    /// Held while connecting, so that only one caller connects at a time. A node allows only a few unfinished
    /// handshakes, and a thousand callers of the same client would use them all up.
    connect_lock: AsyncMutex<()>,
}

/// A node's current connection, and the results of recent attempts to connect to it.
#[derive(Default)]
struct ConnectionState {
    connection: Option<NodeConnection>,
    /// An unfinished handshake that a survey started with the node's configured address.
    pending_handshake: Option<PendingHandshake>,
    /// Whether the last connection attempt failed or timed out.
    last_attempt_failed: bool,
    /// The number of failed connection attempts, not counting timeouts.
    failure_count: u64,
    last_failure_reason: String,
    last_failure_kind: FailureKind,
}

impl Connections {
    pub(super) fn new(config: &Config, addresses: BTreeMap<NodeId, Address>) -> Self {
        let is_key_bound = config.key.as_ref().is_some_and(Key::is_bound);
        let view = if is_key_bound { ClusterView::with_bound_key(addresses) } else { ClusterView::new(addresses) };
        let mut cluster = Cluster { view, nodes: BTreeMap::new() };
        cluster.update_entries();

        Self {
            connector: Connector { cluster: config.cluster.clone(), key: config.key.clone() },
            cluster: Mutex::new(cluster),
            first_survey_lock: AsyncMutex::new(()),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Cluster> {
        self.cluster.lock().expect("the lock is never poisoned")
    }

    pub(super) fn era(&self) -> Era {
        self.lock().view.era()
    }

    /// Prevents the client from ever switching to another cluster.
    pub(super) fn pin_cluster(&self) {
        self.lock().view.pin_cluster();
    }

    fn entry(&self, node: NodeId) -> Result<Arc<NodeEntry>, ClientError> {
        self.lock().nodes.get(&node).cloned().ok_or_else(not_a_member_error)
    }

    /// Returns the members that this client knows about.
    pub(super) fn nodes(&self) -> NodeSet {
        self.lock().view.nodes()
    }

    /// Adds new members, records their addresses and forgets removed members, according to a report received in `era`.
    pub(super) fn update_members(&self, report: &Report, era: Era) {
        let mut cluster = self.lock();
        cluster.view.update_members(report, era);
        cluster.update_entries();
    }

    /// Returns the connection to a node and its era, connecting first if there is no open connection.
    pub(super) async fn get_or_connect(
        &self,
        node: NodeId,
        timeouts: ConnectTimeouts,
    ) -> Result<(NodeConnection, Era), ConnectError> {
        let entry = self.entry(node)?;
        let failure_count = match &*entry.lock() {
            ConnectionState { connection: Some(connection), .. } if !connection.is_over() => {
                return Ok((connection.clone(), entry.era));
            }
            ConnectionState { failure_count, .. } => *failure_count,
        };

        // The box keeps the survey's state out of every request's future.
        match Box::pin(self.reconnect(node, &entry, failure_count, timeouts)).await {
            // A new era has started, and the survey that started it has already connected to the new cluster's nodes.
            Err(error) if entry.era != self.era() => self.entry(node)?.current_connection().ok_or(error),
            result => Ok((result?, entry.era)),
        }
    }

    /// Connects to a node, unless another caller gets there first. `failures_before` is the node's failure count from
    /// before this caller started to wait.
    async fn reconnect(
        &self,
        node: NodeId,
        entry: &NodeEntry,
        failures_before: u64,
        timeouts: ConnectTimeouts,
    ) -> Result<NodeConnection, ConnectError> {
        let connect_lock = if self.lock().view.needs_survey() { &self.first_survey_lock } else { &entry.connect_lock };
        let _guard = timeout_at(timeouts.deadline(), connect_lock.lock()).await.map_err(|_| ClientError::TimedOut)?;

        // If another caller tried to connect while this one was waiting, share its result.
        match &*entry.lock() {
            ConnectionState { connection: Some(connection), .. } if !connection.is_over() => {
                return Ok(connection.clone());
            }
            state if state.failure_count > failures_before => {
                return Err(ConnectError {
                    error: ClientError::Unsent(state.last_failure_reason.clone()),
                    kind: state.last_failure_kind,
                });
            }
            _ => {}
        }

        let needs_survey = self.lock().view.needs_survey();
        let result = if needs_survey {
            self.choose_cluster(node, timeouts).await
        } else {
            self.connect(node, entry, timeouts).await
        };

        let mut state = entry.lock();
        state.last_attempt_failed = result.is_err();
        match &result {
            Ok(connection) => state.connection = Some(connection.clone()),
            Err(ClientError::TimedOut) => {} // not recorded, because other callers may have more time
            Err(error) => {
                state.failure_count += 1;
                state.last_failure_reason = error.to_string();
                state.last_failure_kind = FailureKind::from_error(error);
            }
        }
        Ok(result?)
    }

    /// Whether the client is missing a working address for `node`, because the node is unknown or the last connection
    /// attempt failed.
    pub(super) fn needs_address(&self, node: NodeId) -> bool {
        self.entry(node).map_or(true, |entry| entry.lock().last_attempt_failed)
    }

    /// Runs the first survey to choose a cluster, and returns the connection to `node`.
    async fn choose_cluster(&self, node: NodeId, timeouts: ConnectTimeouts) -> Result<NodeConnection, ClientError> {
        let mut handshakes = self.run_survey(node, timeouts).await;
        let mut cluster = self.lock();
        let choice = cluster.view.choose_cluster(&handshakes.survey);
        if choice.is_ok() {
            cluster.adopt_connections(&mut handshakes);
        }

        let connection = handshakes.results.remove(&node).unwrap_or(Err(ClientError::TimedOut))?;
        choice.and_then(|()| cluster.view.check(&connection.fingerprint().claim())).map_err(ClientError::Refused)?;
        Ok(connection)
    }

    /// Runs a handshake with every configured address. `target_node` is the node that the caller needs.
    async fn run_survey(&self, target_node: NodeId, timeouts: ConnectTimeouts) -> Handshakes {
        let addresses = self.lock().view.configured_addresses().clone();
        self.connector.survey(&addresses, target_node, timeouts).await
    }

    /// Tries each of the node's addresses in turn, until one works, the time runs out or the era changes.
    async fn connect(
        &self,
        node: NodeId,
        entry: &NodeEntry,
        timeouts: ConnectTimeouts,
    ) -> Result<NodeConnection, ClientError> {
        let deadline = timeouts.deadline();
        let addresses = self.lock().view.addresses(node);

        let mut result = Err(not_a_member_error());
        for address in addresses {
            let is_configured = self.lock().view.is_configured(node, &address);
            let survey_connection = if is_configured { entry.finish_pending_handshake(deadline).await } else { None };
            result = match survey_connection {
                Some(connection) => Ok(connection),
                None => self.connector.connect(node, &address, deadline).await,
            };

            match result {
                Ok(connection) => result = self.admit(connection, &address, entry.era, timeouts).await,
                Err(_) => self.lock().view.on_connect_failure(node, &address, entry.era),
            }
            if matches!(result, Ok(_) | Err(ClientError::TimedOut)) || entry.era != self.era() {
                break;
            }
        }
        result
    }

    /// Checks that a connection opened in `era` leads to the client's cluster, and returns the connection if so. The
    /// check can start a new era.
    async fn admit(
        &self,
        connection: NodeConnection,
        address: &Address,
        era: Era,
        timeouts: ConnectTimeouts,
    ) -> Result<NodeConnection, ClientError> {
        let node = connection.node();
        let verdict = {
            let mut cluster = self.lock();
            let verdict = cluster.view.admit(node, address, &connection.fingerprint().claim(), era);
            cluster.update_entries();
            verdict
        };
        let Err(rejection) = verdict else { return Ok(connection) };

        // The node was rejected. If its cluster may have replaced the client's, run a survey to find out.
        drop(connection);
        if rejection.needs_survey {
            let mut handshakes = self.run_survey(node, timeouts).await;
            let mut cluster = self.lock();
            if cluster.view.switch_if_replaced(&handshakes.survey, era) {
                cluster.update_entries();
                cluster.adopt_connections(&mut handshakes);
            }
        }
        Err(ClientError::Refused(rejection.reason))
    }

    /// Removes `connection` from the pool, so that the next caller opens a new one. Does nothing if another caller has
    /// already replaced it. Callers that are waiting for a response on it keep waiting.
    pub(super) fn discard(&self, node: NodeId, connection: &NodeConnection) {
        if let Ok(entry) = self.entry(node) {
            let mut state = entry.lock();
            if state.connection.as_ref().is_some_and(|current| current.is_same(connection)) {
                state.connection = None;
            }
        }
    }
}

impl Cluster {
    /// Drops the entries of earlier eras and removed nodes, and creates one for each new member.
    fn update_entries(&mut self) {
        let era = self.view.era();
        let members = self.view.nodes();
        self.nodes.retain(|node, entry| entry.era == era && members.contains(*node));
        for node in members {
            self.nodes.entry(node).or_insert_with(|| Arc::new(NodeEntry { era, ..NodeEntry::default() }));
        }
    }

    /// Stores a survey's connections to this cluster, along with its unfinished handshakes, for later use.
    fn adopt_connections(&self, handshakes: &mut Handshakes) {
        for connection in handshakes.results.values().flatten() {
            if let Some(entry) = self.nodes.get(&connection.node())
                && self.view.check(&connection.fingerprint().claim()).is_ok()
            {
                entry.lock().connection = Some(connection.clone());
            }
        }

        for (node, handshake) in mem::take(&mut handshakes.pending) {
            if let Some(entry) = self.nodes.get(&node) {
                entry.lock().pending_handshake = Some(handshake);
            }
        }
    }
}

impl NodeEntry {
    /// Waits until `deadline` for the handshake that a survey started, if any. Returns the connection if it is open.
    async fn finish_pending_handshake(&self, deadline: Instant) -> Option<NodeConnection> {
        let handshake = self.lock().pending_handshake.take()?;
        match timeout_at(deadline, handshake).await {
            Ok(Ok(Ok(connection))) if !connection.is_over() => Some(connection),
            _ => None,
        }
    }

    /// Returns the connection and its era, unless the connection is missing or closed.
    fn current_connection(&self) -> Option<(NodeConnection, Era)> {
        self.lock()
            .connection
            .clone()
            .filter(|connection| !connection.is_over())
            .map(|connection| (connection, self.era))
    }

    fn lock(&self) -> MutexGuard<'_, ConnectionState> {
        self.state.lock().expect("the lock is never poisoned")
    }
}

impl From<ClientError> for ConnectError {
    fn from(error: ClientError) -> Self {
        Self { kind: FailureKind::from_error(&error), error }
    }
}

fn not_a_member_error() -> ClientError {
    ClientError::Unsent("the node is not a member of the cluster".into())
}
