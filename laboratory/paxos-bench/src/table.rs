//! Formats a scenario's results as a table for the terminal, with warnings about numbers that could mislead. Each row
//! is a *point*: one protocol with one setting.

use std::collections::BTreeMap;

use crate::{
    Cell, Estimate, Experiment, Fault, Measured, Metric, Region, Results, mean_of, median,
    names::{join_non_empty, with_details},
    percentile_of,
    remarks::Remark,
    scope::{Quantity, Scope},
    statistic,
    window::MIN_OPERATIONS_FOR_P99,
};

impl Measured {
    /// Computes the [`statistic`] called `name`, with its confidence interval. If `from_sending` is true, latency
    /// percentiles are measured from the moment a request was sent.
    pub fn named(&self, name: &str, from_sending: bool) -> Option<Estimate> {
        match name.strip_prefix('p').and_then(|percent| percent.parse().ok()) {
            Some(percent) if from_sending => self.estimate(&percentile_of(percent, |run| &run.from_sending)),
            _ => self.estimate(&*statistic(name)),
        }
    }

    /// Returns the mean latency, in milliseconds, of each region that had operations.
    pub(crate) fn region_latencies(&self) -> Vec<(Region, f64)> {
        if !self.holds() {
            return Vec::new();
        }

        let setting = &self.cell.setting;
        let region_names = &setting.network.regions;
        let has_operations =
            |index: usize| self.runs.iter().any(|run| run.places.get(index).is_some_and(|times| !times.is_empty()));

        let mut latencies: Vec<(Region, f64)> = Vec::new();
        for (index, region) in setting.clients.iter().enumerate().filter(|(index, _)| has_operations(*index)) {
            if latencies.iter().all(|(listed, _)| region_names[*listed] != region_names[*region]) {
                latencies.push((*region, self.number(&mean_of(|run| &run.places[index]))));
            }
        }
        latencies
    }

    /// Returns whether an outage lasted until the end of a run.
    fn stays_down(&self) -> bool {
        let setting = &self.cell.setting;
        let expected_recovery =
            setting.last_failure().map(|at| (at + setting.estimated_failover_time()).saturating_sub(setting.warm_up));
        expected_recovery.is_some_and(|at| self.runs.iter().any(|run| run.is_silent_from(at)))
    }

    /// Returns whether operations clearly arrive faster than the store can serve them.
    pub(crate) fn is_overloaded(&self) -> bool {
        let is_late = self.number(&median(Metric::InTime)) < MIN_IN_TIME_PERCENT;
        // If no operation had to wait for a client, the late ones are late only because the measurement is short.
        self.cell.setting.is_open_loop() && is_late && self.waits_for_clients() && !self.stays_down()
    }

    /// Returns the first line of [`why`](Self::why), worded for display. The remaining lines are a client history.
    pub fn why_in_short(&self) -> String {
        self.display_reason().lines().next().unwrap_or_default().trim_end_matches(':').to_owned()
    }
}

impl Experiment {
    /// Formats all points as a table. If `from_sending` is true, latency is measured from the moment a request was
    /// sent.
    pub fn table(&self, from_sending: bool) -> String {
        let mut lines =
            vec![self.change().unwrap_or_else(|| self.scenario.asks.clone()), self.results.backend.to_string()];
        lines.extend(self.results.setup());
        if from_sending {
            let note = "Latency is measured from the moment a request is sent, so it excludes the time spent waiting \
                        for a free client.";
            lines.push(note.into());
        }

        lines.extend(self.header_and_rows(from_sending));
        lines.extend(self.detail_lines());

        let shown_warnings = self.results.warnings_in(Scope::Decisive);
        let hidden_count = self.warnings().iter().filter(|warning| !shown_warnings.contains(warning)).count();
        lines.extend(shown_warnings);
        if hidden_count > 0 {
            lines.push(format!(
                "Minor notes, such as settings that only some rows ignore, are omitted ({hidden_count} in total). To see \
                 them, use --json or write a report with --out."
            ));
        }
        lines.join("\n")
    }

