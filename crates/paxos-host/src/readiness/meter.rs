//! Measures the *lag* (how far a log is behind, in time) of a running node and, on the leader, the lag of each
//! follower. In a leaderless protocol, every node measures all the others.
//!
//! The protocols have no clock, so the node records when their messages arrive. This needs no extra messages and works
//! with peers of any version.
//!
//! The *driver* feeds events to the *process*, the protocol's state machine, in batches. For each batch, it calls
//! [`ReadinessMeter::start_batch`], reports what happens through the `on_` methods, and then calls
//! [`ReadinessMeter::end_batch`].

use alloc::collections::BTreeMap;
use core::time::Duration;

use paxos_members::Configuration;
use paxos_messages::Slot;
use paxos_process::{Delay, NodeId, NodeSet};
use paxos_quorums::Quorums;

use super::{
    lag::{LagTracker, Timeline, max_lag},
    report::{Obstacle, Readiness, Verdict},
};

/// Takes one node's lag measurements. The times passed to it must never decrease.
pub struct ReadinessMeter {
    node: NodeId,
    /// The quorums if the protocol is leaderless, and otherwise `None`.
    leaderless_quorums: Option<Quorums>,
    /// The interval between a node's progress reports. `None` for CASPaxos, which doesn't send any.
    heartbeat_interval: Option<Duration>,
    /// Whether that interval grows on slow links and disks.
    has_adaptive_reports: bool,
    max_lag: Duration,
    started_at: Duration,
    /// When the process last started or finished a batch.
    last_active_at: Duration,
    links_checked_at: Duration,
    is_recovering: bool,
    leader: Option<NodeId>,
    configuration: Option<Configuration>,
    first_unapplied: Slot,
    /// When the slots were chosen.
    timeline: Timeline,
    own_lag: LagTracker,
    /// The connected peers.
    peers: BTreeMap<NodeId, Peer>,
}

/// The measurement of a peer over one connection.
struct Peer {
    /// The peer's number in [`LinkStats::connections`].
    connection: u64,
    lag: LagTracker,
}

/// A node's connections and the delays that it has measured.
#[derive(Clone, Debug, Default)]
pub struct LinkStats {
    /// The connected peers, each with a number that changes when the peer reconnects.
    pub connections: BTreeMap<NodeId, u64>,
    /// The network round-trip time.
    pub round_trip: Duration,
    /// The duration of a disk sync.
    pub sync: Duration,
}

impl ReadinessMeter {
    /// Creates the meter for `node`. Pass `leaderless_quorums` only if the protocol has no leader. `heartbeat_interval`
    /// is the interval between a node's progress reports.
    pub fn new(
        node: NodeId,
        leaderless_quorums: Option<Quorums>,
        heartbeat_interval: Option<Duration>,
        now: Duration,
    ) -> Self {
        Self {
            node,
            leaderless_quorums,
            heartbeat_interval,
            has_adaptive_reports: false,
            max_lag: max_lag(heartbeat_interval.unwrap_or_default(), Duration::ZERO, Duration::ZERO),
            started_at: now,
            last_active_at: now,
            links_checked_at: now,
            is_recovering: false,
            leader: None,
            configuration: None,
            first_unapplied: Slot(0),
            timeline: Timeline::new(now),
            own_lag: LagTracker::new(now),
            peers: BTreeMap::new(),
        }
    }

    /// Declares whether the nodes send their progress reports on a timer that also retries ballots, as in a leaderless
    /// log. [`AdaptiveTimeouts`](paxos_process::AdaptiveTimeouts) lengthens that timer, so a healthy node may be silent
    /// for longer.
    #[must_use]
    pub fn with_adaptive_reports(self, has_adaptive_reports: bool) -> Self {
        Self { has_adaptive_reports, ..self }
    }

    /// Returns the node's current readiness. The driver has to fill in [`Readiness::unconfirmed`] and
    /// [`Readiness::last_write`].
    pub fn readiness(&mut self, now: Duration, links: &LinkStats) -> Readiness {
        self.refresh_links(now, links);

        // Only a leader measures other nodes, unless the protocol is leaderless.
        let measured_nodes = match self.leaderless_quorums {
            Some(quorums) => self.knows_chosen_slots().then_some(quorums.members()),
            None => self.configuration.as_ref().filter(|_| self.is_leader()).map(Configuration::nodes),
        };
        let followers = measured_nodes.unwrap_or_default().without(self.node).iter();

        Readiness {
            node: self.node,
            leader: self.leader,
            obstacle: self.obstacle(now),
            applied: self.first_unapplied,
            unconfirmed: 0,
            age: self.own_lag.lag_at(now),
            running: Some(now - self.started_at),
            last_write: None,
            members: self.configuration.clone(),
            connected: self.connected_nodes().without(self.node),
            followers: followers.map(|node| (node, self.verdict(node, now))).collect(),
        }
    }

