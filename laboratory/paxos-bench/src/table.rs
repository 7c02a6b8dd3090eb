//! The results of a scenario as a table for a terminal, with warnings about numbers that can mislead.

use std::collections::BTreeMap;

use crate::{
    Cell, Estimate, Experiment, Fault, Measured, Metric, Region, Results, mean_of, median,
    names::{joined, with_details},
    percentile_of,
    remarks::Remark,
    scope::{Quantity, Scope},
    statistic,
    window::MIN_OPERATIONS_FOR_P99,
};

impl Measured {
    /// The [`statistic`] with this name, and its interval. With `from_sending`, a percentile of the latency counts from
    /// the moment when a request was sent.
    pub fn named(&self, name: &str, from_sending: bool) -> Option<Estimate> {
        match name.strip_prefix('p').and_then(|percent| percent.parse().ok()) {
            Some(percent) if from_sending => self.estimate(&percentile_of(percent, |run| &run.from_sending)),
            _ => self.estimate(&*statistic(name)),
        }
    }

    /// The mean latency of each region with operations, in milliseconds.
    pub(crate) fn regions(&self) -> Vec<(Region, f64)> {
        let setting = &self.cell.setting;
        let has_operations =
            |nth: usize| self.runs.iter().any(|run| run.places.get(nth).is_some_and(|it| !it.is_empty()));
        let mut found: Vec<(Region, f64)> = Vec::new();
        for (nth, region) in setting.clients.iter().enumerate().filter(|(nth, _)| self.holds() && has_operations(*nth))
        {
            let names = &setting.network.regions;
            if found.iter().all(|(known, _)| names[*known] != names[*region]) {
                found.push((*region, self.number(&mean_of(|run| &run.places[nth]))));
            }
        }
        found
    }

    /// Whether an outage has lasted until the end of a run.
    fn stays_down(&self) -> bool {
        let setting = &self.cell.setting;
        let recovered =
            setting.last_failure().map(|at| (at + setting.estimated_failover_time()).saturating_sub(setting.warm_up));
        recovered.is_some_and(|at| self.runs.iter().any(|run| run.is_silent_from(at)))
    }

    /// Whether clearly more operations arrive than the store can answer.
    pub(crate) fn is_overloaded(&self) -> bool {
        let is_late = self.number(&median(Metric::InTime)) < OVERLOADED;
        // If no operation waits for a client, a few are late only because the measurement is short.
        self.cell.setting.is_open_loop() && is_late && self.waits_for_clients() && !self.stays_down()
    }

    /// The first line of [`why`](Self::why), worded for display. The other lines are a client history.
    pub fn why_in_short(&self) -> String {
        self.display_why().lines().next().unwrap_or_default().trim_end_matches(':').to_owned()
    }
}

impl Experiment {
    /// All points as a table. With `from_sending`, latencies count from the moment when a request was sent.
    pub fn table(&self, from_sending: bool) -> String {
        let mut lines =
            vec![self.change().unwrap_or_else(|| self.scenario.asks.clone()), self.results.backend.to_string()];
        lines.extend(self.results.setup());
        if from_sending {
            let note = "Latency is measured from the moment a request is sent, so it excludes the time spent waiting \
                        for a free client.";
            lines.push(note.into());
        }
        let (columns, points) = (self.columns(), &self.results.points);
        let width = points.iter().map(|measured| self.results.row_name(measured).chars().count()).fold(44, usize::max);
        let head: String = columns.iter().map(|(_, head)| format!("{head:>0$}", column_width(head))).collect();
        lines.push(format!("\n{:width$}{head}", ""));
        for measured in points {
            let name = self.results.row_name(measured);
            if !measured.holds() {
                lines.push(format!("{name:width$}  {}", measured.why_in_short()));
                continue;
            }
            let found: Vec<_> =
                columns.iter().filter_map(|(name, head)| Some((measured.named(name, from_sending)?, head))).collect();
            let row = |number: fn(&Estimate) -> f64| {
                found.iter().map(|(found, head)| in_column(number(found), column_width(head))).collect::<String>()
            };
            lines.push(format!("{name:width$}{}", row(|found| found.value)));
            if measured.has_interval() {
                let confidence = if measured.runs.len() < 5 { "at least" } else { "95% confidence" };
                let label = format!("  margin of error ({confidence})");
                lines.push(format!("{label:width$}{}", row(Estimate::margin)));
            }
        }
        lines.extend(self.details());
        let shown = self.results.warnings_in(Scope::Decisive);
        let hidden = self.warnings().iter().filter(|warning| !shown.contains(warning)).count();
        lines.extend(shown);
        if 0 < hidden {
            lines.push(format!(
                "Minor notes, such as settings that only some rows ignore, are omitted ({hidden} in total). To see them, \
                 use --json or write a report with --out."
            ));
        }
        lines.join("\n")
    }