    /// Returns the header and a row for each point, followed by its margins of error if it has any.
    fn header_and_rows(&self, from_sending: bool) -> Vec<String> {
        let columns = self.columns();
        let points = &self.results.points;
        let name_width =
            points.iter().map(|point| self.results.row_name(point).chars().count()).fold(MIN_NAME_WIDTH, usize::max);
        let header: String =
            columns.iter().map(|(_, heading)| format!("{heading:>0$}", column_width(heading))).collect();
        let mut lines = vec![format!("\n{:name_width$}{header}", "")];

        for point in points {
            let name = self.results.row_name(point);
            if !point.holds() {
                lines.push(format!("{name:name_width$}  {}", point.why_in_short()));
                continue;
            }

            let estimates: Vec<_> = columns
                .iter()
                .filter_map(|(statistic, heading)| Some((point.named(statistic, from_sending)?, column_width(heading))))
                .collect();
            let format_row = |value_of: fn(&Estimate) -> f64| -> String {
                estimates.iter().map(|(estimate, width)| format_column(value_of(estimate), *width)).collect()
            };

            lines.push(format!("{name:name_width$}{}", format_row(|estimate| estimate.value)));
            if point.has_interval() {
                // With very few runs, the computed interval is much too narrow.
                let confidence = if point.runs.len() < 5 { "at least" } else { "95% confidence" };
                let label = format!("  margin of error ({confidence})");
                lines.push(format!("{label:name_width$}{}", format_row(Estimate::margin)));
            }
        }
        lines
    }

    /// Returns the extra lines for a scenario with overrides: the latency in each region, and the outage in each run.
    fn detail_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for point in self.results.points.iter().filter(|point| point.holds() && !self.changed().is_empty()) {
            let name = self.results.row_name(point);
            let network = &point.cell.setting.network;
            let regions: Vec<_> = point
                .region_latencies()
                .iter()
                .map(|(region, mean)| format!("{} {mean:.2}", network.name_of(*region)))
                .collect();
            if regions.len() > 1 {
                lines.push(format!("Mean latency by region (ms) for {name}: {}", regions.join(", ")));
            }

            if point.cell.setting.last_failure().is_some() && (2..MIN_RUNS_FOR_GAP_P99).contains(&point.runs.len()) {
                let gaps: Vec<_> = point.runs.iter().map(|run| format!("{:.2}", run.number(Metric::Gap))).collect();
                lines.push(format!("Gap in each run (ms) for {name}: {}", gaps.join(", ")));
            }
        }
        lines
    }

    /// Returns the names and headings of the statistics that are meaningful for these points.
    fn columns(&self) -> Vec<(&'static str, &'static str)> {
        let any_point = |predicate: &dyn Fn(&Measured) -> bool| self.results.points.iter().any(predicate);
        let loses_leader = |(_, fault): &(_, Fault)| matches!(fault, Fault::CrashLeader | Fault::PowerOffLeader);
        let has_many_outages =
            |point: &Measured| point.runs.len() >= MIN_RUNS_FOR_GAP_P99 && point.cell.setting.last_failure().is_some();

        // Each entry has a statistic's name, its heading and whether to show it.
        let columns = [
            ("answered", "throughput (ops/s)", true),
            ("p50", "median (ms)", true),
            ("p90", "p90 (ms)", true),
            ("p99", "p99 (ms)", true),
            ("messages", "messages/op", true),
            ("syncs", "syncs/op", true),
            ("gap", "gap (ms)", true),
            ("gap-p99", "gap p99 (ms)", any_point(&has_many_outages)),
            ("leaderless", "no leader (ms)", any_point(&|point| point.cell.setting.faults.iter().any(loses_leader))),
            ("mean", "regional mean (ms)", any_point(&|point| point.cell.setting.clients.len() > 1)),
            ("conflicts", "conflicts (%)", any_point(&|point| point.cell.contender.orders_by_key())),
        ];
        columns.into_iter().filter(|(.., is_shown)| *is_shown).map(|(name, heading, _)| (name, heading)).collect()
    }

    /// Returns warnings about numbers that could mislead. Each warning lists the points that it applies to.
    pub fn warnings(&self) -> Vec<String> {
        self.results.warnings_in(Scope::All)
    }

    /// Returns the warnings about fairness: ignored settings, conditions that contradict a row's name, and limits that
    /// determined a result. A warning that applies to a whole curve names only the curve.
    pub fn remarks(&self) -> Vec<String> {
        self.results.remarks_in(Scope::All)
    }
}

