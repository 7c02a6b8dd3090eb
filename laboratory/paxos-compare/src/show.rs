//! Prints the results, as text or as JSON.

use std::process::ExitCode;

use paxos_bench::{Claim, Experiment};
use paxos_quick::output::{UNDECIDED, say};
use serde_json::Value;

use super::output::Baseline;

/// Explains the columns that every table has.
const LEGEND: &str = "Columns: median, p90 and p99 are latencies. messages/op and syncs/op count the messages between \
                      nodes and the disk syncs per operation. gap is the longest time in which clients were waiting \
                      and none got a reply.";

/// Prints the results of a scenario in a few lines.
pub(super) fn show(experiment: &Experiment) {
    say(format!("{}: {}", experiment.scenario.name, experiment.scenario.title));
    // If the user has changed a scenario, it has no expected results. So its numbers are printed instead.
    if experiment.shown.claims.is_empty() {
        say(experiment.table(false));
        say(LEGEND);
        return;
    }
    experiment.scenario.paper().into_iter().for_each(|paper| say(format!("  {paper}")));
    for Claim { says, held, found } in &experiment.shown.claims {
        say(format!("  {:3}  {says}: {found}", if *held { "yes" } else { "no" }));
    }
    for measured in experiment.results.points.iter().filter(|measured| !measured.holds()) {
        say(format!("  {}: {}", experiment.results.row_name(measured), measured.why_in_short()));
    }
    experiment.remarks().iter().for_each(|remark| say(format!("  {remark}")));
}

/// The exit code for the results. The claims in `valid` must hold, or the results do not count.
pub(super) fn verdict(all: &[Experiment], valid: &[Claim], stopped: bool) -> ExitCode {
    let cells = || all.iter().flat_map(|experiment| &experiment.results.points);
    let counts = cells().any(|measured| measured.holds()) && !cells().any(|measured| measured.is_void());
    let expected = all.iter().flat_map(|experiment| &experiment.shown.claims).chain(valid).all(|claim| claim.held);
    match (stopped, counts && expected) {
        (true, _) => ExitCode::from(UNDECIDED),
        (false, held) => ExitCode::from(u8::from(!held)),
    }
}

pub(super) fn to_json(experiment: &Experiment, from_sending: bool, baseline: Option<&Baseline>) -> Value {
    let mut json = experiment.to_json(from_sending);
    if let Some(baseline) = baseline {
        for (nth, measured) in experiment.results.points.iter().enumerate() {
            json["points"][nth]["baseline"] = baseline.to_json(experiment, measured);
        }
    }
    json
}
