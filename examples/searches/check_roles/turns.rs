//! Generates one random run that is organised by ballot.
//!
//! A run that picks each step uniformly rarely finishes more than one or two ballots, but most unsafe edits need three
//! or four. Here the nodes take *turns* instead. In most turns, one node opens a ballot, exchanges phase 1 with a bare
//! majority, and sends its proposals to that or another set of nodes. The remaining messages stay in flight. In the
//! other turns, an earlier proposer carries on with its old ballot and those late messages.
//!
//! The generator knows only the [`Phase`] of each message, so it works for every protocol and for edited roles.

use std::{collections::BTreeSet, mem, sync::Arc};

use paxos_messages::Phase;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Choice, ChoiceOf, Packet, Scriptable, panics};

use crate::{
    cluster::Cluster,
    finding::{Cause, Finding, is_harmful},
    hash::hash,
    odds::Odds,
    pool::{Pool, Start},
    protocol::Goal,
    rng::Rng,
    situation::Situation,
};

/// The length at which a run ends. The schedules report nodes that never stop replying to each other.
const MAX_STEPS: usize = 200;

/// What a random run has come across.
pub(crate) struct Results<P: Scriptable> {
    pub(crate) findings: Vec<Finding<P>>,
    /// The situations that the run has reached and that the pool wants, each with the cluster at that point.
    pub(crate) situations: Vec<(Situation, Arc<Cluster<P>>)>,
}

/// Continues from `start` for a few turns, or until the run does harm or a node panics.
pub(crate) fn generate<P: Scriptable>(start: &Start<P>, goal: Goal, mut rng: Rng, pool: &Pool<P>) -> Results<P> {
    let cluster = Cluster::clone(&start.cluster);
    let node = start.situation.and_then(|situation| situation.node);
    let turn_count = match (start.situation, node) {
        (None, _) => rng.pick(&[3, 4]),
        (Some(_), None) => rng.pick(&[1, 2]),
        (Some(_), Some(_)) if cluster.broken_lemma_count() > 0 => rng.pick(&[0, 1, 2]),
        (Some(_), Some(_)) => rng.pick(&[0, 0, 0, 1]),
    };

    let odds = Odds::random(&mut rng, goal);
    let odds = if node.is_some() && goal == Goal::EveryCommand { odds.for_outdated_node() } else { odds };
    let mut known_situations = BTreeSet::new();
    for situation in cluster.situations() {
        known_situations.insert(situation.key);
    }

    let results = Results { findings: Vec::new(), situations: Vec::new() };
    let noted_length = cluster.path.len();
    let mut generator =
        Generator { cluster, goal, odds, rng, pool, known_situations, noted_length, results, is_over: false };

    let outcome = panics::catch(|| {
        match node {
            Some(node) => generator.continue_with(node, start.situation.and_then(|situation| situation.packet)),
            None => generator.end_stalls(),
        }
        for _ in 0..turn_count {
            generator.take_turn();
        }
    });
    if outcome.is_err() {
        generator.results.findings.push(generator.cluster.finding(Cause::Panic));
    }
    generator.results
}

/// Makes the random decisions of one run.
struct Generator<'a, P: Scriptable> {
    cluster: Cluster<P>,
    goal: Goal,
    odds: Odds,
    rng: Rng,
    pool: &'a Pool<P>,
    /// The keys of the situations that the run has started in or reached. Adding them to the pool again would fill it
    /// with the descendants of a few runs.
    known_situations: BTreeSet<u64>,
    /// The length of the run when its situations were last noted.
    noted_length: usize,
    results: Results<P>,
    /// Whether further steps are ignored.
    is_over: bool,
}

