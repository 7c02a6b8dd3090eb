//! The addresses at which a node calls its peers, and those that it reports to clients.
//!
//! The log has the true address of each member. But a node must reach its peers before it has the newest log, and a
//! copy of a cluster has the log of the original. So there are two more sources: the operator, and the hello of each
//! peer.
//!
//! A node that was down during a change can learn about it only from a leader that it may not know. So it accepts every
//! node of its cluster, and answers at the address in the hello.
//!
//! # How to drive it
//!
//! Create a [`Roster`] at each start. [`membership`](crate::membership) and the handshakes of [`peers`](crate::peers)
//! change it. Call each of [`Roster::peers`] at its [`Roster::routes`]. Close the connections of a peer [`FAREWELL`]
//! after it is [removed](Roster::removed), and at once if it [is too old](Roster::is_too_old). See also [`NEXT_CALL`].

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use core::time::Duration;

use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

mod address;

pub use address::Address;
pub(crate) use address::parse_all;

/// The peers of one node, and their addresses.
#[derive(Clone, Debug)]
pub struct Roster<A> {
    node: NodeId,
    /// The addresses of this node and of its peers.
    routes: BTreeMap<NodeId, Route<A>>,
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
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Presence {
    /// See [`Roster::run`].
    pub run: u64,
    /// Whether its log has the address in its hello.
    pub is_confirmed: bool,
}

#[derive(Clone, Debug)]
struct Route<A> {
    /// From the operator. It can be a relay, or out of date.
    given: Option<A>,
    logged: Option<A>,
    /// From the last hello of the member.
    claimed: Option<A>,
    /// Whether the log of the member has the claimed address. This log can be newer than that of this node.
    is_confirmed: bool,
    /// Where the last call has reached the member.
    reached: Option<A>,
}

impl<A: Address> Roster<A> {
    /// `given` has the addresses from the operator, also that of `node` itself. `run` is a random number.
    pub fn new(node: NodeId, given: BTreeMap<NodeId, A>, run: u64) -> Self {
        let route = |(id, address)| (id, Route { given: Some(address), ..Route::UNKNOWN });
        Self {
            node,
            routes: given.into_iter().map(route).collect(),
            runs: [(node, run)].into(),
            removed: NodeSet::EMPTY,
            has_changed: false,
            callers: NodeSet::EMPTY,
            first: NodeSet::EMPTY,
            understands: BTreeMap::new(),
        }
    }

    /// The node that has this roster.
    pub const fn node(&self) -> NodeId {
        self.node
    }

    /// The members have changed. From now on, the node refuses the `removed` nodes, and versions that cannot read
    /// changes.
    pub fn change(&mut self, members: impl IntoIterator<Item = (NodeId, A)>, removed: NodeSet) {
        members.into_iter().for_each(|(node, address)| update(&mut self.route(node).logged, Some(address)));
        self.removed = self.removed.union(removed);
        self.has_changed = true;
    }

    /// Replaces all addresses from the log in one step. A member that is not named has no such address afterwards.
    pub fn relocate(&mut self, members: &BTreeMap<NodeId, A>) {
        members.keys().for_each(|node| _ = self.route(*node));
        self.routes.iter_mut().for_each(|(node, route)| update(&mut route.logged, members.get(node).cloned()));
    }

    /// A node without data takes its cluster ID from the first peer that it reaches. But the address of a dead member
    /// may now belong to another cluster. So for a few seconds, such a node calls only these `peers`, which are known
    /// to run.
    pub fn call_first(&mut self, peers: NodeSet) {
        self.first = peers.without(self.node);
    }

    /// The nodes that this node calls.
    pub fn peers(&self) -> NodeSet {
        let nodes = self.routes.keys().copied().filter(|node| self.address(*node).is_some());
        nodes.collect::<NodeSet>().difference(self.removed).without(self.node)
    }

    /// Whether this node has ever had an address of `peer`.
    pub fn knows(&self, peer: NodeId) -> bool {
        self.routes.contains_key(&peer)
    }

    /// The addresses at which `node` is called, in this order.
    pub fn routes(&self, node: NodeId) -> Vec<A> {
        let Some(route) = self.routes.get(&node) else { return Vec::new() };
        let mut all = Vec::new();
        let claimed = route.claimed.as_ref().filter(|_| route.is_confirmed || route.given.is_none());
        for address in [route.given.as_ref(), claimed, self.logged(node)].into_iter().flatten() {
            if !all.contains(address) {
                all.push(address.clone());
            }
        }
        all
    }

    /// A call has reached `peer` at this address.
    pub fn reached(&mut self, peer: NodeId, address: A) {
        self.route(peer).reached = Some(address);
    }

    /// The address that has worked last, or else the first one to try.
    pub fn address(&self, node: NodeId) -> Option<A> {
        let all = self.routes(node);
        self.routes.get(&node)?.reached.as_ref().filter(|reached| all.contains(reached)).or(all.first()).cloned()
    }

    /// The address of a member for clients: that of the log. If there is none, or if this node
    /// [is elsewhere](Self::is_elsewhere), it is the one that this node uses.
    pub fn published(&self, node: NodeId) -> Option<A> {
        self.logged(node).cloned().or_else(|| self.address(node))
    }

    /// The address that a member names as its own in its hello.
    pub fn claimed(&self, node: NodeId) -> Option<A> {
        if node != self.node {
            return self.routes.get(&node)?.claimed.clone();
        }
        self.address(node).filter(|own| !own.is_unspecified()).or_else(|| self.published(node))
    }

