//! Shares the peers of a node and their addresses between its threads, and wakes the links when they change.
//!
//! The process decides who the members are, and the application passes this on. The rules are in `paxos_host::routes`.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
};

use paxos_host::routes::{self, FAREWELL, NEXT_CALL};
use paxos_process::{NodeId, NodeSet};
use tokio::{sync::watch, time::sleep};

use super::address::Address;

/// The peers of a node, which can change while it runs. Clones share them. Pass it to [`Peers::changing`].
///
/// [`Peers::changing`]: crate::Peers::changing
#[derive(Clone)]
pub struct Roster(watch::Sender<State>);

type State = routes::Roster<Address>;

/// What a borrower does with the state. Only a write wakes the tasks that wait for a change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    Write,
}

impl Roster {
    /// Creates the roster of `node`. `addresses` has those that the operator has given, also that of the node itself.
    /// They are tried before all addresses that the node learns later.
    #[must_use]
    pub fn new(node: NodeId, addresses: BTreeMap<NodeId, Address>) -> Self {
        Self(watch::Sender::new(State::new(node, addresses, RandomState::new().hash_one(node))))
    }

    /// The members have changed. The node connects to these `members`, and refuses the `removed` nodes permanently. If
    /// it is removed itself, it stops. From now on, it also refuses nodes of a version that cannot read changes.
    pub fn change(&self, members: impl IntoIterator<Item = (NodeId, Address)>, removed: NodeSet) {
        self.modify(|state| state.change(members, removed));
    }

    /// Replaces all addresses from the log in one step. A member that is not named has no such address afterwards.
    pub fn relocate(&self, members: &BTreeMap<NodeId, Address>) {
        self.modify(|state| state.relocate(members));
    }

    /// A node without data takes its cluster ID from the first peer that it reaches. But the address of a dead member
    /// may now belong to another cluster. So for a few seconds, such a node calls only these `peers`, which are known
    /// to run.
    pub fn call_first(&self, peers: NodeSet) {
        self.modify(|state| state.call_first(peers));
    }

    /// The address at which this node calls a peer, or its own one.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<Address> {
        self.0.borrow().address(node)
    }

    /// The address of a member for clients: that of the log. If there is none, or if this node
    /// [is elsewhere](Self::is_elsewhere), it is the one that this node uses.
    #[must_use]
    pub fn published(&self, node: NodeId) -> Option<Address> {
        self.0.borrow().published(node)
    }

    /// The address that a member names as its own in its hello.
    #[must_use]
    pub fn claimed(&self, node: NodeId) -> Option<Address> {
        self.0.borrow().claimed(node)
    }

    /// Whether all addresses of members that the operator has given differ from those in the log, as in a copy of a
    /// cluster. The node then neither calls nor reports the addresses in the log.
    #[must_use]
    pub fn is_elsewhere(&self) -> bool {
        self.0.borrow().is_elsewhere()
    }

    /// Whether this node would [be elsewhere](Self::is_elsewhere) if the log had these addresses.
    #[must_use]
    pub fn would_be_elsewhere(&self, members: &BTreeMap<NodeId, Address>) -> bool {
        self.0.borrow().would_be_elsewhere(members)
    }

    /// The [run](crate::Fingerprint::run) of this node, or of a peer in its last handshake.
    #[must_use]
    pub fn run(&self, node: NodeId) -> Option<u64> {
        self.0.borrow().run(node)
    }

    /// Whether a node has said in its last handshake that it understands changes of members. `None` if there was no
    /// handshake since this node has started.
    #[must_use]
    pub fn understands(&self, node: NodeId) -> Option<bool> {
        self.0.borrow().understands(node)
    }

    /// Whether this node was removed from the cluster, according to its own process or to a peer.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.0.borrow().is_removed()
    }

    /// A copy of the state, for the decisions of `paxos-host`.
    #[doc(hidden)]
    #[must_use]
    pub fn snapshot(&self) -> State {
        self.0.borrow().clone()
    }

    /// Changes the state in one step. `change` must not use this roster, which is locked.
    #[doc(hidden)]
    pub fn modify<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        self.lend(Access::Write, change)
    }

    pub(super) fn lend<T>(&self, access: Access, user: impl FnOnce(&mut State) -> T) -> T {
        let mut result = None;
        self.0.send_if_modified(|state| {
            result = Some(user(state));
            access == Access::Write
        });
        result.expect("the closure was called")
    }

    pub(crate) fn peers(&self) -> NodeSet {
        self.0.borrow().peers()
    }

    /// Waits until the log has the address of this node, and `peer` still does not call. If this node has moved, the
    /// peer may be unable to get the log before a new hello confirms the address.
    pub(crate) async fn until_missed_by(&self, peer: NodeId) {
        self.until(|state| state.presence().is_confirmed).await;
        sleep(NEXT_CALL).await;
        self.until(|state| !state.callers().contains(peer)).await;
    }

    /// Waits until there are peers besides `linked`, and returns them.
    pub(crate) async fn more_than(&self, linked: NodeSet) -> NodeSet {
        self.until(|state| !state.peers().is_subset(linked)).await;
        self.peers().difference(linked)
    }

    /// Waits until a moment after `node` was removed. In this moment, a removed leader can hand over, and clients can
    /// ask a removed node for the new members.
    pub(crate) async fn gone(&self, node: NodeId) {
        self.until(|state| state.removed().contains(node)).await;
        sleep(FAREWELL).await;
    }

    /// Waits until the connections with `peer` must be closed, because the next handshake would fail.
    pub(crate) async fn parted(&self, peer: NodeId) {
        tokio::select! {
            () = self.gone(peer) => {}
            () = self.until(|state| state.is_too_old(peer)) => {}
        }
    }

    async fn until(&self, condition: impl FnMut(&State) -> bool) {
        let _ = self.0.subscribe().wait_for(condition).await; // this never fails, because `self` is a sender
    }
}