    /// For the question of a user: the latency of each region, and the outage in each run.
    fn details(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for measured in self.results.points.iter().filter(|measured| measured.holds() && !self.changed().is_empty()) {
            let name = self.results.row_name(measured);
            let network = &measured.cell.setting.network;
            let regions: Vec<_> = measured
                .regions()
                .iter()
                .map(|(region, mean)| format!("{} {mean:.2}", network.name_of(*region)))
                .collect();
            if 1 < regions.len() {
                lines.push(format!("Mean latency by region (ms) for {name}: {}", regions.join(", ")));
            }
            if measured.cell.setting.last_failure().is_some() && (2..MANY_RUNS).contains(&measured.runs.len()) {
                let gaps: Vec<_> = measured.runs.iter().map(|run| format!("{:.2}", run.number(Metric::Gap))).collect();
                lines.push(format!("Gap in each run (ms) for {name}: {}", gaps.join(", ")));
            }
        }
        lines
    }

    /// The statistics that are meaningful for these points, with their headings.
    fn columns(&self) -> Vec<(&'static str, &'static str)> {
        let any = |has: &dyn Fn(&Measured) -> bool| self.results.points.iter().any(has);
        let loses_leader = |(_, fault): &(_, Fault)| matches!(fault, Fault::CrashLeader | Fault::PowerOffLeader);
        let all = [
            ("answered", "throughput (ops/s)", true),
            ("p50", "median (ms)", true),
            ("p90", "p90 (ms)", true),
            ("p99", "p99 (ms)", true),
            ("messages", "messages/op", true),
            ("syncs", "syncs/op", true),
            ("gap", "gap (ms)", true),
            (
                "gap-p99",
                "gap p99 (ms)",
                any(&|it| MANY_RUNS <= it.runs.len() && it.cell.setting.last_failure().is_some()),
            ),
            ("leaderless", "no leader (ms)", any(&|it| it.cell.setting.faults.iter().any(loses_leader))),
            ("mean", "regional mean (ms)", any(&|it| 1 < it.cell.setting.clients.len())),
            ("conflicts", "conflicts (%)", any(&|it| it.cell.contender.orders_by_key())),
        ];
        all.into_iter().filter(|(.., is_shown)| *is_shown).map(|(name, head, _)| (name, head)).collect()
    }

    /// Sentences about the numbers that can mislead, each with the points that it concerns.
    pub fn warnings(&self) -> Vec<String> {
        self.results.warnings_in(Scope::All)
    }

    /// The warnings about fairness: ignored settings, facts that contradict a name, and limits that have decided a row.
    /// If one of them concerns a whole curve, it names only the curve.
    pub fn remarks(&self) -> Vec<String> {
        self.results.remarks_in(Scope::All)
    }
}