impl Results {
    /// Returns the warnings about these points that belong in `scope`.
    pub(crate) fn warnings_in(&self, scope: Scope<'_>) -> Vec<String> {
        let has_few_operations =
            |point: &Measured| point.runs.iter().map(|run| run.latency.len()).sum::<u64>() < MIN_OPERATIONS_FOR_P99;
        let fails_during_warm_up =
            |point: &Measured| point.cell.setting.failure_times().any(|at| at < point.cell.setting.warm_up);

        let few_operations_message = format!(
            "With fewer than {MIN_OPERATIONS_FOR_P99} operations, p99 is unreliable (increase --runs or length)"
        );
        let shows_outage = scope.shows(&[Quantity::Gap, Quantity::Leaderless]);
        let still_down_message = if shows_outage {
            "An outage lasted until the end of a run, so its full length wasn't measured"
        } else {
            "The cluster was still unavailable at the end of a run"
        };

        let warnings: [Warning<'_>; 4] = [
            ("Overloaded, so the results depend on the run length", &Measured::is_overloaded),
            (&few_operations_message, &|point| scope.shows(&[Quantity::P99]) && has_few_operations(point)),
            ("A fault occurred during the warm-up, so part of its outage may not have been measured", &|point| {
                shows_outage && fails_during_warm_up(point)
            }),
            (still_down_message, &Measured::stays_down),
        ];

        let format_warning = |(text, applies_to): Warning<'_>| {
            self.format_remarks(&|point| {
                applies_to(point).then(|| (text.to_owned(), String::new())).into_iter().collect()
            })
        };
        warnings.into_iter().flat_map(format_warning).chain(self.remarks_in(scope)).collect()
    }

    fn remarks_in(&self, scope: Scope<'_>) -> Vec<String> {
        self.format_remarks(&|point| self.remarks(point, scope))
    }

    /// Formats each distinct remark as one line that lists the valid points that it applies to. If that is a whole
    /// curve, or a curve's whole panel, the line names only the curve or panel.
    fn format_remarks(&self, remarks_on: &dyn Fn(&Measured) -> Vec<Remark>) -> Vec<String> {
        let valid_points = self.points.iter().filter(|point| point.holds());
        let remarks_by_point: Vec<_> = valid_points.map(|point| (point, remarks_on(point))).collect();

        // For each sentence, the curves that it applies to, each with the details of its points.
        let mut sentences = BTreeMap::<&str, Vec<(String, Vec<String>)>>::new();
        for (point, remarks) in &remarks_by_point {
            for remark @ (sentence, point_details) in remarks {
                let Cell { series, panel, .. } = &point.cell;
                // The points on the same curve that this remark doesn't apply to.
                let exceptions = || {
                    remarks_by_point.iter().filter(|(other, other_remarks)| {
                        other.cell.series == *series && !other_remarks.contains(remark)
                    })
                };
                let position = if exceptions().next().is_none() {
                    String::new()
                } else if exceptions().all(|(other, _)| other.cell.panel != *panel) {
                    point.cell.display(panel)
                } else {
                    self.position_label(point)
                };

                let curve = point.cell.display(series);
                let detail = join_non_empty(&[&position, point_details], ": ");
                let curves = sentences.entry(sentence).or_default();
                match curves.iter_mut().find(|(listed_curve, _)| *listed_curve == curve) {
                    Some((_, details)) if details.contains(&detail) => {}
                    Some((_, details)) => details.push(detail),
                    None => curves.push((curve, vec![detail])),
                }
            }
        }

        let format_line = |(sentence, curves): (&str, Vec<(String, Vec<String>)>)| {
            let names: Vec<_> =
                curves.iter().map(|(curve, details)| with_details(curve, &details.join("; "))).collect();
            format!("{sentence}. Applies to {}", names.join("; "))
        };
        sentences.into_iter().map(format_line).collect()
    }
}

/// A warning's text, and a predicate for the points that it applies to.
type Warning<'a> = (&'a str, &'a dyn Fn(&Measured) -> bool);

/// Right-aligns a number in its column. A number that isn't finite is shown as a dash.
fn format_column(number: f64, width: usize) -> String {
    if number.is_finite() { format!("{number:>width$.2}") } else { format!("{:>width$}", "–") }
}

fn column_width(heading: &str) -> usize {
    heading.len().max(11) + 2
}

/// The minimum width of the column with the row names, in characters.
const MIN_NAME_WIDTH: usize = 44;
/// With at least this many runs, a table shows the 99th percentile of their gaps instead of listing each one.
const MIN_RUNS_FOR_GAP_P99: usize = 100;
/// If a smaller percentage of operations completes in time, they are arriving faster than the store can serve them.
const MIN_IN_TIME_PERCENT: f64 = 90.0;
