//! Random simulation of mutants: tries seeds until one shows the mistake.
//!
//! The checker searches all runs of a small cluster, but a simulation only tries random runs. The kill matrix shows
//! which mutants a simulation finds, and the first seed that finds each of them.

use std::ops::Range;

use paxos_messages::Tuning;
use paxos_models::simulated::graph_bounds;
use paxos_process::NodeId;
use paxos_sim::{Bounds, Choice, Invariant, Random, World};

use crate::{
    Make, Mutant, Options, Scenario, Subject, Visitor, pushed,
    scenario::parse_request,
    stopped::unless_stopped,
    visit,
    worlds::{OfMutants, visit_changeable},
};

/// The first of `seeds` in which the mutant `wrong` violates an invariant or stops at an assertion, with the name of
/// the invariant or the panic message. The cluster has the size of `scenario`. If `wrong` is `None`, the nodes are the
/// real replicas, without any code for mutants.
pub(crate) fn simulate(scenario: Scenario, wrong: Option<Mutant>, seeds: Range<u64>) -> Option<(u64, String)> {
    if scenario.changes().next().is_some() {
        let window = scenario.window().unwrap_or(Options::default().log.window);
        return visit_changeable(
            scenario.protocol,
            wrong,
            paxos_multi::Options { window, retain: 0 },
            Simulate(scenario, seeds),
        );
    }
    visit(scenario.protocol, wrong, &Options::default(), OfMutants(Simulate(scenario, seeds)))
}

struct Simulate(Scenario, Range<u64>);

impl Visitor<char> for Simulate {
    type Output = Option<(u64, String)>;

    fn tuning(&self) -> Tuning {
        self.0.tuning
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> Self::Output {
        let Self(scenario, mut seeds) = self;
        seeds.find_map(|seed| {
            let mut world = scenario.random_world(make);
            let violated = unless_stopped(|| match scenario.protocol {
                "cas" => one_register(seed, &mut world),
                "epaxos" => one_graph(seed, &mut world),
                _ if scenario.is_log => one_log(seed, &scenario, &mut world),
                _ => pushed::decision(seed, &mut world, (&Invariant::ALL, true), &mut ()),
            });
            let broken = violated.map_or_else(Some, |violated| violated.map(|invariant| invariant.to_string()));
            Some((seed, broken?))
        })
    }
}

/// Runs one register. In each of four rounds, one node writes, deletes and removes the register, and the next node
/// appends to it. Timers, duplicates, lost messages, crashes and cut links are possible.
fn one_register<P: Subject>(seed: u64, world: &mut World<P>) -> Option<Invariant> {
    let members = world.setting().quorums.members();
    let round = |turn: u64| {
        let [here, next] = [0, 1].map(|step| NodeId(((seed + turn + step) % members.len() as u64 + 1) as u8));
        let put = format!("x put {turn}");
        [(here, put.as_str()), (here, "x delete"), (here, "collect x"), (next, "x append a")]
            .map(|(id, text)| (id, parse_request(text)))
    };
    let (fires, duplicates, drops, crashes, cuts) = (20, 20, 20, 2, 10);
    let all = Bounds::requests((0..4).flat_map(round).collect());
    let bounds = Bounds { ahead: 1, fires, duplicates, drops, crashes, cuts, may_crash: members, ..all };
    Random::new(seed).run(world, &bounds, &Invariant::ALL, 800, &mut Vec::new(), &mut ()).violated
}

/// Runs eight commands of Egalitarian Paxos, with recoveries and all faults.
fn one_graph<P: Subject>(seed: u64, world: &mut World<P>) -> Option<Invariant> {
    let Bounds { requests, ahead, fires, duplicates, drops, crashes, cuts, may_crash, .. } =
        graph_bounds(world.setting().quorums.members().len() as u8, 8);
    let all = Bounds::requests(requests.iter().map(|(id, request)| (*id, parse_request(request))).collect());
    let bounds = Bounds { ahead, fires, duplicates, drops, crashes, cuts, may_crash, ..all };
    Random::new(seed).run(world, &bounds, &Invariant::ALL, 800, &mut Vec::new(), &mut ()).violated
}

/// Runs a log. Every leader receives commands and reads, turn after turn. All faults are possible, and in some seeds a
/// node can also lose its disk. If the scenario changes the members, the leaders also receive these changes, and make
/// snapshots.
fn one_log<P: Subject>(seed: u64, scenario: &Scenario, world: &mut World<P>) -> Option<Invariant> {
    let members = world.setting().quorums.members();
    let none = Bounds::requests(Vec::new());
    let (fires, duplicates, drops, crashes, cuts) = (10_000, 100, 100, 10, 60);
    // Only a protocol with a recovery rule survives the loss of a disk.
    let recovers = world.process(NodeId(1)).without_memory(1).is_some();
    let losses = u16::from(recovers && seed.is_multiple_of(4));
    let bounds = Bounds { fires, duplicates, drops, crashes, losses, cuts, may_crash: members, ..none };
    let leaders = |world: &World<P>| -> Vec<NodeId> {
        members.iter().filter(|id| world.is_up(*id) && world.process(*id).leads().is_some()).collect()
    };
    let mut random = Random::new(seed).ticking();
    for turn in 0..60_u32 {
        let violated = random.run(world, &bounds, &Invariant::ALL, 10, &mut Vec::new(), &mut ()).violated;
        if violated.is_some() {
            return violated;
        }
        for leader in leaders(world) {
            let value = char::from_u32(u32::from('A') + turn).expect("60 turns should stay within ASCII");
            // If the seed is odd, reads are rare. In every third seed, there are periods without proposals.
            let read = (seed.is_multiple_of(2) || turn % 5 == 4).then(|| parse_request(format_args!("read {turn}")));
            let proposed = (!seed.is_multiple_of(3) || turn % 9 < 4).then(|| P::wants(value));
            let changes = scenario.changes().filter(|_| seed % 20 <= turn.into()).map(parse_request);
            let learned = scenario.changes().next().map(|_| world.process(leader).memory().from);
            let compact = learned.map(|learned| parse_request(format_args!("compact {learned} state")));
            for request in changes.chain(read).chain(proposed).chain(compact) {
                world.apply(&Choice::Request(leader, request), &mut ());
            }
        }
        // Depending on the seed, targeted events come in every turn, or only in every third or sixth. Some events need
        // more than one turn to have an effect.
        let every = [1, 3, 6][(seed / 5 % 3) as usize];
        if turn % every == 0 {
            let leader = leaders(world).first().copied();
            pushed::log((seed, (turn / every) as usize), world, leader, &mut ());
        }
        let violated = world.newly_violated(&Invariant::ALL);
        if violated.is_some() {
            return violated;
        }
    }
    None
}
