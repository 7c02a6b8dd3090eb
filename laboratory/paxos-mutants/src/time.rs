//! Tests in virtual time: for mutants that keep all safety rules but prevent progress, and for leases.
//!
//! A run without progress violates no invariant. So these tests use a deadline instead. Each mutant has a *situation*.
//! In it, a fixed set of links works, and every message on these links arrives within 30 ticks, which are milliseconds.
//! At the deadline, a value must be learned, or the right node must lead.
//!
//! This is possible only because the delays are limited. If every message can take any time, no deterministic protocol
//! can guarantee progress (Fischer, Lynch and Paterson, 1985).

use std::{
    ops::{Range, RangeInclusive},
    time::Duration,
};

use paxos_messages::{Ballot, Timed, Timeouts, single::Record};
use paxos_models::simulated::{Clocked, Schedule};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{
    World,
    timed::{Conditions, Kind, simulate_under},
};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::{Mutant, Subject, Wrong, WrongLog, scenario::parse_request};

/// The first of `seeds` in which the situation of `mutant` misses its deadline or violates an invariant, and which of
/// them. If `is_wrong` is false, the correct replica takes the place of the mutant.
///
/// # Panics
///
/// If the mutant has no situation. Only the mutants of `Home::Time` and `Home::Clocks` have one.
pub(crate) fn late(mutant: Mutant, is_wrong: bool, mut seeds: Range<u64>) -> Option<(u64, String)> {
    let wrong = is_wrong.then_some(mutant);
    seeds.find_map(|seed| {
        let situation = Situation::of(mutant, seed);
        let basic = |id, quorums| with_old_promise(mutant, id, paxos_basic::Replica::<char>::new(id, quorums));
        let wrong_basic = |id, quorums| with_old_promise(mutant, id, Wrong::<char>::new(wrong, id, quorums));
        let multi = |id, quorums| paxos_multi::Replica::<char>::new(id, quorums, paxos_multi::Options::default());
        let misses = match (mutant.protocol(), is_wrong) {
            ("basic", false) => situation.misses(basic),
            ("basic", true) => situation.misses(wrong_basic),
            (_, false) => situation.misses(|id, quorums| multi(id, quorums).leased(mutant.has_leases())),
            (_, true) => situation.misses(|id, quorums| WrongLog::<char>::new(wrong, id, quorums)),
        };
        let late = || format!("late after {} ticks", situation.deadline);
        misses.then(|| (seed, mutant.breaks().map_or_else(late, |invariant| invariant.to_string())))
    })
}

/// In the situations of M11 and V2, a node has promised a high ballot of node 3, and node 3 does not continue with this
/// ballot.
fn with_old_promise<P: Process<Record = Record<char>>>(mutant: Mutant, id: NodeId, mut node: P) -> P {
    let round = match (mutant, id) {
        (Mutant::M11, NodeId(3)) => 9,
        (Mutant::V2, NodeId(2)) => 60,
        _ => return node,
    };
    node.replay(Record::Promised(Ballot { round, node: NodeId(3) }));
    node
}

/// The planned events of a run. All times are in ticks.
struct Situation {
    mutant: Mutant,
    seed: u64,
    nodes: u8,
    /// The requests, each with its time and its node.
    requests: Vec<(u64, u8, String)>,
    /// The links that fail: the time, a node, and the nodes from which it is cut off.
    cuts: Vec<(u64, u8, NodeSet)>,
    /// The time from which the deadline counts.
    start: u64,
    deadline: u64,
}

/// The time at which links fail in a cluster with a leader.
const CUT: u64 = 1_000;

