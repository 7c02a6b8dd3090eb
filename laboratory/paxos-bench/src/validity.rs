//! Checks whether a report's results can be relied on, and writes the opening paragraphs that say so.

use crate::{
    Claim, Did, Experiment, Measured, Pulse, Results, SECOND, Scenario,
    numbers::group_digits,
    status::{RUNS_COMPLETED, completion},
};

/// Checks the conditions that must hold for the results to be valid. `before` and `after` are samples of the machine's
/// speed from before and after the runs. Include the scenarios that haven't started, so that they count as missing.
pub fn validity(experiments: &[Experiment], before: &Pulse, after: &Pulse) -> Vec<Claim> {
    let void_count = all_points(experiments).filter(|point| has_failed(point)).count();
    let passed_count = all_points(experiments).filter(|point| point.holds()).count();

    let mut claims = vec![
        Claim::new(
            CHECKS_PASSED,
            void_count == 0,
            format!("points that passed: {passed_count} of the {} that ran", passed_count + void_count),
        ),
        completion(experiments),
    ];

    // The state of the machine matters only for runs on real nodes.
    let real_results: Vec<&Results> = experiments
        .iter()
        .map(|experiment| &experiment.results)
        .filter(|results| results.backend.is_real() && results.runs().next().is_some())
        .collect();
    if !real_results.is_empty() {
        let drift = before.drift(after);
        let load = before.load.map_or_else(|| "unknown".into(), |load| format!("load average {load}"));
        let max_client_cpu =
            real_results.iter().flat_map(|results| &results.points).filter_map(client_cpu_percent).fold(0.0, f64::max);

        claims.extend([
            Claim::new(MACHINE_WAS_IDLE, before.load.is_some_and(|load| load < 0.5), load),
            Claim::new(SPEED_WAS_STEADY, drift < 1.2, format!("the largest change was by a factor of {drift:.2}")),
            Claim::new(CLIENTS_KEPT_UP, max_client_cpu < 50.0, format!("at most {max_client_cpu:.0}% of a core")),
        ]);
    }
    claims
}

impl Claim {
    /// Whether this is a validity condition that says nothing about simulated results.
    #[doc(hidden)]
    pub fn is_about_real_nodes(&self) -> bool {
        [MACHINE_WAS_IDLE, SPEED_WAS_STEADY, CLIENTS_KEPT_UP].contains(&self.says.as_str())
    }
}

fn all_points(experiments: &[Experiment]) -> impl Iterator<Item = &Measured> {
    experiments.iter().flat_map(|experiment| &experiment.results.points)
}

/// Returns whether a point is void for a reason other than an interruption.
fn has_failed(point: &Measured) -> bool {
    point.is_void() && !point.is_unmeasured()
}

/// Returns the highest CPU usage of the clients in any of the point's runs, as a percentage of one core.
fn client_cpu_percent(point: &Measured) -> Option<f64> {
    let length = point.cell.setting.length.max(SECOND / 10) as f64;
    let percent = |work: &Did| work.asking.map(|cpu_time| 100.0 * cpu_time as f64 / length);
    point.runs.iter().filter_map(|run| percent(&run.did)).reduce(f64::max)
}

/// Returns the paragraphs above the summary: the failures, and then a count of what passed. A condition on real nodes
/// is reported in their own sections instead.
pub(crate) fn opening_paragraphs(experiments: &[Experiment], conditions: &[Claim]) -> Vec<String> {
    let mut paragraphs = Vec::new();

    let unmet = conditions.iter().filter(|condition| !condition.held && !condition.is_about_real_nodes());
    let unmet: Vec<_> =
        unmet.map(|condition| format!("{} ({}).", describe_unmet(&condition.says), condition.found)).collect();
    if !unmet.is_empty() {
        paragraphs.push(format!("Warning: {}", unmet.join(" ")));
    }

    for Experiment { scenario: Scenario { name, .. }, results, shown } in experiments {
        if let Some(point) = results.points.iter().find(|point| has_failed(point)) {
            paragraphs.push(format!("Warning: In {name}, {} is {}.", results.row_name(point), point.why_in_short()));
        }
        if results.is_unfinished() {
            paragraphs.push(format!("Warning: The {name} scenario was interrupted. Repeat its command to finish it."));
        }
        for claim in shown.claims.iter().filter(|claim| !claim.held) {
            paragraphs
                .push(format!("Warning: The {name} scenario didn't confirm this expected result: {}.", claim.says));
        }
    }

    let claims: Vec<&Claim> = experiments.iter().flat_map(|experiment| &experiment.shown.claims).collect();
    let confirmed = claims.iter().filter(|claim| claim.held).count();
    let mut counts = validity_summary(experiments);
    if !claims.is_empty() {
        counts += &format!(" Expected results confirmed: {confirmed} of {}.", claims.len());
    }
    paragraphs.push(counts);
    paragraphs
}

/// States the opposite of a validity condition.
fn describe_unmet(condition: &str) -> String {
    match condition {
        CHECKS_PASSED => "Some runs failed their checks".into(),
        RUNS_COMPLETED => "This report is incomplete".into(),
        _ => format!("Condition not met: {condition}"),
    }
}

/// Says whether every run is valid.
fn validity_summary(experiments: &[Experiment]) -> String {
    let runs: usize = all_points(experiments).map(|point| point.runs.len()).sum();
    match all_points(experiments).filter(|point| has_failed(point)).count() {
        0 if runs == 0 && all_points(experiments).any(Measured::is_unmeasured) => {
            "Nothing was measured, because the command was interrupted before it completed a run.".into()
        }
        0 if runs == 0 => {
            "Nothing was measured, because none of these scenarios can run on the selected backend.".into()
        }
        0 => group_digits(&format!("Every run is valid, {runs} in total.")),
        1 => "One point is void and isn't plotted. The tables below show what went wrong.".into(),
        void_count => {
            format!("{void_count} points are void and aren't plotted. The tables below show what went wrong.")
        }
    }
}

const CHECKS_PASSED: &str = "All checks passed in every run";
const MACHINE_WAS_IDLE: &str = "The machine was idle before the runs";
const SPEED_WAS_STEADY: &str = "The machine's speed changed by less than 20% during the runs";
const CLIENTS_KEPT_UP: &str = "The clients used less than half a CPU core, so they weren't the bottleneck";
