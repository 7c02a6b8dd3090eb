//! Summarises benchmark results as text, as JSON, or as an exit code.

use std::process::ExitCode;

use paxos_bench::{Claim, Experiment};
use paxos_quick::output::{UNDECIDED, say};
use serde_json::Value;

use super::reports::Baseline;

/// Explains the columns that every table has.
const LEGEND: &str = "Columns: median, p90 and p99 are latencies. messages/op and syncs/op count the messages between \
                      nodes and the disk syncs per operation. gap is the longest time in which clients were waiting \
                      and none got a reply.";

/// Prints whether each of the scenario's expected results held, followed by any invalid points and warnings.
pub(super) fn print_findings(experiment: &Experiment) {
    say(format!("{}: {}", experiment.scenario.name, experiment.title()));

    // A scenario that the user has modified has no expected results, so print its measurements instead.
    if experiment.shown.claims.is_empty() {
        let from_sending = false;
        say(experiment.table(from_sending));
        say(LEGEND);
        return;
    }

    for line in experiment.findings() {
        say(format!("  {line}"));
    }
}

/// Prints one line for a scenario, followed by its failures.
pub(super) fn print_status(experiment @ Experiment { scenario, results, shown }: &Experiment) {
    let points = &results.points;
    let valid_count = points.iter().filter(|point| point.holds()).count();
    let confirmed = shown.claims.iter().filter(|claim| claim.held).count();

    let status = if shown.claims.is_empty() {
        format!("{valid_count} of {} points measured", points.len())
    } else {
        format!("{confirmed} of {} results as expected", shown.claims.len())
    };
    say(format!("{:13} {:38} {status}", scenario.name, experiment.title()));

    for claim in shown.claims.iter().filter(|claim| !claim.held) {
        say(format!("  no   {}: {}", claim.says, claim.found));
    }
    // After Ctrl-C, the points that never ran aren't failures.
    for point in points.iter().filter(|point| point.is_void() && (point.missing.is_some() || !point.runs.is_empty())) {
        say(format!("  {}: {}", results.row_name(point), point.why_in_short()));
    }
}

/// Prints the conditions on real nodes that have failed since the `earlier` check. They then appear below the scenario
/// that they affect, instead of above the summary of the simulations.
pub(super) fn print_new_machine_problems(earlier: &[Claim], latest: &[Claim]) {
    let is_known = |condition: &Claim| earlier.iter().any(|old| old.says == condition.says && !old.held);
    for condition in latest.iter().filter(|condition| !condition.held && condition.is_about_real_nodes()) {
        if !is_known(condition) {
            say(format!("  Condition not met, for real nodes only: {}: {}", condition.says, condition.found));
        }
    }
}

/// Returns the command's exit code.
///
/// Success requires that at least one point has valid runs, that no point is void (failed a check or has no usable
/// run), and that all expected results and validity `conditions` hold. An interrupted command is undecided.
pub(super) fn exit_code(experiments: &[Experiment], conditions: &[Claim], was_interrupted: bool) -> ExitCode {
    let points = || experiments.iter().flat_map(|experiment| &experiment.results.points);
    let are_runs_valid = points().any(|point| point.holds()) && !points().any(|point| point.is_void());
    let expected_results = experiments.iter().flat_map(|experiment| &experiment.shown.claims);
    let do_claims_hold = expected_results.chain(conditions).all(|claim| claim.held);

    if was_interrupted {
        ExitCode::from(UNDECIDED)
    } else if are_runs_valid && do_claims_hold {
        ExitCode::SUCCESS
    } else {
        ExitCode::from(1)
    }
}

/// Returns the results as JSON, including each point's change from the `baseline` if there is one. With `from_sending`,
/// latency counts from when a request was sent instead of from when it was due.
pub(super) fn to_json(experiment: &Experiment, from_sending: bool, baseline: Option<&Baseline>) -> Value {
    let mut json = experiment.to_json(from_sending);
    if let Some(baseline) = baseline {
        json["baseline"] = baseline.measurement_as_json(experiment);
        for (index, point) in experiment.results.points.iter().enumerate() {
            json["points"][index]["baseline"] = baseline.changes_as_json(experiment, point);
            json["points"][index]["differs_from_baseline"] = baseline.differing_settings(experiment, point).into();
        }
    }
    json
}
