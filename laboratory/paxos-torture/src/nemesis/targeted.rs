//! Targeted faults that set up rare situations: a leader that doesn't know it has been replaced, and a node that has
//! missed membership changes. Random faults produce these only if several happen in the right order.

use std::time::{Duration, Instant};

use paxos_process::NodeId;

use super::Nemesis;
use crate::network::LinkFaults;

/// The state of the `away` fault, which keeps a node down while the membership changes.
pub(super) struct Absence {
    node: NodeId,
    /// How many more of the operator's goals (requests to add, replace or remove a node) the node has to miss.
    remaining_goals: u32,
    /// How long the node is cut off from the leader when it returns.
    partition_duration: Duration,
}

impl Nemesis {
    /// Pauses a node for longer than a lease and cuts it off from its peers for slightly longer. It then resumes with
    /// overdue timers and pending reads, but hasn't heard that there is a new leader. Returns whether the node could be
    /// paused.
    pub(super) fn stall(&mut self, node: NodeId, until: Instant) -> bool {
        let is_paused = self.pause(node, until);
        if is_paused {
            self.cut_links(node, &self.nodes(), until + POST_STALL_ISOLATION_PERIOD);
        }
        is_paused
    }

    /// Kills a follower and keeps it down until the operator has reached two goals or [`ABSENCE_TIMEOUT`] has passed.
    /// Returns whether that was possible.
    pub(super) fn start_absence(&mut self, node: NodeId, leader: Option<NodeId>, partition_duration: Duration) -> bool {
        let is_possible =
            self.absence.is_none() && leader.is_some_and(|leader| leader != node) && !self.is_joining_or_leaving(node);
        if is_possible {
            self.kill(node, Instant::now() + ABSENCE_TIMEOUT);
            self.absence = Some(Absence { node, remaining_goals: GOALS_TO_MISS, partition_duration });
        }
        is_possible
    }

    /// Returns the node that is being kept down while the membership changes.
    pub(crate) fn absent_node(&self) -> Option<NodeId> {
        self.absence.as_ref().map(|absence| absence.node)
    }

    /// Notes that the operator has reached a goal, which the absent node has missed.
    pub(crate) fn on_goal_reached(&mut self) {
        if let Some(absence) = &mut self.absence {
            absence.remaining_goals = absence.remaining_goals.saturating_sub(1);
        }
    }

    /// Brings the absent node back if it has missed enough goals or its absence has timed out.
    ///
    /// If the node has missed any goals and the leader is known, this also cuts the node off from the leader, so that
    /// it keeps its outdated view of the membership. It then returns a description of that partition.
    pub(crate) fn end_absence_if_due(&mut self, leader: Option<NodeId>) -> Option<String> {
        let is_due = |absence: &mut Absence| {
            let has_timed_out = !self.down_until.contains_key(&absence.node);
            (absence.remaining_goals == 0 && leader.is_some()) || has_timed_out
        };
        let Absence { node, remaining_goals, partition_duration } = self.absence.take_if(is_due)?;

        let now = Instant::now();
        self.down_until.entry(node).and_modify(|restart_at| *restart_at = now);

        let leader = leader.filter(|_| remaining_goals < GOALS_TO_MISS)?;
        self.cut_links(node, &[leader], now + partition_duration);
        *self.observations.counts.entry("returns behind a partition").or_default() += 1;
        Some(format!("{node} returns but cannot reach {leader} for {} ms", partition_duration.as_millis()))
    }

    /// Cuts the links between `node` and `others` in both directions. This also affects any nodes that have the same
    /// *representatives*, which are the initial members whose network faults they share.
    fn cut_links(&mut self, node: NodeId, others: &[NodeId], until: Instant) {
        let own_representative = self.network.representative(node);
        let mut directions = Vec::new();
        for &other in others.iter().filter(|other| **other != node) {
            let other_representative = self.network.representative(other);
            directions.push((own_representative, other_representative));
            directions.push((other_representative, own_representative));
        }

        self.network.inject(until, directions, LinkFaults { cut: true, ..LinkFaults::default() });
    }
}

/// How many of the operator's goals an absent node misses. Each goal takes one or two membership changes.
const GOALS_TO_MISS: u32 = 2;
/// How long a stalled node stays cut off after its pause.
const POST_STALL_ISOLATION_PERIOD: Duration = Duration::from_millis(300);
/// The longest that a node stays absent. The limit is needed because the operator's goal may require this node for a
/// quorum.
const ABSENCE_TIMEOUT: Duration = Duration::from_secs(8);
