//! The kill matrix, which gives the result of every test layer for every mutant. A *mutant* is a replica with one
//! broken rule, and has a code such as S2.
//!
//! A layer *kills* a mutant if it detects the bug. A layer that can't observe the bug at all is *blind* to the mutant,
//! and the matrix gives the reason. If a layer could observe the bug but doesn't find it within its bounds, the mutant
//! *survives*. This file defines which layers must kill which mutants. If a layer misses one of them, both a test and
//! `cargo paxos mutants` fail.

use std::{collections::BTreeSet, fmt, iter, ops::Range};

use paxos_sim::Invariant;

use crate::{
    Exposure, Kill, Miss, Mutant, Outcome, RunFailure, ScriptResult, clients, panics::catch_panic, replay,
    replay_golden_scripts, replay_with_mutant, search_disk_runs, shortest_run, simulation::simulate,
    timed::simulate_timed, unit::failing_unit_tests, wrong_disk::simulate_disk,
};

/// A layer of tests. The layers range from testing a single node to checking the responses that clients receive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Layer {
    /// Unit tests, each of which checks one rule by sending a few messages to one node.
    Unit,
    /// A stored run, which makes the same choices every time.
    Script,
    /// The model checker, which searches all runs of a small cluster.
    Checker,
    /// Random runs, which fail if an invariant is violated, a node panics, the nodes' states differ or a deadline is
    /// missed.
    Simulation,
    /// Random runs, which fail if clients receive incorrect responses or a node panics.
    Linearizability,
}

impl Layer {
    /// All layers, in order.
    pub const ALL: [Self; 5] = [Self::Unit, Self::Script, Self::Checker, Self::Simulation, Self::Linearizability];

    /// The name of the layer.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unit => "unit",
            Self::Script => "script",
            Self::Checker => "checker",
            Self::Simulation => "simulation",
            Self::Linearizability => "linearizability",
        }
    }

    /// The reason why this layer can't observe `mutant`'s bug, as `paxos mutants --json` reports it, or `None` if it
    /// can.
    #[must_use]
    pub fn blind_to(self, mutant: Mutant) -> Option<&'static str> {
        self.blindness_reasons(mutant).map(|[json_reason, _]| json_reason)
    }

    /// Like [`blind_to`](Self::blind_to), but worded for human readers.
    #[must_use]
    pub fn why_blind(self, mutant: Mutant) -> Option<&'static str> {
        self.blindness_reasons(mutant).map(|[_, readable_reason]| readable_reason)
    }

    /// Returns both wordings of the reason: first for JSON, then for human readers.
    fn blindness_reasons(self, mutant: Mutant) -> Option<[&'static str; 2]> {
        let reasons = match (self, mutant.exposure()) {
            (Self::Checker, Exposure::StoredRun(..)) => [
                "its shortest run is too long: there are too many runs of this length",
                "exposing it takes a long run, and there are too many runs of that length to search",
            ],
            (Self::Linearizability, _) if mutant.changes_members() => [
                "the members of this store do not change",
                "it only appears during a membership change, and these runs don't have any",
            ],
            (Self::Simulation, Exposure::Clients) if mutant == Mutant::S2 => return None, // the nodes' states diverge
            (Self::Checker | Self::Simulation, Exposure::Clients) => [
                "the invariants do not check the answers to clients",
                "the invariants don't cover the responses to clients",
            ],
            (Self::Checker | Self::Linearizability, Exposure::Leases(_)) => [
                "a lease needs clocks, and these runs have none",
                "leases depend on clocks, which these runs don't model",
            ],
            (Self::Checker, Exposure::Liveness(_)) => [
                "no message is wrong, and an endless run has no last state",
                "it only prevents progress, so no reachable state violates an invariant",
            ],
            (Self::Linearizability, Exposure::Disk) => [
                "one node and its disk have no clients; L1 shows the effect on clients",
                "these runs have one node and its disk but no clients (mutant L1 shows the effect on clients)",
            ],
            (Self::Linearizability, Exposure::Liveness(_)) => [
                "a client that waits has not received a wrong answer",
                "it only prevents progress, so clients wait but never get a wrong response",
            ],
            _ => return None,
        };
        Some(reasons)
    }
}

