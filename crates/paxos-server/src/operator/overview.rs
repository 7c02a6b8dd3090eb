//! Determines which members of a running cluster can currently vote, for use by operator commands.
//!
//! Each node reports its [`Readiness`], which includes any [`Obstacle`] that keeps it from voting. The leader also
//! measures its followers, and its *verdict* on each one is merged into that follower's report.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use paxos_host::readiness::overview;
use paxos_kv::client::Config;
use paxos_node::ClientError;
use paxos_process::{NodeId, NodeSet};

use crate::{
    operator::{
        inspect::{Inspected, leader, measure_readiness, resolved},
        readiness::{Obstacle, Readiness},
    },
    os::threads::map_in_parallel,
};

/// The nodes' reports on which of them can currently vote.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Overview {
    /// The report from each running node.
    pub nodes: BTreeMap<NodeId, Readiness>,
    /// The leader, if it has a quorum.
    pub leader: Option<NodeId>,
}

impl Overview {
    /// Collects the readiness of the nodes that responded in `inspected`, waiting for the leader to measure its
    /// followers. This usually takes one heartbeat interval, or a few seconds if a follower has just fallen behind.
    ///
    /// # Panics
    ///
    /// Panics if `config` doesn't contain one of those nodes.
    #[must_use]
    pub fn of(config: &Config, inspected: &Inspected) -> Self {
        let query_readiness = |node: NodeId| {
            let inspection = inspected[&node].as_ref().ok()?;
            // A leaderless protocol has no verdicts to wait for.
            let is_awaited = |_| !inspection.status.leaderless;
            Some((node, measure_readiness(config, node, is_awaited, Instant::now() + config.deadline).ok()?))
        };

        let inspected_leader = leader(inspected);
        let mut nodes: BTreeMap<_, _> =
            map_in_parallel(inspected.keys().copied().collect(), query_readiness).into_values().flatten().collect();

        if let Some(leader_report) = inspected_leader.and_then(|leader| nodes.get(&leader).cloned()) {
            // Query the nodes that differ from the leader again, because a follower may have caught up while the leader
            // was measuring it.
            let progress = |report: &Readiness| (report.obstacle, report.applied, report.connected.with(report.node));
            let lagging_nodes = nodes
                .values()
                .filter(|report| progress(report) != progress(&leader_report))
                .map(|report| report.node)
                .collect();
            nodes.extend(map_in_parallel(lagging_nodes, query_readiness).into_values().flatten());
            for report in nodes.values_mut() {
                report.add_verdict_of(&leader_report);
            }
        }

        Self { leader: overview::working_leader(&nodes, inspected_leader), nodes }
    }

    /// Returns the reason why `node` can't currently vote, or `None` if it can. If two followers aren't connected to
    /// each other, only one of them counts as able to vote, because they couldn't help each other if the leader failed.
    #[must_use]
    pub fn obstacle(&self, node: NodeId) -> Option<Obstacle> {
        overview::obstacle(&self.nodes, self.leader, node)
    }

    /// Returns the subset of `nodes` that can currently vote.
    #[must_use]
    pub fn can_vote(&self, nodes: NodeSet) -> NodeSet {
        nodes.iter().filter(|node| self.obstacle(*node).is_none()).collect()
    }
}

/// Queries one node's readiness: whether it can vote, what it knows, and how stale that may be.
///
/// # Errors
///
/// Fails if the node rejects the connection or doesn't respond in time.
///
/// # Panics
///
/// Panics if `config` doesn't contain the node.
pub fn readiness(config: &Config, node: NodeId, deadline: Instant) -> Result<Readiness, ClientError> {
    let mut report = measure_readiness(config, node, |_| false, deadline)?;
    let leader_deadline = deadline.min(Instant::now() + LEADER_VERDICT_TIMEOUT);
    if let Some(leader_report) = leader_readiness(config, &report, leader_deadline) {
        report.add_verdict_of(&leader_report);
    }
    Ok(report)
}

/// Queries the readiness of the leader that `follower` follows. Returns `None` if `follower` is itself the leader or
/// already knows that it can't vote, or if the leader can't be reached.
fn leader_readiness(config: &Config, follower: &Readiness, deadline: Instant) -> Option<Readiness> {
    let leader = follower.leader.filter(|_| !follower.leads() && follower.obstacle.is_none())?;

    let mut config = config.clone();
    if !config.nodes.contains_key(&leader) {
        let membership = follower.members.as_ref()?;
        // Look up the leader's address in the follower's membership, skipping all other nodes.
        let skipped_nodes = membership.nodes().without(leader);
        config.nodes = resolved(membership, skipped_nodes, deadline);
        if config.nodes.is_empty() {
            return None;
        }
    }

    measure_readiness(&config, leader, |_| false, deadline).ok()
}

/// How long a query about one node waits for the leader's verdict on that node.
const LEADER_VERDICT_TIMEOUT: Duration = Duration::from_millis(250);
