//! One connection to each node. The first caller that needs it connects for all callers.
//!
//! The client notices when a connection is closed. But a device on the network can drop a connection without closing
//! it. Then all requests on it are lost, and the operating system detects this only after many minutes. So if a request
//! gets no answer, and no data has arrived on the connection in the meantime, the caller [leaves](Connections::leave)
//! it. The next request to this node uses a new connection.

use std::{
    boxed::Box,
    collections::BTreeMap,
    format,
    string::{String, ToString},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    vec::Vec,
};

use paxos_members::Report;
use paxos_node::{Address, ClientError, Connection, Fingerprint, Key};
use paxos_process::{NodeId, NodeSet};
use tokio::{
    sync::Mutex as AsyncMutex,
    time::{Instant, timeout_at},
};

use super::Config;
use crate::{Ask, Reply};

type Shared = Connection<Ask, Reply>;

/// The connections to the nodes of a cluster.
pub(super) struct Connections {
    cluster: String,
    key: Option<Key>,
    /// A removed node is `None`, so that an old answer does not add it again.
    nodes: Mutex<BTreeMap<NodeId, Option<Arc<Node>>>>,
    /// The cluster of this client. Until it is settled, this is that of the last node at an address from the caller.
    home: Mutex<Fingerprint>,
    is_settled: AtomicBool,
}

/// The address of one node, and the connection to it.
#[derive(Default)]
struct Node {
    /// The address from the caller, who may reach the node in another way than its peers do.
    given: Option<Address>,
    state: Mutex<State>,
    /// Held by the caller that connects, so that only one caller does it. A node accepts only a few connections whose
    /// handshake is not finished, and a thousand callers of one client would use all of them.
    connecting: AsyncMutex<()>,
}

#[derive(Default)]
struct State {
    connection: Option<Shared>,
    /// The address that another node has reported last.
    reported: Option<Address>,
    /// Whether the reported address is tried before the given one.
    prefers_reported: bool,
    /// Whether the last attempt to connect has failed, or has taken too long.
    has_missed: bool,
    /// Whether another cluster has answered last at the given address.
    is_foreign: bool,
    /// The number of attempts to connect that have failed.
    failures: u64,
    /// The reason for the last failed attempt.
    why: String,
    /// Whether the node knows requests about members, if this was tested since it was connected.
    knows_members: Option<bool>,
}