impl fmt::Display for Layer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// How many seeds a randomised layer tries before the mutant counts as a survivor, for each kind of run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeedBudget {
    /// Seeds for a single-decree protocol.
    pub decisions: u64,
    /// Seeds for a simulated log or register.
    pub logs: u64,
    /// Seeds for a store with clients.
    pub stores: u64,
    /// Seeds for very short runs: a node with its disk, or a timed scenario with a deadline.
    pub others: u64,
}

impl SeedBudget {
    /// The budget for `cargo paxos mutants --quick` and for the seeds that the tests use. Testing all mutants takes
    /// seconds.
    pub const QUICK: Self = Self { decisions: 10_000, logs: 1_500, stores: 3_000, others: 2_000 };
    /// The budget for `cargo paxos mutants`. Testing all mutants takes minutes.
    pub const FULL: Self = Self { decisions: 50_000, logs: 10_000, stores: 15_000, others: 10_000 };

    /// The number of seeds that a randomised `layer` tries for `mutant`, which depends on the length of its runs.
    #[must_use]
    pub fn seeds(self, mutant: Mutant, layer: Layer) -> u64 {
        match (mutant.exposure(), layer) {
            (Exposure::Search(scenario, _) | Exposure::StoredRun(scenario, _), _) if !scenario.is_log => self.decisions,
            (Exposure::Search(..) | Exposure::StoredRun(..), Layer::Simulation) => self.logs,
            (Exposure::Search(..) | Exposure::StoredRun(..) | Exposure::Clients, _) => self.stores,
            (Exposure::Disk | Exposure::Leases(_) | Exposure::Liveness(_), _) => self.others,
        }
    }
}

/// Tests `mutant` with `layer`.
#[must_use]
pub fn test_with_layer(mutant: Mutant, layer: Layer, budget: SeedBudget) -> Outcome {
    if let Some(reason) = layer.blind_to(mutant) {
        return Outcome::Blind(reason);
    }

    let outcome = catch_panic(|| match layer {
        Layer::Unit => match failing_unit_tests(Some(mutant)).first() {
            Some(name) => Outcome::Dies(Kill::UnitTest(name)),
            None => Outcome::Survives(Miss::UnitTests),
        },
        Layer::Script => test_with_scripts(mutant),
        Layer::Checker => test_with_checker(mutant),
        Layer::Simulation | Layer::Linearizability => match killing_seeds(mutant, layer, budget).next() {
            Some((seed, failure)) => Outcome::Dies(Kill::Seed(seed, failure)),
            None => Outcome::Survives(Miss::Seeds(budget.seeds(mutant, layer))),
        },
    });
    outcome.unwrap_or_else(|message| Outcome::Dies(Kill::Panic(message)))
}

/// Replays `mutant`'s script, which must expose the bug. Also replays the correct replica's golden scripts with the
/// mutant, because some of them may detect the bug too.
fn test_with_scripts(mutant: Mutant) -> Outcome {
    let inject_bug = true;
    match replay_with_mutant(mutant, mutant.script(), inject_bug) {
        Ok(ScriptResult { failure: Some(failure), .. }) => {
            Outcome::Dies(Kill::Script(failure, replay_golden_scripts(mutant)))
        }
        Ok(ScriptResult { failure: None, .. }) => Outcome::Survives(Miss::Script),
        Err(error) => Outcome::Survives(Miss::InvalidScript(error.to_string())),
    }
}

