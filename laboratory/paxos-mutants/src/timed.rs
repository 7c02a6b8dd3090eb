//! Tests in virtual time, for lease bugs and for bugs that keep every safety rule but prevent progress.
//!
//! A run that makes no progress doesn't violate any invariant, so these tests use a deadline instead. Each mutant (a
//! replica with one broken rule, named by a code such as M11) has a *timed scenario*, in which a fixed set of links
//! works and delivers every message within 30 ticks. A tick is one millisecond. By the deadline, a value must have been
//! learned, or the right node must be the leader.
//!
//! This works only because the delays are bounded. If messages can take arbitrarily long, no deterministic protocol can
//! guarantee progress (Fischer, Lynch and Paterson, 1985).

use std::{
    ops::{Range, RangeInclusive},
    time::Duration,
};

use paxos_messages::{Ballot, Timed, Timeouts, Tunable as _, Tuning, single::Record};
use paxos_models::simulated::{Clocked, Schedule};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{
    World,
    timed::{Conditions, Kind, simulate_under},
};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::{Mutant, RunFailure, Subject, Wrong, WrongLog, scenario::parse_request};

/// Finds the first of `seeds` in which `mutant`'s timed scenario misses its deadline or violates an invariant, and
/// describes the failure. If `inject_bug` is false, the correct replica runs in place of the mutant.
///
/// # Panics
///
/// If the mutant has no timed scenario. Only mutants with `Exposure::Liveness` or `Exposure::Leases` have one.
pub(crate) fn simulate_timed(mutant: Mutant, inject_bug: bool, mut seeds: Range<u64>) -> Option<(u64, RunFailure)> {
    let bug = inject_bug.then_some(mutant);
    seeds.find_map(|seed| {
        let scenario = TimedScenario::for_mutant(mutant, seed);
        let basic = |id, quorums| with_old_promise(mutant, id, paxos_basic::Replica::<char>::new(id, quorums));
        let wrong_basic = |id, quorums| with_old_promise(mutant, id, Wrong::<char>::new(bug, id, quorums));
        let multi = |id, quorums| {
            paxos_multi::Replica::<char>::new(id, quorums, paxos_multi::Options::default()).tuned(Tuning::NONE)
        };

        let failed = match (mutant.protocol(), inject_bug) {
            ("basic", false) => scenario.fails(basic),
            ("basic", true) => scenario.fails(wrong_basic),
            (_, false) => scenario.fails(|id, quorums| multi(id, quorums).leased(mutant.has_leases())),
            (_, true) => scenario.fails(|id, quorums| WrongLog::<char>::new(bug, id, quorums)),
        };

        if !failed {
            return None;
        }

        let failure = match mutant.violated_invariant() {
            Some(invariant) => RunFailure::Violates(invariant),
            None => RunFailure::Late { deadline: scenario.deadline },
        };
        Some((seed, failure))
    })
}

/// Prepares `node` for the scenarios of M11 and V2, in which one node has already promised a high ballot that node 3
/// opened and then abandoned.
fn with_old_promise<P: Process<Record = Record<char>>>(mutant: Mutant, id: NodeId, mut node: P) -> P {
    let round = match (mutant, id) {
        (Mutant::M11, NodeId(3)) => 9,
        (Mutant::V2, NodeId(2)) => 60,
        _ => return node,
    };
    node.replay(Record::Promised(Ballot { round, node: NodeId(3) }));
    node
}

/// The scheduled events of a timed run. All times are in ticks.
struct TimedScenario {
    mutant: Mutant,
    seed: u64,
    node_count: u8,
    /// The requests, as `(time, node, text)`.
    requests: Vec<(u64, u8, String)>,
    /// The link failures, as `(time, node, peers that it is cut off from)`.
    cuts: Vec<(u64, u8, NodeSet)>,
    /// The time from which the deadline is measured.
    start: u64,
    deadline: u64,
}

/// The tick at which links fail in a cluster with a leader.
const CUT_TIME: u64 = 1_000;

