//! Builds the benchmark report, which presents each scenario's question, expected results, measurements and figures.
//!
//! A *point* is one protocol with one setting, and is *void* if it could run but has no valid results. A [`Claim`] is
//! an expected result or a validity condition, together with whether it held.

use paxos_plot::{Report, Section, Table};

use crate::{
    Claim, Did, Measured, Metric, Pulse, Results, SECOND, Scenario, Setting, Shown, Time,
    results::build_id,
    scenario::{custom_figures, start_throughput_axes_at_zero},
    statistics::statistic,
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
            notes.push(format!("The scenario is based on {source}."));
        }
        notes.push(format!("{} Settings fingerprint: {:016x}.", self.results.backend, self.fingerprint()));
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
        let tables = [claims_table("Expected results", &self.shown.claims), missing_table];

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
        text.extend(self.warnings());

        Section {
            name: name.clone(),
            heading: title.clone(),
            text,
            tables: tables.into_iter().filter(|table| !table.rows.is_empty()).collect(),
            figures: self.shown.figures.clone(),
        }
    }
}

/// Checks the conditions that must hold for the results to be valid. `before` and `after` are samples of the machine's
/// speed from before and after the runs.
pub fn validity(experiments: &[Experiment], before: &Pulse, after: &Pulse) -> Vec<Claim> {
    let point_count = all_points(experiments).count();
    let void_count = all_points(experiments).filter(|point| has_failed(point)).count();
    let missing_trials = all_points(experiments).filter(|point| point.lacks_trials).count();
    let count_missing_runs = |Experiment { results, .. }: &Experiment| {
        let runnable_points = results.points.iter().filter(|point| point.holds() || point.is_unmeasured());
        runnable_points.filter(|point| (point.runs.len() as u64) < results.seeds).count()
    };
    let missing_runs: usize = experiments.iter().map(count_missing_runs).sum();

    let trials_note = if missing_trials == 0 {
        String::new()
    } else {
        format!("; points with missing trial runs: {missing_trials} of {point_count}")
    };
    let mut claims = vec![
        Claim::new(
            "All checks passed in every run",
            void_count == 0,
            format!("points that passed: {} of {point_count}", point_count - void_count),
        ),
        Claim::new(
            "All requested runs were completed",
            missing_runs == 0 && missing_trials == 0,
            format!("points with missing runs: {missing_runs} of {point_count}{trials_note}"),
        ),
    ];

    // The state of the machine matters only for runs on real nodes.
    let real_results: Vec<&Results> =
        experiments.iter().map(|experiment| &experiment.results).filter(|results| results.backend.is_real()).collect();
    if !real_results.is_empty() {
        let drift = before.drift(after);
        let load = before.load.map_or_else(|| "unknown".into(), |load| format!("load average {load}"));
        let max_client_cpu =
            real_results.iter().flat_map(|results| &results.points).filter_map(client_cpu_percent).fold(0.0, f64::max);

        claims.extend([
            Claim::new("The machine was idle before the runs", before.load.is_some_and(|load| load < 0.5), load),
            Claim::new(
                "The machine's speed changed by less than 20% during the runs",
                drift < 1.2,
                format!("the largest change was by a factor of {drift:.2}"),
            ),
            Claim::new(
                "The clients used less than half a CPU core, so they weren't the bottleneck",
                max_client_cpu < 50.0,
                format!("at most {max_client_cpu:.0}% of a core"),
            ),
        ]);
    }
    claims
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

/// Builds the report for several scenarios. `facts` describe the program and the machine.
pub fn report(experiments: &[Experiment], facts: Vec<(String, String)>, validity: &[Claim]) -> Report {
    let claims: Vec<&Claim> = experiments.iter().flat_map(|experiment| &experiment.shown.claims).collect();
    let confirmed = claims.iter().filter(|claim| claim.held).count();
    let mut lead = vec![validity_summary(experiments)];
    if !claims.is_empty() {
        lead.push(format!("Expected results confirmed: {confirmed} of {}.", claims.len()));
    }

    let validity_section = Section {
        name: "validity".into(),
        heading: "Are these results valid?".into(),
        text: vec![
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

    let mut sections = vec![validity_section];
    sections.extend(experiments.iter().map(Experiment::section));
    sections.push(measurements_section);
    Report { title: "Comparison of consensus protocols".into(), lead, facts, sections }
}

/// Returns the report's opening paragraph, which says whether every run is valid.
fn validity_summary(experiments: &[Experiment]) -> String {
    let runs: usize = all_points(experiments).map(|point| point.runs.len()).sum();
    match all_points(experiments).filter(|point| has_failed(point)).count() {
        0 if runs == 0 && all_points(experiments).any(Measured::is_unmeasured) => {
            "Nothing was measured, because the command was interrupted before it completed a run.".into()
        }
        0 if runs == 0 => {
            "Nothing was measured, because none of these scenarios can run on the selected backend.".into()
        }
        0 => format!(
            "Every run is valid ({runs} in total): the client histories were linearizable, and acknowledged writes \
             survived a simultaneous crash of all nodes under load. Wherever the simulator could observe the votes, no \
             slot had two chosen values."
        ),
        1 => "One point is void and isn't plotted. The tables below show what went wrong.".into(),
        void_count => {
            format!("{void_count} points are void and aren't plotted. The tables below show what went wrong.")
        }
    }
}

fn table(caption: &str, headings: &[impl ToString], rows: impl Iterator<Item = Vec<String>>) -> Table {
    Table { caption: caption.into(), head: headings.iter().map(ToString::to_string).collect(), rows: rows.collect() }
}

fn claims_table(caption: &str, claims: &[Claim]) -> Table {
    let yes_or_no = |claim: &Claim| if claim.held { "yes" } else { "no" };
    let rows = claims.iter().map(|claim| vec![claim.says.clone(), yes_or_no(claim).into(), claim.found.clone()]);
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
        magnitude if magnitude >= 100.0 => format!("{value:.0}"),
        magnitude if magnitude >= 10.0 => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}
