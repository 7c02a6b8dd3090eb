//! The addresses at which a node calls its peers, and those that it reports to clients.
//!
//! The log has the true address of each member. But a node must reach its peers before it has the newest log, and a copy of
//! a cluster has the log of the original. So there are two more sources: the operator, and the hello of each peer.

use std::collections::BTreeMap;

use paxos_process::{NodeId, NodeSet};

use super::address::Address;

/// What one node knows about the address of each member, also about its own.
#[derive(Clone)]
pub(super) struct Routes(pub(super) BTreeMap<NodeId, Route>);

#[derive(Clone, Default)]
pub(super) struct Route {
    /// From the operator. It can be a relay, or out of date.
    pub(super) given: Option<Address>,
    pub(super) logged: Option<Address>,
    /// From the last hello of the member.
    pub(super) claimed: Option<Address>,
    /// Whether the log of the member has the claimed address. This log can be newer than that of this node.
    pub(super) is_confirmed: bool,
    /// Where the last call has reached the member.
    pub(super) reached: Option<Address>,
}

impl Routes {
    pub(super) fn of(&mut self, node: NodeId) -> &mut Route {
        self.0.entry(node).or_default()
    }

    pub(super) fn relocate(&mut self, members: &BTreeMap<NodeId, Address>) {
        members.keys().for_each(|node| _ = self.of(*node));
        self.0.iter_mut().for_each(|(node, route)| update(&mut route.logged, members.get(node).cloned()));
    }

    /// Whether the operator contradicts the log about some member, and agrees with it about none. This node may then belong
    /// to a copy, which no handshake can tell from the original. So it does not use the addresses in the log.
    pub(super) fn is_elsewhere(&self, removed: NodeSet) -> bool {
        let members = self.0.iter().filter(|(node, _)| !removed.contains(**node));
        let both = members.filter_map(|(_, route)| route.given.as_ref().zip(route.logged.as_ref()));
        let mut both =
            both.filter(|(given, logged)| !given.is_unspecified() || given.port() != logged.port()).peekable();
        both.peek().is_some() && both.all(|(given, logged)| given != logged)
    }

    /// The addresses at which `node` is called, in this order.
    pub(super) fn to(&self, node: NodeId, removed: NodeSet) -> Vec<Address> {
        let (Some(route), mut all) = (self.0.get(&node), Vec::new()) else { return Vec::new() };
        let claimed = route.claimed.as_ref().filter(|_| route.is_confirmed || route.given.is_none());
        for address in [route.given.as_ref(), claimed, self.logged(node, removed)].into_iter().flatten() {
            if !all.contains(address) {
                all.push(address.clone());
            }
        }
        all
    }

    pub(super) fn logged(&self, node: NodeId, removed: NodeSet) -> Option<&Address> {
        self.0.get(&node)?.logged.as_ref().filter(|_| !self.is_elsewhere(removed))
    }

    /// The address that has worked last, or else the first one to try.
    pub(super) fn used(&self, node: NodeId, removed: NodeSet) -> Option<Address> {
        let (all, reached) = (self.to(node, removed), self.0.get(&node)?.reached.as_ref());
        reached.filter(|reached| all.contains(reached)).or(all.first()).cloned()
    }
}

/// An unchanged address is kept, because it remembers its last lookup.
pub(super) fn update(known: &mut Option<Address>, address: Option<Address>) {
    if *known != address {
        *known = address;
    }
}
