//! Tracks the addresses at which a node connects to its peers, and the addresses that it publishes to clients.
//!
//! The log holds each member's authoritative address. However, a node has to reach its peers before it has the latest
//! log, and a copy of a cluster has the original's log. A node therefore has two more sources: the addresses that the
//! operator *configured*, and the address that each peer *claims* in its handshake.
//!
//! A node that was down during a membership change can learn about the change only from a leader that it may not know
//! yet. For that reason, it accepts connections from any peer in its cluster, and replies at the address that the peer
//! claims.
//!
//! # Usage
//!
//! Create a [`Roster`] each time the node starts. [`membership`](crate::membership) and the handshakes in
//! [`peers`](crate::peers) update it. Connect to each of the [`Roster::peers`] at its [`Roster::addresses_to_try`].
//! Close the connections to a peer [`REMOVAL_GRACE_PERIOD`] after it is [removed](Roster::removed). See also
//! [`CALLBACK_TIMEOUT`].

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use core::time::Duration;

use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

mod address;

pub use address::Address;
pub(crate) use address::parse_addresses;

/// One node's list of peers and their addresses.
#[derive(Clone, Debug)]
pub struct Roster<A> {
    node: NodeId,
    /// The addresses of this node and of its peers.
    routes: BTreeMap<NodeId, Route<A>>,
    /// See [`Roster::run_id`].
    run_ids: BTreeMap<NodeId, u64>,
    /// The nodes that have been removed from the cluster.
    removed: NodeSet,
    /// The peers that have connected to this node since it started.
    callers: NodeSet,
    /// See [`Roster::call_first`]. Empty if no peer is preferred.
    preferred_peers: NodeSet,
}

/// The part of a handshake that describes the sender's current run (the time between two restarts) and its address.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Presence {
    /// See [`Roster::run_id`].
    pub run: u64,
    /// Whether the node's own log confirms the address that it claims.
    pub is_confirmed: bool,
}

/// The known addresses of one member, by source.
#[derive(Clone, Debug)]
struct Route<A> {
    /// The address from the operator, which may be a relay or out of date.
    configured: Option<A>,
    /// The address in this node's log.
    from_log: Option<A>,
    /// The address in the member's last handshake.
    claimed: Option<A>,
    /// Whether the member's own log confirms the claimed address. That log can be newer than this node's.
    is_confirmed: bool,
    /// The address at which this node last connected to the member.
    last_reached: Option<A>,
}

impl<A: Address> Roster<A> {
    /// Creates the roster of `node`. `configured` holds the addresses from the operator, including the node's own.
    /// `run_id` is a random number.
    pub fn new(node: NodeId, configured: BTreeMap<NodeId, A>, run_id: u64) -> Self {
        let configured_route = |(id, address)| (id, Route { configured: Some(address), ..Route::UNKNOWN });
        Self {
            node,
            routes: configured.into_iter().map(configured_route).collect(),
            run_ids: [(node, run_id)].into(),
            removed: NodeSet::EMPTY,
            callers: NodeSet::EMPTY,
            preferred_peers: NodeSet::EMPTY,
        }
    }

    /// The node that this roster belongs to.
    pub const fn node(&self) -> NodeId {
        self.node
    }

    /// Records a membership change, and stores the addresses of these `members` as the ones in the log. From now on,
    /// this node rejects the `removed` nodes.
    pub fn apply_change(&mut self, members: impl IntoIterator<Item = (NodeId, A)>, removed: NodeSet) {
        for (node, address) in members {
            set_if_changed(&mut self.route_mut(node).from_log, Some(address));
        }
        self.removed = self.removed.union(removed);
    }

    /// Replaces all the addresses from the log at once. A node that isn't in `members` is left without one.
    pub fn set_log_addresses(&mut self, members: &BTreeMap<NodeId, A>) {
        // Create the routes of any new members.
        for node in members.keys() {
            self.route_mut(*node);
        }

        for (node, route) in &mut self.routes {
            set_if_changed(&mut route.from_log, members.get(node).cloned());
        }
    }

    /// Makes a node without data connect only to `peers`, which are known to be running, for its first few seconds.
    ///
    /// Such a node takes its cluster ID from the first peer that it reaches, and a dead member's address may by now
    /// belong to another cluster.
    pub fn call_first(&mut self, peers: NodeSet) {
        self.preferred_peers = peers.without(self.node);
    }

    /// The nodes that this node connects to.
    pub fn peers(&self) -> NodeSet {
        let nodes = self.routes.keys().copied().filter(|node| self.address(*node).is_some());
        nodes.collect::<NodeSet>().difference(self.removed).without(self.node)
    }

    /// Whether this node has ever had an address for `peer`.
    pub fn knows(&self, peer: NodeId) -> bool {
        self.routes.contains_key(&peer)
    }

