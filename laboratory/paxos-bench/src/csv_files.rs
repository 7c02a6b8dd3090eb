//! Exports a comparison's measurements as CSV files, from which readers can draw their own figures. A field is empty if
//! nothing was measured or if the run is *void*, that is, if it failed a correctness check. A latency is also empty if
//! some operations in its runs never got a response. The exceptions are `chosen_*` and `from_sending_*` in `runs.csv`,
//! which cover only the operations that were chosen or answered, and are empty if the run had no responses during its
//! measurement.
//!
//! | file | one line per | specific columns |
//! |---|---|---|
//! | `points.csv` | point | statistics over all runs. Their names include the unit, as in `answered_per_s` and `p99_ms`. `_low` and `_high` are the bounds of the 95% confidence interval |
//! | `runs.csv` | run and metric | `seed`, `metric`, `value`, `unit`, and `counts`, which is false if the run is void |
//! | `regions.csv` | run and region | the latency of the clients in that region |
//! | `nodes.csv` | run, node and kind of work | `what`, `count` and `bytes` |
//! | `timeline.csv` | run and tenth of a second | `answers`, the number of responses in that interval |
//!
//! All files have these columns:
//!
//! - `scenario`: the scenario's name. `panel`: the part of the scenario.
//! - `series`: the name of the curve. `contender`: the short name of the protocol.
//! - `x` and `label`: the point's position on the horizontal axis, and the name of that position.
//! - `changed`: the overrides given with `--set` and `--schedule`.
//!
//! Text that starts with `=`, `+`, `-` or `@` gets an apostrophe in front, because a spreadsheet would otherwise treat
//! it as a formula. This applies to every value in `changed`, as in `'--set 'batch=16'`.
//!
//! Some metrics in `runs.csv` need an explanation:
//!
//! - `p99` is measured from the moment an operation should have started, and `from_sending_p99` from the moment it was
//!   sent.
//! - `in-time` is the percentage of operations that completed before the end of the measurement.
//! - `busiest` is the busiest node's share of all bytes sent between nodes, in percent.
//! - `leaderless` is the longest period in which no node believed that it was the leader.
//! - `fast` is the percentage of slots that were chosen in a fast ballot.
//! - `conflicts` is the percentage of operations that overlapped with another operation on the same key. Two reads
//!   don't conflict.
//! - `most-asked` is the largest share of client responses that came from one node, in percent.
//!
//! In `points.csv`, `regions_ms` is the average of the regions' mean latencies.
//!
//! In `nodes.csv`, `what` is one of the following:
//!
//! - A phase of the protocol: `count` is the number of messages, and `bytes` is their size.
//! - `sync`: `count` is the number of disk syncs, and `bytes` is the number of bytes written.
//! - `processor_us`: `count` is the CPU time in microseconds.
//!
//! `_low` and `_high` are also empty if there is only one run, or if all runs gave identical results.

use std::{
    io::{self, Write},
    path::Path,
};

use hdrhistogram::Histogram;

use crate::{Experiment, Measured, Metric, Run, ownership::replace, statistics::statistic};

/// Writes all the CSV files to `directory`.
pub(crate) fn write(directory: &Path, experiments: &[Experiment]) -> io::Result<()> {
    // `headings` has three groups of columns. The first and last describe the point, and `lines_for` fills the middle
    // one.
    let write_file = |file_name: &str, headings: [&str; 3], lines_for: fn(&Measured) -> Vec<String>| {
        let mut bytes = Vec::new();
        writeln!(bytes, "{}", headings.join(","))?;

        let [leading_headings, _, trailing_headings] = headings;
        for experiment in experiments {
            for point in &experiment.results.points {
                let [prefix, suffix] = [leading_headings, trailing_headings].map(|columns| {
                    let fields = columns.split(',').map(|column| point_field(column, experiment, point));
                    fields.collect::<Vec<_>>().join(",")
                });
                for line in lines_for(point) {
                    writeln!(bytes, "{prefix},{line},{suffix}")?;
                }
            }
        }
        replace(&directory.join(file_name), &bytes)
    };

    let point_columns = "scenario,panel,series,contender,x,label";
    write_file("runs.csv", [point_columns, "seed,counts,metric,value,unit", "changed"], run_lines)?;

    let region_columns = "seed,region,operations,mean_ms,p50_ms,p90_ms,p99_ms,max_ms";
    write_file("regions.csv", [point_columns, region_columns, "changed"], region_lines)?;

    let statistics: Vec<_> = statistic_columns().map(|(name, _)| format!("{name},{name}_low,{name}_high")).collect();
    let summary_columns = format!("runs,counts,{}", statistics.join(","));
    write_file("points.csv", [point_columns, &summary_columns, "changed"], summary_line)?;

    // These two files predate some of the point's columns, which therefore come last.
    let leading_columns = "scenario,panel,series,x";
    let trailing_columns = "contender,label,changed";
    write_file("nodes.csv", [leading_columns, "seed,node,what,count,bytes", trailing_columns], node_lines)?;
    write_file("timeline.csv", [leading_columns, "seed,tenth,answers", trailing_columns], timeline_lines)
}

/// Returns the value of a column that is the same in all of a point's lines.
fn point_field(column: &str, experiment: &Experiment, point: &Measured) -> String {
    let cell = &point.cell;
    match column {
        "scenario" => experiment.scenario.name.clone(),
        "panel" => escape(&cell.panel),
        "series" => escape(&cell.series),
        "contender" => cell.contender.name.to_owned(),
        "x" => cell.x.to_string(),
        "label" => escape(&cell.label),
        _ => escape(&experiment.changed()),
    }
}

/// Returns the point's valid runs. The files contain no measurements from other runs.
fn valid_runs(point: &Measured) -> impl Iterator<Item = &Run> {
    point.runs.iter().filter(|run| run.verdict.holds())
}