impl Connections {
    pub(super) fn new(config: &Config, nodes: BTreeMap<NodeId, Address>) -> Self {
        let nodes = Mutex::new(nodes.into_iter().map(|(node, address)| (node, Some(Node::at(address)))).collect());
        Self {
            cluster: config.cluster.clone(),
            key: config.key.clone(),
            nodes,
            home: Mutex::default(),
            is_settled: false.into(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Option<Arc<Node>>>> {
        self.nodes.lock().expect("the lock is never poisoned")
    }

    fn entry(&self, node: NodeId) -> Result<Arc<Node>, ClientError> {
        let unknown = || ClientError::Unsent("the node is not a member of the cluster".into());
        self.lock().get(&node).cloned().flatten().ok_or_else(unknown)
    }

    /// The members, as far as this client knows them.
    pub(super) fn nodes(&self) -> NodeSet {
        self.lock().iter().filter(|(_, entry)| entry.is_some()).map(|(node, _)| *node).collect()
    }

    /// Adds the new members, notes the addresses, and forgets the removed members.
    pub(super) fn follow(&self, report: &Report) {
        let (mut nodes, now) = (self.lock(), &report.configuration);
        let address = |node| now.members.addresses.get(&node)?.parse::<Address>().ok();
        // In a copy of a cluster, an earlier version reports the addresses of the original, also for itself.
        let sender = nodes.get(&report.node).cloned().flatten().zip(address(report.node));
        let knows_itself = sender.is_some_and(|(sender, at)| sender.addresses().contains(&at));
        for (node, address) in now.nodes().without(report.node).iter().filter_map(|node| Some((node, address(node)?))) {
            if let Some(entry) = nodes.entry(node).or_insert_with(|| Some(Arc::default()))
                && (knows_itself || entry.given.is_none())
                && entry.lock().reported.as_ref() != Some(&address)
            {
                entry.lock().reported = Some(address);
            }
        }
        nodes.extend(now.may_stop().iter().map(|node| (node, None)));
    }

    /// Whether a node knows requests about members. An older version closes the connection at such a request. So the test
    /// has a connection of its own, and does not disturb other callers.
    pub(super) async fn knows_members(&self, node: NodeId, deadline: Instant) -> Result<bool, ClientError> {
        let entry = self.entry(node)?;
        if let Some(knows) = entry.lock().knows_members {
            return Ok(knows);
        }
        let connection = self.connect(node, &entry, deadline).await?;
        let knows = match timeout_at(deadline, connection.ask(&Ask::Members)).await {
            Ok(Err(ClientError::Dismissed(_))) => false,
            answer => answer.map_err(|_| ClientError::TimedOut)?.map(|_| true)?,
        };
        entry.lock().knows_members = Some(knows);
        Ok(knows)
    }

    /// Returns the connection to a node. Connects if there is none, or if it is closed.
    pub(super) async fn get(&self, node: NodeId, deadline: Instant) -> Result<Shared, ClientError> {
        let entry = self.entry(node)?;
        let failures = match &*entry.lock() {
            State { connection: Some(connection), .. } if !connection.is_over() => return Ok(connection.clone()),
            State { failures, .. } => *failures,
        };
        let connecting = timeout_at(deadline, entry.connecting.lock()).await;
        let _connecting = connecting.map_err(|_| ClientError::TimedOut)?;
        // Another caller may have tried to connect in the meantime. Its result is also valid for this caller.
        match &*entry.lock() {
            State { connection: Some(connection), .. } if !connection.is_over() => return Ok(connection.clone()),
            state if failures < state.failures => return Err(ClientError::Unsent(state.why.clone())),
            _ => {}
        }
        let connected = self.connect(node, &entry, deadline).await;
        let mut state = entry.lock();
        match &connected {
            Ok(connection) => (state.connection, state.knows_members) = (Some(connection.clone()), None),
            Err(ClientError::TimedOut) => {} // no failure for other callers, which may have more time
            Err(error) => {
                state.failures += 1;
                state.why = error.to_string();
            }
        }
        connected
    }

    /// Whether the client has no address at which it can expect to reach `node`.
    pub(super) fn misses(&self, node: NodeId) -> bool {
        self.entry(node).map_or(true, |entry| entry.lock().has_missed)
    }

    async fn connect(&self, node: NodeId, entry: &Node, deadline: Instant) -> Result<Shared, ClientError> {
        let mut result = Err(ClientError::TimedOut);
        for address in entry.addresses() {
            let is_given = entry.given.as_ref() == Some(&address);
            result = self.connect_at(node, &address, deadline).await.and_then(|it| self.admit(it, &address, entry));
            // A silent address takes all the time, so the next attempt begins with the other one.
            let mut state = entry.lock();
            (state.prefers_reported, state.has_missed) = (is_given != result.is_ok(), result.is_err());
            if matches!(result, Ok(_) | Err(ClientError::TimedOut)) {
                break;
            }
        }
        result
    }

    /// The client stays with the cluster of this connection, unless it has chosen one before.
    pub(super) fn settle(&self, connection: &Shared) {
        if !self.is_settled.load(Relaxed) {
            self.home.lock().expect("the lock is never poisoned").clone_from(connection.fingerprint());
            self.is_settled.store(true, Relaxed);
        }
    }

    /// The same for the cluster of a node of this process, to which the client has no connection.
    pub(super) async fn settle_beside(&self, node: NodeId, deadline: Instant) {
        if !self.is_settled.load(Relaxed)
            && !self.misses(node)
            && let Ok(entry) = self.entry(node)
        {
            self.connect(node, &entry, deadline).await.iter().for_each(|connection| self.settle(connection));
        }
    }

    /// The address of a dead member can belong to another cluster with the same name. The client accepts another cluster only
    /// if it answers at more than half of the addresses from the caller, as after a restore at the same addresses.
    fn admit(&self, connection: Shared, address: &Address, entry: &Node) -> Result<Shared, ClientError> {
        let is_given = entry.given.as_ref() == Some(address);
        let mut home = self.home.lock().expect("the lock is never poisoned");
        let is_foreign = home.is_foreign(connection.fingerprint());
        entry.lock().is_foreign = is_foreign && is_given;
        let given: Vec<_> = self.lock().values().flatten().filter(|node| node.given.is_some()).cloned().collect();
        let is_replaced = is_foreign && given.len() < 2 * given.iter().filter(|node| node.lock().is_foreign).count();
        if is_given && (is_replaced || !self.is_settled.load(Relaxed)) {
            home.clone_from(connection.fingerprint());
            given.iter().for_each(|node| node.lock().is_foreign = false);
        } else if is_foreign {
            return Err(ClientError::Unsent(format!("the node at {address} belongs to another cluster")));
        }
        Ok(connection)
    }

    async fn connect_at(&self, node: NodeId, address: &Address, deadline: Instant) -> Result<Shared, ClientError> {
        // Without the box, the future of every request would have room for a handshake.
        let connection =
            Box::pin(Shared::reach(address, &self.cluster, self.key.as_ref(), deadline.into_std())).await?;
        if connection.node() != node {
            return Err(ClientError::Unsent(format!("expected {node} at {address}, but found {}", connection.node())));
        }
        Ok(connection)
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

impl Node {
    fn at(address: Address) -> Arc<Self> {
        Arc::new(Self { given: Some(address), ..Self::default() })
    }

    /// The addresses in the order in which they are tried.
    fn addresses(&self) -> Vec<Address> {
        let state = self.lock();
        let mut all: Vec<_> = self.given.iter().chain(&state.reported).cloned().collect();
        all.dedup();
        if state.prefers_reported {
            all.reverse();
        }
        all
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is never poisoned")
    }
}
