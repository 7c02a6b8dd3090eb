//! Formats a scenario's results as a table for the terminal, with warnings about numbers that could mislead. Each row
//! is a *point*: one protocol with one setting.

use crate::{
    Estimate, Experiment, Fault, Measured, Metric, Region, Run, mean_of, median, numbers::group_digits, percentile_of,
    scope::Scope, statistic, statistics::mean_in_region, warnings::Warning,
};

impl Measured {
    /// Computes the [`statistic`] called `name`, with its confidence interval. If `from_sending` is true, latency
    /// is measured from the moment a request was sent. That latency isn't recorded by region, so its mean is `None` if
    /// the clients are in several regions.
    pub fn named(&self, name: &str, from_sending: bool) -> Option<Estimate> {
        // The latencies of a silent run only show when the faults were repaired, wherever they are measured from.
        let is_silent = self.runs.iter().any(Run::is_silent);

        match name.strip_prefix('p').and_then(|percent| percent.parse().ok()) {
            Some(percent) if from_sending && !is_silent => {
                self.estimate(&percentile_of(percent, |run| &run.from_sending))
            }
            None if from_sending && name == "mean" => {
                let has_samples = self.runs.iter().any(|run| !run.from_sending.is_empty());
                let is_known = has_samples && !is_silent && self.cell.setting.clients.len() == 1;
                self.estimate(&mean_of(|run| &run.from_sending)).filter(|_| is_known)
            }
            _ => self.estimate(&*statistic(name)),
        }
    }

    /// Returns the mean latency, in milliseconds, of each region that isn't [idle](Self::is_region_idle). It is NaN if
    /// it is unknown.
    pub(crate) fn region_latencies(&self) -> Vec<(Region, f64)> {
        if !self.holds() {
            return Vec::new();
        }

        let setting = &self.cell.setting;
        let region_names = &setting.network.regions;

        let mut latencies: Vec<(Region, f64)> = Vec::new();
        for (index, region) in setting.clients.iter().enumerate().filter(|(index, _)| !self.is_region_idle(*index)) {
            if latencies.iter().all(|(listed, _)| region_names[*listed] != region_names[*region]) {
                latencies.push((*region, self.number(&mean_in_region(index))));
            }
        }
        latencies
    }

    /// Returns whether the region at `index` is known to have had no operations.
    pub(crate) fn is_region_idle(&self, index: usize) -> bool {
        self.runs.iter().all(|run| run.known_latency(Some(index)).is_some_and(|times| times.is_empty()))
    }

    /// Returns whether every run's latency is [known](Run::known_latency).
    pub(crate) fn has_known_latency(&self) -> bool {
        self.runs.iter().all(|run| run.known_latency(None).is_some())
    }

    /// Returns whether an outage lasted until the end of a run.
    pub(crate) fn stays_down(&self) -> bool {
        self.cell.setting.expected_recovery().is_some_and(|at| self.runs.iter().any(|run| run.is_silent_from(at)))
    }

