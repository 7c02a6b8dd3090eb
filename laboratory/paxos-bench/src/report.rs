//! Builds the benchmark report, which has a summary and then each scenario's question, figures and findings.
//!
//! A *point* is one protocol with one setting, and is *void* if it could run but has no valid results. A [`Claim`] is
//! an expected result or a validity condition, together with whether it held.

use paxos_plot::{Report, Section, Table};

use crate::{
    Claim, Measured, Metric, Results, Scenario, Setting, Shown, Time,
    numbers::group_digits,
    results::build_id,
    scenario::{custom_figures, start_throughput_axes_at_zero},
    statistics::statistic,
    summary::summary,
    validity::opening_paragraphs,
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
        let mut shown = if has_setting_labels || has_overrides && scenario.is_custom() {
            let name = scenario.figures().next().unwrap_or(&scenario.name);
            Shown { figures: custom_figures(name, &results), claims: Vec::new() }
        } else {
            scenario.shows(&results)
        };
        if has_overrides {
            for figure in &mut shown.figures {
                start_throughput_axes_at_zero(figure);
            }
        }

        let mut experiment = Self { scenario, results, shown };
        let notes = experiment.common_notes();
        let Results { options, backend, whole: is_checkable, .. } = &experiment.results;
        let has_default_options = ["", " --quick"].contains(&&**options) && !backend.is_real();
        for figure in &mut experiment.shown.figures {
            let (command, name) =
                if has_default_options { ("reproduce", &*figure.name) } else { ("run", &*scenario.name) };
            figure.command = format!("{} bench {command} {name}{options}", paxos_server::args::called());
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
        if experiment.results.program != build_id() {
            experiment.shown.claims.retain(|claim| !claim.found.contains("NaN"));
        }
        experiment
    }

    /// Returns the options that overrode the scenario's settings, as the user typed them. Empty if there were none.
    pub fn changed(&self) -> String {
        self.results.overrides()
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
        (!overrides.is_empty()).then(|| format!("Changed: {overrides}. Warm-up {warm_up}{length}, {timeouts}."))
    }

    /// Returns a hash of the protocols and settings of all points. Identical points give the same hash.
    pub fn fingerprint(&self) -> u64 {
        let cells = self.results.points.iter().map(|point| &point.cell);
        let points = cells.map(|cell| (cell.contender.name, &cell.panel, &cell.series, cell.x, &cell.setting));
        let text = serde_json::to_string(&points.collect::<Vec<_>>()).expect("settings are plain data");

        // The 64-bit FNV-1a hash.
        text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
    }

    /// Builds this scenario's section of the report.
    pub fn section(&self) -> Section {
        let invalid_points = self.results.points.iter().filter(|point| !point.holds());
        let rows = invalid_points
            .map(|point| vec![curve_name(point), self.results.position_label(point), point.display_reason()]);
        let missing_table = table("Points without results", &["curve", "point", "reason"], rows);
        let caption = format!("Findings. {}.", self.results.describe_margins());
        let tables = [claims_table(&caption, &self.shown.claims), missing_table];

        let Scenario { name, title, asks: question, expects, .. } = self.scenario;
        let mut text = Vec::new();
        if let Some(change) = self.change() {
            text.push(format!("The {name} scenario with modified settings. {change}"));
            text.push(self.results.setup().join(" "));
        } else {
            text.push(question.clone());
            text.push(format!("Expected: {expects}"));
            text.extend(self.scenario.paper());
        }
        text.extend(self.warnings().into_iter().map(|warning| warning + "."));

        Section {
            name: name.clone(),
            heading: title.clone(),
            text,
            tables: tables.into_iter().filter(|table| !table.rows.is_empty()).collect(),
            figures: self.shown.figures.clone(),
        }
    }
}

