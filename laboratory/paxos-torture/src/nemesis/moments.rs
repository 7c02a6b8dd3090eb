//! Faults that aim at rare moments. Random faults reach them only if several happen in the right order.

use std::time::{Duration, Instant};

use paxos_process::NodeId;

use super::Nemesis;
use crate::network::LinkFaults;

/// A node that is down while the members change.
pub(super) struct Away {
    node: NodeId,
    /// The number of goals of the operator that the node must still miss.
    goals: u32,
    /// How long the partition lasts behind which the node returns.
    partition: Duration,
}

impl Nemesis {
    /// Pauses a node for longer than a lease, and cuts it off a little longer. So it continues with overdue timers and
    /// waiting reads, and no message tells it that there is a new leader.
    pub(super) fn stall(&mut self, node: NodeId, until: Instant) -> bool {
        let is_paused = self.pause(node, until);
        if is_paused {
            self.cut(node, &self.nodes(), until + UNAWARE);
        }
        is_paused
    }

    /// Kills a follower until the operator has reached two goals, or until the time is over.
    pub(super) fn send_away(&mut self, node: NodeId, leader: Option<NodeId>, partition: Duration) -> bool {
        let is_possible = self.away.is_none() && leader.is_some_and(|leader| leader != node) && !self.is_in_goal(node);
        if is_possible {
            self.kill(node, Instant::now() + LONGEST_ABSENCE);
            self.away = Some(Away { node, goals: GOALS, partition });
        }
        is_possible
    }

    /// The node that is down until the members have changed.
    pub(crate) fn away(&self) -> Option<NodeId> {
        self.away.as_ref().map(|away| away.node)
    }

    /// The operator has reached a goal.
    pub(crate) fn goal_is_reached(&mut self) {
        self.away.iter_mut().for_each(|away| away.goals = away.goals.saturating_sub(1));
    }

    /// Starts the node that is away, if it is time. It cannot reach the leader, so it still believes in the old
    /// members. Returns a description.
    pub(crate) fn bring_back(&mut self, leader: Option<NodeId>) -> Option<String> {
        let is_time = |away: &mut Away| (away.goals == 0 && leader.is_some()) || !self.down.contains_key(&away.node);
        let Away { node, goals, partition } = self.away.take_if(is_time)?;
        let now = Instant::now();
        self.down.entry(node).and_modify(|until| *until = now);
        let leader = leader.filter(|_| goals < GOALS)?;
        self.cut(node, &[leader], now + partition);
        *self.record.counts.entry("returns behind a partition").or_default() += 1;
        Some(format!("{node} returns but cannot reach {leader} for {} ms", partition.as_millis()))
    }

    /// Cuts both directions between `node` and the `others`. This also affects the nodes with the same places.
    fn cut(&mut self, node: NodeId, others: &[NodeId], until: Instant) {
        let place = |node| self.network.place(node);
        let others = others.iter().filter(|other| **other != node);
        let directions =
            others.flat_map(|other| [(place(node), place(*other)), (place(*other), place(node))]).collect();
        self.network.inject(until, directions, LinkFaults { cut: true, ..LinkFaults::default() });
    }
}

/// The number of goals of the operator that a node misses. Each has one or two changes of members.
const GOALS: u32 = 2;
/// How long a stalled node stays cut off after its pause.
const UNAWARE: Duration = Duration::from_millis(300);
/// The operator may need the node that is away for a quorum. So the node returns after this time in any case.
const LONGEST_ABSENCE: Duration = Duration::from_secs(8);
