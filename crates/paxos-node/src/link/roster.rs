//! The peers of a node whose cluster can change its members.
//!
//! The process decides who the members are, and the application passes this on to the [`Roster`]. But a node that was down
//! during a change can learn about it only from a leader that it may not know. So it accepts every node of its cluster, and
//! answers at the address in the hello.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    time::Duration,
};

use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};
use tokio::{sync::watch, time::sleep};

use super::{
    address::Address,
    routes::{Route, Routes, update},
};

/// The peers of a node, which can change while it runs. Clones share them. Pass it to [`Peers::changing`].
///
/// [`Peers::changing`]: crate::Peers::changing
#[derive(Clone)]
pub struct Roster(watch::Sender<State>);

struct State {
    node: NodeId,
    /// The addresses of this node and of its peers.
    routes: Routes,
    /// See [`Roster::run`].
    runs: BTreeMap<NodeId, u64>,
    removed: NodeSet,
    has_changed: bool,
    /// The peers that have called this node since its start.
    callers: NodeSet,
    /// See [`Roster::call_first`]. Empty if all peers are equal.
    first: NodeSet,
    /// Whether each peer has said in its last handshake that it understands changes of members.
    understands: BTreeMap<NodeId, bool>,
}

/// What a node says about its process and its address in a handshake.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Presence {
    /// See [`Roster::run`].
    pub(super) run: u64,
    /// Whether its log has the address in its hello.
    pub(super) is_confirmed: bool,
}

impl Roster {
    /// Creates the roster of `node`. `addresses` has those that the operator has given, also that of the node itself. They
    /// are tried before all addresses that the node learns later.
    #[must_use]
    pub fn new(node: NodeId, addresses: BTreeMap<NodeId, Address>) -> Self {
        let route = |(id, address)| (id, Route { given: Some(address), ..Route::default() });
        let routes = Routes(addresses.into_iter().map(route).collect());
        let runs = [(node, RandomState::new().hash_one(node))].into();
        let (removed, first, understands) = (NodeSet::EMPTY, NodeSet::EMPTY, BTreeMap::new());
        Self(watch::Sender::new(State {
            node,
            routes,
            runs,
            removed,
            has_changed: false,
            callers: NodeSet::EMPTY,
            first,
            understands,
        }))
    }

    /// The members have changed. The node connects to these `members`, and refuses the `removed` nodes permanently. If it
    /// is removed itself, it stops. From now on, it also refuses nodes of a version that cannot read changes.
    pub fn change(&self, members: impl IntoIterator<Item = (NodeId, Address)>, removed: NodeSet) {
        self.0.send_modify(|state| {
            members.into_iter().for_each(|(node, address)| update(&mut state.routes.of(node).logged, Some(address)));
            (state.removed, state.has_changed) = (state.removed.union(removed), true);
        });
    }

    /// Replaces all addresses from the log in one step. A member that is not named has no such address afterwards.
    pub fn relocate(&self, members: &BTreeMap<NodeId, Address>) {
        self.0.send_modify(|state| state.routes.relocate(members));
    }

    /// A node without data takes its cluster ID from the first peer that it reaches. But the address of a dead member may
    /// now belong to another cluster. So for a few seconds, such a node calls only these `peers`, which are known to run.
    pub fn call_first(&self, peers: NodeSet) {
        self.0.send_modify(|state| state.first = peers.without(state.node));
    }

