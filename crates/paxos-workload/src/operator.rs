//! A simulated operator that adds, replaces and removes members and changes their quorums while faults are injected. It
//! acts only in a cluster with [spare](crate::parts::Cluster::spare) nodes.
//!
//! A new node normally joins as a non-voting *learner* and then becomes a *voter*. A change of voters is *settled*
//! (complete) once a quorum of the new voters has stored all earlier slots, so that the old voters may stop.

use std::hash::Hash;

use paxos_members::{Change, Configuration, Goal, Members};
use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
use paxos_sim::World;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::random_node;

/// Plans the membership changes of one run.
#[derive(Clone, Debug, Default)]
pub struct Operator {
    /// The configuration after all slots below `next_slot`, or `None` if there are no spare nodes.
    configuration: Option<Configuration>,
    /// The first slot that hasn't been scanned for membership changes.
    next_slot: u64,
    /// The addition, replacement or removal that the operator is working towards. It can take two changes.
    goal: Goal,
    strategy: Strategy,
    /// Whether a voter is down or a link is cut. Tracked only if the strategy waits for faults.
    is_fault_active: bool,
    /// The number of changes to the set of voters that have settled.
    pub settled: u64,
}

/// How the operator behaves in one run.
#[derive(Clone, Copy, Debug, Default)]
struct Strategy {
    /// Whether to only add spare nodes. Otherwise nodes are removed so often that the cluster is rarely large.
    only_grows: bool,
    /// Whether to change the membership only during a fault, so that a voter can miss the change.
    waits_for_fault: bool,
    /// Whether to also pick weighted quorums, and quorums that let a few outdated voters elect a leader.
    uses_all_rules: bool,
}

impl Operator {
    /// Picks a random strategy for a run with targeted faults.
    pub fn pick_strategy(&mut self, rng: &mut ChaCha8Rng) {
        self.strategy =
            Strategy { only_grows: rng.random_bool(0.6), waits_for_fault: rng.random_bool(0.7), uses_all_rules: true };
    }

    /// Updates the operator's view of the cluster with the membership changes that any node has learned since the last
    /// call.
    pub fn follow<P: Observed + Clone + Hash>(&mut self, world: &World<P>) {
        // Any node's process can decode a membership change.
        let process = world.process(NodeId(1));
        if let (None, Some(initial_members)) = (&self.configuration, world.history().initial_members()) {
            self.configuration = Some(Configuration::first(initial_members.quorums, initial_members.window));
        }

        let Some(configuration) = &mut self.configuration else { return };
        let learned = world.history().learned();
        let first_unscanned = learned.partition_point(|(slot, _)| slot.0 < self.next_slot);
        for (slot, value) in &learned[first_unscanned..] {
            self.next_slot = slot.0 + 1;
            if let Some(change) = process.membership_change(value).and_then(|text| text.parse::<Change>().ok())
                && let Some(next_configuration) = configuration.after(*slot, &change)
            {
                self.settled += u64::from(matches!(change, Change::Settle(_)));
                *configuration = next_configuration;
            }
        }

        self.is_fault_active = self.strategy.waits_for_fault
            && (configuration.members.voters().iter().any(|id| !world.is_up(id)) || !world.cut_links().is_empty());
    }

    /// Randomly decides whether to request a membership change now, and if so returns the new members. `all_nodes`
    /// contains the members and the spare nodes.
    pub fn next(&mut self, all_nodes: NodeSet, rng: &mut ChaCha8Rng) -> Option<Members> {
        let Strategy { only_grows, waits_for_fault, uses_all_rules } = self.strategy;
        let configuration = self.configuration.as_ref()?;
        let should_act = rng.random_bool(0.5) && (!waits_for_fault || self.is_fault_active);
        if !should_act {
            return None;
        }

        let voters = configuration.members.voters();
        let usable_nodes = all_nodes.difference(configuration.removed);
        let next_members = if rng.random_bool(0.2) && !only_grows {
            // Jump to an arbitrary set of voters, skipping the learner stage. A store rejects most such changes.
            let new_voters = usable_nodes.iter().filter(|_| rng.random_bool(0.6)).collect();
            let number = configuration.members.number + 1;
            let quorums = Rule::Majority.of(new_voters).ok()?;
            Members { number, quorums, learners: NodeSet::EMPTY, ..configuration.members.clone() }
        } else if rng.random_bool(0.9)
            && let Ok(Some(next_step)) = self.goal.next(configuration)
        {
            // Continue towards the current goal.
            next_step
        } else if only_grows {
            // Add the first spare node.
            let node = usable_nodes.difference(voters).iter().next()?;
            self.goal = Goal { joins: Some((node, node.to_string())), ..Goal::default() };
            self.goal.next(configuration).ok()??
        } else {
            // Pick a new goal, which may add a node, remove a voter and change the quorum rule.
            let joining_node = Some(random_node(usable_nodes, rng)).filter(|node| !voters.contains(*node));
            let voter = random_node(voters, rng);
            let leaving_node = rng.random_bool(0.6).then_some(voter);
            let rules = if uses_all_rules { &QUORUM_RULES[..] } else { &QUORUM_RULES[..BASIC_RULE_COUNT] };
            let rule = rules[rng.random_range(0..rules.len())].parse().expect("a rule");
            let joining_node_and_address = joining_node.map(|node| (node, node.to_string()));
            self.goal =
                Goal { joins: joining_node_and_address, only_learns: false, leaves: leaving_node, rule: Some(rule) };
            self.goal.next(configuration).ok()??
        };

        // The simulator can destroy one disk per run, so the new voters must tolerate the failure of any one node.
        let tolerates_one_failure = next_members.voters().iter().all(|node| {
            let survivors = next_members.voters().without(node);
            next_members.quorums.is_phase1(survivors) && next_members.quorums.is_phase2(survivors)
        });
        tolerates_one_failure.then_some(next_members)
    }

    /// The removed nodes that the log no longer needs. The simulation stops them permanently.
    pub fn may_stop(&self) -> NodeSet {
        self.configuration.as_ref().map_or(NodeSet::EMPTY, Configuration::may_stop)
    }

    /// Returns those of `nodes` that are members, or `None` while a change is unsettled, because the cluster hasn't
    /// recovered until then.
    pub fn members(&self, nodes: NodeSet) -> Option<NodeSet> {
        let Some(configuration) = &self.configuration else { return Some(nodes) };
        configuration.old.is_none().then(|| configuration.nodes().intersection(nodes))
    }
}

/// The quorum rules to pick from for new voters. `majority` is repeated to make it more likely. If a rule doesn't suit
/// the number of voters, the operator picks another goal.
const QUORUM_RULES: [&str; 9] = [
    "majority",
    "majority",
    "majority",
    "flexible 3 2",
    "flexible 4 2",
    "grid 2",
    "flexible 2 3",
    "flexible 2 4",
    "weighted 3 3:2,1,1,1",
];

/// The number of entries at the start of [`QUORUM_RULES`] that every strategy uses.
const BASIC_RULE_COUNT: usize = 6;
