//! The checker layer, which runs the model checker on the mutants (replicas with one broken rule) and on the correct
//! replicas. A run's length is its number of *choices*, such as which message arrives next.

use std::collections::BTreeSet;

use paxos_catalogue::{StoreNode, Tuning};
use paxos_check::{Limits, Progress, Report, Verdict, check};
use paxos_sim::{Invariant, write_path};

use crate::{Exposure, Make, Mutant, Options, Scenario, Subject, Visitor, protocols::visit_reconfigurable, visit};

/// The model checker's result for one mutant.
#[derive(Clone, Debug)]
pub struct CheckerResult {
    /// The mutant that was checked.
    pub mutant: Mutant,
    /// The earliest sign of the bug: the first invariant to fail, and the number of choices needed to violate it.
    /// `None` if no invariant fails.
    pub first_violation: Option<(Invariant, usize)>,
    /// A shortest run that violates the invariant named in the mutant's script, if there is such a run.
    pub counterexample: Option<Counterexample>,
    /// Statistics from the search for the counterexample.
    pub progress: Progress,
}

/// A run that violates an invariant.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The number of choices in the run.
    pub choices: usize,
    /// The run as a script, without its effects.
    pub script: String,
}

/// Searches for a shortest run in which `mutant` fails, and then for the earliest sign of its bug. Both searches report
/// their progress to `on_progress`. Returns `None` if `mutant` has no scenario that is small enough to search.
#[must_use]
pub fn model_check_mutant(mutant: Mutant, on_progress: &mut dyn FnMut(&Progress)) -> Option<CheckerResult> {
    let (counterexample, progress) = search_shortest_run(mutant, on_progress)?;
    let search = Search { scenario: mutant.scenario()?, mutant: Some(mutant), limits: Limits::default() };
    let first_violation = search.run(on_progress).violation.map(|(invariant, run)| (invariant, run.choices));

    Some(CheckerResult { mutant, first_violation, counterexample, progress })
}

/// Searches for a shortest run that exposes `mutant`'s bug. Returns the run, if there is one, and the search's
/// statistics. Unlike [`model_check_mutant`], it doesn't search for the earliest sign of the bug. Returns `None` if
/// `mutant` has no scenario that is small enough to search.
#[must_use]
pub fn shortest_run(mutant: Mutant) -> Option<(Option<Counterexample>, Progress)> {
    search_shortest_run(mutant, &mut |_| {})
}

fn search_shortest_run(
    mutant: Mutant,
    on_progress: &mut dyn FnMut(&Progress),
) -> Option<(Option<Counterexample>, Progress)> {
    let Exposure::Search(scenario, invariant) = mutant.exposure() else { return None };
    let limits = Limits { invariants: vec![invariant], ..Limits::default() };
    let result = Search { scenario, mutant: Some(mutant), limits }.run(on_progress);
    Some((result.violation.map(|(_, run)| run), result.progress))
}

/// A model checker search through all the runs of a scenario.
#[derive(Clone, Debug)]
pub struct Search {
    /// The cluster, and the events that can happen in it.
    pub scenario: Scenario,
    /// The mutant to check, or `None` for the correct replicas.
    pub mutant: Option<Mutant>,
    /// The search's limits and the invariants to check.
    pub limits: Limits,
}

/// The result of a [`Search`].
#[derive(Clone, Debug)]
pub struct ScenarioResult {
    /// The invariant that was violated, if any, and a shortest run that violates it.
    pub violation: Option<(Invariant, Counterexample)>,
    /// Statistics from the search.
    pub progress: Progress,
    /// Whether the search covered every run that is possible in the scenario.
    pub is_exhaustive: bool,
}

