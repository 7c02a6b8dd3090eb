//! Shares a node's peers and their addresses between its threads, and wakes the *links* (the tasks that own its
//! outgoing connections) when they change.
//!
//! The process decides who the members are, and the application reports changes to the [`Roster`]. A member's address
//! can come from the operator's configuration, from the replicated log or from the member's own handshake. The rules
//! for choosing among them are in `paxos_host::routes`.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
};

use paxos_host::routes::{self, CALLBACK_TIMEOUT, REMOVAL_GRACE_PERIOD};
use paxos_process::{NodeId, NodeSet};
use tokio::{sync::watch, time::sleep};

use super::address::Address;

/// A node's peers and their addresses, which can change while the node is running. Pass it to [`Peers::changing`].
/// Clones share the same state.
///
/// [`Peers::changing`]: crate::Peers::changing
#[derive(Clone)]
pub struct Roster(watch::Sender<State>);

type State = routes::Roster<Address>;

/// Whether a closure reads or modifies the state. Only a write wakes the tasks that are waiting for a change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    Write,
}

impl Roster {
    /// Creates the roster for `node`. `addresses` are the addresses that the operator configured, including the node's
    /// own. They are tried before any addresses that the node learns later.
    #[must_use]
    pub fn new(node: NodeId, addresses: BTreeMap<NodeId, Address>) -> Self {
        let run_id = RandomState::new().hash_one(node); // a random number for this run of the node
        Self(watch::Sender::new(State::new(node, addresses, run_id)))
    }

    /// Applies a membership change. The node connects to `members` and permanently rejects the `removed` nodes. If the
    /// node itself has been removed, it stops.
    pub fn change(&self, members: impl IntoIterator<Item = (NodeId, Address)>, removed: NodeSet) {
        self.modify(|state| state.apply_change(members, removed));
    }

    /// Makes a node without data connect only to `peers`, which are known to be running, during its first few seconds.
    ///
    /// Such a node adopts the cluster ID of the first peer that it reaches, and the address of a dead member may now
    /// belong to a different cluster.
    pub fn call_first(&self, peers: NodeSet) {
        self.modify(|state| state.call_first(peers));
    }

    /// Returns the address that this node uses to connect to `node`. For the node itself, returns its own address.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<Address> {
        self.0.borrow().address(node)
    }

    /// Returns the address at which clients should contact a member, which is normally the one in the log. If the log
    /// has none, or if the cluster [has been copied or moved](Self::is_elsewhere), it is the address that this node
    /// uses.
    #[must_use]
    pub fn published(&self, node: NodeId) -> Option<Address> {
        self.0.borrow().published_address(node)
    }

    /// Returns the address that a member advertises for itself in its handshake.
    #[must_use]
    pub fn claimed(&self, node: NodeId) -> Option<Address> {
        self.0.borrow().claimed_address(node)
    }

    /// Whether the cluster appears to have been copied or moved, because all the member addresses that the operator
    /// configured differ from those in the log. In that case, the node neither connects to nor reports the addresses in
    /// the log.
    #[must_use]
    pub fn is_elsewhere(&self) -> bool {
        self.0.borrow().is_elsewhere()
    }

    /// Whether this node has been removed from the cluster, according to either its own process or a peer.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.0.borrow().is_removed()
    }

    /// Returns a copy of the state, for use by the rules in `paxos-host`.
    #[doc(hidden)]
    #[must_use]
    pub fn snapshot(&self) -> State {
        self.0.borrow().clone()
    }

    /// Modifies the state atomically. The roster is locked while `change` runs, so `change` must not use it.
    #[doc(hidden)]
    pub fn modify<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        self.with_state(Access::Write, change)
    }

    /// Runs `action` with the state locked, and wakes the waiting tasks if `access` is a write.
    pub(super) fn with_state<T>(&self, access: Access, action: impl FnOnce(&mut State) -> T) -> T {
        let mut result = None;
        self.0.send_if_modified(|state| {
            result = Some(action(state));
            access == Access::Write
        });
        result.expect("the closure was called")
    }

    pub(crate) fn peers(&self) -> NodeSet {
        self.0.borrow().peers()
    }

    /// Waits until the log contains this node's address and `peer` still hasn't connected to it. If this node has
    /// moved, the peer may be unable to get the log until a new handshake confirms the address.
    pub(crate) async fn wait_until_peer_needs_address(&self, peer: NodeId) {
        self.wait_until(|state| state.presence().is_confirmed).await;
        sleep(CALLBACK_TIMEOUT).await; // give the peer time to connect
        self.wait_until(|state| !state.callers().contains(peer)).await;
    }

    /// Waits until there are peers that aren't in `linked_peers`, and returns them.
    pub(crate) async fn wait_for_new_peers(&self, linked_peers: NodeSet) -> NodeSet {
        self.wait_until(|state| !state.peers().is_subset(linked_peers)).await;
        self.peers().difference(linked_peers)
    }

    /// Waits until `node` has been removed and a short grace period has passed. The grace period lets a removed leader
    /// transfer leadership, and lets clients ask a removed node for the new members.
    pub(crate) async fn wait_for_removal(&self, node: NodeId) {
        self.wait_until(|state| state.removed().contains(node)).await;
        sleep(REMOVAL_GRACE_PERIOD).await;
    }

    async fn wait_until(&self, condition: impl FnMut(&State) -> bool) {
        let _ = self.0.subscribe().wait_for(condition).await; // this never fails, because `self` is a sender
    }
}
