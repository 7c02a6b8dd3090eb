//! Searches every run of a scenario.
//!
//! To use `paxos-check`, you build a [`World`](paxos_sim::World) (a simulated cluster), limit what can happen in it
//! with [`Bounds`](paxos_sim::Bounds), and pass both to the checker.

use paxos_check::{Checkable, Limits, Report, SearchError, Verdict, try_check};
use paxos_sim::Scriptable;

use crate::{
    finding::{Cause, Finding},
    protocol::Protocol,
    scenarios::{NODE_COUNT, Scenario},
};

/// The number of states after which a search stops. Raise it to cover longer runs.
const MAX_STATES: usize = 25_000;

/// The result of one search.
pub(crate) enum Outcome<P: Scriptable> {
    /// No run fails. `coverage` is the verdict's line for this search.
    Holds { coverage: String },
    /// No run fails, but no value is chosen, or a timeout or fault never happens. `gaps` is the verdict's line.
    Undecided { gaps: String },
    /// One of the shortest runs that fail.
    Fails(Finding<P>),
}

/// Searches the runs of `scenario` until one of them fails. Returns an error if the scenario is invalid.
pub(crate) fn search<P: Checkable + Scriptable>(
    protocol: &Protocol<P>,
    scenario: &Scenario,
) -> Result<Outcome<P>, String> {
    let header = scenario.header(protocol.name);
    let world = protocol.new_world(&header);
    let limits = Limits { states: MAX_STATES, ..Limits::default() };

    let (path, cause) = match try_check(&world, &scenario.bounds()?, &limits, None, |_| {}) {
        Ok(report) => match report.verdict {
            Verdict::Violated { invariant, path } => (path, Cause::Violated(invariant)),
            Verdict::Holds | Verdict::NotExhaustive => return Ok(outcome_without_failure(scenario, &report)),
        },
        Err(SearchError::Panicked { path, .. }) => (path, Cause::Panic),
        Err(error) => return Err(error.to_string()),
    };
    Ok(Outcome::Fails(Finding { header, path, cause }))
}

/// Judges a search in which no run fails, by what its runs have exercised.
fn outcome_without_failure<P: Scriptable, C>(scenario: &Scenario, report: &Report<C>) -> Outcome<P> {
    let subject = format!("{NODE_COUNT} nodes: {}", scenario.description);

    let gaps: Vec<_> = report.unexercised.iter().map(ToString::to_string).collect();
    if !gaps.is_empty() {
        return Outcome::Undecided { gaps: format!("  {subject}: {}\n", gaps.join("; ")) };
    }

    let runs = if report.has_explored_every_run() {
        "every run".to_owned()
    } else {
        format!("runs of up to {} steps", report.progress.depth)
    };
    Outcome::Holds { coverage: format!("  {runs:<22}  {subject}\n") }
}
