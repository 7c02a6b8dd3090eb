//! Combines the readiness reports of all nodes into the overview that an operator's commands show: which leader is
//! working, and what *obstacle*, if any, keeps each node from voting.

use alloc::collections::BTreeMap;

use paxos_process::NodeId;

use super::report::{Obstacle, Readiness};

/// The report of each node that responded.
pub type Reports = BTreeMap<NodeId, Readiness>;

/// Returns a leader that has a quorum, if there is one. If there are several, prefers `newest_leader`, the one with the
/// highest ballot.
pub fn working_leader(reports: &Reports, newest_leader: Option<NodeId>) -> Option<NodeId> {
    let has_quorum = |report: &Readiness| matches!(report.obstacle, None | Some(Obstacle::Diverged));
    let is_working = |node: &NodeId| reports.get(node).is_some_and(|report| report.leads() && has_quorum(report));
    newest_leader.into_iter().chain(reports.keys().copied()).find(is_working)
}

/// Returns the reason why `node` can't vote now, if there is one.
///
/// If two followers aren't connected to each other, only one of them counts as able to vote, because they couldn't help
/// each other if the leader failed.
pub fn obstacle(reports: &Reports, leader: Option<NodeId>, node: NodeId) -> Option<Obstacle> {
    let leader_report = leader.and_then(|id| reports.get(&id));
    measured_obstacle(reports, leader_report, node).or_else(|| {
        let leader_report = leader_report?;
        let followers = leader_report.members.as_ref()?.all_voters().without(leader_report.node);
        let is_disconnected = |from, to| reports.get(&from).is_some_and(|report| !report.connected.contains(to));

        // If both followers report the missing connection, the one with the higher ID gets the obstacle.
        let is_cut_off_from =
            |other: &NodeId| is_disconnected(node, *other) && (*other < node || !is_disconnected(*other, node));
        let is_ready = |other: &NodeId| measured_obstacle(reports, Some(leader_report), *other).is_none();
        let unconnected_follower = followers.without(node).iter().filter(is_ready).find(is_cut_off_from)?;
        followers.contains(node).then_some(Obstacle::Unconnected(unconnected_follower))
    })
}

/// The obstacle that the measurements show for `node`. The leader's verdict decides whether there is one, because the
/// operator may not reach every node, but the node's own report gives the better reason.
fn measured_obstacle(reports: &Reports, leader_report: Option<&Readiness>, node: NodeId) -> Option<Obstacle> {
    let own_report = reports.get(&node);
    let leader_verdict = leader_report.and_then(|report| report.followers.get(&node));

    match (leader_verdict, own_report) {
        // Only the node itself knows that it has diverged.
        (Some(Ok(_)), _) => own_report?.obstacle.filter(|obstacle| *obstacle == Obstacle::Diverged),
        (Some(Err(obstacle)), _) => own_report.and_then(|report| report.obstacle).or(Some(*obstacle)),
        (None, Some(report)) => report.obstacle,
        (None, None) => Some(Obstacle::Silent),
    }
}
