//! Tests the mutants and the correct replicas with the model checker.

use std::collections::BTreeSet;

use paxos_catalogue::{StoreNode, Tuning};
use paxos_check::{Limits, Progress, Report, Verdict, check};
use paxos_sim::{Invariant, write_path};

use crate::{Home, Make, Mutant, Options, Scenario, Subject, Visitor, visit, worlds::visit_changeable};

/// The result of the checker for one mutant.
#[derive(Clone, Debug)]
pub struct Kill {
    /// The mutant.
    pub mutant: Mutant,
    /// The invariant that fails first, and the number of choices until then. This is the earliest sign of the mistake.
    /// `None` if no invariant fails.
    pub sign: Option<(Invariant, usize)>,
    /// A shortest run that violates the invariant of the mutant's script. `None` if there is no such run.
    pub shown: Option<Shown>,
    /// The progress of the search for this run.
    pub progress: Progress,
}

/// A run that violates an invariant.
#[derive(Clone, Debug)]
pub struct Shown {
    /// The number of choices in the run.
    pub choices: usize,
    /// The run as a script, without its effects.
    pub script: String,
}

/// Searches for a shortest run in which `mutant` fails. `None` if `mutant` has no cluster that is small enough to
/// search. A second search then finds the earliest sign of the bug. Both report their progress to `tell`.
#[must_use]
pub fn kill(mutant: Mutant, tell: &mut dyn FnMut(&Progress)) -> Option<Kill> {
    let (shown, progress) = search_shortest_run(mutant, tell)?;
    let search = Search { scenario: mutant.scenario()?, mutant: Some(mutant), limits: Limits::default() };
    let sign = search.run(tell).violated.map(|(invariant, shown)| (invariant, shown.choices));
    Some(Kill { mutant, sign, shown, progress })
}

/// A shortest run that shows the mistake of `mutant`, if there is one, and the progress of the search. Unlike [`kill`],
/// this function does not search for the earliest sign of the mistake. `None` if `mutant` has no cluster that is small
/// enough to search.
#[must_use]
pub fn shortest_run(mutant: Mutant) -> Option<(Option<Shown>, Progress)> {
    search_shortest_run(mutant, &mut |_| {})
}

fn search_shortest_run(mutant: Mutant, tell: &mut dyn FnMut(&Progress)) -> Option<(Option<Shown>, Progress)> {
    let Home::World(scenario, breaks) = mutant.home() else { return None };
    let limits = Limits { invariants: vec![breaks], ..Limits::default() };
    let found = Search { scenario, mutant: Some(mutant), limits }.run(tell);
    Some((found.violated.map(|(_, shown)| shown), found.progress))
}

/// A search of all runs in a scenario.
#[derive(Clone, Debug)]
pub struct Search {
    /// The scenario.
    pub scenario: Scenario,
    /// The mutant. `None` for the correct replicas.
    pub mutant: Option<Mutant>,
    /// The limits of the search, and the invariants.
    pub limits: Limits,
}

/// The result of a [`Search`].
#[derive(Clone, Debug)]
pub struct Found {
    /// The invariant that fails, and a shortest run until then.
    pub violated: Option<(Invariant, Shown)>,
    /// The progress of the search.
    pub progress: Progress,
    /// Whether the search covered every run that is possible in the scenario.
    pub exhausted: bool,
}

impl Search {
    /// Searches the scenario, and passes the progress to `tell` from time to time.
    pub fn run(self, tell: &mut dyn FnMut(&Progress)) -> Found {
        if self.scenario.changes().next().is_some() {
            let window = self.scenario.window().unwrap_or(Options::default().log.window);
            let log = paxos_multi::Options { window, ..paxos_multi::Options::default() };
            return visit_changeable(self.scenario.protocol, self.mutant, log, Searching(self, tell));
        }
        visit::<char, _>(self.scenario.protocol, self.mutant, &Options::default(), Searching(self, tell))
    }
}

struct Searching<'a>(Search, &'a mut dyn FnMut(&Progress));

impl Visitor<char> for Searching<'_> {
    type Output = Found;

    fn tuning(&self) -> Tuning {
        self.0.scenario.tuning
    }

    /// Without this method, the checker would be compiled for six stores, also into the page of the book.
    fn store<P: StoreNode>(self, _: impl Make<P>) -> Found {
        panic!("a scenario must specify a protocol, not a store")
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> Found {
        let Self(Search { scenario, mutant, limits }, tell) = self;
        let world = scenario.world(make);
        let Report { verdict, progress } = check(&world, &scenario.bounds(), &limits, tell);
        let exhausted = matches!(verdict, Verdict::Holds);
        let violated = match verdict {
            Verdict::Violated { invariant, path } => {
                let about = mutant.map(|mutant| mutant.about() + "\n\n").unwrap_or_default();
                let about = format!("{about}A shortest run that violates {invariant}. Every step in it is necessary.");
                let script = write_path(&scenario.header(mutant), &about, world, &path);
                Some((invariant, Shown { choices: path.len(), script }))
            }
            Verdict::Holds | Verdict::NotExhaustive => None,
        };
        Found { violated, progress, exhausted }
    }
}

/// The result of the checker for the correct replica in one scenario.
#[derive(Clone, Debug)]
pub struct Spared {
    /// The scenario.
    pub scenario: Scenario,
    /// The length of the longest counterexample that a mutant has in this scenario. The search for the correct replica
    /// must cover all runs up to this length.
    pub deepest_kill: usize,
    /// The result of this search.
    pub found: Found,
}

impl Spared {
    /// Whether the correct replica survived: no invariant fails, and the search covers all runs up to the length of the
    /// longest counterexample.
    #[must_use]
    pub const fn survived(&self) -> bool {
        let Found { violated, progress, exhausted } = &self.found;
        violated.is_none() && (*exhausted || self.deepest_kill <= progress.depth)
    }
}

/// Tests the correct replicas, such as `paxos_basic::Replica` and `paxos_multi::Replica`, in every scenario of `kills`.
/// In each scenario, this covers only runs up to the length of the longest counterexample. The tests of `paxos-models`
/// check that the correct replicas survive *every* run.
#[must_use]
pub fn spare(kills: &[Kill]) -> Vec<Spared> {
    let scenarios: BTreeSet<Scenario> = kills.iter().filter_map(|kill| kill.mutant.scenario()).collect();
    let spared = |scenario: Scenario| {
        let here = kills.iter().filter(|kill| kill.mutant.scenario() == Some(scenario));
        let deepest_kill = here.filter_map(|kill| kill.shown.as_ref()).map(|shown| shown.choices).max().unwrap_or(0);
        let limits = Limits { depth: deepest_kill, ..Limits::default() };
        Spared { scenario, deepest_kill, found: Search { scenario, mutant: None, limits }.run(&mut |_| {}) }
    };
    scenarios.into_iter().map(spared).collect()
}
