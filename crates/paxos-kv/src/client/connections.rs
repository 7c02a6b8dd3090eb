//! One connection to each node. The first caller that needs it connects for all callers.
//!
//! The client notices when a connection is closed. But a device on the network can drop a connection without closing
//! it. Then all requests on it are lost, and the operating system detects this only after many minutes. So if a request
//! gets no answer, and no data has arrived on the connection in the meantime, the caller [leaves](Connections::leave)
//! it. The next request to this node uses a new connection.
//!
//! All connections lead to one cluster, which `Belief` in `paxos-node` selects. If another cluster replaces it, a new [`Era`]
//! begins, and the client forgets all that it knows about the nodes.

use std::{
    boxed::Box,
    collections::BTreeMap,
    mem,
    string::{String, ToString},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    vec::Vec,
};

use paxos_members::Report;
use paxos_node::{Address, Belief, ClientError, Fingerprint, Key};
use paxos_process::{NodeId, NodeSet};
use tokio::{
    sync::Mutex as AsyncMutex,
    time::{Instant, timeout_at},
};

use super::{
    Config,
    survey::{Caller, Late, Limits, Shared, Survey},
};
use crate::Ask;

/// The connections to the nodes of a cluster.
pub(super) struct Connections {
    caller: Caller,
    /// The addresses from the caller.
    given: BTreeMap<NodeId, Address>,
    cluster: Mutex<Cluster>,
    /// Held by the caller that connects before the client has a cluster, so that only one caller does it.
    choosing: AsyncMutex<()>,
    /// Whether the client never changes to another cluster.
    stays: AtomicBool,
}

/// The number of times that a client has changed to another cluster. Sessions, slots and members have no meaning in another
/// era.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Era(u64);

/// What the client knows about its cluster.
struct Cluster {
    era: Era,
    /// `None` until nodes have answered.
    belief: Option<Belief>,
    /// A removed node is `None`, so that an old answer does not add it again.
    nodes: BTreeMap<NodeId, Option<Arc<Node>>>,
}

/// The address of one node, and the connection to it.
#[derive(Default)]
struct Node {
    era: Era,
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
    /// A handshake at the given address that a survey has begun.
    late: Option<Late>,
    /// The address that another node has reported last.
    reported: Option<Address>,
    /// Whether the reported address is tried before the given one.
    prefers_reported: bool,
    /// Whether the last attempt to connect has failed, or has taken too long.
    has_missed: bool,
    /// The number of attempts to connect that have failed.
    failures: u64,
    /// The reason for the last failed attempt.
    why: String,
    /// Whether the node knows requests about members, if this was tested since it was connected.
    knows_members: Option<bool>,
}

