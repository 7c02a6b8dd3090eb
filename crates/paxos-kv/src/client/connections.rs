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
    sync::{Arc, Mutex, MutexGuard},
};

use paxos_members::Configuration;
use paxos_node::{Address, ClientError, Connection, Key};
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
}

/// The address of one node, and the connection to it.
struct Node {
    address: Address,
    state: Mutex<State>,
    /// Held by the caller that connects, so that only one caller does it. A node accepts only a few connections whose
    /// handshake is not finished, and a thousand callers of one client would use all of them.
    connecting: AsyncMutex<()>,
}

#[derive(Default)]
struct State {
    connection: Option<Shared>,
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
        Self { cluster: config.cluster.clone(), key: config.key.clone(), nodes }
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

    /// Adds the new members, and forgets the removed ones. Known nodes keep their addresses, because the caller may reach
    /// them in another way than their peers do.
    pub(super) fn follow(&self, now: &Configuration) {
        let mut nodes = self.lock();
        for (node, address) in now.members.addresses.iter().filter(|(node, _)| now.nodes().contains(**node)) {
            if let Ok(address) = address.parse() {
                nodes.entry(*node).or_insert_with(|| Some(Node::at(address)));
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
        let connection = self.connect(node, &entry.address, deadline).await?;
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
        let connected = self.connect(node, &entry.address, deadline).await;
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

    async fn connect(&self, node: NodeId, address: &Address, deadline: Instant) -> Result<Shared, ClientError> {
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
        Arc::new(Self { address, state: Mutex::default(), connecting: AsyncMutex::new(()) })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is never poisoned")
    }
}