impl Situation {
    fn of(mutant: Mutant, seed: u64) -> Self {
        let all = NodeSet::first(3);
        let request = |at, node, text: &str| (at, node, text.to_owned());
        let (propose, campaign) = (request(0, 1, "propose a"), request(0, 1, "campaign"));
        let (requests, cuts, start, deadline) = match mutant {
            // Node 3 has promised a ballot of its own, and does not continue with it. The other two nodes are a quorum,
            // so no timer is needed. The deadline comes before the first timer can fire.
            Mutant::M11 => (vec![propose], vec![], 0, 49),
            // There are two proposers. Their values are large, so an `Accept` takes up to three times as long as any
            // other message. A refused proposer must wait for a random time, so that the other one can finish.
            Mutant::M12 => (vec![propose, request(25 + seed % 7, 2, "propose b")], vec![], 0, 5_000),
            // Node 2 has promised a much higher ballot to node 3, which is cut off. The refusal names this ballot, so
            // the next ballot of node 1 can be above it.
            Mutant::V2 => (vec![propose], vec![(0, 3, all)], 0, 1_000),
            // Quorum loss (OmniPaxos, §2): only the links of node 3 still work. It alone reaches a quorum, so it must
            // be elected, although it receives the heartbeats of node 1.
            Mutant::V1 => {
                let others = NodeSet::first(5).without(NodeId(3));
                (vec![campaign], others.iter().map(|id| (CUT, id.0, others)).collect(), CUT, 5_000)
            }
            // Chained (OmniPaxos, §2): the link between nodes 1 and 3 is cut. Node 1 still reaches a quorum with node
            // 2, so no other node may be elected.
            Mutant::V3 => (vec![campaign], vec![(CUT, 1, NodeSet::only(NodeId(3)))], CUT, 5_000),
            // Node 1 leads with a lease, and cannot reach node 2, which asks for votes. When the last link of node 1
            // fails, its lease goes on for a while. If node 2 gets `b` chosen in this time, node 1 answers reads
            // without `b`. With leases, no node votes in the first 200 ticks, so node 1 starts its election after them.
            Mutant::L10 => {
                let alone = 2 * CUT + seed % 40; // at any moment between two heartbeats
                let reads = (0..100).map(|read| request(alone + 10 * read, 1, &format!("read {read}")));
                let proposals = (1..10).map(|number| request(alone + 20 * number, 2, "propose b"));
                let first = [request(205, 1, "campaign"), request(alone, 2, "campaign")];
                let requests = first.into_iter().chain(reads).chain(proposals).collect();
                (requests, vec![(CUT, 1, NodeSet::only(NodeId(2))), (alone, 1, all)], alone, 1_000)
            }
            // The same with nodes that crash at random times, and with leases that last longer than most restarts. Node
            // 3 can restart after it has confirmed the lease of node 1, and while node 2 asks for votes.
            Mutant::L11 => {
                let alone = 2_150 + seed % 40;
                let every = |pause: u64, node, text: &str| {
                    (0..800 / pause).map(|count| request(alone + pause * count, node, text)).collect::<Vec<_>>()
                };
                let first = vec![request(1_005, 1, "campaign")];
                let requests = [first, every(50, 2, "campaign"), every(10, 2, "propose b"), every(10, 1, "read 1")];
                (requests.concat(), vec![(1_100, 1, NodeSet::only(NodeId(2))), (alone, 1, all)], alone, 1_000)
            }
            _ => unreachable!("{mutant} does not need clocks"),
        };
        let nodes = if mutant == Mutant::V1 { 5 } else { 3 };
        Self { mutant, seed, nodes, requests, cuts, start, deadline }
    }

    /// Whether the nodes that `make` creates miss the deadline, or violate an invariant.
    fn misses<P: Subject<Timer: Clocked>>(&self, make: impl Fn(NodeId, Quorums) -> P) -> bool {
        let mut requests: Vec<_> = self.requests.iter().collect();
        requests.sort_by_key(|(at, ..)| *at);
        let requests = requests.into_iter().map(|(at, id, text)| (ticks(*at), NodeId(*id), parse_request(text)));
        let links = |(at, id, others): &(u64, u8, NodeSet)| {
            let (at, id) = (ticks(*at), NodeId(*id));
            others.without(id).iter().flat_map(move |other| [(at, id, other), (at, other, id)]).collect::<Vec<_>>()
        };
        let schedule = Schedule {
            quorums: Quorums::majority(NodeSet::first(self.nodes)).expect("the cluster has nodes"),
            make,
            clock: if self.mutant == Mutant::L11 { slow } else { |_, timer: P::Timer| timer.takes() },
            requests: requests.collect(),
            cuts: self.cuts.iter().flat_map(links).collect(),
            end: ticks(self.start + self.deadline),
        };
        let mut conditions = Conditions::calm(self.nodes.into());
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        for (from, row) in conditions.latency.iter_mut().enumerate() {
            for (to, latency) in row.iter_mut().enumerate() {
                let delay = match self.mutant {
                    Mutant::M11 if from.max(to) == 2 => 1, // the refusal of node 3 arrives first
                    Mutant::M12 => 10,
                    _ => rng.random_range(2..=10),
                };
                *latency = delay * TICK;
            }
        }
        conditions.costs.byte = if self.mutant == Mutant::M12 { 10 * TICK } else { 0 };
        if self.mutant == Mutant::L11 {
            conditions.strikes = vec![(Kind::Crashed, 3_000 * TICK)];
        }
        let run = simulate_under(&schedule, conditions, self.seed, &mut ());
        run.violation.is_some() || missing_progress(self.mutant, &run.world).is_some()
    }
}

/// The length of a timer with an election timeout of at least a second.
fn slow(_: NodeId, timer: impl Timed) -> RangeInclusive<Duration> {
    let heartbeat = ticks(40);
    timer.length(&Timeouts { heartbeat, election: ticks(1_000)..=ticks(1_400), retry: heartbeat..=heartbeat })
}

/// A tick in nanoseconds.
const TICK: u64 = 1_000_000;

const fn ticks(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// The progress that is missing at the end of a run, in words. `None` if nothing is missing.
pub(crate) fn missing_progress<P: Subject>(mutant: Mutant, world: &World<P>) -> Option<&'static str> {
    let leads = |node| world.process(NodeId(node)).leads();
    let first = Some(Ballot { round: 1, node: NodeId(1) });
    match mutant {
        Mutant::V1 => leads(3).is_none().then_some("node 3 reaches all nodes, but follows no leader"),
        Mutant::V3 => (leads(1) != first).then_some("a leader that reaches a quorum is replaced again and again"),
        Mutant::L10 | Mutant::L11 => None, // mistakes of safety
        _ => world.history().learned().is_empty().then_some("no node has learned a value"),
    }
}