    /// Returns the addresses of `node` in the order in which to try them: the configured one, the claimed one, and the
    /// one in the log. If there is a configured address, the claimed one is used only once it is confirmed.
    pub fn addresses_to_try(&self, node: NodeId) -> Vec<A> {
        let Some(route) = self.routes.get(&node) else { return Vec::new() };

        let mut addresses = Vec::new();
        let claimed = route.claimed.as_ref().filter(|_| route.is_confirmed || route.configured.is_none());
        for address in [route.configured.as_ref(), claimed, self.log_address(node)].into_iter().flatten() {
            if !addresses.contains(address) {
                addresses.push(address.clone());
            }
        }

        addresses
    }

    /// Records that a connection to `peer` succeeded at `address`.
    pub fn on_connected(&mut self, peer: NodeId, address: A) {
        self.route_mut(peer).last_reached = Some(address);
    }

    /// Returns the address of `node` that last worked, or else the first one to try.
    pub fn address(&self, node: NodeId) -> Option<A> {
        let addresses = self.addresses_to_try(node);
        let last_reached = self.routes.get(&node)?.last_reached.as_ref();
        last_reached.filter(|address| addresses.contains(address)).or(addresses.first()).cloned()
    }

    /// Returns the address of `node` to give to clients, which is normally the one in the log. If the log has none, or
    /// if this node [is elsewhere](Self::is_elsewhere), it is the address at which this node connects to `node`.
    pub fn published_address(&self, node: NodeId) -> Option<A> {
        self.log_address(node).cloned().or_else(|| self.address(node))
    }

    /// Returns the address that `node` claims as its own in its handshake.
    pub fn claimed_address(&self, node: NodeId) -> Option<A> {
        if node != self.node {
            return self.routes.get(&node)?.claimed.clone();
        }
        self.address(node).filter(|address| !address.is_unspecified()).or_else(|| self.published_address(node))
    }

    /// Whether this node seems to run somewhere other than where its log says: at least one configured address differs
    /// from the one in the log, and none matches.
    ///
    /// The node may then be part of a copy of the cluster, which no handshake can distinguish from the original, so it
    /// ignores the addresses in the log.
    pub fn is_elsewhere(&self) -> bool {
        let members = self.routes.iter().filter(|(node, _)| !self.removed.contains(**node));
        let address_pairs = members.filter_map(|(_, route)| route.configured.as_ref().zip(route.from_log.as_ref()));
        // Skip an unspecified host such as `0.0.0.0` if its port matches the log. It neither agrees nor disagrees.
        let mut comparable_pairs = address_pairs
            .filter(|(configured, from_log)| !configured.is_unspecified() || configured.port() != from_log.port())
            .peekable();
        comparable_pairs.peek().is_some() && comparable_pairs.all(|(configured, from_log)| configured != from_log)
    }

    /// Whether this node would [be elsewhere](Self::is_elsewhere) if the log had these addresses.
    pub fn would_be_elsewhere(&self, members: &BTreeMap<NodeId, A>) -> bool {
        let mut moved_roster = Self { removed: NodeSet::EMPTY, ..self.clone() };
        moved_roster.set_log_addresses(members);
        moved_roster.is_elsewhere()
    }

    /// Returns the random number that identifies the current run of `node`. For a peer, it comes from the last
    /// handshake.
    pub fn run_id(&self, node: NodeId) -> Option<u64> {
        self.run_ids.get(&node).copied()
    }

    /// Returns this node's run ID, and whether its address is confirmed, to send in a handshake.
    pub fn presence(&self) -> Presence {
        Presence {
            run: self.run_ids[&self.node],
            is_confirmed: self.log_address(self.node) == self.claimed_address(self.node).as_ref(),
        }
    }

    /// The peers that have connected to this node since it started.
    pub const fn callers(&self) -> NodeSet {
        self.callers
    }

    /// The nodes that have been removed, and are therefore rejected permanently.
    pub const fn removed(&self) -> NodeSet {
        self.removed
    }

    /// Whether this node has been removed from the cluster, according to its own process or to a peer.
    pub fn is_removed(&self) -> bool {
        self.removed.contains(self.node)
    }

    /// Whether `peer` was passed to [`call_first`](Self::call_first). True for every peer if none is preferred.
    pub(crate) fn is_called_first(&self, peer: NodeId) -> bool {
        self.preferred_peers.is_empty() || self.preferred_peers.contains(peer)
    }

    /// Checks a peer during the handshake. An error holds the reason for rejecting it.
    pub(crate) fn check_peer(&self, peer: NodeId) -> Result<(), String> {
        if self.removed.contains(peer) { Err(removal_message(peer)) } else { Ok(()) }
    }

    /// Records the claimed address and the run ID that `peer` sent in a successful handshake.
    pub(crate) fn on_handshake(&mut self, peer: NodeId, address: Option<A>, presence: Option<Presence>) {
        match presence {
            Some(Presence { run: run_id, .. }) => self.run_ids.insert(peer, run_id),
            None => self.run_ids.remove(&peer),
        };

        if address.is_some() {
            let route = self.route_mut(peer);
            set_if_changed(&mut route.claimed, address);
            route.is_confirmed = presence.is_some_and(|presence| presence.is_confirmed);
        }
    }

