//! Adds targeted events to random runs, so that they reach rare situations more often.
//!
//! Many bugs appear only if a particular event happens at the right moment. Examples are a third election while the
//! votes from two earlier ones still exist, a restart between two proposals, and a leader that is replaced without
//! noticing. With purely random events, only one run in several thousand reaches such a moment.
//!
//! For most seeds, this module therefore injects an event after every few choices. The seed selects the kind of event,
//! and all other choices are random. The correct replicas get the same events and must survive them.

use std::{fmt::Display, hash::Hash, str::FromStr};

use paxos_messages::{Observed, Phase};
use paxos_process::NodeId;
use paxos_sim::{Bounds, Choice, ChoiceOf, Invariant, Random, Watch, World};

use crate::{Subject, scenario::parse_request};

/// Runs a single-decree protocol in which every node proposes a value. The run has random timeouts, duplicates, lost
/// messages and crashes, as well as the targeted events. If `propose_twice` is true, node 1 is also asked to propose a
/// second value, and so is every node that a targeted event restarts. Stops at the first violation of `invariants` and
/// returns the violated invariant.
pub(crate) fn run_decision<P: Subject>(
    seed: u64,
    world: &mut World<P>,
    (invariants, propose_twice): (&[Invariant], bool),
    watch: &mut dyn Watch<P>,
) -> Option<Invariant> {
    let members = world.setting().quorums.members();
    let proposals = members.iter().zip('a'..).chain(propose_twice.then_some((NodeId(1), 'x')));
    let requests = proposals.map(|(id, value)| (id, P::wants(value))).collect();
    let bounds =
        Bounds { fires: 20, duplicates: 20, drops: 40, crashes: 6, may_crash: members, ..Bounds::requests(requests) };

    let mut random = Random::new(seed);
    for turn in 0..TURNS {
        let mut violated = random.run(world, &bounds, invariants, CHOICES_PER_TURN, &mut Vec::new(), watch).violated;
        for choice in decision_events((seed, turn), world, propose_twice) {
            if violated.is_none() && world.try_apply(&choice, watch).is_ok() {
                violated = world.newly_violated(invariants);
            }
        }

        if violated.is_some() {
            return violated;
        }
    }
    None
}

/// Returns the targeted events for this turn. The caller skips any that aren't possible.
fn decision_events<P: Subject>((seed, turn): (u64, usize), world: &World<P>, propose_twice: bool) -> Vec<ChoiceOf<P>> {
    let in_flight = world.network();
    match seed % 4 {
        1 => duelling_proposer_events(turn, world),
        // A node that has just proposed a value crashes and restarts. It may then be asked to propose another value.
        2 if turn.is_multiple_of(3) => {
            let proposal = in_flight.iter().find(|packet| P::phase(&packet.message) == Phase::Propose);
            let Some(id) = proposal.map(|packet| packet.from) else { return Vec::new() };
            let request = propose_twice.then(|| Choice::Request(id, P::wants('x')));
            [Choice::Crash(id), Choice::Restart(id)].into_iter().chain(request).collect()
        }
        // The network delivers a message twice.
        3 if !in_flight.is_empty() => vec![Choice::Duplicate(turn % in_flight.len())],
        _ => Vec::new(),
    }
}

/// Isolates the nodes one after another. Each time, the next node's timer fires so that it retries. Messages that
/// report a chosen value are lost.
fn duelling_proposer_events<P: Subject>(turn: usize, world: &World<P>) -> Vec<ChoiceOf<P>> {
    let members: Vec<NodeId> = world.setting().quorums.members().iter().collect();
    let epoch = turn / TURNS_PER_EPOCH;
    let turn_in_epoch = turn % TURNS_PER_EPOCH;
    let [isolated_node, retrying_node] = [epoch, epoch + 1].map(|index| members[index % members.len()]);

    // Drop the messages from last to first, because dropping one shifts the positions of all later ones.
    let reports_chosen_value = |index: &usize| P::phase(&world.network()[*index].message) == Phase::Learn;
    let mut events: Vec<_> = (0..world.network().len()).rev().filter(reports_chosen_value).map(Choice::Drop).collect();

    if turn_in_epoch == 0 {
        for &from in &members {
            for &to in members.iter().filter(|to| **to != from) {
                let touches_isolated_node = from == isolated_node || to == isolated_node;
                events.push(if touches_isolated_node { Choice::Cut(from, to) } else { Choice::Heal(from, to) });
            }
        }
    } else if turn_in_epoch == 1 {
        events.extend(world.timers(retrying_node).first().map(|timer| Choice::Fire(retrying_node, *timer)));
    }
    events
}

/// The number of turns in a single-decree run. A turn consists of random choices, which may be followed by a targeted
/// event.
const TURNS: usize = 80;
const CHOICES_PER_TURN: usize = 5;
/// The number of turns for which a node stays isolated.
const TURNS_PER_EPOCH: usize = 5;

/// Applies the targeted events for `turn` of a replicated log's run, skipping any that aren't possible. `leader` is the
/// current leader.
pub(crate) fn inject_log_events<P: Observed<Request: FromStr<Err: Display>> + Clone + Hash>(
    (seed, turn): (u64, usize),
    world: &mut World<P>,
    leader: Option<NodeId>,
    watch: &mut dyn Watch<P>,
) {
    for choice in log_events((seed, turn), world, leader) {
        _ = world.try_apply(&choice, watch);
    }
}

/// Returns the targeted events for this turn. They repeat in a cycle of four turns, the last of which heals all links.
fn log_events<P: Observed<Request: FromStr<Err: Display>> + Clone + Hash>(
    (seed, turn): (u64, usize),
    world: &World<P>,
    leader: Option<NodeId>,
) -> Vec<ChoiceOf<P>> {
    let members = world.setting().quorums.members();
    let heal_all = world.cut_links().into_iter().map(|(from, to)| Choice::Heal(from, to));
    let turn_in_cycle = turn % 4;
    if turn_in_cycle == 3 {
        return heal_all.collect();
    }
    let Some(leader) = leader else { return Vec::new() };

    // The rival is the node after the leader, wrapping around from the last node to the first.
    let rival =
        members.iter().find(|id| *id > leader).or_else(|| members.iter().next()).expect("the cluster has members");
    let followers = members.without(leader);
    let campaign = |id| Choice::Request(id, parse_request("campaign"));
    let cut_both_ways = |one, other| [Choice::Cut(one, other), Choice::Cut(other, one)];

    match (seed % 5, turn_in_cycle) {
        // Another node is elected, while the leader hears either nothing or only the other followers.
        (1, 1) if seed % 2 == 0 => {
            followers.iter().map(|id| Choice::Cut(id, leader)).chain([campaign(rival)]).collect()
        }
        (1, 1) => cut_both_ways(leader, rival).into_iter().chain([campaign(rival)]).collect(),
        // The leader is isolated.
        (2, 1) => followers.iter().flat_map(|id| cut_both_ways(leader, id)).collect(),
        // A follower misses messages from the leader, and then starts an election before it has learned the missing
        // slots. In a five-node cluster, it is partitioned off together with the leader instead.
        (3, 0) => vec![Choice::Cut(leader, rival)],
        (3, 1) if members.len() < 5 => heal_all.chain([campaign(rival)]).collect(),
        (3, 1) => {
            let majority = followers.without(rival);
            let cuts = majority.iter().flat_map(|id| [cut_both_ways(leader, id), cut_both_ways(rival, id)]).flatten();
            heal_all.chain(cuts).collect()
        }
        // The nodes take turns to start elections.
        (4, _) => vec![campaign(rival)],
        _ => Vec::new(),
    }
}