impl Results {
    /// The warnings about these points.
    pub(crate) fn warnings_in(&self, scope: Scope<'_>) -> Vec<String> {
        let has_few = |it: &Measured| it.runs.iter().map(|run| run.latency.len()).sum::<u64>() < MIN_OPERATIONS_FOR_P99;
        let fails_early = |it: &Measured| it.cell.setting.failure_times().any(|at| at < it.cell.setting.warm_up);
        let few = format!(
            "With fewer than {MIN_OPERATIONS_FOR_P99} operations, p99 is unreliable (increase --runs or length)"
        );
        let shows_outage = scope.shows(&[Quantity::Gap, Quantity::Leaderless]);
        let still_down = if shows_outage {
            "An outage lasted until the end of a run, so its full length wasn't measured"
        } else {
            "The cluster was still unavailable at the end of a run"
        };
        let all: [Warning<'_>; 4] = [
            ("Overloaded, so the results depend on the run length", &Measured::is_overloaded),
            (&few, &|it| scope.shows(&[Quantity::P99]) && has_few(it)),
            ("A fault occurred during the warm-up, so part of its outage may not have been measured", &|it| {
                shows_outage && fails_early(it)
            }),
            (still_down, &Measured::stays_down),
        ];
        let warning = |(text, concerns): Warning<'_>| {
            self.with_names(&|point| concerns(point).then(|| (text.to_owned(), String::new())).into_iter().collect())
        };
        all.into_iter().flat_map(warning).chain(self.remarks_in(scope)).collect()
    }

    fn remarks_in(&self, scope: Scope<'_>) -> Vec<String> {
        self.with_names(&|point| self.remarks(point, scope))
    }

    /// Each sentence with the names of its valid points. If it concerns a whole curve, or a curve's whole panel, it
    /// names only that.
    fn with_names(&self, remarks_on: &dyn Fn(&Measured) -> Vec<Remark>) -> Vec<String> {
        let valid = self.points.iter().filter(|measured| measured.holds());
        let all: Vec<_> = valid.map(|measured| (measured, remarks_on(measured))).collect();

        // For each sentence, the curves that it applies to, each with the details of its points.
        let mut sentences = BTreeMap::<&str, Vec<(String, Vec<String>)>>::new();
        for (measured, remarks) in &all {
            for remark @ (sentence, numbers) in remarks {
                let Cell { series, panel, .. } = &measured.cell;
                let exceptions = || all.iter().filter(|(it, its)| it.cell.series == *series && !its.contains(remark));
                let position = if exceptions().next().is_none() {
                    String::new()
                } else if exceptions().all(|(other, _)| other.cell.panel != *panel) {
                    measured.cell.display(panel)
                } else {
                    self.position(measured)
                };
                let (curve, detail) = (measured.cell.display(series), joined(&[&position, numbers], ": "));
                let curves = sentences.entry(sentence).or_default();
                match curves.iter_mut().find(|(known, _)| *known == curve) {
                    Some((_, details)) if details.contains(&detail) => {}
                    Some((_, details)) => details.push(detail),
                    None => curves.push((curve, vec![detail])),
                }
            }
        }

        let line = |(sentence, curves): (&str, Vec<(String, Vec<String>)>)| {
            let names: Vec<_> =
                curves.iter().map(|(curve, details)| with_details(curve, &details.join("; "))).collect();
            format!("{sentence}. Applies to {}", names.join("; "))
        };
        sentences.into_iter().map(line).collect()
    }
}

/// A sentence, and whether it concerns a point.
type Warning<'a> = (&'a str, &'a dyn Fn(&Measured) -> bool);

/// A number in its column, or a dash if there is none.
fn in_column(number: f64, width: usize) -> String {
    if number.is_finite() { format!("{number:>width$.2}") } else { format!("{:>width$}", "–") }
}

fn column_width(heading: &str) -> usize {
    heading.len().max(11) + 2
}

/// From this number of runs on, a table has the 99th percentile of their gaps instead of each.
const MANY_RUNS: usize = 100;
/// The minimum percentage of operations that must be answered in time. With fewer, more operations arrive than the
/// store can answer.
const OVERLOADED: f64 = 90.0;