fn test_with_checker(mutant: Mutant) -> Outcome {
    if mutant.exposure() == Exposure::Disk {
        return match search_disk_runs(Some(mutant), MAX_DISK_SEARCH_DEPTH) {
            (Some(path), _) => Outcome::Dies(Kill::Counterexample { choices: path.len() }),
            (None, _) => Outcome::Survives(Miss::RunsUpTo(MAX_DISK_SEARCH_DEPTH)),
        };
    }

    let counterexample = shortest_run(mutant).and_then(|(counterexample, _)| counterexample);
    Outcome::from_counterexample(counterexample.as_ref())
}

/// Returns the seeds that kill `mutant` in a randomised layer, each with a description of the failure. `budget` limits
/// the number of seeds to try. The iterator is lazy, and searches for the next seed only when it is advanced.
pub fn killing_seeds(mutant: Mutant, layer: Layer, budget: SeedBudget) -> impl Iterator<Item = (u64, RunFailure)> {
    let inject_bug = true;
    let mut remaining_seeds = 0..budget.seeds(mutant, layer);
    iter::from_fn(move || {
        let (seed, failure) = find_killing_seed(mutant, inject_bug, layer, remaining_seeds.clone())?;
        remaining_seeds.start = seed + 1;
        Some((seed, failure))
    })
}

/// Runs one seed of a randomised layer and describes the failure, or returns `None` if `mutant` survives. If
/// `inject_bug` is false, the correct replica runs in place of the mutant.
#[must_use]
pub fn failure_with_seed(seed: u64, mutant: Mutant, inject_bug: bool, layer: Layer) -> Option<RunFailure> {
    catch_panic(|| find_killing_seed(mutant, inject_bug, layer, seed..seed + 1).map(|(_, failure)| failure))
        .unwrap_or_else(|message| Some(RunFailure::Panic(message)))
}

/// Finds the first of `seeds` that kills `mutant`, and describes the failure. If `inject_bug` is false, the correct
/// replica runs in place of the mutant.
fn find_killing_seed(mutant: Mutant, inject_bug: bool, layer: Layer, seeds: Range<u64>) -> Option<(u64, RunFailure)> {
    let bug = inject_bug.then_some(mutant);
    match (layer, mutant.exposure()) {
        (Layer::Simulation, Exposure::Search(scenario, _) | Exposure::StoredRun(scenario, _)) => {
            simulate(scenario, bug, seeds)
        }
        (Layer::Simulation, Exposure::Clients) => {
            clients::find_diverging_states(bug, seeds).map(|seed| (seed, RunFailure::StatesDiffer))
        }
        (Layer::Simulation, Exposure::Disk) => {
            simulate_disk(bug, seeds).map(|seed| (seed, RunFailure::Violates(Invariant::DurableBeforeVote)))
        }
        (Layer::Simulation, Exposure::Liveness(_) | Exposure::Leases(_)) => simulate_timed(mutant, inject_bug, seeds),
        (Layer::Linearizability, Exposure::Search(scenario, _) | Exposure::StoredRun(scenario, _))
            if !scenario.is_log =>
        {
            clients::check_decision_histories(scenario, bug, seeds)
        }
        (Layer::Linearizability, Exposure::Search(..) | Exposure::StoredRun(..) | Exposure::Clients) => {
            clients::check_store_histories(mutant.protocol(), bug, seeds)
        }
        (Layer::Linearizability, Exposure::Disk | Exposure::Leases(_) | Exposure::Liveness(_))
        | (Layer::Unit | Layer::Script | Layer::Checker, _) => None,
    }
}

/// The maximum number of choices per run when searching a node and its disk.
const MAX_DISK_SEARCH_DEPTH: usize = 7;

/// Tests the *references* (the correct replicas) with `layer`. Returns one line per failure, so the result should be
/// empty.
#[must_use]
pub fn test_references(layer: Layer, budget: SeedBudget) -> Vec<String> {
    catch_panic(|| reference_failures(layer, budget))
        .unwrap_or_else(|message| vec![format!("a node panics: {message}")])
}