    /// The highest lag at which a node can still vote.
    pub const fn max_lag(&self) -> Duration {
        self.max_lag
    }

    /// Whether the process has been inactive for too long. An idle process may have had nothing to do, so send it a
    /// request before checking this.
    pub fn is_stuck(&self, now: Duration) -> bool {
        now > self.last_active_at + self.max_lag
    }

    /// Records that the process is about to handle a batch of events.
    pub fn start_batch(&mut self, now: Duration) {
        assert!(now >= self.last_active_at, "the time never decreases");
        self.last_active_at = now;
    }

    /// Records that the node has applied all slots below `end`.
    pub const fn on_applied(&mut self, end: Slot) {
        self.first_unapplied = end;
    }

    /// Records that the node has sent a report of its own progress. This is the only way in which Egalitarian Paxos
    /// reveals how much it has applied.
    pub const fn on_own_report(&mut self, progress: Slot) {
        if self.leaderless_quorums.is_some() {
            self.first_unapplied = progress;
        }
    }

    /// Records that the node has started or finished recovering from a lost disk.
    pub const fn on_recovery(&mut self, is_recovering: bool) {
        self.is_recovering = is_recovering;
    }

    /// Records which node, if any, this node now considers the leader. If that is this node, it restarts the
    /// measurements of its peers. Leaderless protocols ignore this call.
    pub fn on_leader(&mut self, leader: Option<NodeId>) {
        self.leader = leader.filter(|_| self.leaderless_quorums.is_none());
        if self.is_leader() {
            self.timeline.record_chosen(self.last_active_at, self.first_unapplied);
            for peer in self.peers.values_mut() {
                peer.lag = LagTracker::new(self.last_active_at);
            }
        }
    }

    /// Records that node `from` has reported all slots below `chosen` as chosen.
    pub fn on_chosen(&mut self, from: NodeId, chosen: Slot) {
        // In a leaderless protocol, ignore reports while in a minority, where the peers know no more than this node.
        let has_quorum = || self.leaderless_quorums.is_none_or(|quorums| quorums.is_phase2(self.connected_nodes()));
        if from == self.node || !has_quorum() {
            return;
        }

        self.timeline.record_chosen(self.last_active_at, chosen.max(self.first_unapplied));

        // In a leaderless protocol, the report also shows the sender's own progress.
        if self.leaderless_quorums.is_some()
            && let Some(peer) = self.peers.get_mut(&from)
        {
            peer.lag.record_progress(&self.timeline, chosen);
        }
    }

    /// Records that follower `from` has reported having all slots below `progress`.
    pub fn on_progress(&mut self, from: NodeId, progress: Slot) {
        if self.is_leader()
            && let Some(peer) = self.peers.get_mut(&from)
        {
            self.timeline.record_chosen(self.last_active_at, self.first_unapplied);
            peer.lag.record_progress(&self.timeline, progress);
        }
    }

    /// Records that the process has handled its batch and now uses `configuration`. `fetch_links` can be expensive, so
    /// it is called only occasionally.
    pub fn end_batch(
        &mut self,
        now: Duration,
        configuration: Option<&Configuration>,
        fetch_links: &dyn Fn() -> LinkStats,
    ) {
        if self.configuration.as_ref() != configuration {
            self.configuration = configuration.cloned();
        }

        // A leader normally updates its timeline when its followers reply. If it is a quorum on its own, it needs no
        // replies.
        if self.is_leader() && self.can_choose(NodeSet::only(self.node)) {
            self.timeline.record_chosen(self.last_active_at, self.first_unapplied);
        }
        self.own_lag.record_progress(&self.timeline, self.first_unapplied);

        self.last_active_at = now;
        if now - self.links_checked_at >= LINK_CHECK_INTERVAL {
            self.refresh_links(now, &fetch_links());
        }
    }