impl<P: Scriptable> Generator<'_, P> {
    /// Starts a turn, usually of a new ballot, and finishes it.
    fn take_turn(&mut self) {
        let nodes = self.cluster.nodes();
        let previous = self.cluster.proposer;
        let rivals = self.cluster.proposers.without(previous);
        let resumes = !rivals.is_empty() && self.rng.chance(self.odds.resume);
        let is_rival = resumes || (!rivals.is_empty() && self.rng.chance(30));
        let proposer = self.rng.node_in(if is_rival { rivals } else { nodes });

        if self.rng.chance(self.odds.restart) {
            let node = if !resumes && self.rng.chance(40) { proposer } else { self.rng.node_in(nodes) };
            self.restart(node);
            if self.rng.chance(50) {
                self.deliver_late(&|packet| packet.to == node && P::phase(&packet.message) == Phase::Propose);
            }
        }

        self.cluster.proposer = proposer;
        if resumes {
            self.resume();
        } else {
            // A proposer that takes no part in the next ballot doesn't find out that it has been replaced.
            let is_excluded = previous != proposer && self.rng.chance(60);
            self.cluster.group = self.bare_majority(if is_excluded { nodes.without(previous) } else { nodes });
            self.hold_election();
        }
        self.finish_turn();
    }

    /// Delivers the turn's messages. A log's leader also gets a few requests and timeouts.
    fn finish_turn(&mut self) {
        self.exchange();
        if self.goal == Goal::EveryCommand {
            for _ in 0..self.rng.below(4) {
                self.lead();
                if self.rng.chance(80) {
                    self.exchange();
                }
            }
            self.exchange();
        }
        self.end_stalls();
    }

    /// Gives `node` a turn in which the message with the index `packet` arrives.
    fn continue_with(&mut self, node: NodeId, packet: Option<usize>) {
        let packet = packet.map(|index| self.cluster.world.network()[index].clone());
        self.cluster.proposer = node;
        self.cluster.group = self.cluster.followers();

        if self.goal == Goal::EveryCommand && self.rng.chance(50) {
            self.lead();
        }
        match packet {
            // It may take several replies of the same kind to form a majority.
            Some(packet) if self.rng.chance(50) => {
                let kind = mem::discriminant(&packet.message);
                let is_alike = |other: &Packet<_>| other.to == packet.to && mem::discriminant(&other.message) == kind;
                for packet in self.packets_in_flight(&is_alike) {
                    self.deliver(&packet);
                }
            }
            Some(packet) => self.deliver(&packet),
            None if self.rng.chance(30) => self.hold_election(),
            None => {}
        }
        self.finish_turn();
    }

    /// Lets each stalled disk sync, or more often crashes its node.
    fn end_stalls(&mut self) {
        for node in mem::take(&mut self.cluster.stalled_disks) {
            if self.rng.chance(75) {
                self.restart(node);
            } else if self.cluster.world.has_unsynced(node) {
                self.step(node, Choice::Sync(node));
            }
        }
    }

    /// Lets the proposer open a ballot. If that is too low, it usually tries once more.
    fn hold_election(&mut self) {
        let proposer = self.cluster.proposer;
        for _ in 0..2 {
            match (self.goal, self.cluster.world.timers(proposer)) {
                (Goal::EveryCommand, _) => self.request("campaign"),
                (Goal::OneValue, []) => self.request(&self.cluster.new_proposal()),
                (Goal::OneValue, _) => self.fire_timer(),
            }

            // The replies to the proposer's earlier ballots are most dangerous now.
            if self.rng.chance(2 * self.odds.late) {
                self.deliver_late(&|packet| packet.to == proposer);
            }

            let is_high_enough = self.cluster.group.is_subset(self.cluster.followers());
            if is_high_enough || self.rng.chance(10) {
                return;
            }
            self.exchange();
        }
    }

    /// Lets an earlier proposer carry on, usually with the nodes that haven't heard of a higher ballot.
    fn resume(&mut self) {
        let proposer = self.cluster.proposer;
        let followers = self.cluster.followers();
        self.cluster.group = if self.rng.chance(70) { followers } else { self.bare_majority(self.cluster.nodes()) };

        if self.goal == Goal::EveryCommand && self.rng.chance(50) {
            self.lead();
        }

        let involves_proposer = |packet: &Packet<_>| packet.from == proposer || packet.to == proposer;
        for _ in 0..self.rng.below(4) {
            self.deliver_late(&involves_proposer);
        }
        if self.rng.chance(50) {
            self.cluster.fresh_packets = self.packets_in_flight(&involves_proposer);
        }
    }

    /// Gives a log's leader something to do. The node may have lost its election, or have been replaced.
    fn lead(&mut self) {
        if self.rng.chance(self.odds.timeout) {
            self.fire_timer();
        } else if self.rng.chance(self.odds.read) {
            self.request(&self.cluster.new_read());
        } else {
            self.request(&self.cluster.new_proposal());
        }
    }

    /// Delivers some of the fresh messages and of the replies to them, in random order.
    fn exchange(&mut self) {
        let Cluster { proposer, group, .. } = self.cluster;
        let is_smooth = self.rng.chance(self.odds.smooth);
        let voters = if is_smooth { group } else { self.random_audience() };
        let listeners = if is_smooth && self.rng.chance(70) { group } else { self.random_audience() };
        let reply_odds = match self.goal {
            _ if is_smooth => 100,
            Goal::OneValue => self.rng.pick(&[0, 0, 0, 50]),
            Goal::EveryCommand => self.rng.pick(&[0, 50, 100]),
        };
        let promise_odds = if is_smooth { 100 } else { self.rng.pick(&[100, 100, 100, 100, 100, 100, 50, 0]) };

        while !self.is_over && !self.cluster.fresh_packets.is_empty() {
            let position = self.rng.below(self.cluster.fresh_packets.len());
            let packet = self.cluster.fresh_packets.swap_remove(position);
            let is_wanted = match (P::phase(&packet.message), packet.to == proposer) {
                (Phase::Elect, true) => self.rng.chance(promise_odds),
                (Phase::Elect, false) => group.contains(packet.to),
                (Phase::Propose, _) => voters.contains(packet.to),
                (Phase::Decide, _) | (Phase::Learn, true) => self.rng.chance(reply_odds),
                (Phase::Learn, false) => self.goal == Goal::EveryCommand && listeners.contains(packet.to),
            };

            if is_wanted && !self.rng.chance(self.odds.delay) {
                self.deliver(&packet);
            }
            if self.rng.chance(self.odds.late) {
                self.deliver_late(&|_| true);
            }
        }
        self.note_situations();
    }

    /// Returns the nodes that receive one kind of message from the proposer.
    fn random_audience(&mut self) -> NodeSet {
        let nodes = self.cluster.nodes();
        match self.rng.below(6) {
            0 => NodeSet::EMPTY,
            1 => nodes,
            2 => self.cluster.group,
            3 => self.bare_majority(nodes),
            4 => NodeSet::only(self.rng.node_in(nodes)),
            _ => self.cluster.group.iter().filter(|_| self.rng.chance(50)).collect(),
        }
    }

    /// Returns a smallest majority from `candidates`, which usually includes the proposer. Two such majorities overlap
    /// as little as possible.
    fn bare_majority(&mut self, candidates: NodeSet) -> NodeSet {
        let mut majority = if self.rng.chance(85) { NodeSet::only(self.cluster.proposer) } else { NodeSet::EMPTY };
        while 2 * majority.len() <= self.cluster.nodes().len() {
            majority.insert(self.rng.node_in(candidates.difference(majority)));
        }
        majority
    }

    /// Delivers one of the messages in flight that are `is_eligible`, whichever turn it comes from. Each kind of
    /// message has the same chance, however many of them there are.
    fn deliver_late(&mut self, is_eligible: &dyn Fn(&Packet<P::Message>) -> bool) {
        let salt = self.rng.below(1 << 30);
        let eligible = self.cluster.world.network().iter().enumerate().filter(|(_, packet)| is_eligible(packet));
        let chosen = eligible
            .min_by_key(|(index, packet)| (hash(&(salt, mem::discriminant(&packet.message))), hash(&(salt, index))));
        if let Some((_, packet)) = chosen {
            self.deliver(&packet.clone());
        }
    }

    fn packets_in_flight(&self, is_eligible: &dyn Fn(&Packet<P::Message>) -> bool) -> Vec<Packet<P::Message>> {
        self.cluster.world.network().iter().filter(|packet| is_eligible(packet)).cloned().collect()
    }

    /// Delivers `packet` if it is still in flight.
    fn deliver(&mut self, packet: &Packet<P::Message>) {
        let Ok(index) = self.cluster.world.network().binary_search(packet) else { return };
        if !self.rng.chance(self.odds.duplicate) {
            return self.step(packet.to, Choice::Deliver(index));
        }

        if self.rng.chance(self.odds.repeat) {
            self.cluster.fresh_packets.push(packet.clone());
        }
        self.step(packet.to, Choice::Duplicate(index));
    }

    fn request(&mut self, text: &str) {
        let Ok(request) = text.parse() else { panic!("this protocol has no request `{text}`") };
        self.step(self.cluster.proposer, Choice::Request(self.cluster.proposer, request));
    }

    /// Fires one of the proposer's timers. That is usually the first, which is a leader's heartbeat.
    fn fire_timer(&mut self) {
        let node = self.cluster.proposer;
        let timers = self.cluster.world.timers(node).iter();
        let timers: Vec<_> = timers.copied().filter(|timer| P::may_fire_in_search(*timer)).collect();
        if !timers.is_empty() {
            let timer = if self.rng.chance(70) { timers[0] } else { self.rng.pick(&timers) };
            self.step(node, Choice::Fire(node, timer));
        }
    }

    /// Crashes `node`, which loses some or all of its unsynced records, and starts it again.
    fn restart(&mut self, node: NodeId) {
        let unsynced = self.cluster.world.unsynced(node);
        let kept_records = if unsynced > 1 && self.rng.chance(30) { self.rng.below(unsynced) } else { 0 };
        self.apply(Choice::CrashKeeping(node, kept_records));
        self.step(node, Choice::Restart(node));
    }

    /// Makes a choice that runs `node`, and then syncs its disk unless that has stalled.
    fn step(&mut self, node: NodeId, choice: ChoiceOf<P>) {
        self.apply(choice);

        // A sync can release a message to the node itself, which then writes another record.
        while !self.is_over && self.cluster.world.has_unsynced(node) && !self.cluster.stalled_disks.contains(node) {
            if self.rng.chance(self.odds.stall) {
                self.cluster.stalled_disks.insert(node);
            } else {
                self.apply(Choice::Sync(node));
            }
        }
    }

    /// Adds the cluster's situations to the results.
    fn note_situations(&mut self) {
        if self.is_over || mem::replace(&mut self.noted_length, self.cluster.path.len()) == self.cluster.path.len() {
            return;
        }

        let mut copy = None;
        for situation in self.cluster.situations() {
            if self.known_situations.insert(situation.key) && self.pool.wants(situation.key) {
                let cluster = copy.get_or_insert_with(|| Arc::new(self.cluster.clone()));
                self.results.situations.push((situation, Arc::clone(cluster)));
            }
        }
    }

    fn apply(&mut self, choice: ChoiceOf<P>) {
        if self.is_over {
            return;
        }

        let violated = self.cluster.apply(choice);
        self.results.findings.extend(violated.map(|invariant| self.cluster.finding(Cause::Violated(invariant))));
        self.is_over = self.cluster.path.len() >= MAX_STEPS || violated.is_some_and(is_harmful);
    }
}
