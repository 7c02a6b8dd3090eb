//! An operator who adds, replaces and removes members during the faults, and changes their quorums. It acts only in a
//! cluster with [spare](crate::parts::Cluster::spare) nodes.

use std::hash::Hash;

use paxos_members::{Change, Configuration, Goal, Members};
use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
use paxos_sim::World;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::random_node;

/// Plans the changes of the members in one run.
#[derive(Clone, Debug, Default)]
pub struct Operator {
    /// The configuration after the first `read` slots. `None` if there are no spare nodes.
    now: Option<Configuration>,
    read: u64,
    goal: Goal,
    habits: Habits,
    /// Whether a voter is down or a link is cut.
    misses_voter: bool,
    /// The number of settled changes of the voters.
    pub settled: u64,
}

/// How an operator acts in one run.
#[derive(Clone, Copy, Debug, Default)]
struct Habits {
    /// It only adds the spare nodes. Otherwise it removes nodes so often that the cluster is hardly ever large.
    grows: bool,
    /// It changes the members only during a fault, so that a voter can miss the change.
    waits: bool,
    /// It also selects weights, and quorums with which few outdated voters can elect a leader.
    has_all_rules: bool,
}

impl Operator {
    /// Draws the habits of this operator, for a run with aimed faults.
    pub fn aim(&mut self, rng: &mut ChaCha8Rng) {
        self.habits = Habits { grows: rng.random_bool(0.6), waits: rng.random_bool(0.7), has_all_rules: true };
    }

    /// Applies the changes that any node has learned since the last call.
    pub fn follow<P: Observed + Clone + Hash>(&mut self, world: &World<P>) {
        let process = world.process(NodeId(1));
        if let (None, Some(first)) = (&self.now, world.history().first_members()) {
            self.now = Some(Configuration::first(first.quorums, first.window));
        }
        let (Some(now), learned) = (&mut self.now, world.history().learned()) else { return };
        for (slot, value) in &learned[learned.partition_point(|(slot, _)| slot.0 < self.read)..] {
            self.read = slot.0 + 1;
            if let Some(change) = process.change_of_members(value).and_then(|text| text.parse::<Change>().ok())
                && let Some(next) = now.after(*slot, &change)
            {
                self.settled += u64::from(matches!(change, Change::Settle(_)));
                *now = next;
            }
        }
        self.misses_voter = self.habits.waits
            && (now.members.voters().iter().any(|id| !world.is_up(id)) || !world.cut_links().is_empty());
    }

    /// Sometimes returns the next change. `all` are the members and the spare nodes.
    pub fn next(&mut self, all: NodeSet, rng: &mut ChaCha8Rng) -> Option<Members> {
        let Habits { grows, waits, has_all_rules } = self.habits;
        let now = self.now.as_ref().filter(|_| rng.random_bool(0.5) && (!waits || self.misses_voter))?;
        let (voters, unused) = (now.members.voters(), all.difference(now.removed));
        let next = if rng.random_bool(0.2) && !grows {
            // Any voters can follow any others, without learning first. A store refuses most of these changes.
            let voters = unused.iter().filter(|_| rng.random_bool(0.6)).collect();
            let (number, quorums) = (now.members.number + 1, Rule::Majority.of(voters).ok()?);
            Members { number, quorums, learners: NodeSet::EMPTY, ..now.members.clone() }
        } else if let (true, Ok(Some(next))) = (rng.random_bool(0.9), self.goal.next(now)) {
            next
        } else if grows {
            let node = unused.difference(voters).iter().next()?;
            self.goal = Goal { joins: Some((node, node.to_string())), ..Goal::default() };
            self.goal.next(now).ok()??
        } else {
            let joins = Some(random_node(unused, rng)).filter(|node| !voters.contains(*node));
            let leaves = Some(random_node(voters, rng)).filter(|_| rng.random_bool(0.6));
            let rules = if has_all_rules { &RULES[..] } else { &RULES[..USUAL_RULES] };
            let rule = rules[rng.random_range(0..rules.len())].parse().expect("a rule");
            let joins = joins.map(|node| (node, node.to_string()));
            self.goal = Goal { joins, only_learns: false, leaves, rule: Some(rule) };
            self.goal.next(now).ok()??
        };
        // One disk can be lost in each run, so all voters must tolerate one failure.
        let mut rests = next.voters().iter().map(|node| next.voters().without(node));
        rests.all(|rest| next.quorums.is_phase1(rest) && next.quorums.is_phase2(rest)).then_some(next)
    }

    /// The removed nodes that the log no longer needs. The simulation stops them permanently.
    pub fn may_stop(&self) -> NodeSet {
        self.now.as_ref().map_or(NodeSet::EMPTY, Configuration::may_stop)
    }

    /// The members among `nodes`. `None` while a change is not settled, because the cluster has not recovered then.
    pub fn members(&self, nodes: NodeSet) -> Option<NodeSet> {
        self.now.as_ref().map_or(Some(nodes), |now| now.old.is_none().then(|| now.nodes().intersection(nodes)))
    }
}

/// The rules for the quorums of new voters. If a rule does not fit their number, the operator selects another goal.
const RULES: [&str; 9] = [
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
/// Every operator selects among this many of the first rules.
const USUAL_RULES: usize = 6;
