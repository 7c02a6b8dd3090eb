//! How a running node measures its own lag, and as the leader that of its followers. In a protocol without a leader,
//! each node measures all others.
//!
//! The protocols have no clock, so the node notes when their messages arrive. This needs no further messages, and works
//! with peers of any version. Other threads can read the result while the process waits for its disk.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant, SystemTime},
};

use paxos_catalogue::StoreNode;
use paxos_kv::{
    Output, Reply,
    members::{Configuration, Members, Report},
};
use paxos_messages::Slot;
use paxos_node::{Observer, Stats};
use paxos_process::{Event, EventOf, NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::operator::readiness::{
    report::{Obstacle, Readiness, Verdict},
    rule::{Lag, Timeline, is_settled, limit},
};

/// The measurements of one node. All clones share them.
#[derive(Clone)]
pub(crate) struct Monitor {
    shared: Arc<Mutex<Measured>>,
    /// Whether this clone observes a batch now.
    is_in_batch: bool,
}

struct Measured {
    node: NodeId,
    /// The quorums of a protocol without a leader.
    leaderless: Option<Quorums>,
    /// The time between two reports of a node. CASPaxos has no reports.
    heartbeat: Option<Duration>,
    limit: Duration,
    stats: Option<Stats>,
    started: Instant,
    last_write: Option<SystemTime>,
    /// When the process has last begun or ended a batch.
    active: Instant,
    /// When the connections were last looked at.
    looked: Instant,
    recovers: bool,
    leader: Option<NodeId>,
    members: Option<Configuration>,
    applied: Slot,
    timeline: Timeline,
    own: Lag,
    /// The connected peers, each with the number of its connection.
    peers: BTreeMap<NodeId, (u64, Lag)>,
    /// The changes that wait for a measurement, and when each was first requested. With a single time, two clients would
    /// restart each other's measurement.
    requested: BTreeMap<Members, Instant>,
}

impl Monitor {
    /// `leaderless` has the quorums if the protocol has no leader. `last_write` is that of the log before this start.
    pub(crate) fn new(
        node: NodeId,
        leaderless: Option<Quorums>,
        heartbeat: Option<Duration>,
        last_write: Option<SystemTime>,
    ) -> Self {
        let now = Instant::now();
        let measured = Measured {
            node,
            leaderless,
            heartbeat,
            limit: limit(heartbeat.unwrap_or_default(), Duration::ZERO, Duration::ZERO),
            stats: None,
            started: now,
            last_write,
            active: now,
            looked: now,
            recovers: false,
            leader: None,
            members: None,
            applied: Slot(0),
            timeline: Timeline::new(now),
            own: Lag::new(now),
            peers: BTreeMap::new(),
            requested: BTreeMap::new(),
        };
        Self { shared: Arc::new(Mutex::new(measured)), is_in_batch: false }
    }

    /// Sets the counters of the node, which show its connections.
    pub(crate) fn counts_of(&self, stats: &Stats) {
        self.lock().stats = Some(stats.clone());
    }

    /// The readiness now. Only the process knows the `unconfirmed` entries, so their number is 0.
    pub(crate) fn readiness(&self) -> Readiness {
        self.lock().readiness(Instant::now())
    }

    /// Whether the process has done nothing for too long. An idle one may have nothing to do, so send it a request before.
    pub(crate) fn is_stuck(&self) -> bool {
        let measured = self.lock();
        measured.limit < measured.active.elapsed()
    }

    /// If this node leads, corrects its report: only nodes that can vote count as alive.
    pub(crate) fn correct(&self, report: &mut Report) {
        let readiness = self.readiness();
        if readiness.leads() {
            report.alive = readiness.can_vote().with(report.node);
        }
    }

    /// The answer of a node that must not propose the members `next` now. A leader is busy until enough nodes have shown that
    /// they have all slots from before the first request.
    pub(crate) fn refusal(&self, mut report: Report, next: &Members) -> Option<Reply> {
        let (mut measured, now) = (self.lock(), Instant::now());
        let readiness = measured.readiness(now);
        if !readiness.leads() {
            // The process could become the leader before it gets the request, and would then propose without a measurement.
            return Some(Reply::NotLeader { leader: readiness.leader });
        }
        let kept = 2 * measured.limit;
        measured
            .requested
            .retain(|change, first| report.configuration.members.number < change.number && now - *first <= kept);
        let first = measured.requested.remove(next).unwrap_or(now);
        report.alive = readiness.can_vote().with(report.node);
        if let Err(objection) = report.check_with(next, report.alive) {
            return Some(Reply::Objection(objection));
        }
        if measured.requested.len() < MOST_REQUESTED {
            measured.requested.insert(next.clone(), first);
        }
        let has_shown =
            |node: &NodeId| readiness.followers.get(node).is_none_or(|verdict| is_settled(*verdict, now - first));
        report.check_with(next, report.alive.iter().filter(has_shown).collect()).err().map(|_| Reply::Busy)
    }

    fn lock(&self) -> MutexGuard<'_, Measured> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for Monitor {
    fn default() -> Self {
        Self::new(NodeId(0), None, None, None)
    }
}

impl<R: StoreNode> Observer<R> for Monitor {
    fn stepping(&mut self, event: &EventOf<R>) {
        if !std::mem::replace(&mut self.is_in_batch, true) {
            self.lock().active = Instant::now();
        }
        let Event::Receive { from, message } = event else { return };
        if let Some(chosen) = R::chosen_in(message) {
            self.lock().on_chosen(*from, chosen);
        } else if let Some(has) = R::progress_in(message) {
            self.lock().on_progress(*from, has);
        }
    }

    /// Egalitarian Paxos has no output for an applied command, but its reports count the commands.
    fn sending(&mut self, _: NodeSet, message: &R::Message) {
        if let Some(has) = R::chosen_in(message)
            && let mut measured = self.lock()
            && measured.leaderless.is_some()
        {
            measured.applied = has;
        }
    }

    fn telling(&mut self, output: &Output) {
        match output {
            Output::Applied { slot, .. } => self.lock().applied = slot.next(),
            Output::Restored { upto } => self.lock().applied = *upto,
            Output::Leads { ballot } => self.lock().on_leader(Some(ballot.node)),
            Output::Follows { leader } => self.lock().on_leader(*leader),
            Output::Answer { .. } => {}
        }
    }

    fn appended(&mut self, record: &R::Record) {
        if let Some(recovers) = R::recovers(record) {
            self.lock().recovers = recovers;
        }
    }

    fn stepped(&mut self, process: &R) -> bool {
        self.is_in_batch = false;
        self.lock().after_batch(process.configuration());
        false
    }
}

impl Measured {
    fn leads(&self) -> bool {
        self.leader == Some(self.node)
    }

    fn on_leader(&mut self, leader: Option<NodeId>) {
        self.leader = leader.filter(|_| self.leaderless.is_none());
        if self.leads() {
            self.timeline.note(self.active, self.applied);
            self.peers.values_mut().for_each(|(_, lag)| *lag = Lag::new(self.active));
        }
    }

    fn on_chosen(&mut self, from: NodeId, chosen: Slot) {
        // Without a leader, a peer in the same minority knows no more than this node.
        if from != self.node && self.leaderless.is_none_or(|quorums| quorums.is_phase2(self.reached())) {
            self.timeline.note(self.active, chosen.max(self.applied));
            if let Some((_, lag)) = self.peers.get_mut(&from).filter(|_| self.leaderless.is_some()) {
                lag.note(&self.timeline, chosen);
            }
        }
    }

    fn on_progress(&mut self, from: NodeId, has: Slot) {
        if self.leads()
            && let Some((_, lag)) = self.peers.get_mut(&from)
        {
            self.timeline.note(self.active, self.applied);
            lag.note(&self.timeline, has);
        }
    }

    fn after_batch(&mut self, members: Option<&Configuration>) {
        if self.members.as_ref() != members {
            self.members = members.cloned();
        }
        // A leader gets its news with the answers of its followers, unless it needs none.
        if self.leads() && self.chooses(NodeSet::only(self.node)) {
            self.timeline.note(self.active, self.applied);
        }
        self.own.note(&self.timeline, self.applied);
        self.active = Instant::now();
        if BETWEEN_LOOKS <= self.active - self.looked {
            self.look(self.active);
        }
    }

    /// A peer with a new connection may have restarted, also with an empty disk. So its measurement begins again.
    fn look(&mut self, now: Instant) {
        let Some((mut counts, delay)) = self.stats.as_ref().map(|stats| (stats.counts(), stats.delay())) else {
            return;
        };
        counts.peers.retain(|_, peer| peer.connected);
        self.peers.retain(|node, (number, _)| counts.peers.get(node).is_some_and(|peer| peer.connections == *number));
        for (node, peer) in counts.peers {
            self.peers.entry(node).or_insert((peer.connections, Lag::new(now)));
        }
        self.limit = limit(self.heartbeat.unwrap_or_default(), delay.round_trip, delay.sync);
        self.looked = now;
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

    fn obstacle(&self, now: Instant) -> Option<Obstacle> {
        let (reached, lags) = (self.reached(), self.own.verdict(now, self.limit).err());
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

    fn verdict(&self, follower: NodeId, now: Instant) -> Verdict {
        self.peers.get(&follower).ok_or(Obstacle::Silent)?.1.verdict(now, self.limit)
    }

    fn readiness(&mut self, now: Instant) -> Readiness {
        self.look(now);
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
            last_write: self.last_write.and_then(|time| time.elapsed().ok()),
            members: self.members.clone(),
            connected: self.reached().without(self.node),
            followers: followers.map(|node| (node, self.verdict(node, now))).collect(),
        }
    }
}

/// Maximum number of changes that wait for a measurement. Further ones wait until there is room.
const MOST_REQUESTED: usize = 16;
/// The pause between two looks at the connections.
const BETWEEN_LOOKS: Duration = Duration::from_millis(10);
