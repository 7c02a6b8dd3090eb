//! Builds the benchmark report, which has a summary and then each scenario's question, figures and findings.
//!
//! A *point* is one protocol with one setting, and is *void* if it could run but has no valid results. A [`Claim`] is
//! an expected result or a validity condition, together with whether it held.

use std::collections::BTreeSet;

use paxos_plot::{Report, Section, Table};

use crate::{
    Claim, Experiment, Measured, Metric, Scenario,
    numbers::group_digits,
    statistics::statistic,
    summary::{summary, summary_sources},
    validity::opening_paragraphs,
};

impl Experiment {
    /// Builds this scenario's section of the report.
    pub fn section(&self) -> Section {
        let invalid_points = self.results.points.iter().filter(|point| !point.holds());
        let rows = invalid_points
            .map(|point| vec![curve_name(point), self.results.position_label(point), point.display_reason()]);
        let missing_table = table("Points without results", &["curve", "point", "reason"], rows);
        let caption = format!("Findings. {}.", self.results.describe_margins());
        let mut tables = self.results.round_trip_tables();
        tables.extend([claims_table(&caption, &self.shown.claims), missing_table]);

        let Scenario { name, asks: question, expects, .. } = self.scenario;
        let mut text = vec![self.introduction()];
        if !self.results.is_described_by(question) {
            text.push(self.results.setup().join(" "));
        } else {
            text.push(match self.unmeasured_protocols().as_slice() {
                [] => format!("Expected: {expects}"),
                names => format!("These results leave out some of the scenario's protocols: {}.", names.join(", ")),
            });
            text.extend(self.scenario.paper());
        }
        text.extend(self.scenario.omissions(&self.results));
        text.extend(self.warnings().into_iter().map(|warning| warning + "."));

        Section {
            name: name.clone(),
            heading: self.title(),
            text,
            tables: tables.into_iter().filter(|table| !table.rows.is_empty()).collect(),
            figures: self.shown.figures.clone(),
        }
    }

    /// Returns the names of the scenario's own protocols that the user hasn't selected.
    fn unmeasured_protocols(&self) -> Vec<&'static str> {
        let mut names: BTreeSet<_> =
            self.scenario.cells(self.results.effort()).iter().map(|cell| cell.contender.name).collect();
        for point in &self.results.points {
            names.remove(point.cell.contender.name);
        }
        Vec::from_iter(names)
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
    for experiment in experiments {
        let mut section = experiment.section();
        section.tables.splice(..0, summary_sources(experiment));

        let machine_problems = experiment.results.machine_problems(validity);
        if !machine_problems.is_empty() {
            section.tables.push(claims_table(DISTORTION_WARNING, &machine_problems));

            // Readers copy a figure without its section.
            let unmet: Vec<_> = machine_problems.iter().map(Claim::describe_unmet).collect();
            for figure in &mut section.figures {
                figure.notes.insert(0, format!("{DISTORTION_WARNING}. {}", unmet.join(" ")));
            }
        }
        sections.push(section);
    }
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
    table(&experiment.title(), &[&first_headings[..], &metric_headings].concat(), rows)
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

const DISTORTION_WARNING: &str = "Warning: these results from real nodes may be distorted";