    /// The address at which this node calls a peer, or its own one.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<Address> {
        let state = self.0.borrow();
        state.routes.used(node, state.removed)
    }

    /// The address of a member for clients: that of the log. If there is none, or if this node
    /// [is elsewhere](Self::is_elsewhere), it is the one that this node uses.
    #[must_use]
    pub fn published(&self, node: NodeId) -> Option<Address> {
        let State { routes, removed, .. } = &*self.0.borrow();
        routes.logged(node, *removed).cloned().or_else(|| routes.used(node, *removed))
    }

    /// The address that a member names as its own in its hello.
    #[must_use]
    pub fn claimed(&self, node: NodeId) -> Option<Address> {
        if node != self.0.borrow().node {
            return self.0.borrow().routes.0.get(&node)?.claimed.clone();
        }
        self.address(node).filter(|own| !own.is_unspecified()).or_else(|| self.published(node))
    }

    /// Whether all addresses of members that the operator has given differ from those in the log, as in a copy of a cluster.
    /// The node then neither calls nor reports the addresses in the log.
    #[must_use]
    pub fn is_elsewhere(&self) -> bool {
        let state = self.0.borrow();
        state.routes.is_elsewhere(state.removed)
    }

    /// Whether this node would [be elsewhere](Self::is_elsewhere) if the log had these addresses.
    #[must_use]
    pub fn would_be_elsewhere(&self, members: &BTreeMap<NodeId, Address>) -> bool {
        let mut routes = self.0.borrow().routes.clone();
        routes.relocate(members);
        routes.is_elsewhere(NodeSet::EMPTY)
    }

    /// The [run](crate::Fingerprint::run) of this node, or of a peer in its last handshake.
    #[must_use]
    pub fn run(&self, node: NodeId) -> Option<u64> {
        self.0.borrow().runs.get(&node).copied()
    }

    pub(crate) fn presence(&self) -> Presence {
        let node = self.0.borrow().node;
        let (own, state) = (self.claimed(node), self.0.borrow());
        Presence { run: state.runs[&node], is_confirmed: state.routes.logged(node, state.removed) == own.as_ref() }
    }

    pub(crate) fn called_by(&self, peer: NodeId) {
        self.0.send_modify(|state| state.callers = state.callers.with(peer));
    }

    /// Waits until the log has the address of this node, and `peer` still does not call. If this node has moved, the peer may
    /// be unable to get the log before a new hello confirms the address.
    pub(crate) async fn until_missed_by(&self, peer: NodeId) {
        let mut changes = self.0.subscribe();
        while !self.presence().is_confirmed {
            let _ = changes.changed().await; // this never fails, because `self` is a sender
        }
        sleep(NEXT_CALL).await;
        self.until(|state| !state.callers.contains(peer)).await;
    }

    pub(crate) fn knows(&self, peer: NodeId) -> bool {
        self.0.borrow().routes.0.contains_key(&peer)
    }

    /// The addresses at which this node tries to call `peer`, in this order.
    pub(crate) fn routes(&self, peer: NodeId) -> Vec<Address> {
        let state = self.0.borrow();
        state.routes.to(peer, state.removed)
    }

    pub(crate) fn reached(&self, peer: NodeId, address: Address) {
        self.0.send_modify(|state| state.routes.of(peer).reached = Some(address));
    }

    /// Whether a node has said in its last handshake that it understands changes of members. `None` if there was no
    /// handshake since this node has started.
    #[must_use]
    pub fn understands(&self, node: NodeId) -> Option<bool> {
        let state = self.0.borrow();
        if node == state.node { Some(true) } else { state.understands.get(&node).copied() }
    }

    /// Whether this node was removed from the cluster, according to its own process or to a peer.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        let state = self.0.borrow();
        state.removed.contains(state.node)
    }

    /// Checks a peer in the handshake. An error is the reason for a refusal.
    pub(crate) fn check(&self, peer: NodeId, understands: bool) -> Result<(), String> {
        let state = self.0.borrow();
        if state.removed.contains(peer) {
            Err(removal(peer))
        } else if state.has_changed && !understands {
            Err(format!(
                "the members of the cluster have changed, but the version of {peer} cannot read this: update {peer}"
            ))
        } else {
            Ok(())
        }
    }

    /// A handshake with a peer was successful.
    pub(crate) fn met(&self, peer: NodeId, understands: bool, address: Option<Address>, presence: Option<Presence>) {
        self.0.send_modify(|state| {
            state.understands.insert(peer, understands);
            state.runs.remove(&peer);
            state.runs.extend(presence.map(|presence| (peer, presence.run)));
            if address.is_some() {
                let route = state.routes.of(peer);
                update(&mut route.claimed, address);
                route.is_confirmed = presence.is_some_and(|presence| presence.is_confirmed);
            }
        });
    }

    /// A peer has refused this node for this reason. If there is a key, the peer must have proved that it has the key.
    pub(crate) fn refused(&self, reason: &str) {
        self.0.send_if_modified(|state| reason == removal(state.node) && state.removed.insert(state.node));
    }

    /// Waits until there are peers besides `linked`, and returns them.
    pub(crate) async fn more_than(&self, linked: NodeSet) -> NodeSet {
        self.until(|state| !state.peers().is_subset(linked)).await;
        self.peers().difference(linked)
    }

    pub(crate) fn is_called_first(&self, peer: NodeId) -> bool {
        let first = self.0.borrow().first;
        first.is_empty() || first.contains(peer)
    }

    pub(crate) fn peers(&self) -> NodeSet {
        self.0.borrow().peers()
    }

    /// Waits until a moment after `node` was removed. In this moment, a removed leader can hand over, and clients can ask
    /// a removed node for the new members.
    pub(crate) async fn gone(&self, node: NodeId) {
        self.until(|state| state.removed.contains(node)).await;
        sleep(FAREWELL).await;
    }

    /// Waits until the connections with `peer` must be closed, because the next handshake would fail.
    pub(crate) async fn parted(&self, peer: NodeId) {
        tokio::select! {
            () = self.gone(peer) => {}
            () = self.until(|state| state.has_changed && state.understands.get(&peer) == Some(&false)) => {}
        }
    }

    async fn until(&self, condition: impl FnMut(&State) -> bool) {
        let _ = self.0.subscribe().wait_for(condition).await; // this never fails, because `self` is a sender
    }
}