impl TimedScenario {
    fn for_mutant(mutant: Mutant, seed: u64) -> Self {
        let all_nodes = NodeSet::first(3);
        let request = |at, node, text: &str| (at, node, text.to_owned());
        let propose = request(0, 1, "propose a");
        let campaign = request(0, 1, "campaign");
        let base =
            Self { mutant, seed, node_count: 3, requests: Vec::new(), cuts: Vec::new(), start: 0, deadline: 1_000 };

        match mutant {
            // Node 3 has promised one of its own ballots and then abandoned it. The other two nodes form a quorum, so
            // no retry is needed, and the deadline comes before the first timer can fire.
            Mutant::M11 => Self { requests: vec![propose], deadline: 49, ..base },
            // Two proposers compete. Their values are large, so an `Accept` takes up to three times as long as any
            // other message. A proposer that is refused must back off for a random time to let the other one finish.
            Mutant::M12 => {
                let rival_proposal = request(25 + seed % 7, 2, "propose b");
                Self { requests: vec![propose, rival_proposal], deadline: 5_000, ..base }
            }
            // Node 2 has promised a much higher ballot to node 3, which is cut off. The refusal reports that ballot, so
            // node 1 can pick a higher one for its next attempt.
            Mutant::V2 => Self { requests: vec![propose], cuts: vec![(0, 3, all_nodes)], ..base },
            // The quorum-loss scenario (OmniPaxos, §2): only node 3's links still work. It is the only node that can
            // reach a quorum, so it must be elected even though it receives heartbeats from node 1.
            Mutant::V1 => {
                let others = NodeSet::first(5).without(NodeId(3));
                let cuts = others.iter().map(|id| (CUT_TIME, id.0, others)).collect();
                Self { node_count: 5, requests: vec![campaign], cuts, start: CUT_TIME, deadline: 5_000, ..base }
            }
            // The chained scenario (OmniPaxos, §2): the link between nodes 1 and 3 is cut. Node 1 still forms a quorum
            // with node 2, so no other node may be elected.
            Mutant::V3 => {
                let cuts = vec![(CUT_TIME, 1, NodeSet::only(NodeId(3)))];
                Self { requests: vec![campaign], cuts, start: CUT_TIME, deadline: 5_000, ..base }
            }
            // Node 1 leads with a lease and can't reach node 2, which is campaigning. When node 1's last link fails,
            // its lease remains valid for a while. If node 2 gets `b` chosen during that time, node 1 serves reads that
            // miss `b`. With leases, no node votes during the first 200 ticks, so node 1 starts its election after
            // that.
            Mutant::L10 => {
                let isolated_at = 2 * CUT_TIME + seed % 40; // at any moment between two heartbeats
                let reads = (0..100).map(|read| request(isolated_at + 10 * read, 1, &format!("read {read}")));
                let proposals = (1..10).map(|number| request(isolated_at + 20 * number, 2, "propose b"));
                let campaigns = [request(205, 1, "campaign"), request(isolated_at, 2, "campaign")];

                let requests = campaigns.into_iter().chain(reads).chain(proposals).collect();
                let cuts = vec![(CUT_TIME, 1, NodeSet::only(NodeId(2))), (isolated_at, 1, all_nodes)];
                Self { requests, cuts, start: isolated_at, ..base }
            }
            // Like L10, but nodes crash at random times, and leases outlast most restarts. Node 3 can restart after it
            // has confirmed node 1's lease, while node 2 is campaigning.
            Mutant::L11 => {
                let isolated_at = 2_150 + seed % 40;
                let repeat_every = |interval: u64, node, text: &str| -> Vec<_> {
                    (0..800 / interval).map(|count| request(isolated_at + interval * count, node, text)).collect()
                };

                let mut requests = vec![request(1_005, 1, "campaign")];
                requests.extend(repeat_every(50, 2, "campaign"));
                requests.extend(repeat_every(10, 2, "propose b"));
                requests.extend(repeat_every(10, 1, "read 1"));

                let cuts = vec![(1_100, 1, NodeSet::only(NodeId(2))), (isolated_at, 1, all_nodes)];
                Self { requests, cuts, start: isolated_at, ..base }
            }
            _ => unreachable!("{mutant} does not need clocks"),
        }
    }

