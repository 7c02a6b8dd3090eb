//! Executes a search run, one move at a time.
//!
//! A run consists of *turns*, in which a leader is elected and receives commands, and each turn consists of *moves*
//! (see `turn.rs`). A scatter turn makes the logs diverge, a decide turn delivers commands, and a probe turn tests
//! whether another majority preserves them. The run's *profile* sets the chance of each fault.
//!
//! Each step of the plan is a number that selects a move and seeds all its random choices. Any change to the moves or
//! profiles therefore changes the meaning of saved runs, which `tests/project/saved.rs` detects. To change the search,
//! add a new `Method`.

mod network;

use std::collections::BTreeMap;

use paxos_process::{NodeId, NodeSet};

use self::network::Until;
use super::{
    cluster::{Cluster, InFlight},
    profile::{Profile, Random},
    turn::{Move, Turn},
};
use crate::{
    Design,
    ledger::{Failure, clients_in},
    outcome::Outcome,
    plan::Plan,
    step::random,
    trace::Trace,
    watchdog::Watchdog,
};

/// Executes a search plan.
pub(crate) fn run_search(design: Design, plan: &Plan, watchdog: &Watchdog, trace: Trace) -> Outcome {
    let profile = Profile::for_plan(plan);
    let mut run = SearchRun {
        plan,
        profile,
        cluster: Cluster::new(design, profile.nodes, watchdog, trace),
        backlog: Vec::new(),
        random: Random::new(0),
        group: NodeSet::EMPTY,
        turn: Turn::Scatter,
        returning_leader: None,
        followers: BTreeMap::new(),
        initial_log_len: 0,
        fault_id: 0,
        message_faults: Vec::new(),
    };

    let failure = run.execute().err();
    let Cluster { work, trace, .. } = run.cluster;
    let work = work + plan.steps.len() as u64 / MOVES_PER_WORK_UNIT;
    Outcome { nodes: profile.nodes, failure, work, message_faults: run.message_faults, trace }
}

/// A search run in progress.
struct SearchRun<'a> {
    plan: &'a Plan,
    profile: Profile,
    cluster: Cluster<'a>,
    /// Delayed messages, which can only arrive late.
    backlog: Vec<InFlight>,
    random: Random,
    turn: Turn,
    /// An old leader that acts as this turn's leader.
    returning_leader: Option<NodeId>,
    /// The nodes that currently exchange messages, or did so most recently.
    group: NodeSet,
    /// For each node, the group that it last reached as a leader.
    followers: BTreeMap<NodeId, NodeSet>,
    /// The length of the delivered log at the start of this turn.
    initial_log_len: usize,
    /// The ID of the latest opportunity for a message fault.
    fault_id: u64,
    /// The IDs of the message faults that were injected.
    message_faults: Vec<u64>,
}

