//! The kill matrix: the result of every layer of tests for every mutant.
//!
//! Some layers cannot see certain mutants at all. Such a layer is *blind* to the mutant, and the matrix gives the
//! reason. If a layer can see a mutant, but does not find it within its bounds, the mutant *survives*. This file
//! defines which layers must kill which mutants. If a layer misses one of them, a test fails, and so does the command
//! `cargo paxos mutants`.

use std::{collections::BTreeSet, fmt, iter, ops::Range};

use crate::{
    Home, Mutant, Shown, Stories, Tale, clients, search_store, shortest_run, simulation::simulate,
    stopped::unless_stopped, stories, tale, tell, time::late, unit, wrong_store::simulate_store,
};

/// A layer of tests. The first layer tests one node, and the last one checks the answers to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Layer {
    /// One node, a few messages and one rule.
    Unit,
    /// A stored run, which replays the same choices each time.
    Script,
    /// All runs of a small cluster.
    Checker,
    /// Random runs. A run fails if it violates an invariant, if a node stops at an assertion, if the nodes' states
    /// differ, or if it misses its deadline.
    Simulation,
    /// Random runs. A run fails if clients get wrong answers, or if a node stops at an assertion.
    Linearizability,
}

impl Layer {
    /// All layers, in this order.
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

    /// The reason why this layer cannot see `mutant`, as `paxos mutants --json` reports it. `None` if it can.
    #[must_use]
    pub fn blind_to(self, mutant: Mutant) -> Option<&'static str> {
        self.blindness(mutant).map(|[json, _]| json)
    }

    /// The same reason, worded for a reader.
    #[must_use]
    pub fn why_blind(self, mutant: Mutant) -> Option<&'static str> {
        self.blindness(mutant).map(|[_, shown]| shown)
    }

    fn blindness(self, mutant: Mutant) -> Option<[&'static str; 2]> {
        let why = match (self, mutant.home()) {
            (Self::Checker, Home::Story(..)) => [
                "its shortest run is too long: there are too many runs of this length",
                "exposing it takes a long run, and there are too many runs of that length to search",
            ],
            (Self::Linearizability, _) if mutant.changes_members() => [
                "the members of this store do not change",
                "it only appears during a membership change, and these runs don't have any",
            ],
            (Self::Simulation, Home::Clients) if mutant == Mutant::S2 => return None, // the states of its nodes differ
            (Self::Checker | Self::Simulation, Home::Clients) => [
                "the invariants do not check the answers to clients",
                "the invariants don't cover the responses to clients",
            ],
            (Self::Checker | Self::Linearizability, Home::Clocks(_)) => [
                "a lease needs clocks, and these runs have none",
                "leases depend on clocks, which these runs don't model",
            ],
            (Self::Checker, Home::Time(_)) => [
                "no message is wrong, and an endless run has no last state",
                "it only prevents progress, so no reachable state violates an invariant",
            ],
            (Self::Linearizability, Home::Disk) => [
                "one node and its disk have no clients; L1 shows the effect on clients",
                "these runs have one node and its disk but no clients (mutant L1 shows the effect on clients)",
            ],
            (Self::Linearizability, Home::Time(_)) => [
                "a client that waits has not received a wrong answer",
                "it only prevents progress, so clients wait but never get a wrong response",
            ],
            _ => return None,
        };
        Some(why)
    }
}

impl fmt::Display for Layer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The result of a layer for one mutant. `paxos mutants --json` prints these texts, so their wording is fixed.
/// `mutants/words.rs` in `paxos-play` rewords them for the tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The layer kills the mutant in this way.
    Dies(String),
    /// The layer can see the mutant, but does not find it within this bound.
    Survives(String),
    /// The layer cannot see the mutant, for this reason.
    Blind(&'static str),
}

impl Outcome {
    /// The result of the checker. `found` is the run that kills the mutant, if there is one.
    #[must_use]
    pub fn of_search(found: Option<&Shown>) -> Self {
        match found {
            Some(shown) => Self::Dies(format!("{} choices", shown.choices)),
            None => Self::Survives("all runs".to_owned()),
        }
    }

    /// Whether the layer kills the mutant.
    #[must_use]
    pub const fn is_dead(&self) -> bool {
        matches!(self, Self::Dies(_))
    }
}

/// The number of seeds that a layer tries before a mutant counts as a survivor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Effort {
    /// For a cluster that decides one value.
    pub decisions: u64,
    /// For a simulated log, or a simulated register.
    pub logs: u64,
    /// For a store with clients.
    pub stores: u64,
    /// For very short runs: a node with its disk, or a situation with a deadline.
    pub others: u64,
}

