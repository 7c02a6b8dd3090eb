//! Measures the lag of a running node, and on the leader that of its followers. In a protocol without a leader, each
//! node measures all others.
//!
//! The protocols have no clock, so the node notes when their messages arrive. This needs no further messages, and works
//! with peers of any version. A driver reports each batch of the process with the `on_` methods, between
//! [`Meter::begin_batch`] and [`Meter::end_batch`].

use alloc::collections::BTreeMap;
use core::time::Duration;

use paxos_members::Configuration;
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use super::{
    report::{Obstacle, Readiness, Verdict},
    rule::{Lag, Timeline, limit},
};

/// The measurements of one node. The times that it gets must never decrease.
pub struct Meter {
    node: NodeId,
    /// The quorums of a protocol without a leader.
    leaderless: Option<Quorums>,
    /// The time between two reports of a node. CASPaxos has no reports.
    heartbeat: Option<Duration>,
    limit: Duration,
    started: Duration,
    /// When the process has last begun or ended a batch.
    active: Duration,
    /// When the connections were last looked at.
    looked: Duration,
    recovers: bool,
    leader: Option<NodeId>,
    members: Option<Configuration>,
    applied: Slot,
    timeline: Timeline,
    own: Lag,
    /// The connected peers, each with the number of its connection.
    peers: BTreeMap<NodeId, (u64, Lag)>,
}

/// The connections of a node, and the delays that it has measured.
#[derive(Clone, Debug, Default)]
pub struct Links {
    /// The connected peers, each with the number of its connection.
    pub connections: BTreeMap<NodeId, u64>,
    /// The time of a round trip.
    pub round_trip: Duration,
    /// The time of a sync.
    pub sync: Duration,
}

impl Meter {
    /// `leaderless` has the quorums if the protocol has no leader. `heartbeat` is the time between two reports of a
    /// node.
    pub fn new(node: NodeId, leaderless: Option<Quorums>, heartbeat: Option<Duration>, now: Duration) -> Self {
        Self {
            node,
            leaderless,
            heartbeat,
            limit: limit(heartbeat.unwrap_or_default(), Duration::ZERO, Duration::ZERO),
            started: now,
            active: now,
            looked: now,
            recovers: false,
            leader: None,
            members: None,
            applied: Slot(0),
            timeline: Timeline::new(now),
            own: Lag::new(now),
            peers: BTreeMap::new(),
        }
    }

    /// The readiness now. Only the driver can fill in `unconfirmed` and `last_write`.
    pub fn readiness(&mut self, now: Duration, links: &Links) -> Readiness {
        self.look(now, links);
        let followers = match self.leaderless {
            Some(quorums) => self.has_news().then_some(quorums.members()),
            None => self.members.as_ref().filter(|_| self.leads()).map(Configuration::nodes),
        };
        let followers = followers.unwrap_or_default().without(self.node).iter();
        Readiness {
            node: self.node,
            leader: self.leader,
            obstacle: self.obstacle(now),
            applied: self.applied,
            unconfirmed: 0,
            age: self.own.at(now),
            running: Some(now - self.started),
            last_write: None,
            members: self.members.clone(),
            connected: self.reached().without(self.node),
            followers: followers.map(|node| (node, self.verdict(node, now))).collect(),
        }
    }

    /// The longest lag of a node that can vote.
    pub const fn limit(&self) -> Duration {
        self.limit
    }

    /// Whether the process has done nothing for too long. An idle one may have nothing to do, so send it a request
    /// before.
    pub fn is_stuck(&self, now: Duration) -> bool {
        self.active + self.limit < now
    }

    /// The process gets its next events.
    pub fn begin_batch(&mut self, now: Duration) {
        assert!(self.active <= now, "the time never decreases");
        self.active = now;
    }

    /// The node has applied all slots below `upto`.
    pub const fn on_applied(&mut self, upto: Slot) {
        self.applied = upto;
    }

    /// The node has sent a report of its own progress. Egalitarian Paxos shows its applied commands in no other way.
    pub const fn on_own_report(&mut self, has: Slot) {
        if self.leaderless.is_some() {
            self.applied = has;
        }
    }

    /// The node has begun or ended its recovery from a lost disk.
    pub const fn on_recovery(&mut self, goes_on: bool) {
        self.recovers = goes_on;
    }