/// Returns a point's lines in `runs.csv`, one for each metric and latency percentile of each run.
fn run_lines(point: &Measured) -> Vec<String> {
    let mut lines = Vec::new();
    for run in &point.runs {
        let seed = run.seed;
        let is_valid = run.verdict.holds();
        let mut add_line = |metric: &str, value: Option<f64>, unit: &str| {
            let value = format_number(value.filter(|_| is_valid));
            lines.push(format!("{seed},{is_valid},{metric},{value},{unit}"));
        };

        for metric in Metric::ALL {
            add_line(metric.name(), Some(run.number(metric)), metric.unit());
        }

        let latency = run.known_latency(None);
        let until_chosen = (!run.is_silent()).then_some(&run.until_chosen);
        let from_sending = (!run.is_silent()).then_some(&run.from_sending);
        let histograms = [("", latency), ("chosen_", until_chosen), ("from_sending_", from_sending)];
        for (prefix, times) in histograms {
            for (name, fraction) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999), ("max", 1.0)] {
                add_line(&format!("{prefix}{name}"), times.and_then(|times| quantile_ms(times, fraction)), "ms");
            }
        }
    }
    lines
}

/// Returns a point's lines in `nodes.csv`. For each run, a node has one line per message phase, one for its syncs, and
/// one for its CPU time in microseconds if that is known.
fn node_lines(point: &Measured) -> Vec<String> {
    let mut lines = Vec::new();
    for run in valid_runs(point) {
        for (node, traffic) in (1..).zip(&run.did.traffic) {
            let phases =
                traffic.sent.iter().map(|(phase, (messages, bytes))| (phase.as_str(), *messages, bytes.to_string()));
            let syncs = ("sync", traffic.syncs, traffic.written.to_string());
            let cpu_time = traffic.busy.map(|time| ("processor_us", time / 1_000, String::new()));

            for (kind, count, bytes) in phases.chain([syncs]).chain(cpu_time) {
                lines.push(format!("{},n{node},{kind},{count},{bytes}", run.seed));
            }
        }
    }
    lines
}

/// Returns a point's lines in `timeline.csv`, one for each tenth of a second of each run.
fn timeline_lines(point: &Measured) -> Vec<String> {
    let mut lines = Vec::new();
    for run in valid_runs(point) {
        let seed = run.seed;
        for (tenth, responses) in run.timeline.iter().enumerate() {
            lines.push(format!("{seed},{tenth},{responses}"));
        }
    }
    lines
}

/// Returns a point's lines in `regions.csv`, with the client latency in each region of each run.
fn region_lines(point: &Measured) -> Vec<String> {
    let setting = &point.cell.setting;
    let mut lines = Vec::new();
    for run in valid_runs(point) {
        let seed = run.seed;
        for (index, (region, operations)) in setting.clients.iter().zip(&run.places).enumerate() {
            let region = setting.network.regions.get(*region).map_or_else(String::new, |name| escape(name));
            let times = run.known_latency(Some(index)).filter(|times| !times.is_empty());
            let mean = format_number(times.map(|times| times.mean() / 1_000.0));
            let [p50, p90, p99, max] = [0.5, 0.9, 0.99, 1.0]
                .map(|fraction| format_number(times.and_then(|times| quantile_ms(times, fraction))));
            lines.push(format!("{seed},{region},{},{mean},{p50},{p90},{p99},{max}", operations.len()));
        }
    }
    lines
}

/// Returns the heading of each statistic's column in `points.csv`, with the name of the statistic.
fn statistic_columns() -> impl Iterator<Item = (String, &'static str)> {
    let latencies = ["p50", "p90", "p99"].into_iter().map(|name| (format!("{name}_ms"), name));
    let mut metrics = Vec::from(Metric::ALL.map(|metric| (metric.column().to_owned(), metric.name())));
    // `regions_ms` keeps its established position in the file.
    metrics.insert(Metric::Conflicts as usize, ("regions_ms".to_owned(), "mean"));
    latencies.chain(metrics)
}

/// Returns a point's only line in `points.csv`: the statistics over all its runs, each with its confidence interval.
fn summary_line(point: &Measured) -> Vec<String> {
    let fields = statistic_columns().flat_map(|(_, name)| {
        let estimate = point.estimate(&statistic(name));
        let value = estimate.map(|estimate| estimate.value);
        let interval = estimate.filter(|_| point.has_interval());
        [value, interval.map(|interval| interval.low), interval.map(|interval| interval.high)].map(format_number)
    });
    let fields = fields.collect::<Vec<_>>().join(",");
    vec![format!("{},{},{fields}", point.runs.len(), point.holds())]
}

/// Returns a quantile of these times in milliseconds, or `None` if there are no times.
fn quantile_ms(times: &Histogram<u32>, fraction: f64) -> Option<f64> {
    (!times.is_empty()).then(|| times.value_at_quantile(fraction) as f64 / 1_000.0)
}

/// Formats a number as a field, which is empty if the number is unknown.
fn format_number(value: Option<f64>) -> String {
    value.filter(|value| value.is_finite()).map_or_else(String::new, |value| value.to_string())
}

/// Formats text as a CSV field, in such a way that a spreadsheet doesn't evaluate it.
fn escape(text: &str) -> String {
    let prefix = if text.trim_start().starts_with(['=', '+', '-', '@']) { "'" } else { "" };
    // In many languages, a spreadsheet also splits unquoted text at semicolons and tabs.
    if text.contains([',', ';', '"', '\t', '\r', '\n']) {
        format!("\"{prefix}{}\"", text.replace('"', "\"\""))
    } else {
        format!("{prefix}{text}")
    }
}