    /// Records that `peer` has connected to this node.
    pub(crate) fn on_incoming_connection(&mut self, peer: NodeId) {
        self.callers.insert(peer);
    }

    /// Records that a peer rejected this node, which is how a node can learn that it has been removed.
    pub(crate) fn on_rejected(&mut self, reason: &str) {
        if reason == removal_message(self.node) {
            self.removed.insert(self.node);
        }
    }

    /// The address of `node` in the log, unless this node [is elsewhere](Self::is_elsewhere).
    fn log_address(&self, node: NodeId) -> Option<&A> {
        self.routes.get(&node)?.from_log.as_ref().filter(|_| !self.is_elsewhere())
    }

    /// Returns the route of `node`, creating an empty one if necessary.
    fn route_mut(&mut self, node: NodeId) -> &mut Route<A> {
        self.routes.entry(node).or_insert(Route::UNKNOWN)
    }
}

impl<A> Route<A> {
    const UNKNOWN: Self =
        Self { configured: None, from_log: None, claimed: None, is_confirmed: false, last_reached: None };
}

/// Stores `address` only if it differs from the `current` one, because an address caches its last host name lookup.
fn set_if_changed<A: Address>(current: &mut Option<A>, address: Option<A>) {
    if *current != address {
        *current = address;
    }
}

/// The reason with which a removed node is rejected.
fn removal_message(node: NodeId) -> String {
    format!("{node} {REMOVED_MESSAGE}")
}

/// The text that follows the name of a removed node. It can't change, because released versions compare the whole
/// message to find out that they have been removed.
const REMOVED_MESSAGE: &str = "was removed from the cluster";

/// The time within which a peer that knows this node's address connects to it.
///
/// If the address wasn't yet [confirmed](Presence::is_confirmed) in a handshake, and the peer still hasn't connected
/// this long after the confirmation, reconnect to the peer.
pub const CALLBACK_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long a removed node keeps running and its connections stay open.
pub const REMOVAL_GRACE_PERIOD: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    const N1: NodeId = NodeId(1);
    const N2: NodeId = NodeId(2);
    const N3: NodeId = NodeId(3);

    fn address(host: &str) -> String {
        format!("{host}:1")
    }

    /// The roster of n1, whose operator configured these hosts for n1 and n2. In the log, n1 to n3 are at a, b and c.
    fn roster(n1_host: &str, n2_host: &str) -> Roster<String> {
        let mut roster = Roster::new(N1, [(N1, address(n1_host)), (N2, address(n2_host))].into(), 0);
        roster.apply_change([(N1, address("a")), (N2, address("b")), (N3, address("c"))], NodeSet::EMPTY);
        roster
    }

    #[test]
    fn addresses_are_tried_in_the_order_configured_claimed_logged() {
        let mut roster = roster("a", "given");
        for node in [N2, N3] {
            roster.on_handshake(node, Some(address("hello")), None);
        }
        assert_eq!(
            [N2, N3].map(|node| roster.addresses_to_try(node)),
            [["given", "b"].map(address), ["hello", "c"].map(address)]
        );

        // A node with a configured address is tried at its claimed one only once that is confirmed.
        roster.on_handshake(N2, Some(address("hello")), Some(Presence { run: 1, is_confirmed: true }));
        assert_eq!(roster.addresses_to_try(N2), ["given", "hello", "b"].map(address));
        assert_eq!(roster.published_address(N2), Some(address("b")));
    }

    #[test]
    fn a_copy_neither_uses_nor_publishes_the_addresses_of_the_original() {
        // None of the configured addresses matches the log, so the node concludes that it is in a copy.
        for n1_host in ["x", "0.0.0.0"] {
            let copy = roster(n1_host, "y");
            assert_eq!(
                (copy.addresses_to_try(N2), copy.published_address(N2)),
                (vec![address("y")], Some(address("y")))
            );
            assert_eq!((copy.addresses_to_try(N3), copy.published_address(N3)), (vec![], None));
            assert_eq!(roster(n1_host, "b").addresses_to_try(N3), [address("c")], "only this node has moved");
        }
    }

    #[test]
    fn a_removed_node_learns_of_its_removal() {
        let [mut n1, mut n3] = [N1, N3].map(|node| Roster::<String>::new(node, BTreeMap::new(), 0));
        n1.apply_change([], NodeSet::only(N3));
        assert_eq!(n1.check_peer(N2), Ok(()));
        n3.on_rejected(&removal_message(N2));
        assert!(!n3.is_removed());

        n3.on_rejected(&n1.check_peer(N3).unwrap_err());
        assert!(n3.is_removed() && !n1.is_removed());
    }
}
