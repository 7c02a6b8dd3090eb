//! One connection to each node. The first caller that needs it connects for all callers.
//!
//! The client notices when a connection is closed. But a device on the network can drop a connection without closing
//! it. Then all requests on it are lost, and the operating system detects this only after many minutes. So if a request
//! gets no answer, and no data has arrived on the connection in the meantime, the caller [leaves](Connections::leave)
//! it. The next request to this node uses a new connection.
//!
//! All connections lead to one cluster, which [`View`] selects. If another cluster replaces it, a new [`Era`]
//! begins, and the client forgets all that it knows about the nodes.

use std::{
    boxed::Box,
    collections::BTreeMap,
    mem,
    string::{String, ToString},
    sync::{Arc, Mutex, MutexGuard},
};

use paxos_host::belief::{Era, View};
use paxos_members::Report;
use paxos_node::{Address, ClientError, Key};
use paxos_process::{NodeId, NodeSet};
use tokio::{
    sync::Mutex as AsyncMutex,
    time::{Instant, timeout_at},
};

use super::{
    Config,
    refusals::Cause,
    survey::{Caller, Handshakes, Late, Limits, Shared},
};
use crate::Ask;

/// The connections to the nodes of a cluster.
pub(super) struct Connections {
    caller: Caller,
    cluster: Mutex<Cluster>,
    /// Held by the caller that connects before the client has a cluster, so that only one caller does it.
    choosing: AsyncMutex<()>,
}

/// Why there is no connection. A caller that has waited for the attempt of another one gets another error, but the same
/// cause.
pub(super) struct ConnectError {
    pub(super) error: ClientError,
    pub(super) cause: Cause,
}

/// What the client knows about its cluster, and an entry for each member.
struct Cluster {
    view: View<Address>,
    nodes: BTreeMap<NodeId, Arc<Node>>,
}

/// The connection to one node in one era.
#[derive(Default)]
struct Node {
    era: Era,
    state: Mutex<State>,
    /// Held by the caller that connects, so that only one caller does it. A node accepts only a few connections whose
    /// handshake is not finished, and a thousand callers of one client would use all of them.
    connecting: AsyncMutex<()>,
}

#[derive(Default)]
struct State {
    connection: Option<Shared>,
    /// A handshake at the given address that a survey has begun.
    late: Option<Late>,
    /// Whether the last attempt to connect has failed, or has taken too long.
    has_missed: bool,
    /// The number of attempts to connect that have failed.
    failures: u64,
    /// The reason for the last failed attempt.
    why: String,
    cause: Cause,
    /// Whether the node knows requests about members, if this was tested since it was connected.
    knows_members: Option<bool>,
}

