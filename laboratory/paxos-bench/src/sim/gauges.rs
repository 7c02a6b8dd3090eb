//! Observes the nodes: their answers, their traffic, the votes, and how nodes catch up.

use std::{collections::BTreeMap, time::Duration};

use paxos_catalogue::StoreNode;
use paxos_kv::{Output, Reply, Status};
use paxos_messages::multi::Entry;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Packet, World, timed::Load};

use super::returning::Progress;
use crate::{
    Time, Traffic,
    steps::{OURS, position},
    votes::Votes,
};

/// The observations of a run.
pub(super) struct Gauges {
    /// The answers that the clients have not received yet: the time at which each has left its node, the node, and the
    /// token of the request.
    pub(super) answers: Vec<(Time, NodeId, u64, Reply)>,
    /// The session and the number of the commands that were chosen in the last event.
    pub(super) chosen: Vec<(u64, u64)>,
    pub(super) votes: Votes,
    /// The messages and answers of each node.
    pub(super) traffic: Vec<Traffic>,
    pub(super) progress: Progress,
    /// The nodes that have reported that they lead.
    pub(super) leaders: NodeSet,
    /// The longest time without a leader so far, and the last time at which the leaders changed.
    without_leader: (Time, Time),
    /// The status that each node reported when it was last asked.
    pub(super) statuses: BTreeMap<NodeId, Status>,
}

impl Gauges {
    pub(super) fn new(quorums: Quorums, has_owners: bool, nodes: usize) -> Self {
        Self {
            answers: Vec::new(),
            chosen: Vec::new(),
            votes: Votes::new(quorums, has_owners),
            traffic: vec![Traffic::none(); nodes],
            progress: Progress::new(nodes),
            leaders: NodeSet::EMPTY,
            without_leader: (0, 0),
            statuses: BTreeMap::new(),
        }
    }

    /// The measurement begins.
    pub(super) fn reset(&mut self, now: Time) {
        self.without_leader = (0, now);
        self.votes.chosen = (0, 0);
        self.traffic.fill(Traffic::none());
    }

    /// The longest time without a leader since the measurement began.
    pub(super) fn leaderless(&self, now: Time) -> Time {
        let (longest, since) = self.without_leader;
        if self.leaders.is_empty() { longest.max(now - since) } else { longest }
    }

    fn set_leaders(&mut self, now: Time, leaders: NodeSet) {
        if leaders != self.leaders {
            (self.without_leader, self.leaders) = ((self.leaderless(now), now), leaders);
        }
    }

    fn tell(&mut self, now: Time, id: NodeId, output: &Output) {
        let node = position(id);
        match output {
            Output::Answer { token: OURS, reply: Reply::Status(status) } => _ = self.statuses.insert(id, *status),
            Output::Answer { .. } => {}
            Output::Leads { .. } => {
                self.set_leaders(now, self.leaders.with(id));
                self.progress.leads(now, node);
            }
            Output::Follows { leader } => {
                self.set_leaders(now, self.leaders.without(id));
                self.progress.follows(now, node, leader.is_some());
            }
            Output::Applied { slot, entry } => {
                let bytes = if let Entry::Command(batch) = entry { batch.len() } else { 0 };
                self.progress.applied(now, node, *slot, bytes as u64);
            }
            Output::Restored { upto } => self.progress.reached(now, node, upto.0 as usize),
        }
    }
}

impl<P: StoreNode> Load<P> for Gauges {
    /// The steps of the run make all requests.
    fn ask(&mut self, _: Duration, _: &World<P>, _: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        None
    }

    fn hand_over(&self, successor: NodeId) -> Option<P::Request> {
        Some(paxos_kv::Request::Transfer(successor))
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        let now = now.as_nanos() as Time;
        match happening {
            Happening::Told(id, output) => self.tell(now, *id, output),
            Happening::Fact(id, fact) => self.chosen.extend(self.votes.hear(*id, fact)),
            Happening::Crashed(id, _) => self.set_leaders(now, self.leaders.without(*id)),
            Happening::Lost(id) => self.progress.loses(position(*id)),
            Happening::Restarted(id, _) => self.progress.returns(now, position(*id)),
            _ => {}
        }
    }

    fn sent(&mut self, _: Duration, packet: &Packet<P::Message>, bytes: usize) {
        self.traffic[position(packet.from)].count(P::phase(&packet.message), 1, bytes as u64);
        self.progress.sent(position(packet.to), bytes as u64);
    }

    fn answered(&mut self, left: Duration, id: NodeId, output: Output) {
        if let Output::Answer { token, reply } = output {
            self.traffic[position(id)].answers += 1;
            self.answers.push((left.as_nanos() as Time, id, token, reply));
        }
    }

    fn mended(&mut self, _: Duration) {}

    fn has_recovered(&self, _: NodeSet, _: &World<P>) -> bool {
        true
    }
}
