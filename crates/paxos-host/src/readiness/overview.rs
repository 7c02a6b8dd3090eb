//! Combines the reports of all nodes, for the commands of an operator.

use alloc::collections::BTreeMap;

use paxos_process::NodeId;

use super::report::{Obstacle, Readiness};

/// The report of each node that has answered.
pub type Reports = BTreeMap<NodeId, Readiness>;

/// The leader, if it has a quorum. Of several, this is the `newest` one.
pub fn leader(reports: &Reports, newest: Option<NodeId>) -> Option<NodeId> {
    let serves = |node: &NodeId| reports.get(node).is_some_and(|it| it.leads() && it.obstacle.is_none());
    newest.into_iter().chain(reports.keys().copied()).find(serves)
}

/// Why `node` cannot vote now. Of two followers without a connection, only one counts, because they are no help to each
/// other when the leader fails.
pub fn obstacle(reports: &Reports, leader: Option<NodeId>, node: NodeId) -> Option<Obstacle> {
    let leader = leader.and_then(|leader| reports.get(&leader));
    measured(reports, leader, node).or_else(|| {
        let followers = leader?.members.as_ref()?.all_voters().without(leader?.node);
        let lacks = |from, to| reports.get(&from).is_some_and(|it| !it.connected.contains(to));
        let is_cut = |other: &NodeId| lacks(node, *other) && (*other < node || !lacks(*other, node));
        let mut others = followers.without(node).iter().filter(|other| measured(reports, leader, *other).is_none());
        others.find(is_cut).filter(|_| followers.contains(node)).map(Obstacle::Unconnected)
    })
}

/// The leader decides, because the operator may not reach every node. But a node knows the better reason.
fn measured(reports: &Reports, leader: Option<&Readiness>, node: NodeId) -> Option<Obstacle> {
    let own = reports.get(&node).map(|it| it.obstacle);
    match leader.and_then(|leader| leader.followers.get(&node)) {
        Some(verdict) => verdict.err().map(|obstacle| own.flatten().unwrap_or(obstacle)),
        None => own.unwrap_or(Some(Obstacle::Silent)),
    }
}
