//! Simulates an operator who adds, replaces and removes nodes while the other faults continue.
//!
//! The operator works on one [`Goal`] at a time. A goal names a node to add, a node to remove or both, and may also set
//! a new quorum rule.

use std::{
    net::SocketAddr,
    sync::{Arc, OnceLock},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use paxos_kv::{
    client::{ChangeError, blocking::Client},
    members::{Goal, Objection, Report},
};
use paxos_node::free_addresses;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
use paxos_server::tools::target::names;
use rand::RngExt;
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};

use crate::{
    combination::{Combination, random_quorum_rule},
    nemesis::Nemesis,
};

/// Picks random membership goals and asks the cluster to reach them.
pub(super) struct Operator {
    rng: ChaCha8Rng,
    combination: Combination,
    /// The number of initial members. The cluster can grow by two voters or shrink by one, but never below three.
    initial_size: usize,
    /// The ID for the next node that joins.
    next_node_id: NodeId,
    /// The result of the current goal, once it is known. The thread working on the goal stops when this is dropped.
    goal_result: Arc<OnceLock<Result<Report, Objection>>>,
    /// The earliest time at which the next goal may start, unless a node is absent.
    next_goal_at: Instant,
}

impl Operator {
    pub(super) fn new(seed: u64, initial_size: usize, combination: Combination) -> Self {
        let next_node_id = NodeId(u8::try_from(initial_size + 1).expect("a cluster has few nodes"));
        Self {
            rng: ChaCha8Rng::seed_from_u64(!seed), // inverted, so that it differs from the run's seed
            combination,
            initial_size,
            next_node_id,
            goal_result: Arc::default(),
            next_goal_at: Instant::now(),
        }
    }

    /// Starts the next goal if one is due, and returns its description. A background thread sends the requests.
    pub(super) fn start_next_goal(
        &mut self,
        nemesis: &mut Nemesis,
        leader: Option<NodeId>,
    ) -> anyhow::Result<Option<String>> {
        let absent_node = nemesis.absent_node();
        // A node that is absent (kept down on purpose) is meant to miss several goals, so don't wait between them.
        let is_too_early = Instant::now() < self.next_goal_at && absent_node.is_none();
        if nemesis.goal.is_some() || is_too_early || self.next_node_id.0 >= NodeId::LIMIT {
            return Ok(None);
        }

        // Pick the node to remove, if the goal removes one. Half of the time, prefer the leader.
        let nodes = nemesis.nodes();
        let present_nodes: Vec<_> = nodes.iter().copied().filter(|node| Some(*node) != absent_node).collect();
        let random_node = present_nodes[self.rng.random_range(0..present_nodes.len())];
        let victim = leader.filter(|leader| self.rng.random() && present_nodes.contains(leader)).unwrap_or(random_node);

        // Decide whether to add a node, remove one or replace one.
        let Combination { quorums, varies_quorums, loses_disks, .. } = self.combination;
        let new_node = self.next_node_id;
        let max_size = self.initial_size + 2;
        let (joining_node, leaving_node) = match self.rng.random_range(0..3) {
            // A quorum rule set by the user only fits the current number of voters.
            _ if !varies_quorums && quorums != Rule::Majority => (Some(new_node), Some(victim)),
            // Grow while a node is absent. After two additions, old and new quorums may no longer intersect.
            _ if absent_node.is_some() && nodes.len() < max_size => (Some(new_node), None),
            _ if nodes.len() >= max_size => (None, Some(victim)),
            0 if nodes.len() <= self.initial_size => (Some(new_node), None),
            1 if nodes.len() >= self.initial_size.max(4) => (None, Some(victim)),
            _ => (Some(new_node), Some(victim)),
        };

        let voter_count =
            (nodes.len() + usize::from(joining_node.is_some()) - usize::from(leaving_node.is_some())) as u8;
        let rule = if varies_quorums { random_quorum_rule(&mut self.rng, voter_count, loses_disks) } else { quorums };
        let sets_rule = varies_quorums || rule != Rule::Majority;
        let mut goal = Goal { leaves: leaving_node, rule: sets_rule.then_some(rule), ..Goal::default() };

        if let Some(node) = joining_node {
            let proxy_address = start_new_node(nemesis, node)?;
            goal.joins = Some((node, proxy_address.to_string()));
            self.next_node_id.0 += 1;
        }

        nemesis.goal = Some(goal.clone());
        let description = describe_goal(&goal);
        self.pursue_in_background(goal, nemesis)?;
        Ok(Some(description))
    }

