//! The peers of a node whose cluster can change its members.
//!
//! The process decides who the members are, and the application passes this on to the [`Roster`]. But a node that was down
//! during a change can learn about it only from a leader that it may not know. So it accepts every node of its cluster, and
//! answers at the address in the hello.

use std::{collections::BTreeMap, time::Duration};

use paxos_process::{NodeId, NodeSet};
use tokio::{sync::watch, time::sleep};

use super::address::Address;

/// The peers of a node, which can change while it runs. Clones share them. Pass it to [`Peers::changing`].
///
/// [`Peers::changing`]: crate::Peers::changing
#[derive(Clone)]
pub struct Roster(watch::Sender<State>);

struct State {
    node: NodeId,
    /// The addresses of this node and of its peers.
    addresses: BTreeMap<NodeId, (Source, Address)>,
    removed: NodeSet,
    has_changed: bool,
    /// See [`Roster::call_first`]. Empty if all peers are equal.
    first: NodeSet,
    /// Whether each peer has said in its last handshake that it understands changes of members.
    understands: BTreeMap<NodeId, bool>,
}

/// Where an address comes from. A later source has priority, because a node can move after the log has stored its address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Log,
    Hello,
    Operator,
}

impl Roster {
    /// Creates the roster of `node`. `addresses` has those that the operator has given, also that of the node itself. They
    /// have priority over all addresses that the node learns later.
    #[must_use]
    pub fn new(node: NodeId, addresses: BTreeMap<NodeId, Address>) -> Self {
        let addresses = addresses.into_iter().map(|(id, address)| (id, (Source::Operator, address))).collect();
        let (removed, first, understands) = (NodeSet::EMPTY, NodeSet::EMPTY, BTreeMap::new());
        Self(watch::Sender::new(State { node, addresses, removed, has_changed: false, first, understands }))
    }

    /// The members have changed. The node connects to these `members`, and refuses the `removed` nodes permanently. If it
    /// is removed itself, it stops. From now on, it also refuses nodes of a version that cannot read changes.
    pub fn change(&self, members: impl IntoIterator<Item = (NodeId, Address)>, removed: NodeSet) {
        self.0.send_modify(|state| {
            members.into_iter().for_each(|(node, address)| state.locate(node, Source::Log, address));
            (state.removed, state.has_changed) = (state.removed.union(removed), true);
        });
    }

    /// A node without data takes its cluster ID from the first peer that it reaches. But the address of a dead member may
    /// now belong to another cluster. So for a few seconds, such a node calls only these `peers`, which are known to run.
    pub fn call_first(&self, peers: NodeSet) {
        self.0.send_modify(|state| state.first = peers.without(state.node));
    }

    /// The address of a peer, or of this node.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<Address> {
        self.0.borrow().addresses.get(&node).map(|(_, address)| address.clone())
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
    pub(crate) fn met(&self, peer: NodeId, understands: bool, address: Option<Address>) {
        self.0.send_modify(|state| {
            state.understands.insert(peer, understands);
            address.into_iter().for_each(|address| state.locate(peer, Source::Hello, address));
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
        self.addresses.keys().copied().collect::<NodeSet>().difference(self.removed).without(self.node)
    }

    fn locate(&mut self, node: NodeId, source: Source, address: Address) {
        // An unchanged address is kept, because it remembers its last lookup.
        match self.addresses.get_mut(&node) {
            Some((known, at)) if at.to_string() == address.to_string() => *known = source.max(*known),
            Some((known, _)) if source < *known => {}
            _ => drop(self.addresses.insert(node, (source, address))),
        }
    }
}

/// The refusal for a removed node. This node compares the text, so it cannot change.
fn removal(node: NodeId) -> String {
    format!("{node} was removed from the cluster")
}

/// How long a removed node and its connections remain.
const FAREWELL: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    const N1: NodeId = NodeId(1);
    const N2: NodeId = NodeId(2);
    const N3: NodeId = NodeId(3);

    #[test]
    fn the_operator_knows_addresses_better_than_a_hello_and_a_hello_better_than_the_log() {
        let at = |text: &str| text.parse::<Address>().unwrap();
        let roster = Roster::new(N1, [(N2, at("given:1"))].into());
        let addresses = || [N2, N3].map(|node| roster.address(node).unwrap().to_string());
        let follow_log = || roster.change([N2, N3].map(|node| (node, at("log:1"))), NodeSet::EMPTY);
        follow_log();
        assert_eq!(addresses(), ["given:1", "log:1"]);
        [N2, N3].into_iter().for_each(|node| roster.met(node, true, Some(at("hello:1"))));
        follow_log();
        assert_eq!(addresses(), ["given:1", "hello:1"]);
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
