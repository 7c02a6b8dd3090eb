//! Observes the simulated nodes and records their responses, traffic, votes and progress in catching up.

use std::{collections::BTreeMap, time::Duration};

use paxos_catalogue::StoreNode;
use paxos_kv::{Output, Reply, Status};
use paxos_messages::multi::Entry;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Packet, World, timed::Load};

use super::catch_up::CatchUpTracker;
use crate::{
    Time, Traffic,
    steps::{RUNNER_TOKEN, node_index},
    votes::VoteTally,
};

/// Collects everything that a benchmark needs to know from the simulation engine.
pub(super) struct Monitor {
    /// The responses that haven't been passed to the clients yet, as (departure time, node, request token, reply).
    pub(super) responses: Vec<(Time, NodeId, u64, Reply)>,
    /// The session and sequence number of each command that was chosen during the last event.
    pub(super) newly_chosen: Vec<(u64, u64)>,
    pub(super) votes: VoteTally,
    /// The counts of each node's messages and responses.
    pub(super) traffic: Vec<Traffic>,
    pub(super) catch_up: CatchUpTracker,
    /// The nodes that currently claim to be the leader.
    pub(super) leaders: NodeSet,
    /// The longest period without a leader that had ended by `leaders_changed_at`.
    longest_past_leaderless_period: Time,
    leaders_changed_at: Time,
    /// The status that each node last reported.
    pub(super) statuses: BTreeMap<NodeId, Status>,
}

impl Monitor {
    pub(super) fn new(quorums: Quorums, has_owners: bool, node_count: usize) -> Self {
        Self {
            responses: Vec::new(),
            newly_chosen: Vec::new(),
            votes: VoteTally::new(quorums, has_owners),
            traffic: vec![Traffic::zeroed(); node_count],
            catch_up: CatchUpTracker::new(node_count),
            leaders: NodeSet::EMPTY,
            longest_past_leaderless_period: 0,
            leaders_changed_at: 0,
            statuses: BTreeMap::new(),
        }
    }

    /// Resets the counters at the start of the measurement.
    pub(super) fn reset(&mut self, now: Time) {
        self.longest_past_leaderless_period = 0;
        self.leaders_changed_at = now;
        self.votes.fast_slots = 0;
        self.votes.chosen_slots = 0;
        self.traffic.fill(Traffic::zeroed());
    }

    /// Returns the longest period without a leader since the measurement started.
    pub(super) fn longest_leaderless_period(&self, now: Time) -> Time {
        let current_period = if self.leaders.is_empty() { now - self.leaders_changed_at } else { 0 };
        self.longest_past_leaderless_period.max(current_period)
    }

    fn set_leaders(&mut self, now: Time, leaders: NodeSet) {
        if leaders != self.leaders {
            self.longest_past_leaderless_period = self.longest_leaderless_period(now);
            self.leaders_changed_at = now;
            self.leaders = leaders;
        }
    }

    fn on_output(&mut self, now: Time, id: NodeId, output: &Output) {
        let node = node_index(id);
        match output {
            Output::Answer { token: RUNNER_TOKEN, reply: Reply::Status(status) } => {
                _ = self.statuses.insert(id, *status);
            }
            Output::Answer { .. } => {}
            Output::Leads { .. } => {
                self.set_leaders(now, self.leaders.with(id));
                self.catch_up.on_elected(now, node);
            }
            Output::Follows { leader } => {
                self.set_leaders(now, self.leaders.without(id));
                self.catch_up.set_knows_leader(now, node, leader.is_some());
            }
            Output::Applied { slot, entry } => {
                let bytes = if let Entry::Command(batch) = entry { batch.len() } else { 0 };
                self.catch_up.on_applied(now, node, *slot, bytes as u64);
            }
            Output::Restored { upto } => self.catch_up.on_progress(now, node, upto.0 as usize),
        }
    }
}

impl<P: StoreNode> Load<P> for Monitor {
    /// Generates no requests, because the runner submits them all.
    fn ask(&mut self, _: Duration, _: &World<P>, _: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        None
    }

    fn transfer_request(&self, successor: NodeId) -> Option<P::Request> {
        Some(paxos_kv::Request::Transfer(successor))
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        let now = now.as_nanos() as Time;
        match happening {
            Happening::Told(id, output) => self.on_output(now, *id, output),
            Happening::Fact(id, fact) => self.newly_chosen.extend(self.votes.observe(*id, fact)),
            Happening::Crashed(id, _) => self.set_leaders(now, self.leaders.without(*id)),
            Happening::Lost(id) => self.catch_up.on_disk_lost(node_index(*id)),
            Happening::Restarted(id, _) => self.catch_up.on_restart(now, node_index(*id)),
            _ => {}
        }
    }

    fn sent(&mut self, _: Duration, packet: &Packet<P::Message>, bytes: usize) {
        self.traffic[node_index(packet.from)].record_sent(P::phase(&packet.message), 1, bytes as u64);
        self.catch_up.on_sent(node_index(packet.to), bytes as u64);
    }

    fn answered(&mut self, sent_at: Duration, id: NodeId, output: Output) {
        if let Output::Answer { token, reply } = output {
            self.traffic[node_index(id)].answers += 1;
            self.responses.push((sent_at.as_nanos() as Time, id, token, reply));
        }
    }

    fn on_faults_end(&mut self, _: Duration) {}

    /// Always true, because the benchmark's steps decide when the run ends.
    fn has_recovered(&self, _: NodeSet, _: &World<P>) -> bool {
        true
    }
}