    /// The node knows this leader now.
    pub fn on_leader(&mut self, leader: Option<NodeId>) {
        self.leader = leader.filter(|_| self.leaderless.is_none());
        if self.leads() {
            self.timeline.note(self.active, self.applied);
            self.peers.values_mut().for_each(|(_, lag)| *lag = Lag::new(self.active));
        }
    }

    /// A node has reported that all slots below `chosen` are chosen.
    pub fn on_chosen(&mut self, from: NodeId, chosen: Slot) {
        // Without a leader, a peer in the same minority knows no more than this node.
        if from != self.node && self.leaderless.is_none_or(|quorums| quorums.is_phase2(self.reached())) {
            self.timeline.note(self.active, chosen.max(self.applied));
            if let Some((_, lag)) = self.peers.get_mut(&from).filter(|_| self.leaderless.is_some()) {
                lag.note(&self.timeline, chosen);
            }
        }
    }

    /// A follower has reported that it has all slots below `has`.
    pub fn on_progress(&mut self, from: NodeId, has: Slot) {
        if self.leads()
            && let Some((_, lag)) = self.peers.get_mut(&from)
        {
            self.timeline.note(self.active, self.applied);
            lag.note(&self.timeline, has);
        }
    }

    /// The process has handled its events, and uses these `members`. `links` is rarely called, because it can be
    /// expensive.
    pub fn end_batch(&mut self, now: Duration, members: Option<&Configuration>, links: &dyn Fn() -> Links) {
        if self.members.as_ref() != members {
            self.members = members.cloned();
        }
        // A leader gets its news with the answers of its followers, unless it needs none.
        if self.leads() && self.chooses(NodeSet::only(self.node)) {
            self.timeline.note(self.active, self.applied);
        }
        self.own.note(&self.timeline, self.applied);
        self.active = now;
        if BETWEEN_LOOKS <= now - self.looked {
            self.look(now, &links());
        }
    }

    /// A peer with a new connection may have restarted, also with an empty disk. So its measurement begins again.
    fn look(&mut self, now: Duration, links: &Links) {
        self.peers.retain(|node, (number, _)| links.connections.get(node) == Some(number));
        for (node, number) in &links.connections {
            self.peers.entry(*node).or_insert((*number, Lag::new(now)));
        }
        self.limit = limit(self.heartbeat.unwrap_or_default(), links.round_trip, links.sync);
        self.looked = now;
    }

    fn leads(&self) -> bool {
        self.leader == Some(self.node)
    }

    /// Whether this node has heard how far the log is chosen. Until then, it cannot know what a node lacks.
    fn has_news(&self) -> bool {
        self.started < self.timeline.known
    }

    fn reached(&self) -> NodeSet {
        self.peers.keys().copied().chain([self.node]).collect()
    }

    fn chooses(&self, nodes: NodeSet) -> bool {
        self.members.as_ref().is_none_or(|now| now.voters(self.applied).is_phase2(nodes))
    }

    fn obstacle(&self, now: Duration) -> Option<Obstacle> {
        let reached = self.reached();
        let lags = self.own.verdict(now, self.limit).err();
        if let Some(quorums) = self.leaderless {
            // CASPaxos has no reports, and its nodes vote without catching up.
            let expects_news = self.heartbeat.is_some() && !self.peers.is_empty();
            return if !quorums.is_phase1(reached) || !quorums.is_phase2(reached) {
                Some(Obstacle::NoQuorum(reached))
            } else if expects_news && !self.has_news() {
                Some(Obstacle::Unmeasured)
            } else {
                lags.filter(|_| self.timeline.moment_of(self.applied) < self.timeline.known)
            };
        }
        match self.leader {
            _ if self.recovers => Some(Obstacle::Recovers),
            Some(_) if self.leads() && !self.chooses(reached) => Some(Obstacle::NoQuorum(reached)),
            Some(leader) if !reached.contains(leader) => Some(Obstacle::Unconnected(leader)),
            Some(_) if lags != Some(Obstacle::Silent) => lags,
            Some(_) | None => Some(Obstacle::NoLeader),
        }
    }

    fn verdict(&self, follower: NodeId, now: Duration) -> Verdict {
        self.peers.get(&follower).ok_or(Obstacle::Silent)?.1.verdict(now, self.limit)
    }
}

/// The pause between two looks at the connections.
const BETWEEN_LOOKS: Duration = Duration::from_millis(10);