impl Connections {
    pub(super) fn new(config: &Config, given: BTreeMap<NodeId, Address>) -> Self {
        let is_bound = config.key.as_ref().is_some_and(Key::is_bound);
        let view = if is_bound { View::with_bound_key(given) } else { View::new(given) };
        let mut cluster = Cluster { view, nodes: BTreeMap::new() };
        cluster.update_entries();
        Self {
            caller: Caller { cluster: config.cluster.clone(), key: config.key.clone() },
            cluster: Mutex::new(cluster),
            choosing: AsyncMutex::new(()),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Cluster> {
        self.cluster.lock().expect("the lock is never poisoned")
    }

    pub(super) fn era(&self) -> Era {
        self.lock().view.era()
    }

    /// From now on, the client never changes to another cluster.
    pub(super) fn stay(&self) {
        self.lock().view.stay();
    }

    fn entry(&self, node: NodeId) -> Result<Arc<Node>, ClientError> {
        self.lock().nodes.get(&node).cloned().ok_or_else(no_member)
    }

    /// The members, as far as this client knows them.
    pub(super) fn nodes(&self) -> NodeSet {
        self.lock().view.nodes()
    }

    /// Adds the new members of a report from this `era`, notes the addresses, and forgets the removed members.
    pub(super) fn follow(&self, report: &Report, era: Era) {
        let mut cluster = self.lock();
        cluster.view.follow(report, era);
        cluster.update_entries();
    }

    /// Whether a node knows requests about members. An older version closes the connection at such a request. So the
    /// test has a connection of its own, and does not disturb other callers.
    pub(super) async fn knows_members(&self, node: NodeId, deadline: Instant) -> Result<bool, ClientError> {
        let entry = self.entry(node)?;
        if let Some(knows) = entry.lock().knows_members {
            return Ok(knows);
        }
        let limits = Limits { node: deadline.saturating_duration_since(Instant::now()), operation: deadline };
        let connection = self.connect(node, &entry, limits).await?;
        let knows = match timeout_at(deadline, connection.ask(&Ask::Members)).await {
            Ok(Err(ClientError::Dismissed(_))) => false,
            answer => answer.map_err(|_| ClientError::TimedOut)?.map(|_| true)?,
        };
        entry.lock().knows_members = Some(knows);
        Ok(knows)
    }

    /// Returns the connection to a node, and its era. Connects if there is none, or if it is closed.
    pub(super) async fn get(&self, node: NodeId, limits: Limits) -> Result<(Shared, Era), ConnectError> {
        let entry = self.entry(node)?;
        let failures = match &*entry.lock() {
            State { connection: Some(connection), .. } if !connection.is_over() => {
                return Ok((connection.clone(), entry.era));
            }
            State { failures, .. } => *failures,
        };
        // Without the box, the future of every request would have room for a survey.
        match Box::pin(self.renew(node, &entry, failures, limits)).await {
            // The survey that has begun the new era has also connected to its nodes.
            Err(error) if entry.era != self.era() => self.entry(node)?.kept().ok_or(error),
            connected => Ok((connected?, entry.era)),
        }
    }

    /// Connects to a node that has had this number of `failures`, unless another caller does so first.
    async fn renew(&self, node: NodeId, entry: &Node, failures: u64, limits: Limits) -> Result<Shared, ConnectError> {
        let turn = if self.lock().view.needs_survey() { &self.choosing } else { &entry.connecting };
        let _turn = timeout_at(limits.deadline(), turn.lock()).await.map_err(|_| ClientError::TimedOut)?;
        // Another caller may have tried to connect in the meantime. Its result is also valid for this caller.
        match &*entry.lock() {
            State { connection: Some(connection), .. } if !connection.is_over() => return Ok(connection.clone()),
            state if failures < state.failures => {
                return Err(ConnectError { error: ClientError::Unsent(state.why.clone()), cause: state.cause });
            }
            _ => {}
        }
        let is_first = self.lock().view.needs_survey();
        let connected =
            if is_first { self.choose(node, limits).await } else { self.connect(node, entry, limits).await };
        let mut state = entry.lock();
        state.has_missed = connected.is_err();
        match &connected {
            Ok(connection) => (state.connection, state.knows_members) = (Some(connection.clone()), None),
            Err(ClientError::TimedOut) => {} // no failure for other callers, which may have more time
            Err(error) => {
                state.failures += 1;
                state.why = error.to_string();
                state.cause = Cause::of(error);
            }
        }
        Ok(connected?)
    }

    /// Whether the client has no address at which it can expect to reach `node`.
    pub(super) fn misses(&self, node: NodeId) -> bool {
        self.entry(node).map_or(true, |entry| entry.lock().has_missed)
    }

    /// Chooses the first cluster, and returns the connection to `node`.
    async fn choose(&self, node: NodeId, limits: Limits) -> Result<Shared, ClientError> {
        let mut handshakes = self.survey(node, limits).await;
        let mut cluster = self.lock();
        let choice = cluster.view.choose(&handshakes.survey);
        if choice.is_ok() {
            cluster.keep(&mut handshakes);
        }
        let connection = handshakes.results.remove(&node).unwrap_or(Err(ClientError::TimedOut))?;
        choice.and_then(|()| cluster.view.check(&connection.fingerprint().claim())).map_err(ClientError::Refused)?;
        Ok(connection)
    }

    async fn survey(&self, wanted: NodeId, limits: Limits) -> Handshakes {
        let given = self.lock().view.given().clone();
        self.caller.survey(&given, wanted, limits).await
    }

    async fn connect(&self, node: NodeId, entry: &Node, limits: Limits) -> Result<Shared, ClientError> {
        let deadline = limits.deadline();
        let addresses = self.lock().view.addresses(node);
        let mut result = Err(no_member());
        for address in addresses {
            let is_given = self.lock().view.is_given(node, &address);
            let late = if is_given { entry.late(deadline).await } else { None };
            result = if let Some(late) = late { Ok(late) } else { self.caller.connect(node, &address, deadline).await };
            match result {
                Ok(connection) => result = self.admit(connection, &address, entry.era, limits).await,
                Err(_) => self.lock().view.miss(node, &address, entry.era),
            }
            if matches!(result, Ok(_) | Err(ClientError::TimedOut)) || entry.era != self.era() {
                break;
            }
        }
        result
    }

    /// Returns a connection that was made in this `era`, if it leads to the cluster of the client. This can begin a new
    /// era.
    async fn admit(&self, connection: Shared, at: &Address, era: Era, limits: Limits) -> Result<Shared, ClientError> {
        let node = connection.node();
        let verdict = {
            let mut cluster = self.lock();
            let verdict = cluster.view.admit(node, at, &connection.fingerprint().claim(), era);
            cluster.update_entries();
            verdict
        };
        let Err(refusal) = verdict else { return Ok(connection) };
        drop(connection);
        if refusal.needs_survey {
            let mut handshakes = self.survey(node, limits).await;
            let mut cluster = self.lock();
            if cluster.view.reconsider(&handshakes.survey, era) {
                cluster.update_entries();
                cluster.keep(&mut handshakes);
            }
        }
        Err(ClientError::Refused(refusal.why))
    }

    /// Removes this connection, so that the next caller that needs the node makes a new one. Does nothing if another
    /// caller has already replaced the connection. Callers that wait for an answer on it continue to wait.
    pub(super) fn leave(&self, node: NodeId, connection: &Shared) {
        if let Ok(entry) = self.entry(node) {
            let mut state = entry.lock();
            if state.connection.as_ref().is_some_and(|kept| kept.is_same(connection)) {
                state.connection = None;
            }
        }
    }
}

impl Cluster {
    /// Drops the connections of earlier eras and to removed nodes, and gives each member an entry.
    fn update_entries(&mut self) {
        let era = self.view.era();
        let members = self.view.nodes();
        self.nodes.retain(|node, entry| entry.era == era && members.contains(*node));
        for node in members {
            self.nodes.entry(node).or_insert_with(|| Arc::new(Node { era, ..Node::default() }));
        }
    }

    /// Keeps those connections of a survey that lead to this cluster.
    fn keep(&self, handshakes: &mut Handshakes) {
        for connection in handshakes.results.values().flatten() {
            if let Some(entry) = self.nodes.get(&connection.node())
                && self.view.check(&connection.fingerprint().claim()).is_ok()
            {
                entry.lock().connection = Some(connection.clone());
            }
        }
        for (node, late) in mem::take(&mut handshakes.late) {
            if let Some(entry) = self.nodes.get(&node) {
                entry.lock().late = Some(late);
            }
        }
    }
}

impl Node {
    /// The connection that a survey has begun, if it is open by `deadline`.
    async fn late(&self, deadline: Instant) -> Option<Shared> {
        let late = self.lock().late.take()?;
        timeout_at(deadline, late).await.ok()?.ok()?.ok().filter(|connection| !connection.is_over())
    }

    /// The open connection and its era.
    fn kept(&self) -> Option<(Shared, Era)> {
        self.lock().connection.clone().filter(|connection| !connection.is_over()).map(|it| (it, self.era))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is never poisoned")
    }
}

impl From<ClientError> for ConnectError {
    fn from(error: ClientError) -> Self {
        Self { cause: Cause::of(&error), error }
    }
}

fn no_member() -> ClientError {
    ClientError::Unsent("the node is not a member of the cluster".into())
}
