//! The simulation layer, which tries random runs of a mutant (a replica with one broken rule) until one exposes its
//! bug.
//!
//! Unlike the model checker, which searches all runs of a small cluster, a simulation only samples runs. The kill
//! matrix shows which mutants it detects, and the first seed that detects each one.

use std::ops::Range;

use paxos_messages::Tuning;
use paxos_models::simulated::epaxos_bounds;
use paxos_process::NodeId;
use paxos_sim::{Bounds, Choice, Invariant, Random, World};

use crate::{
    Make, Mutant, Options, RunFailure, Scenario, Subject, Visitor,
    panics::catch_panic,
    protocols::{OnlyMutantProtocols, visit_reconfigurable},
    scenario::parse_request,
    targeted_events, visit,
};

/// The maximum length of a CASPaxos or Egalitarian Paxos run.
const MAX_CHOICES: usize = 800;

/// The number of turns in a log's run. A turn consists of random choices, requests to the leaders and targeted events.
const LOG_TURNS: u32 = 60;
const CHOICES_PER_LOG_TURN: usize = 10;

/// Finds the first of `seeds` in which the mutant violates an invariant or panics. Returns the seed, and either the
/// invariant or the panic message. `scenario` gives the size of the cluster. If `bug` is `None`, the nodes are the
/// real replicas, without any mutant code.
pub(crate) fn simulate(scenario: Scenario, bug: Option<Mutant>, seeds: Range<u64>) -> Option<(u64, RunFailure)> {
    if scenario.membership_changes().next().is_some() {
        let window = scenario.window().unwrap_or(Options::default().log.window);
        let log_options = paxos_multi::Options { window, retain: 0 };
        return visit_reconfigurable(scenario.protocol, bug, log_options, Simulation { scenario, seeds });
    }

    visit(scenario.protocol, bug, &Options::default(), OnlyMutantProtocols(Simulation { scenario, seeds }))
}

/// A visitor that simulates each seed in the range until one fails.
struct Simulation {
    scenario: Scenario,
    seeds: Range<u64>,
}

impl Visitor<char> for Simulation {
    type Output = Option<(u64, RunFailure)>;