    /// Whether the operator contradicts the log about some member, and agrees with it about none. This node may then
    /// belong to a copy, which no handshake can tell from the original. So it does not use the addresses in the log.
    pub fn is_elsewhere(&self) -> bool {
        let members = self.routes.iter().filter(|(node, _)| !self.removed.contains(**node));
        let both = members.filter_map(|(_, route)| route.given.as_ref().zip(route.logged.as_ref()));
        let mut both =
            both.filter(|(given, logged)| !given.is_unspecified() || given.port() != logged.port()).peekable();
        both.peek().is_some() && both.all(|(given, logged)| given != logged)
    }

    /// Whether this node would [be elsewhere](Self::is_elsewhere) if the log had these addresses.
    pub fn would_be_elsewhere(&self, members: &BTreeMap<NodeId, A>) -> bool {
        let mut moved = Self { removed: NodeSet::EMPTY, ..self.clone() };
        moved.relocate(members);
        moved.is_elsewhere()
    }

    /// The random number for the current run of this node, or of a peer in its last handshake.
    pub fn run(&self, node: NodeId) -> Option<u64> {
        self.runs.get(&node).copied()
    }

    /// What this node says about itself in a handshake.
    pub fn presence(&self) -> Presence {
        Presence {
            run: self.runs[&self.node],
            is_confirmed: self.logged(self.node) == self.claimed(self.node).as_ref(),
        }
    }

    /// The peers that have called this node since its start.
    pub const fn callers(&self) -> NodeSet {
        self.callers
    }

    /// Whether a node has said in its last handshake that it understands changes of members. `None` if there was no
    /// handshake since this node has started.
    pub fn understands(&self, node: NodeId) -> Option<bool> {
        if node == self.node { Some(true) } else { self.understands.get(&node).copied() }
    }

    /// Whether the members have changed, and the version of `peer` cannot read this.
    pub fn is_too_old(&self, peer: NodeId) -> bool {
        self.has_changed && self.understands(peer) == Some(false)
    }

    /// The nodes that are refused permanently.
    pub const fn removed(&self) -> NodeSet {
        self.removed
    }

    /// Whether this node was removed from the cluster, according to its own process or to a peer.
    pub fn is_removed(&self) -> bool {
        self.removed.contains(self.node)
    }

    pub(crate) fn is_called_first(&self, peer: NodeId) -> bool {
        self.first.is_empty() || self.first.contains(peer)
    }

    /// Checks a peer in the handshake. An error is the reason for a refusal.
    pub(crate) fn check(&self, peer: NodeId, understands: bool) -> Result<(), String> {
        if self.removed.contains(peer) {
            Err(removal(peer))
        } else if self.has_changed && !understands {
            Err(format!(
                "the cluster's membership has changed, but {peer} runs a version that doesn't support membership \
                 changes. Upgrade {peer}"
            ))
        } else {
            Ok(())
        }
    }

    /// A handshake with a peer was successful.
    pub(crate) fn met(&mut self, peer: NodeId, understands: bool, address: Option<A>, presence: Option<Presence>) {
        self.understands.insert(peer, understands);
        self.runs.remove(&peer);
        self.runs.extend(presence.map(|presence| (peer, presence.run)));
        if address.is_some() {
            let route = self.route(peer);
            update(&mut route.claimed, address);
            route.is_confirmed = presence.is_some_and(|presence| presence.is_confirmed);
        }
    }

    pub(crate) fn called_by(&mut self, peer: NodeId) {
        self.callers.insert(peer);
    }

    /// A peer has refused this node for this reason.
    pub(crate) fn refused(&mut self, reason: &str) {
        if reason == removal(self.node) {
            self.removed.insert(self.node);
        }
    }

    fn logged(&self, node: NodeId) -> Option<&A> {
        self.routes.get(&node)?.logged.as_ref().filter(|_| !self.is_elsewhere())
    }

    fn route(&mut self, node: NodeId) -> &mut Route<A> {
        self.routes.entry(node).or_insert(Route::UNKNOWN)
    }
}

impl<A> Route<A> {
    const UNKNOWN: Self = Self { given: None, logged: None, claimed: None, is_confirmed: false, reached: None };
}

/// An unchanged address is kept, because it remembers its last lookup.
fn update<A: Address>(known: &mut Option<A>, address: Option<A>) {
    if *known != address {
        *known = address;
    }
}

/// The refusal for a removed node.
fn removal(node: NodeId) -> String {
    format!("{node} {REMOVED}")
}

/// The words after the name of a removed node. Released nodes compare the whole refusal to learn that they were
/// removed, so it cannot change.
const REMOVED: &str = "was removed from the cluster";

/// A peer that knows the address of this node calls within this time. So if the address was not
/// [confirmed](Presence::is_confirmed) in a hello, and the peer has not called this long after the confirmation,
/// connect again.
pub const NEXT_CALL: Duration = Duration::from_millis(1500);
/// How long a removed node and its connections remain.
pub const FAREWELL: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    const N1: NodeId = NodeId(1);
    const N2: NodeId = NodeId(2);
    const N3: NodeId = NodeId(3);

    fn at(host: &str) -> String {
        format!("{host}:1")
    }

    /// The roster of n1, whose operator has named n1 and n2.
    fn roster(own: &str, second: &str) -> Roster<String> {
        let mut roster = Roster::new(N1, [(N1, at(own)), (N2, at(second))].into(), 0);
        roster.change([(N1, at("a")), (N2, at("b")), (N3, at("c"))], NodeSet::EMPTY);
        roster
    }

    #[test]
    fn a_node_tries_the_address_of_the_operator_then_that_of_the_hello_and_then_that_of_the_log() {
        let mut roster = roster("a", "given");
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
        let [mut first, mut third] = [N1, N3].map(|node| Roster::<String>::new(node, BTreeMap::new(), 0));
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