impl Effort {
    /// For `cargo paxos mutants --quick`, and for the seeds that the tests use. All mutants together take seconds.
    pub const QUICK: Self = Self { decisions: 10_000, logs: 1_500, stores: 3_000, others: 2_000 };
    /// For `cargo paxos mutants`. All mutants together take minutes.
    pub const FULL: Self = Self { decisions: 50_000, logs: 10_000, stores: 15_000, others: 10_000 };

    /// The number of seeds that a randomised `layer` tries for `mutant`, which depends on the length of its runs.
    #[must_use]
    pub fn seeds(self, mutant: Mutant, layer: Layer) -> u64 {
        match (mutant.home(), layer) {
            (Home::World(scenario, _) | Home::Story(scenario, _), _) if !scenario.is_log => self.decisions,
            (Home::World(..) | Home::Story(..), Layer::Simulation) => self.logs,
            (Home::World(..) | Home::Story(..) | Home::Clients, _) => self.stores,
            (Home::Disk | Home::Clocks(_) | Home::Time(_), _) => self.others,
        }
    }
}

/// Tests `mutant` with `layer`.
#[must_use]
pub fn put(mutant: Mutant, layer: Layer, effort: Effort) -> Outcome {
    if let Some(why) = layer.blind_to(mutant) {
        return Outcome::Blind(why);
    }
    let outcome = unless_stopped(|| match layer {
        Layer::Unit => match unit(Some(mutant)).first() {
            Some(name) => Outcome::Dies((*name).to_owned()),
            None => Outcome::Survives("all unit tests".to_owned()),
        },
        Layer::Script => script(mutant),
        Layer::Checker => checker(mutant),
        Layer::Simulation | Layer::Linearizability => match deaths(mutant, layer, effort).next() {
            Some((seed, how)) => Outcome::Dies(format!("seed {seed}: {how}")),
            None => Outcome::Survives(format!("{} seeds", effort.seeds(mutant, layer))),
        },
    });
    outcome.unwrap_or_else(Outcome::Dies)
}

/// Replays the script of `mutant`, which must show the mistake. The mutant also replays the scripts that were written
/// for the correct replica, because some of them may detect the mistake too.
fn script(mutant: Mutant) -> Outcome {
    match tell(mutant, mutant.script(), true) {
        Ok(Tale { shows: Some(shows), .. }) => match stories(mutant) {
            Stories { told: 0, .. } => Outcome::Dies(shows),
            Stories { told, differ } => Outcome::Dies(format!("{shows}; {differ} of {told} stories")),
        },
        Ok(Tale { shows: None, .. }) => Outcome::Survives("its script".to_owned()),
        Err(error) => Outcome::Survives(error.to_string()),
    }
}

fn checker(mutant: Mutant) -> Outcome {
    if mutant.home() == Home::Disk {
        return match search_store(Some(mutant), DEPTH) {
            (Some(path), _) => Outcome::Dies(format!("{} choices", path.len())),
            (None, _) => Outcome::Survives(format!("{DEPTH} choices")),
        };
    }
    Outcome::of_search(shortest_run(mutant).and_then(|(shown, _)| shown).as_ref())
}

/// The seeds that kill `mutant` in a layer with random runs. Each comes with the way in which it kills the mutant.
/// `effort` limits the seeds. The search for a seed starts when the caller asks for the next item.
pub fn deaths(mutant: Mutant, layer: Layer, effort: Effort) -> impl Iterator<Item = (u64, String)> {
    let mut left = 0..effort.seeds(mutant, layer);
    iter::from_fn(move || {
        let death = death(mutant, true, layer, left.clone())?;
        left.start = death.0 + 1;
        Some(death)
    })
}

/// The way in which `seed` kills `mutant` in a layer with random runs. `None` if the mutant survives. If `is_wrong` is
/// false, the correct replica takes the place of the mutant.
#[must_use]
pub fn death_by(seed: u64, mutant: Mutant, is_wrong: bool, layer: Layer) -> Option<String> {
    unless_stopped(|| death(mutant, is_wrong, layer, seed..seed + 1).map(|(_, how)| how)).unwrap_or_else(Some)
}