    /// Runs the scenario with the nodes that `make` creates. Returns whether they miss the deadline or violate an
    /// invariant.
    fn fails<P: Subject<Timer: Clocked>>(&self, make: impl Fn(NodeId, Quorums) -> P) -> bool {
        let mut requests: Vec<_> = self.requests.iter().collect();
        requests.sort_by_key(|(at, ..)| *at);
        let requests = requests.into_iter().map(|(at, id, text)| (ticks(*at), NodeId(*id), parse_request(text)));

        let directed_links = |(at, id, others): &(u64, u8, NodeSet)| {
            let at = ticks(*at);
            let id = NodeId(*id);
            others.without(id).iter().flat_map(move |other| [(at, id, other), (at, other, id)]).collect::<Vec<_>>()
        };
        let schedule = Schedule {
            quorums: Quorums::majority(NodeSet::first(self.node_count)).expect("the cluster has nodes"),
            make,
            clock: if self.mutant == Mutant::L11 { slow_clock } else { |_, timer: P::Timer| timer.takes() },
            requests: requests.collect(),
            cuts: self.cuts.iter().flat_map(directed_links).collect(),
            end: ticks(self.start + self.deadline),
        };

        let run = simulate_under(&schedule, self.conditions(), self.seed, &mut ());
        run.violation.is_some() || missing_progress(self.mutant, &run.world).is_some()
    }

    /// Returns the scenario's link latencies, transmission costs and random crashes.
    fn conditions(&self) -> Conditions {
        let mut conditions = Conditions::calm(self.node_count.into());
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        for (from, row) in conditions.latency.iter_mut().enumerate() {
            for (to, latency) in row.iter_mut().enumerate() {
                let delay = match self.mutant {
                    Mutant::M11 if from.max(to) == 2 => 1, // node 3 has index 2, and its refusal arrives first
                    Mutant::M12 => 10,
                    _ => rng.random_range(2..=10),
                };
                *latency = delay * NANOS_PER_TICK;
            }
        }

        conditions.costs.byte = if self.mutant == Mutant::M12 { 10 * NANOS_PER_TICK } else { 0 };
        if self.mutant == Mutant::L11 {
            let mean_crash_interval = 3_000 * NANOS_PER_TICK;
            conditions.strikes = vec![(Kind::Crashed, mean_crash_interval)];
        }
        conditions
    }
}

/// Returns a timer's duration in a cluster whose election timeout is at least one second.
fn slow_clock(_: NodeId, timer: impl Timed) -> RangeInclusive<Duration> {
    let heartbeat = ticks(40);
    timer.length(&Timeouts { heartbeat, election: ticks(1_000)..=ticks(1_400), retry: heartbeat..=heartbeat })
}

const NANOS_PER_TICK: u64 = 1_000_000;

const fn ticks(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Describes the progress that should have been made by the end of the run but wasn't. Returns `None` if nothing is
/// missing.
pub(crate) fn missing_progress<P: Subject>(mutant: Mutant, world: &World<P>) -> Option<&'static str> {
    let leader_ballot = |node| world.process(NodeId(node)).leads();
    let first_ballot = Some(Ballot { round: 1, node: NodeId(1) });
    match mutant {
        Mutant::V1 => leader_ballot(3).is_none().then_some("node 3 reaches all nodes, but follows no leader"),
        Mutant::V3 => {
            (leader_ballot(1) != first_ballot).then_some("a leader that reaches a quorum is replaced again and again")
        }
        Mutant::L10 | Mutant::L11 => None, // these are safety bugs
        _ => world.history().learned().is_empty().then_some("no node has learned a value"),
    }
}