impl State {
    fn peers(&self) -> NodeSet {
        let nodes = self.routes.0.keys().copied().filter(|node| self.routes.used(*node, self.removed).is_some());
        nodes.collect::<NodeSet>().difference(self.removed).without(self.node)
    }
}

/// The refusal for a removed node. This node compares the text, so it cannot change.
fn removal(node: NodeId) -> String {
    format!("{node} was removed from the cluster")
}

/// A peer that knows the address of this node calls within this time.
const NEXT_CALL: Duration = Duration::from_millis(1500);
/// How long a removed node and its connections remain.
const FAREWELL: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    const N1: NodeId = NodeId(1);
    const N2: NodeId = NodeId(2);
    const N3: NodeId = NodeId(3);

    fn at(host: &str) -> Address {
        format!("{host}:1").parse().unwrap()
    }

    /// The roster of n1, whose operator has named n1 and n2.
    fn roster(own: &str, second: &str) -> Roster {
        let roster = Roster::new(N1, [(N1, at(own)), (N2, at(second))].into());
        roster.change([(N1, at("a")), (N2, at("b")), (N3, at("c"))], NodeSet::EMPTY);
        roster
    }

    #[test]
    fn a_node_tries_the_address_of_the_operator_then_that_of_the_hello_and_then_that_of_the_log() {
        let roster = roster("a", "given");
        [N2, N3].into_iter().for_each(|node| roster.met(node, true, Some(at("hello")), None));
        assert_eq!([N2, N3].map(|node| roster.routes(node)), [["given", "b"].map(at), ["hello", "c"].map(at)]);
        roster.met(N2, true, Some(at("hello")), Some(Presence { run: 1, is_confirmed: true }));
        assert_eq!(roster.routes(N2), ["given", "hello", "b"].map(at));
        assert_eq!(roster.published(N2), Some(at("b")));
    }

    #[test]
    fn a_copy_neither_calls_nor_reports_the_original() {
        for own in ["x", "0.0.0.0"] {
            let copy = roster(own, "y");
            assert_eq!((copy.routes(N2), copy.published(N2)), (vec![at("y")], Some(at("y"))));
            assert_eq!((copy.routes(N3), copy.published(N3)), (vec![], None));
            assert_eq!(roster(own, "b").routes(N3), [at("c")], "only this node has moved");
        }
    }

    #[test]
    fn old_versions_are_refused_after_a_change_and_a_removed_node_is_told() {
        let (first, third) = (Roster::new(N1, BTreeMap::new()), Roster::new(N3, BTreeMap::new()));
        assert_eq!(first.check(N2, false), Ok(()));
        first.change([], NodeSet::only(N3));
        assert_eq!(first.check(N2, true), Ok(()));
        third.refused(&first.check(N2, false).unwrap_err());
        third.refused(&removal(N2));
        assert!(!third.is_removed());
        third.refused(&first.check(N3, true).unwrap_err());
        assert!(third.is_removed() && !first.is_removed());
    }
}
