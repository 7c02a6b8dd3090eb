//! The moves of a searched run.
//!
//! A step of its plan is a number, which selects a move and all its random choices. So a change of the moves or the
//! styles changes what saved runs mean. `tests/project/saved.rs` notices this: give the changed search a new `Method`.

mod network;

use std::collections::BTreeMap;

use paxos_process::{NodeId, NodeSet};

use self::network::Until;
use super::{
    cluster::{Cluster, Flight},
    style::{Random, Style},
    turn::{Move, Turn},
};
use crate::{
    Design,
    ledger::{Failure, clients_in},
    outcome::Outcome,
    plan::Plan,
    pulse::Pulse,
    step::random,
    story::Story,
};

/// Carries out the plan of a search.
pub(crate) fn walk(design: Design, plan: &Plan, pulse: &Pulse, story: Story) -> Outcome {
    let style = Style::of(plan);
    let mut walk = Walk {
        plan,
        style,
        cluster: Cluster::new(design, style.nodes, pulse, story),
        old: Vec::new(),
        random: Random::new(0),
        group: NodeSet::EMPTY,
        turn: Turn::Scatter,
        returned: None,
        followers: BTreeMap::new(),
        length: 0,
        fault: 0,
        hit: Vec::new(),
    };
    let failure = walk.finish().err();
    let Cluster { work, story, .. } = walk.cluster;
    Outcome { nodes: style.nodes, failure, work: work + plan.steps.len() as u64 / 4, hit: walk.hit, story }
}

struct Walk<'a> {
    plan: &'a Plan,
    style: Style,
    cluster: Cluster<'a>,
    /// The messages that arrive only late.
    old: Vec<Flight>,
    random: Random,
    turn: Turn,
    /// The old leader that goes on in this turn.
    returned: Option<NodeId>,
    /// The nodes that have talked last.
    group: NodeSet,
    /// For each node, the group with which it has talked as a leader.
    followers: BTreeMap<NodeId, NodeSet>,
    /// The length of the log at the beginning of this turn.
    length: usize,
    /// The number of the last fault of a message, and those that have happened.
    fault: u64,
    hit: Vec<u64>,
}

