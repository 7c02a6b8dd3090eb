//! Random runs that also contain targeted events.
//!
//! Many mistakes appear only if a certain event happens at the right moment. Examples are a third election while the
//! votes of two earlier elections still exist, a restart between two proposals, and a leader that is replaced and does
//! not notice it. With random events only, one of several thousand runs reaches such a moment.
//!
//! So in most seeds, this module causes an event on purpose after every few choices. The seed selects the kind of
//! event, and all other choices are random. The correct replicas get the same events, and must survive them.

use std::{fmt::Display, hash::Hash, str::FromStr};

use paxos_messages::{Observed, Phase};
use paxos_process::NodeId;
use paxos_sim::{Bounds, Choice, ChoiceOf, Invariant, Random, Watch, World};

use crate::{Subject, scenario::parse_request};

/// Runs one decision. Every node proposes a value, and timers, duplicates, lost messages and crashes are possible. The
/// targeted events come in addition. If `again` is true, node 1 also receives a request for a second value, and so does
/// every node that a targeted event restarts. Returns the first of `invariants` that is violated. The run stops there.
pub(crate) fn decision<P: Subject>(
    seed: u64,
    world: &mut World<P>,
    (invariants, again): (&[Invariant], bool),
    watch: &mut dyn Watch<P>,
) -> Option<Invariant> {
    let members = world.setting().quorums.members();
    let proposals = members.iter().zip('a'..).chain(again.then_some((NodeId(1), 'x')));
    let requests = proposals.map(|(id, value)| (id, P::wants(value))).collect();
    let (fires, duplicates, drops, crashes) = (20, 20, 40, 6);
    let bounds = Bounds { fires, duplicates, drops, crashes, may_crash: members, ..Bounds::requests(requests) };
    let mut random = Random::new(seed);
    for turn in 0..TURNS {
        let mut violated = random.run(world, &bounds, invariants, STEPS, &mut Vec::new(), watch).violated;
        for choice in decision_events((seed, turn), world, again) {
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

/// The targeted events of this turn. The caller leaves out those that are not possible.
fn decision_events<P: Subject>((seed, turn): (u64, usize), world: &World<P>, again: bool) -> Vec<ChoiceOf<P>> {
    let flying = world.network();
    match seed % 4 {
        // The nodes are cut off one after the other. Each time, the next node tries again. Messages that report a
        // chosen value are lost.
        1 => duel(turn, world),
        // A node that has just proposed a value crashes and restarts. Then it may receive a request for another value.
        2 if turn.is_multiple_of(3) => {
            let proposed = flying.iter().find(|packet| P::phase(&packet.message) == Phase::Propose);
            let Some(id) = proposed.map(|packet| packet.from) else { return Vec::new() };
            let request = again.then(|| Choice::Request(id, P::wants('x')));
            [Choice::Crash(id), Choice::Restart(id)].into_iter().chain(request).collect()
        }
        // The network delivers a message twice.
        3 if !flying.is_empty() => vec![Choice::Duplicate(turn % flying.len())],
        _ => Vec::new(),
    }
}

fn duel<P: Subject>(turn: usize, world: &World<P>) -> Vec<ChoiceOf<P>> {
    let members: Vec<NodeId> = world.setting().quorums.members().iter().collect();
    let (epoch, moment) = (turn / EPOCH, turn % EPOCH);
    let [alone, next] = [epoch, epoch + 1].map(|place| members[place % members.len()]);
    let link = |(from, to)| if from == alone || to == alone { Choice::Cut(from, to) } else { Choice::Heal(from, to) };
    let links = members.iter().flat_map(|from| members.iter().map(|to| (*from, *to)));
    let links = links.filter(|(from, to)| moment == 0 && from != to).map(link);
    let tries = world.timers(next).first().filter(|_| moment == 1).map(|timer| Choice::Fire(next, *timer));
    // The last message is dropped first, because a dropped message changes the positions of all later ones.
    let reports = |index: &usize| P::phase(&world.network()[*index].message) == Phase::Learn;
    let lost = (0..world.network().len()).rev().filter(reports).map(Choice::Drop);
    lost.chain(links).chain(tries).collect()
}

/// A run of one decision consists of this many turns. After the random choices of each turn, a targeted event can
/// happen.
const TURNS: usize = 80;
/// The number of random choices in each turn.
const STEPS: usize = 5;
/// The number of turns for which a node is cut off.
const EPOCH: usize = 5;

/// Causes the targeted events in `turn` of a run of a log, if they are possible. `leader` is the current leader.
pub(crate) fn log<P: Observed<Request: FromStr<Err: Display>> + Clone + Hash>(
    (seed, turn): (u64, usize),
    world: &mut World<P>,
    leader: Option<NodeId>,
    watch: &mut dyn Watch<P>,
) {
    log_events((seed, turn), world, leader).iter().for_each(|choice| _ = world.try_apply(choice, watch));
}

fn log_events<P: Observed<Request: FromStr<Err: Display>> + Clone + Hash>(
    (seed, turn): (u64, usize),
    world: &World<P>,
    leader: Option<NodeId>,
) -> Vec<ChoiceOf<P>> {
    let members = world.setting().quorums.members();
    let healed = world.cut_links().into_iter().map(|(from, to)| Choice::Heal(from, to));
    let Some(leader) = leader.filter(|_| turn % 4 != 3) else {
        return if turn % 4 == 3 { healed.collect() } else { Vec::new() };
    };
    // The next node after the leader. After the last node comes the first.
    let rival =
        members.iter().find(|id| leader < *id).or_else(|| members.iter().next()).expect("the cluster has members");
    let others = members.without(leader);
    let campaigns = |id| Choice::Request(id, parse_request("campaign"));
    let both = |one, other| [Choice::Cut(one, other), Choice::Cut(other, one)];
    match (seed % 5, turn % 4) {
        // Another node is elected. The leader receives no messages, or only those of the other followers.
        (1, 1) if seed % 2 == 0 => others.iter().map(|id| Choice::Cut(id, leader)).chain([campaigns(rival)]).collect(),
        (1, 1) => both(leader, rival).into_iter().chain([campaigns(rival)]).collect(),
        // The leader is cut off.
        (2, 1) => others.iter().flat_map(|id| both(leader, id)).collect(),
        // A follower misses messages of the leader. Then it starts an election before it has learned the missing slots.
        // In a cluster of five nodes, it is cut off together with the leader instead.
        (3, 0) => vec![Choice::Cut(leader, rival)],
        (3, 1) if members.len() < 5 => healed.chain([campaigns(rival)]).collect(),
        (3, 1) => {
            let apart = others.without(rival);
            let cut = apart.iter().flat_map(|id| [both(leader, id), both(rival, id)]).flatten();
            healed.chain(cut).collect()
        }
        // One node after the other starts an election.
        (4, _) => vec![campaigns(rival)],
        _ => Vec::new(),
    }
}