impl Search {
    /// Runs the search, periodically reporting its progress to `on_progress`.
    pub fn run(self, on_progress: &mut dyn FnMut(&Progress)) -> ScenarioResult {
        if self.scenario.membership_changes().next().is_some() {
            let window = self.scenario.window().unwrap_or(Options::default().log.window);
            let log_options = paxos_multi::Options { window, ..paxos_multi::Options::default() };
            let protocol = self.scenario.protocol;
            return visit_reconfigurable(
                protocol,
                self.mutant,
                log_options,
                SearchVisitor { search: self, on_progress },
            );
        }

        let protocol = self.scenario.protocol;
        visit::<char, _>(protocol, self.mutant, &Options::default(), SearchVisitor { search: self, on_progress })
    }
}

/// A visitor that runs a search and reports its progress to the callback.
struct SearchVisitor<'a> {
    search: Search,
    on_progress: &'a mut dyn FnMut(&Progress),
}

impl Visitor<char> for SearchVisitor<'_> {
    type Output = ScenarioResult;

    fn tuning(&self) -> Tuning {
        self.search.scenario.tuning
    }

    /// Rejects stores. Without this override, the model checker would be compiled for six stores, even in the book's
    /// interactive page.
    fn store<P: StoreNode>(self, _: impl Make<P>) -> ScenarioResult {
        panic!("a scenario must specify a protocol, not a store")
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> ScenarioResult {
        let Self { search: Search { scenario, mutant, limits }, on_progress } = self;
        let world = scenario.world(make);
        let Report { verdict, progress, .. } = check(&world, &scenario.bounds(), &limits, on_progress);

        let is_exhaustive = matches!(verdict, Verdict::Holds);
        let violation = match verdict {
            Verdict::Violated { invariant, path } => {
                let description = mutant.map(|mutant| mutant.description() + "\n\n").unwrap_or_default();
                let comment =
                    format!("{description}A shortest run that violates {invariant}. Every step in it is necessary.");
                let script = write_path(&scenario.header(mutant), &comment, world, &path);
                Some((invariant, Counterexample { choices: path.len(), script }))
            }
            Verdict::Holds | Verdict::NotExhaustive => None,
        };
        ScenarioResult { violation, progress, is_exhaustive }
    }
}

/// The model checker's result for the *reference* (the correct replica) in one scenario.
#[derive(Clone, Debug)]
pub struct ReferenceResult {
    /// The scenario that was searched.
    pub scenario: Scenario,
    /// The length of the longest counterexample that any mutant has in this scenario. The search of the correct replica
    /// must cover all runs up to this length.
    pub required_depth: usize,
    /// The result of the search.
    pub result: ScenarioResult,
}

impl ReferenceResult {
    /// Whether the correct replica survived, meaning that no invariant failed and the search covered all runs up to the
    /// required depth.
    #[must_use]
    pub const fn survived(&self) -> bool {
        let ScenarioResult { violation, progress, is_exhaustive } = &self.result;
        violation.is_none() && (*is_exhaustive || progress.depth >= self.required_depth)
    }
}

/// Checks the correct replicas, such as `paxos_basic::Replica` and `paxos_multi::Replica`, in every scenario that
/// appears in `mutant_results`. Each search covers only runs up to the length of that scenario's longest
/// counterexample. The tests in `paxos-models` check that the correct replicas survive *every* run.
#[must_use]
pub fn model_check_references(mutant_results: &[CheckerResult]) -> Vec<ReferenceResult> {
    let scenarios: BTreeSet<Scenario> = mutant_results.iter().filter_map(|result| result.mutant.scenario()).collect();

    let check_scenario = |scenario: Scenario| {
        let scenario_results = mutant_results.iter().filter(|result| result.mutant.scenario() == Some(scenario));
        let counterexamples = scenario_results.filter_map(|result| result.counterexample.as_ref());
        let required_depth = counterexamples.map(|run| run.choices).max().unwrap_or(0);

        let limits = Limits { depth: required_depth, ..Limits::default() };
        let search = Search { scenario, mutant: None, limits };
        ReferenceResult { scenario, required_depth, result: search.run(&mut |_| {}) }
    };

    scenarios.into_iter().map(check_scenario).collect()
}
