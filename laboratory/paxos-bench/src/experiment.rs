//! Pairs a scenario with its results, and prepares their figures and expected results for display.

use crate::{
    Results, Scenario, Setting, Shown, Time,
    command::{Reproduction, hash},
    scenario::{custom_figures, start_throughput_axes_at_zero},
    window::format_time,
};

/// A scenario together with its results.
#[derive(Clone, Debug)]
pub struct Experiment {
    /// The scenario.
    pub scenario: &'static Scenario,
    /// The results of all runs.
    pub results: Results,
    /// The captioned figures and the expected results. The expected results are checked only if the scenario ran in
    /// full and without overrides.
    pub shown: Shown,
}

impl Experiment {
    /// Prepares `results` for a report.
    pub fn new(scenario: &'static Scenario, results: Results) -> Self {
        let has_setting_labels = results.points.iter().any(|point| point.cell.is_labelled_by_setting());
        let has_overrides = !results.overrides().is_empty();
        let is_custom = has_setting_labels || has_overrides && scenario.is_custom();
        // The scenario's own figures select points by name, so they may find none after the points were renamed.
        let may_be_renamed = has_overrides && !results.points.is_empty();
        let own =
            (!is_custom).then(|| scenario.shows(&results)).filter(|own| !may_be_renamed || !own.figures.is_empty());
        let mut shown = own.unwrap_or_else(|| {
            let name = scenario.figures().next().unwrap_or(&scenario.name);
            Shown { figures: custom_figures(name, &results), claims: Vec::new() }
        });
        if has_overrides {
            for figure in &mut shown.figures {
                start_throughput_axes_at_zero(figure);
            }
        }

        let mut experiment = Self { scenario, results, shown };
        let reproduction = Reproduction::of(scenario, &experiment.results);
        let mut notes = experiment.common_notes();
        if !reproduction.is_exact {
            notes.push("Some runs are missing. The command below also makes those, so its numbers may differ.".into());
        }

        let Results { backend, whole: is_checkable, .. } = &experiment.results;
        for figure in &mut experiment.shown.figures {
            figure.command = reproduction.commands_for_figure(&figure.name);
            figure.notes.extend(notes.clone());
            // The theoretical values assume the simulator's costs.
            if backend.is_real() && !scenario.for_real {
                figure.chart.remove_theory();
            }
        }

        // Most scenarios' expected results assume a cluster of servers rather than processes that share one machine.
        if !is_checkable || backend.is_real() != scenario.for_real {
            experiment.shown.claims.clear();
        }
        // Results saved by an earlier version may be missing a curve that a claim needs.
        if !experiment.results.origin.is_this_version() {
            experiment.shown.claims.retain(|claim| !claim.lacks_data);
        }
        experiment
    }

    /// Returns the options that overrode the scenario's settings, as the user typed them. Empty if there were none.
    pub fn changed(&self) -> String {
        self.results.overrides()
    }

    /// Returns the scenario's title, or only its name if the title may not hold.
    #[doc(hidden)]
    pub fn title(&self) -> String {
        let Scenario { name, title, .. } = self.scenario;
        if self.scenario.is_custom() || self.results.is_described_by(title) {
            title.clone()
        } else {
            format!("The {name} scenario with modified settings")
        }
    }

    /// Returns the scenario's question if it holds, and otherwise says what has changed.
    pub(crate) fn introduction(&self) -> String {
        match self.change() {
            Some(change) => change,
            None if self.results.is_described_by(&self.scenario.asks) => self.scenario.asks.clone(),
            None => "Changed: only protocols without a leader are selected.".to_owned(),
        }
    }

    /// Returns the notes that apply to every figure of the scenario. They follow the figure's own notes.
    fn common_notes(&self) -> Vec<String> {
        let Scenario { source, .. } = self.scenario;
        let mut notes = Vec::new();
        if !source.is_empty() && self.change().is_none() {
            notes.push(format!("Based on {source}."));
        }

        let backend = &self.results.backend;
        let backend = if backend.is_real() { backend.to_string() } else { "Simulated, with durable votes.".to_owned() };
        notes.push(format!("{backend} Settings fingerprint: {:016x}.", self.fingerprint()));
        notes
    }

    /// Describes the settings that the user overrode and the times that were derived from them. Returns `None` if there
    /// are no overrides.
    pub fn change(&self) -> Option<String> {
        let overrides = self.changed();
        let range_of = |time_of: fn(&Setting) -> Time| {
            let times = || self.results.points.iter().map(|point| time_of(&point.cell.setting));
            let [min, max] = [times().min(), times().max()].map(|time| format_time(time.unwrap_or(0)));
            if min == max { min } else { format!("{min} to {max}") }
        };

        let is_counted = self.results.points.iter().all(|point| point.cell.setting.is_counted());
        let length =
            if is_counted { String::new() } else { format!(", measurement {}", range_of(|setting| setting.length)) };
        let warm_up = range_of(|setting| setting.warm_up);
        let election = range_of(|setting| setting.timing.election.0);
        let heartbeat = range_of(|setting| setting.timing.heartbeat);
        let client_timeout = range_of(|setting| setting.timing.patience);

        let timeouts = format!(
            "heartbeat interval {heartbeat}, minimum election timeout {election}, client timeout {client_timeout}"
        );
        let adjustments: String = self.adjustments().iter().map(|sentence| format!(" {sentence}")).collect();
        (!overrides.is_empty())
            .then(|| format!("Changed: {overrides}. Warm-up {warm_up}{length}, {timeouts}.{adjustments}"))
    }

    /// Returns a hash of the protocols and settings of all points. Identical points give the same hash.
    pub fn fingerprint(&self) -> u64 {
        let cells = self.results.points.iter().map(|point| &point.cell);
        let points = cells.map(|cell| (cell.contender.name, &cell.panel, &cell.series, cell.x, &cell.setting));
        hash(&serde_json::to_string(&points.collect::<Vec<_>>()).expect("settings are plain data"))
    }
}