    fn tuning(&self) -> Tuning {
        self.scenario.tuning
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> Self::Output {
        let Self { scenario, mut seeds } = self;
        let propose_twice = true;

        seeds.find_map(|seed| {
            let mut world = scenario.random_world(make);
            let result = catch_panic(|| match scenario.protocol {
                "cas" => run_register(seed, &mut world),
                "epaxos" => run_epaxos(seed, &mut world),
                _ if scenario.is_log => run_log(seed, &scenario, &mut world),
                _ => targeted_events::run_decision(seed, &mut world, (&Invariant::ALL, propose_twice), &mut ()),
            });

            match result {
                Ok(None) => None,
                Ok(Some(invariant)) => Some((seed, RunFailure::Violates(invariant))),
                Err(panic_message) => Some((seed, RunFailure::Panic(panic_message))),
            }
        })
    }
}

/// Simulates one CASPaxos register, with timeouts, duplicates, lost messages, crashes and cut links. In each of four
/// rounds, one node writes, deletes and removes the register, and the next node appends to it.
fn run_register<P: Subject>(seed: u64, world: &mut World<P>) -> Option<Invariant> {
    let members = world.setting().quorums.members();
    let round_requests = |round: u64| {
        let pick_node = |offset: u64| NodeId(((seed + round + offset) % members.len() as u64 + 1) as u8);
        let writer = pick_node(0);
        let appender = pick_node(1);
        let put = format!("x put {round}");
        [(writer, put.as_str()), (writer, "x delete"), (writer, "collect x"), (appender, "x append a")]
            .map(|(id, text)| (id, parse_request(text)))
    };

    let bounds = Bounds {
        ahead: 1,
        fires: 20,
        duplicates: 20,
        drops: 20,
        crashes: 2,
        cuts: 10,
        may_crash: members,
        ..Bounds::requests((0..4).flat_map(round_requests).collect())
    };
    Random::new(seed).run(world, &bounds, &Invariant::ALL, MAX_CHOICES, &mut Vec::new(), &mut ()).violated
}

/// Simulates Egalitarian Paxos, with recoveries and all kinds of faults.
fn run_epaxos<P: Subject>(seed: u64, world: &mut World<P>) -> Option<Invariant> {
    let node_count = world.setting().quorums.members().len() as u8;
    let command_count = 8;
    let Bounds { requests, ahead, fires, duplicates, drops, crashes, cuts, may_crash, .. } =
        epaxos_bounds(node_count, command_count);

    let request_bounds = Bounds::requests(requests.iter().map(|(id, request)| (*id, parse_request(request))).collect());
    let bounds = Bounds { ahead, fires, duplicates, drops, crashes, cuts, may_crash, ..request_bounds };
    Random::new(seed).run(world, &bounds, &Invariant::ALL, MAX_CHOICES, &mut Vec::new(), &mut ()).violated
}

/// Simulates a replicated log under all kinds of faults, which for some seeds include losing a disk. Every leader
/// receives commands and reads, turn after turn. If the scenario has membership changes, the leaders also receive those
/// and take snapshots.
fn run_log<P: Subject>(seed: u64, scenario: &Scenario, world: &mut World<P>) -> Option<Invariant> {
    let members = world.setting().quorums.members();
    // Only a protocol with a recovery rule survives the loss of a disk.
    let can_recover = world.process(NodeId(1)).without_memory(1).is_some();
    let losses = u16::from(can_recover && seed.is_multiple_of(4));

    let bounds = Bounds {
        fires: 10_000,
        duplicates: 100,
        drops: 100,
        crashes: 10,
        losses,
        cuts: 60,
        may_crash: members,
        ..Bounds::requests(Vec::new())
    };
    let current_leaders = |world: &World<P>| -> Vec<NodeId> {
        members.iter().filter(|id| world.is_up(*id) && world.process(*id).leads().is_some()).collect()
    };

    let mut random = Random::new(seed).ticking();
    for turn in 0..LOG_TURNS {
        let violated =
            random.run(world, &bounds, &Invariant::ALL, CHOICES_PER_LOG_TURN, &mut Vec::new(), &mut ()).violated;
        if violated.is_some() {
            return violated;
        }

        for leader in current_leaders(world) {
            for request in leader_requests(seed, turn, scenario, world.process(leader)) {
                world.apply(&Choice::Request(leader, request), &mut ());
            }
        }

        // Depending on the seed, targeted events happen in every turn, every third turn or every sixth, because some
        // events need more than one turn to take effect.
        let turns_per_event = [1, 3, 6][(seed / 5 % 3) as usize];
        if turn % turns_per_event == 0 {
            let leader = current_leaders(world).first().copied();
            targeted_events::inject_log_events((seed, (turn / turns_per_event) as usize), world, leader, &mut ());
        }

        let violated = world.newly_violated(&Invariant::ALL);
        if violated.is_some() {
            return violated;
        }
    }
    None
}

/// Returns the requests that `leader` receives in `turn`.
fn leader_requests<P: Subject>(seed: u64, turn: u32, scenario: &Scenario, leader: &P) -> Vec<P::Request> {
    let mut requests = Vec::new();

    let first_turn_with_changes = seed % 20;
    if u64::from(turn) >= first_turn_with_changes {
        requests.extend(scenario.membership_changes().map(parse_request::<P::Request>));
    }

    // Odd seeds rarely read, and every third seed has periods without proposals.
    if seed.is_multiple_of(2) || turn % 5 == 4 {
        requests.push(parse_request(format_args!("read {turn}")));
    }
    if !seed.is_multiple_of(3) || turn % 9 < 4 {
        let value = char::from_u32(u32::from('A') + turn).expect("60 turns should stay within ASCII");
        requests.push(P::wants(value));
    }

    if scenario.membership_changes().next().is_some() {
        let learned = leader.memory().from;
        requests.push(parse_request(format_args!("compact {learned} state")));
    }
    requests
}
