//! Prints the results, as text or as JSON.

use std::process::ExitCode;

use paxos_bench::{Claim, Experiment, Metric};
use paxos_quick::output::{UNDECIDED, say};
use serde_json::{Map, Value, json};

use super::output::Baseline;

/// Prints the results of a scenario in a few lines.
pub(super) fn show(experiment: &Experiment) {
    say(format!("{}: {}", experiment.scenario.name, experiment.scenario.title));
    // If the user has changed a scenario, it has no expected results. So its numbers are printed instead.
    if experiment.shown.claims.is_empty() {
        say(experiment.table(false));
        return;
    }
    experiment.scenario.paper().into_iter().for_each(|paper| say(format!("  {paper}")));
    for Claim { says, held, found } in &experiment.shown.claims {
        say(format!("  {:3}  {says} ({found})", if *held { "yes" } else { "no" }));
    }
    for measured in experiment.results.points.iter().filter(|measured| !measured.holds()) {
        say(format!("  {} at {}: {}", measured.cell.series, measured.cell.x, measured.why_in_short()));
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
    let points = experiment.results.points.iter().map(|measured| {
        let names = Metric::ALL.into_iter().map(Metric::name).chain(["p50", "p90", "p99", "mean", "gap-p99"]);
        let found = names.filter_map(|name| Some((name.to_owned(), measured.named(name, from_sending)?)));
        let found: Vec<_> = found.collect();
        let numbers: Map<_, _> = found.iter().map(|(name, found)| (name.clone(), json!(found.value))).collect();
        let intervals = found.into_iter().filter(|_| measured.has_interval());
        let intervals: Map<_, _> = intervals.map(|(name, found)| (name, json!([found.low, found.high]))).collect();
        let cell = &measured.cell;
        let mut point = json!({ "protocol": cell.contender.name, "series": cell.series, "panel": cell.panel, "x": cell.x, "label": cell.label,
            "runs": measured.runs.len(), "counts": measured.holds(), "why": measured.why(), "median": numbers, "interval": intervals });
        if let Some(baseline) = baseline {
            point["baseline"] = baseline.to_json(experiment, measured);
        }
        point
    });
    json!({ "scenario": experiment.scenario.name, "changed": experiment.changed(), "where": experiment.results.backend.to_string(), "settings": format!("{:016x}", experiment.fingerprint()),
        "latency": if from_sending { "from when it was sent" } else { "from when it should have been sent" },
        "setup": experiment.results.setup(), "claims": experiment.shown.claims, "warnings": experiment.warnings(), "points": points.collect::<Vec<_>>() })
}