impl Connections {
    pub(super) fn new(config: &Config, given: BTreeMap<NodeId, Address>) -> Self {
        // A bound key has its own belief, and checks each handshake. So the client needs no survey.
        let belief = config.key.as_ref().is_some_and(Key::is_bound).then(|| Belief::of(&Fingerprint::default()));
        Self {
            caller: Caller { cluster: config.cluster.clone(), key: config.key.clone() },
            cluster: Mutex::new(Cluster::new(Era::default(), belief, &given)),
            given,
            choosing: AsyncMutex::new(()),
            stays: false.into(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Cluster> {
        self.cluster.lock().expect("the lock is never poisoned")
    }

    pub(super) fn era(&self) -> Era {
        self.lock().era
    }

    /// From now on, the client never changes to another cluster.
    pub(super) fn stay(&self) {
        self.stays.store(true, Relaxed);
    }

    fn entry(&self, node: NodeId) -> Result<Arc<Node>, ClientError> {
        let unknown = || ClientError::Unsent("the node is not a member of the cluster".into());
        self.lock().nodes.get(&node).cloned().flatten().ok_or_else(unknown)
    }

    /// The members, as far as this client knows them.
    pub(super) fn nodes(&self) -> NodeSet {
        self.lock().nodes.iter().filter(|(_, entry)| entry.is_some()).map(|(node, _)| *node).collect()
    }

    /// Adds the new members of a report from this `era`, notes the addresses, and forgets the removed members.
    pub(super) fn follow(&self, report: &Report, era: Era) {
        let mut cluster = self.lock();
        if cluster.era != era {
            return;
        }
        let (nodes, now) = (&mut cluster.nodes, &report.configuration);
        let address = |node| now.members.addresses.get(&node)?.parse::<Address>().ok();
        // In a copy of a cluster, an earlier version reports the addresses of the original, also for itself.
        let sender = nodes.get(&report.node).cloned().flatten().zip(address(report.node));
        let knows_itself = sender.is_some_and(|(sender, at)| sender.addresses().contains(&at));
        for (node, address) in now.nodes().without(report.node).iter().filter_map(|node| Some((node, address(node)?))) {
            if let Some(entry) = nodes.entry(node).or_insert_with(|| Some(Arc::new(Node { era, ..Node::default() })))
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
    pub(super) async fn get(&self, node: NodeId, limits: Limits) -> Result<(Shared, Era), ClientError> {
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
    async fn renew(&self, node: NodeId, entry: &Node, failures: u64, limits: Limits) -> Result<Shared, ClientError> {
        let turn = if self.lock().belief.is_none() { &self.choosing } else { &entry.connecting };
        let _turn = timeout_at(limits.deadline(), turn.lock()).await.map_err(|_| ClientError::TimedOut)?;
        // Another caller may have tried to connect in the meantime. Its result is also valid for this caller.
        match &*entry.lock() {
            State { connection: Some(connection), .. } if !connection.is_over() => return Ok(connection.clone()),
            state if failures < state.failures => return Err(ClientError::Unsent(state.why.clone())),
            _ => {}
        }
        let is_first = self.lock().belief.is_none();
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
            }
        }
        connected
    }

    /// Whether the client has no address at which it can expect to reach `node`.
    pub(super) fn misses(&self, node: NodeId) -> bool {
        self.entry(node).map_or(true, |entry| entry.lock().has_missed)
    }

    /// Chooses the first cluster, and returns the connection to `node`.
    async fn choose(&self, node: NodeId, limits: Limits) -> Result<Shared, ClientError> {
        let mut survey = self.caller.survey(&self.given, node, limits).await;
        let answers = survey.answers();
        let (mut cluster, belief) = (self.lock(), Belief::first(&answers));
        cluster.belief.clone_from(&belief);
        cluster.keep(&mut survey);
        let connection = survey.results.remove(&node).unwrap_or(Err(ClientError::TimedOut))?;
        let belief = belief.ok_or_else(|| ClientError::Refused(Belief::tie(&answers)))?;
        belief.check(connection.fingerprint()).map(|()| connection).map_err(ClientError::Refused)
    }

    async fn connect(&self, node: NodeId, entry: &Node, limits: Limits) -> Result<Shared, ClientError> {
        let (mut result, deadline) = (Err(ClientError::TimedOut), limits.deadline());
        for address in entry.addresses() {
            let is_given = entry.given.as_ref() == Some(&address);
            let late = if is_given { entry.late(deadline).await } else { None };
            result = if let Some(late) = late { Ok(late) } else { self.caller.connect(node, &address, deadline).await };
            if let Some(why) = result.as_ref().ok().and_then(|connection| self.admit(connection, entry.era).err()) {
                result = Err(ClientError::Refused(why));
                if is_given && entry.era == self.era() {
                    self.reconsider(node, limits).await;
                }
            }
            // A silent address takes all the time, so the next attempt begins with the other one.
            entry.lock().prefers_reported = is_given != result.is_ok();
            if matches!(result, Ok(_) | Err(ClientError::TimedOut)) || entry.era != self.era() {
                break;
            }
        }
        result
    }

    /// Checks that a connection, which was made for this `era`, leads to the cluster of the client.
    fn admit(&self, connection: &Shared, era: Era) -> Result<(), String> {
        if self.caller.key.as_ref().is_some_and(Key::is_bound) {
            return Ok(());
        }
        let mut cluster = self.lock();
        let mut belief = cluster.belief.clone().filter(|_| cluster.era == era).ok_or(REPLACED)?;
        belief.check(connection.fingerprint())?;
        if belief.learn(connection.fingerprint()) {
            cluster.end_connections();
        }
        cluster.belief = Some(belief);
        if cluster.era == era { Ok(()) } else { Err(REPLACED.into()) }
    }

    /// Another cluster has answered at the address of `node`. Changes to it if it has replaced the cluster of the client.
    async fn reconsider(&self, node: NodeId, limits: Limits) {
        if self.stays.load(Relaxed) {
            return;
        }
        let before = self.era();
        let mut survey = self.caller.survey(&self.given, node, limits).await;
        let mut cluster = self.lock();
        let successor = cluster.belief.as_ref().and_then(|own| own.successor(&survey.answers(), self.given.len()));
        if successor.is_some() && cluster.era == before {
            *cluster = Cluster::new(Era(before.0 + 1), successor, &self.given);
            cluster.keep(&mut survey);
        }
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
    fn new(era: Era, belief: Option<Belief>, given: &BTreeMap<NodeId, Address>) -> Self {
        let entry = |address: &Address| Some(Arc::new(Node { era, given: Some(address.clone()), ..Node::default() }));
        Self { era, belief, nodes: given.iter().map(|(node, address)| (*node, entry(address))).collect() }
    }

    /// Begins a new era with the same members, because the client may know no other running node.
    fn end_connections(&mut self) {
        self.era.0 += 1;
        for entry in self.nodes.values_mut().flatten() {
            let state = Mutex::new(State { reported: entry.lock().reported.clone(), ..State::default() });
            *entry = Arc::new(Node { era: self.era, given: entry.given.clone(), state, ..Node::default() });
        }
    }

    /// Keeps those connections of a survey that lead to this cluster.
    fn keep(&self, survey: &mut Survey) {
        let Some(belief) = &self.belief else { return };
        for connection in survey.results.values().flatten().filter(|it| belief.check(it.fingerprint()).is_ok()) {
            if let Some(Some(entry)) = self.nodes.get(&connection.node()) {
                entry.lock().connection = Some(connection.clone());
            }
        }
        for (node, late) in mem::take(&mut survey.late) {
            if let Some(Some(entry)) = self.nodes.get(&node) {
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

/// Why a connection is given up that was made while the client has changed to another cluster.
const REPLACED: &str = "the client has just changed to another cluster";
