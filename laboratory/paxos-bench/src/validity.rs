//! Checks whether a report's results can be relied on, and writes the opening paragraphs that say so.

use crate::{
    Claim, Did, Experiment, Measured, Pulse, Results, SECOND, Scenario,
    numbers::group_digits,
    results::build_id,
    status::{RUNS_COMPLETED, completion},
};

/// Checks the conditions that must hold for the results to be valid. Include the scenarios that haven't started, so
/// that they count as missing. `before` and `after` are samples of the machine's speed from before and after the runs,
/// and apply to this program's runs that have no samples of their own.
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

    let results: Vec<_> = experiments.iter().map(|experiment| &experiment.results).collect();
    claims.extend(machine_conditions(&results, Some((*before, *after))));
    claims
}

/// Checks the state of the machine during the runs on real nodes, and reports the worst values. Returns nothing if
/// there are no such runs. `current` is used for this program's runs that have no samples of their own.
fn machine_conditions(results: &[&Results], current: Option<(Pulse, Pulse)>) -> Vec<Claim> {
    let real_results = || results.iter().filter(|results| results.backend.is_real());
    let mut samples = Vec::new();
    for results in real_results() {
        let fallback = current.filter(|_| results.program == build_id());
        samples.extend(results.runs().map(|run| run.pulses.or(fallback)));
    }
    if samples.is_empty() {
        return Vec::new();
    }

    // A run without a sample fails the condition, but doesn't hide what the other samples show.
    let check = |statement, limit, value_of: fn(&(Pulse, Pulse)) -> Option<f64>, describe: fn(f64) -> String| {
        let values = || samples.iter().map(|pulses| pulses.as_ref().and_then(value_of));
        let is_complete = values().all(|value| value.is_some());
        match values().flatten().reduce(f64::max) {
            Some(worst) if is_complete => Claim::new(statement, worst < limit, describe(worst)),
            Some(worst) => Claim::new(statement, false, format!("{}, but unknown for some runs", describe(worst))),
            None => Claim::new(statement, false, "unknown, because it wasn't recorded"),
        }
    };
    let describe_drift = |drift| format!("the largest change was by a factor of {drift:.2}");
    let max_client_cpu =
        real_results().flat_map(|results| &results.points).filter_map(client_cpu_percent).fold(0.0, f64::max);

    vec![
        check(MACHINE_WAS_IDLE, 0.5, |(before, _)| before.load, |load| format!("load average {load}")),
        check(SPEED_WAS_STEADY, 1.2, |(before, after)| Some(before.drift(after)), describe_drift),
        Claim::new(CLIENTS_KEPT_UP, max_client_cpu < 50.0, format!("at most {max_client_cpu:.0}% of a core")),
    ]
}

impl Results {
    /// Stores samples of the machine's speed in the runs on real nodes that don't have any yet. The samples are saved
    /// with the runs, so a warning about the machine survives when later commands add to the report.
    #[doc(hidden)]
    pub fn record_machine_speed(&mut self, before: Pulse, after: Pulse) {
        for run in self.points.iter_mut().flat_map(|point| &mut point.runs).filter(|_| self.backend.is_real()) {
            run.pulses.get_or_insert((before, after));
        }
    }

    /// Returns the conditions on real nodes that these results failed. For this program's runs without samples of
    /// their own, only the `overall` conditions are known.
    pub(crate) fn machine_problems(&self, overall: &[Claim]) -> Vec<Claim> {
        let lacks_samples = self.program == build_id() && self.runs().any(|run| run.pulses.is_none());
        let mut conditions = if lacks_samples { overall.to_vec() } else { machine_conditions(&[self], None) };
        conditions.retain(|condition| self.backend.is_real() && !condition.held && condition.is_about_real_nodes());
        conditions
    }
}

impl Claim {
    /// Whether this is a validity condition that says nothing about simulated results.
    #[doc(hidden)]
    pub fn is_about_real_nodes(&self) -> bool {
        [MACHINE_WAS_IDLE, SPEED_WAS_STEADY, CLIENTS_KEPT_UP].contains(&self.says.as_str())
    }

    /// Returns a sentence that says that this validity condition wasn't met, and what was measured.
    pub(crate) fn describe_unmet(&self) -> String {
        let opposite = match self.says.as_str() {
            CHECKS_PASSED => "Some runs failed their checks".into(),
            RUNS_COMPLETED => "This report is incomplete".into(),
            condition => format!("Condition not met: {condition}"),
        };
        format!("{opposite} ({}).", self.found)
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
    let unmet: Vec<_> = unmet.map(Claim::describe_unmet).collect();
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