impl Walk<'_> {
    fn finish(&mut self) -> Result<(), Failure> {
        self.style.nodes.iter().try_for_each(|node| self.cluster.start(node, false))?;
        let mut last = u64::MAX;
        for step in &self.plan.steps {
            let position = Move::position(*step);
            if position <= last {
                self.cluster.turn += 1;
                self.cluster.slow_down(NodeSet::EMPTY)?;
                self.returned = None;
                self.length = self.cluster.ledger.length();
            }
            last = position;
            self.turn = Turn::of(*step);
            self.random = Random::new(random(&[self.plan.seed, *step]));
            self.fault = step.wrapping_mul(10_000);
            match Move::of(*step) {
                Move::Disk => self.disk()?,
                Move::Elect => self.elect()?,
                Move::Ask => self.ask()?,
                Move::Talk if self.turn == Turn::Scatter => self.scatter()?,
                Move::Talk => self.decide()?,
                Move::Beat => self.beat()?,
                Move::Echo => self.late(self.leader().into_iter().collect(), self.style.late)?,
                Move::Late => {
                    let receivers = self.random.one_of(&[self.group, self.style.nodes, self.style.nodes]);
                    self.late(receivers, self.style.late_after(self.turn))?;
                }
                Move::Crash => self.crash()?,
            }
        }
        Ok(())
    }

    fn disk(&mut self) -> Result<(), Failure> {
        if self.turn == Turn::Probe || !self.random.chance(self.style.slow_disks) {
            return Ok(());
        }
        let slow = self.some_nodes();
        self.cluster.slow_down(slow)
    }

    /// A slow disk matters only if its node crashes, so it usually does.
    fn crash(&mut self) -> Result<(), Failure> {
        let some = self.some_nodes();
        let drawn = if self.random.chance(self.style.crashes) { some } else { NodeSet::EMPTY };
        let slow = if self.random.chance(80) { self.cluster.slow } else { NodeSet::EMPTY };
        for node in drawn.union(slow) {
            let random = &mut self.random;
            self.cluster.restart(node, |unsynced| if random.chance(25) { random.position(unsynced + 1) } else { 0 })?;
        }
        Ok(())
    }

    /// Any node, the leader, all followers, or all nodes.
    fn some_nodes(&mut self) -> NodeSet {
        let all = self.style.nodes;
        let any = self.random.node(all).into_iter().collect();
        let leader = self.leader().into_iter().collect();
        let followers = all.difference(self.leaders());
        self.random.one_of(&[any, leader, followers, followers, all])
    }

    fn elect(&mut self) -> Result<(), Failure> {
        self.delay_all();
        let latest: NodeSet = self.cluster.leaders.last().copied().into_iter().collect();
        let old = self.random.node(self.leaders().difference(latest));
        self.returned = old.filter(|_| self.random.chance(self.style.old_leader_returns));
        if self.returned.is_some() {
            return Ok(());
        }
        let is_avoiding = self.random.chance(self.style.other_voters) || self.turn == Turn::Probe;
        let avoided = if is_avoiding { self.group } else { NodeSet::EMPTY };
        let others = self.style.nodes.difference(latest);
        let earlier = self.followers.keys().copied().collect();
        let outside = others.difference(avoided);
        let preferred = self.random.one_of(&[outside, outside, outside.intersection(earlier), others]);
        let is_again =
            self.random.chance(self.style.slow_candidate) || self.style.leaders_alternate && self.turn != Turn::Probe;
        let preferred = if is_again { others.intersection(earlier) } else { preferred };
        let candidate = [preferred, outside, others].into_iter().find_map(|nodes| self.random.node(nodes));
        let Some(candidate) = candidate else { return Ok(()) };
        if self.random.chance(self.style.slow_candidate) && self.turn == Turn::Scatter {
            self.cluster.slow_down(NodeSet::only(candidate))?;
        }
        if self.style.loses_election && self.turn == Turn::Scatter {
            self.gather(candidate, self.majority() - 1, avoided);
            self.cluster.wake(candidate)?;
            return self.talk(HOPS, 0, Until::Quiet);
        }
        if self.style.times_out_early && self.turn == Turn::Scatter {
            return self.time_out_early(candidate);
        }
        // A node with a slow disk may not vote in time.
        let spare = usize::from(self.random.chance(if self.cluster.slow.is_empty() { 5 } else { 70 }));
        self.gather(candidate, self.majority() + spare, avoided);
        let rival = self
            .random
            .node(others.difference(self.group))
            .filter(|_| self.random.chance(self.style.rival_campaigns()));
        if let Some(rival) = rival {
            self.cluster.wake(rival)?;
        }
        if self.turn == Turn::Scatter && self.random.chance(self.style.abandoned_campaigns()) {
            self.cluster.wake(candidate)?;
            return self.talk(1, 0, Until::Quiet);
        }
        self.campaign(candidate)
    }

    /// An election can have several round trips, such as a pre-vote. So each attempt ends after any number of hops.
    fn time_out_early(&mut self, candidate: NodeId) -> Result<(), Failure> {
        self.gather(candidate, self.majority(), NodeSet::EMPTY);
        for _ in 0..self.random.one_of(&[2, 2, 3]) {
            self.cluster.wake(candidate)?;
            let hops = self.random.below(4);
            self.talk(hops, 0, Until::Quiet)?;
            self.delay_all();
        }
        Ok(())
    }

    /// A design can refuse to vote while it trusts a leader. So the timers of the other nodes fire too, if necessary.
    fn campaign(&mut self, candidate: NodeId) -> Result<(), Failure> {
        let elections = self.cluster.elections;
        for node in [candidate].into_iter().chain(self.group.without(candidate)) {
            let until = Until::Elected { elections, candidate: node };
            let mut waited = 0;
            for attempt in 0..ATTEMPTS {
                waited += self.cluster.wake(node)?;
                self.talk(HOPS, 0, until)?;
                if self.has_reached(until) {
                    return Ok(());
                }
                if 0 < attempt && (PATIENCE <= waited || self.cluster.leaders.contains(&node)) {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Some commands are from clients that have asked in an earlier turn, and have no answer.
    fn ask(&mut self) -> Result<(), Failure> {
        let Some(leader) = self.leader() else { return Ok(()) };
        let earlier = self.cluster.ledger.clients.len();
        if earlier == 0 {
            self.decide_in_rounds(leader)?;
        }
        let usual = match self.turn {
            Turn::Scatter if earlier < 3 => self.random.one_of(self.style.commands),
            Turn::Scatter => self.random.one_of(&[0, 0, 1]),
            Turn::Decide => u64::from(self.random.chance(65) || earlier == 0),
            Turn::Probe => 1,
        };
        for _ in 0..self.style.burst.filter(|_| earlier == 0).unwrap_or(usual) {
            let clients = &mut self.cluster.ledger.clients;
            let recent = earlier.checked_sub(1 + self.random.position(2));
            let is_retried = self.random.chance(self.style.retried) && self.turn != Turn::Probe;
            let client = recent.filter(|client| is_retried && clients[*client].answer.is_none()).unwrap_or_else(|| {
                clients.push(Default::default());
                clients.len() - 1
            });
            self.cluster.ask(leader, client)?;
        }
        Ok(())
    }

    /// A design can put a burst of commands into one slot. With one command in each round, its log gets long too.
    fn decide_in_rounds(&mut self, leader: NodeId) -> Result<(), Failure> {
        for client in 0..self.style.rounds as usize {
            self.cluster.ledger.clients.push(Default::default());
            self.cluster.ask(leader, client)?;
            self.talk(HOPS, 0, Until::Quiet)?;
            // A design can wait for a timer before it sends a batch.
            if self.cluster.ledger.length() <= client {
                self.cluster.wake(leader)?;
                self.talk(HOPS, 0, Until::Quiet)?;
            }
            self.length = self.cluster.ledger.length();
        }
        Ok(())
    }

    fn scatter(&mut self) -> Result<(), Failure> {
        let Some(leader) = self.leader() else { return Ok(()) };
        let is_alone = self.random.chance(self.style.isolated_leader);
        let size = if is_alone { 1 } else { self.random.one_of(&[2, 2, 2, 2, self.majority()]) };
        let avoided =
            if self.style.leaders_alternate { self.style.nodes.difference(self.leaders()) } else { NodeSet::EMPTY };
        self.gather(leader, size, avoided);
        self.followers.insert(leader, self.group);
        let has_holes = self.random.chance(self.style.holes);
        let hops = self.random.one_of(&[1, 1, 1, 2]);
        if has_holes && self.random.chance(50) {
            let latest = self.cluster.ledger.clients.len();
            self.delay_if(|flight| clients_in(&flight.packet.message).all(|client| client + 1 < latest));
            return self.talk(hops, 0, Until::Quiet);
        }
        self.talk(hops, if has_holes { 50 } else { 0 }, Until::Quiet)
    }

    fn decide(&mut self) -> Result<(), Failure> {
        let Some(leader) = self.leader() else { return Ok(()) };
        if self.returned.is_some() || self.turn == Turn::Decide && self.random.chance(50) {
            let taken = if self.random.chance(self.style.other_voters) {
                self.followers_of_others(leader)
            } else {
                NodeSet::EMPTY
            };
            self.gather(leader, self.majority(), taken);
        }
        let group = self.group;
        self.followers.insert(leader, group);
        let is_long = self.style.burst.is_some();
        let stops = self.turn == Turn::Decide && !(is_long && self.cluster.turn == 1) && self.random.chance(60);
        let until = if stops { Until::Delivered(self.length) } else { Until::Quiet };
        if let Some(last) =
            self.cluster.fresh.last().map(Flight::kind).filter(|_| self.random.chance(self.style.one_kind_first))
        {
            self.delay_if(|flight| flight.kind() != last);
        }
        // One follower after the other joins, so that a leader which needs too few votes delivers too early.
        self.group = NodeSet::only(leader);
        for follower in group.without(leader) {
            self.group.insert(follower);
            self.talk(HOPS, self.style.delayed, until)?;
        }
        // A design may need several timeouts to repair the log of a follower.
        for _ in 0..if is_long { 24 } else { 3 } {
            let length = self.cluster.ledger.length();
            let is_done =
                if is_long && !stops { self.cluster.ledger.clients.len() <= length } else { self.length < length };
            if is_done || !self.cluster.leaders.contains(&leader) {
                break;
            }
            self.cluster.wake(leader)?;
            self.talk(HOPS, 0, until)?;
        }
        Ok(())
    }

    /// The oldest leader is first, because a later one would make the nodes ignore it.
    fn beat(&mut self) -> Result<(), Failure> {
        let group = self.group;
        for leader in self.cluster.leaders.clone() {
            let is_scattering = self.turn == Turn::Scatter && self.leader() == Some(leader);
            let beats = self.random.chance(self.style.heartbeats_of(is_scattering));
            if beats && self.cluster.leaders.contains(&leader) {
                self.delay_all();
                let own = self.followers.get(&leader).copied().unwrap_or(NodeSet::EMPTY).with(leader);
                let free = self.style.nodes.difference(self.followers_of_others(leader));
                self.group = if self.random.chance(85) { own.union(free) } else { self.style.nodes };
                self.cluster.wake(leader)?;
                let hops = self.random.one_of(&[1, 1, 1, 1, 1, HOPS]);
                self.talk(hops, self.style.delayed, Until::Quiet)?;
            }
        }
        self.group = group;
        Ok(())
    }

    /// The other leaders, and the nodes with which they have talked.
    fn followers_of_others(&self, leader: NodeId) -> NodeSet {
        let others = self.leaders().without(leader);
        others.iter().filter_map(|other| self.followers.get(&other)).fold(others, |all, group| all.union(*group))
    }

    /// Draws the group: this node and others, if possible none of `avoided`.
    fn gather(&mut self, node: NodeId, size: usize, avoided: NodeSet) {
        self.group = NodeSet::only(node);
        for _ in 1..size {
            let rest = self.style.nodes.difference(self.group);
            let next = self.random.node(rest.difference(avoided)).or(self.random.node(rest));
            self.group = next.map_or(self.group, |next| self.group.with(next));
        }
    }

    /// The leader of this turn.
    fn leader(&self) -> Option<NodeId> {
        self.returned.or(self.cluster.leaders.last().copied())
    }

    fn leaders(&self) -> NodeSet {
        self.cluster.leaders.iter().copied().collect()
    }

    const fn majority(&self) -> usize {
        self.style.nodes.len() / 2 + 1
    }
}

/// The longest chain of messages and answers after one event.
const HOPS: u64 = 6;
/// A node gives up an election after this many attempts, or after two that have taken this many milliseconds.
const ATTEMPTS: u64 = 50;
const PATIENCE: u64 = 600;