/// The first of `seeds` that kills `mutant`. If `is_wrong` is false, the correct replica takes the place of the mutant.
fn death(mutant: Mutant, is_wrong: bool, layer: Layer, seeds: Range<u64>) -> Option<(u64, String)> {
    let wrong = is_wrong.then_some(mutant);
    match (layer, mutant.home()) {
        (Layer::Simulation, Home::World(scenario, _) | Home::Story(scenario, _)) => simulate(scenario, wrong, seeds),
        (Layer::Simulation, Home::Clients) => {
            clients::differ(wrong, seeds).map(|seed| (seed, "states differ".to_owned()))
        }
        (Layer::Simulation, Home::Disk) => {
            simulate_store(wrong, seeds).map(|seed| (seed, "DurableBeforeVote".to_owned()))
        }
        (Layer::Simulation, Home::Time(_) | Home::Clocks(_)) => late(mutant, is_wrong, seeds),
        (Layer::Linearizability, Home::World(scenario, _) | Home::Story(scenario, _)) if !scenario.is_log => {
            clients::decide(scenario, wrong, seeds)
        }
        (Layer::Linearizability, Home::World(..) | Home::Story(..) | Home::Clients) => {
            clients::serve(mutant.protocol(), wrong, seeds)
        }
        (Layer::Linearizability, Home::Disk | Home::Clocks(_) | Home::Time(_))
        | (Layer::Unit | Layer::Script | Layer::Checker, _) => None,
    }
}

/// The maximum length of the runs in a search of a node and its disk.
const DEPTH: usize = 7;

/// Tests the correct replicas with `layer`. Returns a line for each failure, so the result must be empty.
#[must_use]
pub fn put_references(layer: Layer, effort: Effort) -> Vec<String> {
    unless_stopped(|| references(layer, effort)).unwrap_or_else(|words| vec![format!("a node panics: {words}")])
}

fn references(layer: Layer, effort: Effort) -> Vec<String> {
    let mut dead = Vec::new();
    match layer {
        Layer::Unit => dead.extend(unit(None).into_iter().map(str::to_owned)),
        Layer::Script => {
            let shows = |mutant| tale::of_the_reference(mutant).map(|shows| format!("{mutant}: {shows}"));
            dead.extend(Mutant::all().filter_map(shows));
        }
        // The scenarios of the mutants are not searched here. The function `spare` does this, because it needs the
        // lengths of the counterexamples.
        Layer::Checker => dead.extend(search_store(None, DEPTH).0.map(|path| {
            let steps: Vec<String> = path.iter().map(ToString::to_string).collect();
            format!("a node loses data from its disk after these steps: {}", steps.join(", "))
        })),
        // Mutants with the same cluster have the same correct replica, which is tested once. The mutants of the store
        // are skipped in the layer with clients: there, the mutants of Multi-Paxos already use the same store.
        Layer::Simulation | Layer::Linearizability => {
            let mut clusters = BTreeSet::new();
            for mutant in Mutant::all().filter(|mutant| layer.blind_to(*mutant).is_none()) {
                let situation = matches!(mutant.home(), Home::Clocks(_) | Home::Time(_)).then_some(mutant);
                let situation = situation.or(Some(mutant).filter(|mutant| mutant.changes_members()));
                let nodes = mutant.scenario().map(|scenario| scenario.nodes);
                let cluster = (mutant.protocol(), nodes, mutant.tuning(), situation);
                let is_tested = layer == Layer::Linearizability && mutant.home() == Home::Clients;
                if !is_tested && clusters.insert(cluster) {
                    let death = death(mutant, false, layer, 0..effort.seeds(mutant, layer));
                    dead.extend(death.map(|(seed, how)| format!("in place of {mutant}, seed {seed}: {how}")));
                }
            }
        }
    }
    dead
}

impl Mutant {
    /// Whether `layer` must kill this mutant with [`Effort::QUICK`] or more. It must, unless the layer is blind to the
    /// mutant or the mutant is in one of the lists of survivors below.
    #[must_use]
    pub fn must_die_by(self, layer: Layer) -> bool {
        let survives = match layer {
            Layer::Unit | Layer::Script | Layer::Checker => false,
            Layer::Simulation => SURVIVE_SIMULATION.contains(&self),
            Layer::Linearizability => SURVIVE_CLIENTS.contains(&self),
        };
        layer.blind_to(self).is_none() && !survives
    }
}

/// Runs that show these mistakes are too rare for the number of seeds in the tests. (A few of the seeds kill L9, L12,
/// L13, E3, E7 and E9. These are too few to rely on. A test of `sweep` finds L12 and L13.)
const SURVIVE_SIMULATION: &[Mutant] = {
    use Mutant::{E1, E3, E4, E7, E9, E12, G9, L7, L8, L9, L12, L13, M19, R1};
    &[M19, L7, L8, L9, L12, L13, G9, R1, E1, E3, E4, E7, E9, E12]
};
/// These mutants break a rule, but hardly any seed of the tests gives a client a wrong answer.
const SURVIVE_CLIENTS: &[Mutant] = {
    use Mutant::{B2, E1, E3, E4, E5, E6, E7, L7, L8, L12, L13, M2, M2b, M6b, M8, M19, R1, R3, R5, R9};
    &[B2, L7, L8, L12, L13, M2, M2b, M6b, M8, M19, R1, R3, R5, R9, E1, E3, E4, E5, E6, E7]
};