fn reference_failures(layer: Layer, budget: SeedBudget) -> Vec<String> {
    let mut failures = Vec::new();
    match layer {
        Layer::Unit => failures.extend(failing_unit_tests(None).into_iter().map(str::to_owned)),
        Layer::Script => {
            for mutant in Mutant::all() {
                if let Some(failure) = replay::reference_failure(mutant) {
                    failures.push(format!("{mutant}: {failure}"));
                }
            }
        }
        // The mutants' scenarios are searched by `model_check_references` instead, because those searches need the
        // lengths of the counterexamples.
        Layer::Checker => {
            let (failing_path, _) = search_disk_runs(None, MAX_DISK_SEARCH_DEPTH);
            if let Some(path) = failing_path {
                let steps: Vec<String> = path.iter().map(ToString::to_string).collect();
                failures.push(format!("a node loses data from its disk after these steps: {}", steps.join(", ")));
            }
        }
        Layer::Simulation | Layer::Linearizability => failures.extend(randomised_reference_failures(layer, budget)),
    }
    failures
}

/// Runs the correct replicas in place of the mutants in a randomised layer, and returns one line per failure.
fn randomised_reference_failures(layer: Layer, budget: SeedBudget) -> Vec<String> {
    let mut failures = Vec::new();
    let mut tested_clusters = BTreeSet::new();

    for mutant in Mutant::all().filter(|mutant| layer.blind_to(*mutant).is_none()) {
        // Skip the store's mutants, because the Multi-Paxos mutants already cover the same store.
        if layer == Layer::Linearizability && mutant.exposure() == Exposure::Clients {
            continue;
        }

        // Mutants with the same cluster share a correct replica, so we test each cluster only once.
        let has_own_scenario =
            matches!(mutant.exposure(), Exposure::Leases(_) | Exposure::Liveness(_)) || mutant.changes_members();
        let node_count = mutant.scenario().map(|scenario| scenario.nodes);
        let cluster = (mutant.protocol(), node_count, mutant.tuning(), has_own_scenario.then_some(mutant));
        if !tested_clusters.insert(cluster) {
            continue;
        }

        let inject_bug = false;
        if let Some((seed, failure)) = find_killing_seed(mutant, inject_bug, layer, 0..budget.seeds(mutant, layer)) {
            failures.push(format!("in place of {mutant}, seed {seed}: {failure}"));
        }
    }
    failures
}

impl Mutant {
    /// Whether `layer` must kill this mutant, given at least [`SeedBudget::QUICK`]. This is true unless the layer is
    /// blind to the mutant, or the mutant is one of the known survivors listed below.
    #[must_use]
    pub fn must_be_killed_by(self, layer: Layer) -> bool {
        let may_survive = match layer {
            Layer::Unit | Layer::Script | Layer::Checker => false,
            Layer::Simulation => SIMULATION_SURVIVORS.contains(&self),
            Layer::Linearizability => LINEARIZABILITY_SURVIVORS.contains(&self),
        };
        layer.blind_to(self).is_none() && !may_survive
    }
}

/// Mutants that the simulation may miss, because the runs that expose them are too rare for the number of seeds in the
/// tests. A few seeds do kill L9, L12, L13, E3, E7 and E9, but too few to rely on. A test of `sweep` detects L12 and
/// L13.
const SIMULATION_SURVIVORS: &[Mutant] = {
    use Mutant::{E1, E3, E4, E7, E9, E12, G9, L7, L8, L9, L12, L13, M19, R1};
    &[M19, L7, L8, L9, L12, L13, G9, R1, E1, E3, E4, E7, E9, E12]
};

/// Mutants that the linearizability layer may miss, because hardly any of the tests' seeds leads to an incorrect
/// response.
const LINEARIZABILITY_SURVIVORS: &[Mutant] = {
    use Mutant::{B2, E1, E3, E4, E5, E6, E7, L7, L8, L12, L13, M2, M2b, M6b, M8, M19, R1, R3, R5, R9};
    &[B2, L7, L8, L12, L13, M2, M2b, M6b, M8, M19, R1, R3, R5, R9, E1, E3, E4, E5, E6, E7]
};