    /// Returns whether operations clearly arrive faster than the store can serve them.
    pub(crate) fn is_overloaded(&self) -> bool {
        let is_late = self.number(&median(Metric::InTime)) < MIN_IN_TIME_PERCENT;
        // If no operation had to wait for a client, the late ones are late only because the measurement is short.
        let has_backlog = self.runs.iter().any(Run::has_unanswered_operations) || is_late && self.waits_for_clients();
        self.cell.setting.is_open_loop() && has_backlog && !self.stays_down()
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
        let mut lines = vec![self.introduction()];
        if self.change().is_none() {
            lines.extend(self.adjustments());
        }
        lines.push(self.results.backend.to_string());
        lines.extend(self.results.setup());
        if from_sending {
            let note = "Latency is measured from the moment a request is sent, so it excludes the time spent waiting \
                        for a free client. It isn't recorded by region, and any latencies in the warnings below \
                        still include that time.";
            lines.push(note.into());
        }

        lines.push(String::new());
        lines.extend(self.header_and_rows(from_sending));
        lines.extend(self.detail_lines(from_sending));

        let shown_warnings: Vec<_> = self.results.warnings_in(Scope::Decisive).iter().map(Warning::in_full).collect();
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

    /// Lists whether each expected result appeared, followed by the points without results and the main warnings.
    pub fn findings(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for claim in &self.shown.claims {
            lines.push(format!(
                "{:3}  {}: {}",
                if claim.held { "yes" } else { "no" },
                claim.says,
                claim.measured_values()
            ));
        }
        for point in self.results.points.iter().filter(|point| !point.holds()) {
            lines.push(format!("{}: {}", self.results.row_name(point), point.why_in_short()));
        }

        lines.push(self.results.describe_margins());
        lines.extend(self.results.remarks_in(Scope::All).iter().map(Warning::with_example));
        lines.extend(self.scenario.paper());
        lines
    }

    /// Returns the header and a row for each point, followed by its margins of error if it has any.
    fn header_and_rows(&self, from_sending: bool) -> Vec<String> {
        let (statistics, headings): (Vec<_>, Vec<_>) =
            self.columns().into_iter().filter(|(name, _)| !from_sending || *name != "mean").unzip();

        let mut rows = Vec::new();
        for point in &self.results.points {
            let estimates: Vec<_> = statistics.iter().filter_map(|name| point.named(name, from_sending)).collect();
            let format_cells = |value_of: fn(&Estimate) -> f64| {
                estimates.iter().map(|estimate| format_cell(value_of(estimate), estimate.value)).collect()
            };

            let name = self.results.row_name(point);
            rows.push(Row { name, cells: format_cells(|estimate| estimate.value), reason: point.why_in_short() });
            if point.holds() && point.has_interval() {
                // With very few runs, the computed interval is much too narrow.
                let confidence = if point.runs.len() < 5 { "at least" } else { "95% confidence" };
                let name = format!("  margin of error ({confidence})");
                rows.push(Row { name, cells: format_cells(Estimate::margin), reason: String::new() });
            }
        }

        let lines = align(&[Row::header(&headings)], &rows);
        if lines[0].len() <= MAX_WIDTH {
            return lines;
        }

        // Make the columns narrower by moving the units to a line of their own.
        let split_unit =
            |heading: &&'static str| heading.split_at(heading.find(" (").or(heading.find('/')).unwrap_or(0));
        let (quantities, units): (Vec<_>, Vec<_>) = headings.iter().map(split_unit).unzip();
        align(&[Row::header(&quantities), Row::header(&units)], &rows)
    }

    /// Returns the extra lines for a scenario with overrides: the latency in each region, and the outage in each run.
    fn detail_lines(&self, from_sending: bool) -> Vec<String> {
        let mut lines = Vec::new();
        for point in self.results.points.iter().filter(|point| point.holds() && !self.changed().is_empty()) {
            let name = self.results.row_name(point);
            let network = &point.cell.setting.network;
            let regions: Vec<_> = point
                .region_latencies()
                .iter()
                .filter(|(_, mean)| !mean.is_nan())
                .map(|(region, mean)| format!("{} {mean:.2}", network.name_of(*region)))
                .collect();
            if regions.len() > 1 && !from_sending {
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
        self.results.warnings_in(Scope::All).iter().map(Warning::in_full).collect()
    }
}

/// A line of the table.
#[derive(Default)]
struct Row {
    name: String,
    cells: Vec<String>,
    /// Why the row has no cells, or an empty string if it has some.
    reason: String,
}

impl Row {
    fn header(headings: &[&str]) -> Self {
        Self { cells: headings.iter().map(|heading| heading.trim().to_owned()).collect(), ..Self::default() }
    }
}

/// Formats the rows with each column as narrow as its contents allow.
fn align(header: &[Row], body: &[Row]) -> Vec<String> {
    let rows = || header.iter().chain(body);
    let name_width = rows().map(|row| row.name.chars().count()).fold(0, usize::max);
    let width_of = |column: usize| {
        rows().filter_map(|row| row.cells.get(column)).map(|cell| cell.chars().count()).fold(0, usize::max)
    };

    let mut lines = Vec::new();
    for Row { name, cells, reason } in rows() {
        let cells: Vec<_> =
            cells.iter().enumerate().map(|(column, cell)| format!("{cell:>0$}", width_of(column))).collect();
        lines.push(format!("{name:name_width$}  {}{reason}", cells.join("  ")));
    }
    lines
}

/// Formats a value or its margin with the precision that suits `value`. A number that isn't finite is shown as a dash.
fn format_cell(number: f64, value: f64) -> String {
    let decimals = if value < 100.0 { 2 } else { 0 };
    if number.is_finite() { group_digits(&format!("{number:.decimals$}")) } else { "–".to_owned() }
}

/// The width that a table should stay within, in characters.
const MAX_WIDTH: usize = 120;
/// With at least this many runs, a table shows the 99th percentile of their gaps instead of listing each one.
const MIN_RUNS_FOR_GAP_P99: usize = 100;
/// If a smaller percentage of operations completes in time, they are arriving faster than the store can serve them.
const MIN_IN_TIME_PERCENT: f64 = 90.0;