    /// Updates the connected peers and the lag limit. A peer that has reconnected may have restarted, possibly with an
    /// empty disk, so its measurement starts over.
    fn refresh_links(&mut self, now: Duration, links: &LinkStats) {
        self.peers.retain(|node, peer| links.connections.get(node) == Some(&peer.connection));
        for (&node, &connection) in &links.connections {
            self.peers.entry(node).or_insert(Peer { connection, lag: LagTracker::new(now) });
        }

        let interval = self.heartbeat_interval.unwrap_or_default();
        self.max_lag = max_lag(interval, links.round_trip, links.sync);
        if self.has_adaptive_reports {
            // The timer can grow by twice the time that it lacks for a ballot.
            self.max_lag += 2 * Delay::new(links.round_trip, links.sync).timeout().saturating_sub(interval);
        }
        self.links_checked_at = now;
    }

    fn is_leader(&self) -> bool {
        self.leader == Some(self.node)
    }

    /// Whether this node has heard how much of the log is chosen. Until then, it can't tell what any node is missing.
    fn knows_chosen_slots(&self) -> bool {
        self.timeline.updated_at > self.started_at
    }

    /// This node and the peers that it is connected to.
    fn connected_nodes(&self) -> NodeSet {
        self.peers.keys().copied().chain([self.node]).collect()
    }

    /// Whether `nodes` are enough to choose a value in the next slot.
    fn can_choose(&self, nodes: NodeSet) -> bool {
        self.configuration
            .as_ref()
            .is_none_or(|configuration| configuration.voters(self.first_unapplied).is_phase2(nodes))
    }

    /// Why this node can't vote now, if it can't.
    fn obstacle(&self, now: Duration) -> Option<Obstacle> {
        let connected = self.connected_nodes();
        let lag_obstacle = self.own_lag.verdict(now, self.max_lag).err();

        if let Some(quorums) = self.leaderless_quorums {
            // CASPaxos sends no progress reports, and its nodes vote without catching up.
            let expects_reports = self.heartbeat_interval.is_some() && !self.peers.is_empty();
            return if !quorums.is_phase1(connected) || !quorums.is_phase2(connected) {
                Some(Obstacle::NoQuorum(connected))
            } else if expects_reports && !self.knows_chosen_slots() {
                Some(Obstacle::Unmeasured)
            } else {
                // The lag counts only if this node is missing slots that it knows to be chosen.
                let is_missing_slots = self.timeline.last_up_to_date(self.first_unapplied) < self.timeline.updated_at;
                lag_obstacle.filter(|_| is_missing_slots)
            };
        }

        match self.leader {
            _ if self.is_recovering => Some(Obstacle::Recovers),
            Some(_) if self.is_leader() && !self.can_choose(connected) => Some(Obstacle::NoQuorum(connected)),
            Some(leader) if !connected.contains(leader) => Some(Obstacle::Unconnected(leader)),
            Some(_) if lag_obstacle != Some(Obstacle::Silent) => lag_obstacle,
            // A leader that has been silent for too long counts as no leader.
            Some(_) | None => Some(Obstacle::NoLeader),
        }
    }

    /// The follower's lag if it can vote, and otherwise the reason why it can't.
    fn verdict(&self, follower: NodeId, now: Duration) -> Verdict {
        let peer = self.peers.get(&follower).ok_or(Obstacle::Silent)?;
        peer.lag.verdict(now, self.max_lag)
    }
}

/// The minimum interval between checks of the connections at the end of a batch.
const LINK_CHECK_INTERVAL: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests {
    use paxos_process::{AdaptiveTimeouts, Wait};

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn the_lag_limit_covers_the_longest_interval_between_adaptive_reports() {
        let limit = |round_trip, sync, has_adaptive_reports| {
            let meter = ReadinessMeter::new(NodeId(1), None, Some(400 * MS), Duration::ZERO);
            let mut meter = meter.with_adaptive_reports(has_adaptive_reports);
            meter.readiness(MS, &LinkStats { round_trip, sync, ..LinkStats::default() });
            meter.max_lag()
        };
        assert_eq!(limit(MS, MS, true), limit(MS, MS, false));

        for (round_trip, sync) in [(1_400 * MS, MS), (MS, 1_000 * MS), (2_000 * MS, 2_000 * MS)] {
            let mut timeouts = AdaptiveTimeouts::default();
            timeouts.measured(NodeId(2), Some(Delay::new(round_trip, sync)));
            let intervals =
                timeouts.start_timer(NodeId(1), Wait::Decision, &|nodes| nodes.len() == 2, 200 * MS..=400 * MS);

            assert!(limit(round_trip, sync, false) < *intervals.end());
            assert!(limit(round_trip, sync, true) > *intervals.end() + round_trip);
        }
    }
}