    /// Starts a thread that keeps requesting `goal` until there is a final result or the operator has been dropped.
    fn pursue_in_background(&mut self, goal: Goal, nemesis: &Nemesis) -> anyhow::Result<()> {
        self.goal_result = Arc::default();
        let client = Client::new(nemesis.supervisor.cluster.config())?;
        let goal_result = Arc::clone(&self.goal_result);

        thread::Builder::new().name("operator".into()).spawn(move || {
            // The operator holds the only other reference to the result.
            while Arc::strong_count(&goal_result) > 1 && goal_result.get().is_none() {
                match client.wait(|client| client.change_members(&goal, ATTEMPT_TIMEOUT, |_, _| {})) {
                    Ok(report) => drop(goal_result.set(Ok(report))),
                    Err(ChangeError::Refused(reason)) if !reason.is_transient() => drop(goal_result.set(Err(reason))),
                    Err(_) => {} // retry, as a real operator would
                }
            }
        })?;
        Ok(())
    }

    /// Finishes the current goal if the cluster has reached it, and returns a description of the new membership. A
    /// removed node is killed immediately, because the cluster has reported that it is safe to stop.
    pub(super) fn finish_goal_if_reached(&mut self, nemesis: &mut Nemesis) -> anyhow::Result<Option<String>> {
        let Some(result) = self.goal_result.get() else { return Ok(None) };
        let Some(goal) = nemesis.goal.take() else { return Ok(None) };
        let report = result.as_ref().map_err(|reason| anyhow::anyhow!("cannot {}: {reason}", describe_goal(&goal)))?;

        if let Some(node) = goal.leaves {
            nemesis.remove_node(node);
        }
        nemesis.on_goal_reached();

        let counter_name = match (&goal.joins, goal.leaves) {
            (Some(_), Some(_)) => "nodes replaced",
            (Some(_), None) => "nodes added",
            (None, _) => "nodes removed",
        };
        *nemesis.observations.counts.entry(counter_name).or_default() += 1;
        nemesis.observations.counts.insert("changes of members", report.configuration.members.number);

        self.next_goal_at = Instant::now() + Duration::from_millis(self.rng.random_range(300..=2_000));
        Ok(Some(format!("the voters are now {}", names(report.configuration.members.voters()))))
    }
}

/// Starts `node` on a free port, and returns the address of its proxy.
fn start_new_node(nemesis: &mut Nemesis, node: NodeId) -> anyhow::Result<SocketAddr> {
    // A member's port appears free while that member is down, so ask for one more address than there are members.
    let members = &nemesis.supervisor.cluster.members;
    let mut candidates = free_addresses(members.keys().copied().collect::<NodeSet>().with(node))?.into_values();
    let address = candidates
        .find(|candidate| members.values().all(|in_use| in_use != candidate))
        .context("cannot find a free port for a new node")?;

    nemesis.add_node(node, address)
}

/// Describes a goal for the list of events, for example "add n6 and remove n2".
fn describe_goal(goal: &Goal) -> String {
    let additions = goal.joins.iter().map(|(node, _)| format!("add {node}"));
    let steps = additions.chain(goal.leaves.map(|node| format!("remove {node}")));
    steps.chain(goal.rule.map(|rule| format!("use `{rule}` quorums"))).collect::<Vec<_>>().join(" and ")
}

const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