impl SearchRun<'_> {
    fn execute(&mut self) -> Result<(), Failure> {
        for node in self.profile.nodes {
            self.cluster.start(node)?;
        }

        let mut previous_position = u64::MAX;
        for step in &self.plan.steps {
            let position = Move::position(*step);
            // Shrinking may have removed any move, so a new turn starts whenever the position doesn't increase.
            if position <= previous_position {
                self.cluster.turn += 1;
                self.cluster.stall_disks(NodeSet::EMPTY)?;
                self.returning_leader = None;
                self.initial_log_len = self.cluster.ledger.log_len();
            }
            previous_position = position;

            self.turn = Turn::from_step(*step);
            self.random = Random::new(random(&[self.plan.seed, *step]));
            self.fault_id = step.wrapping_mul(FAULT_IDS_PER_MOVE);

            match Move::from_step(*step) {
                Move::StallDisks => self.maybe_stall_disks()?,
                Move::Elect => self.elect()?,
                Move::Submit => self.submit_commands()?,
                Move::Replicate if self.turn == Turn::Scatter => self.scatter()?,
                Move::Replicate => self.decide()?,
                Move::Heartbeat => self.maybe_send_heartbeats()?,
                Move::LateToLeader => {
                    self.deliver_late(self.leader().into_iter().collect(), self.profile.late_chance)?;
                }
                Move::LateToAny => {
                    let recipients = self.random.one_of(&[self.group, self.profile.nodes, self.profile.nodes]);
                    self.deliver_late(recipients, self.profile.late_chance_after(self.turn))?;
                }
                Move::Crash => self.maybe_crash()?,
            }
        }
        Ok(())
    }

    fn maybe_stall_disks(&mut self) -> Result<(), Failure> {
        if self.turn == Turn::Probe || !self.random.chance(self.profile.disk_stall_chance) {
            return Ok(());
        }
        let nodes = self.pick_nodes();
        self.cluster.stall_disks(nodes)
    }

    /// Crashes and restarts some nodes. A stalled disk matters only if its node crashes, so such nodes usually do.
    fn maybe_crash(&mut self) -> Result<(), Failure> {
        let candidates = self.pick_nodes();
        let victims = if self.random.chance(self.profile.crash_chance) { candidates } else { NodeSet::EMPTY };
        let stalled = if self.random.chance(80) { self.cluster.stalled_disks } else { NodeSet::EMPTY };

        for node in victims.union(stalled) {
            // Usually, all unsynced records are lost.
            let random = &mut self.random;
            self.cluster.restart(node, |unsynced| if random.chance(25) { random.index(unsynced + 1) } else { 0 })?;
        }
        Ok(())
    }

    /// Picks one random node, the leader, all followers or all nodes.
    fn pick_nodes(&mut self) -> NodeSet {
        let all_nodes = self.profile.nodes;
        let random_node = self.random.node(all_nodes).into_iter().collect();
        let leader = self.leader().into_iter().collect();
        let followers = all_nodes.difference(self.leaders());
        self.random.one_of(&[random_node, leader, followers, followers, all_nodes])
    }

    /// Picks this turn's leader, either by bringing back an old leader or by holding an election.
    fn elect(&mut self) -> Result<(), Failure> {
        self.delay_all();

        let latest_leader: NodeSet = self.cluster.leaders.last().copied().into_iter().collect();
        let old_leader = self.random.node(self.leaders().difference(latest_leader));
        self.returning_leader = old_leader.filter(|_| self.random.chance(self.profile.old_leader_chance));
        if self.returning_leader.is_some() {
            return Ok(());
        }

        let avoids_last_group = self.random.chance(self.profile.different_voters_chance) || self.turn == Turn::Probe;
        let avoided = if avoids_last_group { self.group } else { NodeSet::EMPTY };
        let eligible = self.profile.nodes.difference(latest_leader);
        let Some(candidate) = self.pick_candidate(eligible, avoided) else { return Ok(()) };

        // In a scatter turn, some profiles disrupt the election.
        if self.random.chance(self.profile.candidate_stall_chance) && self.turn == Turn::Scatter {
            self.cluster.stall_disks(NodeSet::only(candidate))?;
        }
        if self.profile.loses_election && self.turn == Turn::Scatter {
            self.pick_group(candidate, self.majority() - 1, avoided);
            self.cluster.fire_timers(candidate)?;
            return self.exchange(MAX_HOPS, NO_DELAYS, Until::Quiet);
        }
        if self.profile.times_out_early && self.turn == Turn::Scatter {
            return self.time_out_early(candidate);
        }

        // Pick the voters. A node with a stalled disk may not vote in time, so the group may need a spare.
        let spare_chance = if self.cluster.stalled_disks.is_empty() { 5 } else { 70 };
        let spare_count = usize::from(self.random.chance(spare_chance));
        self.pick_group(candidate, self.majority() + spare_count, avoided);

        if let Some(rival) = self.random.node(eligible.difference(self.group))
            && self.random.chance(self.profile.rival_campaign_chance())
        {
            self.cluster.fire_timers(rival)?;
        }

        if self.turn == Turn::Scatter && self.random.chance(self.profile.abandoned_campaign_chance()) {
            self.cluster.fire_timers(candidate)?;
            return self.exchange(1, NO_DELAYS, Until::Quiet);
        }
        self.campaign(candidate)
    }

    /// Picks a candidate among `eligible`, usually one that isn't in `avoided`. Some profiles prefer a former leader.
    fn pick_candidate(&mut self, eligible: NodeSet, avoided: NodeSet) -> Option<NodeId> {
        let former_leaders = self.followers.keys().copied().collect();
        let outsiders = eligible.difference(avoided);
        let usual_pool = self.random.one_of(&[outsiders, outsiders, outsiders.intersection(former_leaders), eligible]);

        let prefers_former_leader = self.random.chance(self.profile.candidate_stall_chance)
            || (self.profile.leaders_alternate && self.turn != Turn::Probe);
        let preferred = if prefers_former_leader { eligible.intersection(former_leaders) } else { usual_pool };

        [preferred, outsiders, eligible].into_iter().find_map(|nodes| self.random.node(nodes))
    }

    /// Makes a candidate time out repeatedly while its messages are in flight. An election may take several round
    /// trips, for example with a pre-vote, so each attempt ends after a random number of hops.
    fn time_out_early(&mut self, candidate: NodeId) -> Result<(), Failure> {
        self.pick_group(candidate, self.majority(), NodeSet::EMPTY);
        for _ in 0..self.random.one_of(&[2, 2, 3]) {
            self.cluster.fire_timers(candidate)?;
            let hops = self.random.below(4);
            self.exchange(hops, NO_DELAYS, Until::Quiet)?;
            self.delay_all();
        }
        Ok(())
    }

    /// Fires the candidate's timers until some node wins an election. A design may refuse to vote while it trusts a
    /// leader, so the other group members' timers fire too if necessary.
    fn campaign(&mut self, candidate: NodeId) -> Result<(), Failure> {
        let elections = self.cluster.elections_won;
        for node in [candidate].into_iter().chain(self.group.without(candidate)) {
            let until = Until::Elected { elections, candidate: node };
            let mut elapsed_ms = 0;
            for attempt in 0..MAX_CAMPAIGN_ATTEMPTS {
                elapsed_ms += self.cluster.fire_timers(node)?;
                self.exchange(MAX_HOPS, NO_DELAYS, until)?;
                if self.has_reached(until) {
                    return Ok(());
                }

                if attempt > 0 && (elapsed_ms >= CAMPAIGN_TIMEOUT_MS || self.cluster.leaders.contains(&node)) {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Sends commands to this turn's leader. Some are retries by clients from earlier turns that have had no response.
    fn submit_commands(&mut self) -> Result<(), Failure> {
        let Some(leader) = self.leader() else { return Ok(()) };
        let earlier_client_count = self.cluster.ledger.clients.len();
        if earlier_client_count == 0 {
            self.decide_in_rounds(leader)?;
        }

        let usual_count = match self.turn {
            Turn::Scatter if earlier_client_count < 3 => self.random.one_of(self.profile.command_counts),
            Turn::Scatter => self.random.one_of(&[0, 0, 1]),
            Turn::Decide => u64::from(self.random.chance(65) || earlier_client_count == 0),
            Turn::Probe => 1,
        };
        let command_count =
            if earlier_client_count == 0 { self.profile.burst_size.unwrap_or(usual_count) } else { usual_count };

        for _ in 0..command_count {
            let clients = &mut self.cluster.ledger.clients;
            let recent_client = earlier_client_count.checked_sub(1 + self.random.index(2));
            let is_retry = self.random.chance(self.profile.retry_chance) && self.turn != Turn::Probe;
            let client = match recent_client {
                Some(client) if is_retry && clients[client].response.is_none() => client,
                _ => {
                    clients.push(Default::default());
                    clients.len() - 1
                }
            };
            self.cluster.send_request(leader, client)?;
        }
        Ok(())
    }

    /// Decides commands one at a time, so that the log grows long even if a design batches a whole burst into one slot.
    fn decide_in_rounds(&mut self, leader: NodeId) -> Result<(), Failure> {
        for client in 0..self.profile.sequential_commands as usize {
            self.cluster.ledger.clients.push(Default::default());
            self.cluster.send_request(leader, client)?;
            self.exchange(MAX_HOPS, NO_DELAYS, Until::Quiet)?;

            // A design may wait for a timer before it sends a batch.
            if self.cluster.ledger.log_len() <= client {
                self.cluster.fire_timers(leader)?;
                self.exchange(MAX_HOPS, NO_DELAYS, Until::Quiet)?;
            }
            self.initial_log_len = self.cluster.ledger.log_len();
        }
        Ok(())
    }

    /// Lets the leader's proposals reach only a few nodes, so that the logs diverge.
    fn scatter(&mut self) -> Result<(), Failure> {
        let Some(leader) = self.leader() else { return Ok(()) };
        let is_isolated = self.random.chance(self.profile.isolation_chance);
        let group_size = if is_isolated { 1 } else { self.random.one_of(&[2, 2, 2, 2, self.majority()]) };
        let avoided =
            if self.profile.leaders_alternate { self.profile.nodes.difference(self.leaders()) } else { NodeSet::EMPTY };
        self.pick_group(leader, group_size, avoided);
        self.followers.insert(leader, self.group);

        let has_holes = self.random.chance(self.profile.hole_chance);
        let hops = self.random.one_of(&[1, 1, 1, 2]);
        if has_holes && self.random.chance(50) {
            // Delay every message that doesn't contain the latest command.
            let client_count = self.cluster.ledger.clients.len();
            self.delay_if(|message| clients_in(&message.packet.message).all(|client| client + 1 < client_count));
            return self.exchange(hops, NO_DELAYS, Until::Quiet);
        }

        let delay_percent = if has_holes { 50 } else { NO_DELAYS };
        self.exchange(hops, delay_percent, Until::Quiet)
    }

    /// Lets the leader exchange messages with a majority, so that it can deliver commands.
    fn decide(&mut self) -> Result<(), Failure> {
        let Some(leader) = self.leader() else { return Ok(()) };
        if self.returning_leader.is_some() || (self.turn == Turn::Decide && self.random.chance(50)) {
            let avoids_rivals = self.random.chance(self.profile.different_voters_chance);
            let avoided = if avoids_rivals { self.rival_groups(leader) } else { NodeSet::EMPTY };
            self.pick_group(leader, self.majority(), avoided);
        }
        let group = self.group;
        self.followers.insert(leader, group);

        let has_long_log = self.profile.burst_size.is_some();
        let is_building_long_log = has_long_log && self.cluster.turn == 1;
        let stops_at_delivery = self.turn == Turn::Decide && !is_building_long_log && self.random.chance(60);
        let until = if stops_at_delivery { Until::Delivered(self.initial_log_len) } else { Until::Quiet };

        if let Some(last_kind) = self.cluster.pending.last().map(InFlight::kind)
            && self.random.chance(self.profile.one_kind_first_chance)
        {
            self.delay_if(|message| message.kind() != last_kind);
        }

        // Add the followers one at a time, so that a leader that waits for too few votes delivers too early.
        self.group = NodeSet::only(leader);
        for follower in group.without(leader) {
            self.group.insert(follower);
            self.exchange(MAX_HOPS, self.profile.delay_chance, until)?;
        }

        // A design may need several timeouts to repair a follower's log.
        let max_timeouts = if has_long_log { 24 } else { 3 };
        for _ in 0..max_timeouts {
            let log_len = self.cluster.ledger.log_len();
            let is_done = if has_long_log && !stops_at_delivery {
                log_len >= self.cluster.ledger.clients.len()
            } else {
                log_len > self.initial_log_len
            };
            if is_done || !self.cluster.leaders.contains(&leader) {
                break;
            }

            self.cluster.fire_timers(leader)?;
            self.exchange(MAX_HOPS, NO_DELAYS, until)?;
        }
        Ok(())
    }

    /// Gives each leader a chance to send heartbeats. The oldest leader goes first, because the nodes would ignore it
    /// after hearing from a newer one.
    fn maybe_send_heartbeats(&mut self) -> Result<(), Failure> {
        let saved_group = self.group;
        for leader in self.cluster.leaders.clone() {
            let is_scattering = self.turn == Turn::Scatter && self.leader() == Some(leader);
            let sends_heartbeat = self.random.chance(self.profile.heartbeat_chance(is_scattering));
            if sends_heartbeat && self.cluster.leaders.contains(&leader) {
                self.delay_all();
                let own_followers = self.followers.get(&leader).copied().unwrap_or(NodeSet::EMPTY).with(leader);
                let unclaimed = self.profile.nodes.difference(self.rival_groups(leader));
                self.group = if self.random.chance(85) { own_followers.union(unclaimed) } else { self.profile.nodes };

                self.cluster.fire_timers(leader)?;
                let hops = self.random.one_of(&[1, 1, 1, 1, 1, MAX_HOPS]);
                self.exchange(hops, self.profile.delay_chance, Until::Quiet)?;
            }
        }
        self.group = saved_group;
        Ok(())
    }

    /// Returns the leaders other than `leader`, together with the groups that they reached.
    fn rival_groups(&self, leader: NodeId) -> NodeSet {
        let rivals = self.leaders().without(leader);
        rivals.iter().filter_map(|rival| self.followers.get(&rival)).fold(rivals, |nodes, group| nodes.union(*group))
    }

    /// Picks a new group of `size` nodes that includes `node` and, if possible, none of `avoided`.
    fn pick_group(&mut self, node: NodeId, size: usize, avoided: NodeSet) {
        self.group = NodeSet::only(node);
        for _ in 1..size {
            let remaining = self.profile.nodes.difference(self.group);
            let next = self.random.node(remaining.difference(avoided)).or(self.random.node(remaining));
            if let Some(member) = next {
                self.group.insert(member);
            }
        }
    }

    /// Returns this turn's leader.
    fn leader(&self) -> Option<NodeId> {
        self.returning_leader.or(self.cluster.leaders.last().copied())
    }

    fn leaders(&self) -> NodeSet {
        self.cluster.leaders.iter().copied().collect()
    }

    const fn majority(&self) -> usize {
        self.profile.nodes.len() / 2 + 1
    }
}

/// The longest chain of messages and replies that one event can trigger.
const MAX_HOPS: u64 = 6;
/// A node gives up on an election after this many attempts.
const MAX_CAMPAIGN_ATTEMPTS: u64 = 50;
/// A node also gives up once it has made at least two attempts that took this long in total.
const CAMPAIGN_TIMEOUT_MS: u64 = 600;
/// The delay percentage of an exchange in which no message is delayed at random.
const NO_DELAYS: u64 = 0;
const FAULT_IDS_PER_MOVE: u64 = 10_000;
const MOVES_PER_WORK_UNIT: u64 = 4;