/// Builds the report for several scenarios. `facts` describe the program and the machine.
pub fn report(experiments: &[Experiment], facts: Vec<(String, String)>, validity: &[Claim]) -> Report {
    let validity_section = Section {
        name: "validity".into(),
        heading: "Are these results valid?".into(),
        text: vec![
            "A run is valid if its client history was linearizable, and acknowledged writes survived a simultaneous \
             crash of all nodes under load. Wherever the simulator can observe the votes, it also checks that no slot \
             has two chosen values."
                .into(),
            "Check these conditions before you rely on the results. Any conditions about the machine or its CPU apply \
             only to measurements on real nodes, because simulated results don't depend on the machine. The file \
             manifest.json records the machine's speed before and after the runs. To measure the CPU time of a single \
             operation, run: cargo bench"
                .into(),
        ],
        tables: vec![claims_table("Conditions", validity)],
        ..Section::default()
    };

    let measurements_section = Section {
        name: "numbers".into(),
        heading: "All measurements".into(),
        text: vec![
            "Each row is one valid point. Latency percentiles are computed from the pooled operations of all its runs, \
             and the other values are medians over the runs. To make your own plots, use points.csv, runs.csv, \
             regions.csv, nodes.csv and timeline.csv, which contain this data and more."
                .into(),
        ],
        tables: experiments.iter().map(measurements_table).collect(),
        ..Section::default()
    };

    let mut sections = Vec::from_iter(summary(experiments));
    sections.extend(experiments.iter().map(Experiment::section));
    sections.extend([validity_section, measurements_section]);

    let lead = opening_paragraphs(experiments, validity);
    Report { title: "Comparison of consensus protocols".into(), lead, facts, sections }
}

fn table(caption: &str, headings: &[impl ToString], rows: impl Iterator<Item = Vec<String>>) -> Table {
    Table { caption: caption.into(), head: headings.iter().map(ToString::to_string).collect(), rows: rows.collect() }
}

fn claims_table(caption: &str, claims: &[Claim]) -> Table {
    let yes_or_no = |claim: &Claim| if claim.held { "yes" } else { "no" };
    let rows = claims.iter().map(|claim| vec![claim.says.clone(), yes_or_no(claim).into(), claim.measured_values()]);
    table(caption, &["expected", "met", "measured"], rows)
}

fn curve_name(Measured { cell, .. }: &Measured) -> String {
    cell.display(&cell.series)
}

const fn column_heading(metric: Metric) -> &'static str {
    match metric {
        Metric::Offered => "offered load (ops/s)",
        Metric::Answered => "throughput (ops/s)",
        Metric::InTime => "completed in time (%)",
        Metric::Unanswered => "operations without a reply",
        Metric::Messages => "messages/op",
        Metric::Bytes => "bytes sent/op",
        Metric::Syncs => "syncs/op",
        Metric::Written => "bytes written/op",
        Metric::Busiest => "busiest node's share of bytes sent (%)",
        Metric::Processor => "CPU time (µs/op)",
        Metric::Fast => "slots chosen in a fast ballot (%)",
        Metric::Gap => "longest time without a reply (ms)",
        Metric::Leaderless => "longest time without a leader (ms)",
        Metric::Conflicts => "conflicts (%)",
        Metric::MostAsked => "largest share of replies from one node (%)",
    }
}

fn measurements_table(experiment: &Experiment) -> Table {
    let first_headings = ["curve", "point", "median latency (ms)", "p99 latency (ms)"];
    let metric_headings = Metric::ALL.map(column_heading);

    let to_row = |point: &Measured| {
        let names = ["p50", "p99"].into_iter().chain(Metric::ALL.into_iter().map(Metric::name));
        let values = names.map(|name| format_number(point.number(&statistic(name))));
        [curve_name(point), experiment.results.position_label(point)].into_iter().chain(values).collect()
    };
    let rows = experiment.results.points.iter().filter(|point| point.holds()).map(to_row);
    table(&experiment.scenario.title, &[&first_headings[..], &metric_headings].concat(), rows)
}

/// Formats a number with two decimal places, or with fewer if it is 10 or more. An unknown value is shown as a dash.
fn format_number(value: f64) -> String {
    match value.abs() {
        magnitude if magnitude.is_nan() => "–".into(),
        0.0 => "0".into(),
        magnitude if magnitude >= 100.0 => group_digits(&format!("{value:.0}")),
        magnitude if magnitude >= 10.0 => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}
