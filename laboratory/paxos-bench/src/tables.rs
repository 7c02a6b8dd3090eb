//! The numbers of a comparison as comma-separated values, from which readers can draw their own figures. A field is
//! empty if nothing was measured, or if the run is void.
//!
//! | file | one line for each | columns of its own |
//! |---|---|---|
//! | `points.csv` | point | the numbers of all runs together. The names contain the units, such as `answered_per_s` and `p99_ms`. `_low` and `_high` are the ends of the 95 % confidence interval |
//! | `runs.csv` | run and number | `seed`, `metric` (the name of the number), `value`, `unit`, and `counts`, which is false if the run is void |
//! | `regions.csv` | run and region | the latency of the clients in this region |
//! | `nodes.csv` | run, node and kind of work | `what`, `count` and `bytes` |
//! | `timeline.csv` | run and tenth of a second | the number of `answers` in this tenth |
//!
//! All tables have these columns:
//!
//! - `scenario`, and `panel`: a part of the scenario.
//! - `series`: the name of the curve. `contender`: the short name of the protocol.
//! - `x` and `label`: the position of the point on the horizontal axis, and the name of this position.
//! - `changed`: the changes with `--set` and `--schedule`.
//!
//! Some metrics of `runs.csv` need an explanation:
//!
//! - `p99` counts from the moment when an operation should have begun, and `from_sending_p99` from the moment when it
//!   was sent.
//! - `in-time` is the percentage of operations that were answered before the end of the measurement.
//! - `busiest` is the share of the busiest node in all bytes between nodes, in percent.
//! - `leaderless` is the longest time in which no node believed that it led.
//! - `fast` is the percentage of slots that were chosen in a fast ballot.
//! - `conflicts` is the percentage of operations that were in progress together with another one on their key. Two
//!   reads are no conflict.
//! - `most-asked` is the largest share of one node in the answers to clients, in percent.
//!
//! In `points.csv`, `regions_ms` is the mean of the mean latencies of the regions.
//!
//! In `nodes.csv`, `what` is one of these:
//!
//! - A phase of the protocol: `count` is the number of messages, and `bytes` is their size.
//! - `sync`: `count` is the number of disk syncs, and `bytes` is the number of bytes that were written.
//! - `processor_us`: `count` is the processor time in microseconds.
//!
//! `_low` and `_high` are also empty if there is only one run, or if all runs are equal.

use std::{
    fs::File,
    io::{self, BufWriter, Write},
    path::Path,
};

use hdrhistogram::Histogram;

use crate::{Experiment, Measured, Metric, Run, Times, statistics::statistic};

/// Writes all tables into `directory`.
pub(crate) fn write(directory: &Path, all: &[Experiment]) -> io::Result<()> {
    // The columns of a table: those of the point, its own, and those of the point again.
    let table = |name: &str, head: [&str; 3], lines: fn(&Measured) -> Vec<String>| {
        let mut file = BufWriter::new(File::create(directory.join(name))?);
        writeln!(file, "{}", head.join(","))?;
        for (experiment, measured) in all.iter().flat_map(|it| it.results.points.iter().map(move |point| (it, point))) {
            let [before, after] = [head[0], head[2]].map(|names| {
                let fields = names.split(',').map(|name| of_point(name, experiment, measured));
                fields.collect::<Vec<_>>().join(",")
            });
            lines(measured).iter().try_for_each(|line| writeln!(file, "{before},{line},{after}"))?;
        }
        file.flush()
    };
    let names = "scenario,panel,series,contender,x,label";
    table("runs.csv", [names, "seed,counts,metric,value,unit", "changed"], runs)?;
    let latencies = "seed,region,operations,mean_ms,p50_ms,p90_ms,p99_ms,max_ms";
    table("regions.csv", [names, latencies, "changed"], regions)?;
    let numbers: Vec<_> = numbers().map(|(name, _)| format!("{name},{name}_low,{name}_high")).collect();
    table("points.csv", [names, &format!("runs,counts,{}", numbers.join(",")), "changed"], summary)?;
    // These two tables are older than some columns, which are at the end.
    let (names, added) = ("scenario,panel,series,x", "contender,label,changed");
    table("nodes.csv", [names, "seed,node,what,count,bytes", added], nodes)?;
    table("timeline.csv", [names, "seed,tenth,answers", added], timeline)
}

/// A field that is the same in all lines of a point.
fn of_point(name: &str, experiment: &Experiment, measured: &Measured) -> String {
    let cell = &measured.cell;
    match name {
        "scenario" => experiment.scenario.name.clone(),
        "panel" => quoted(&cell.panel),
        "series" => quoted(&cell.series),
        "contender" => cell.contender.name.to_owned(),
        "x" => cell.x.to_string(),
        "label" => quoted(&cell.label),
        _ => quoted(&experiment.changed()),
    }
}

/// The valid runs. The tables contain no numbers of other runs.
fn valid(measured: &Measured) -> impl Iterator<Item = &Run> {
    measured.runs.iter().filter(|run| run.verdict.holds())
}

fn runs(measured: &Measured) -> Vec<String> {
    let mut lines = Vec::new();
    for run in &measured.runs {
        let (seed, counts) = (run.seed, run.verdict.holds());
        let mut add = |metric: &str, value: Option<f64>, unit: &str| {
            let value = field(value.filter(|_| counts));
            lines.push(format!("{seed},{counts},{metric},{value},{unit}"));
        };
        Metric::ALL.into_iter().for_each(|metric| add(metric.name(), Some(run.number(metric)), metric.unit()));
        for (what, times) in [("", &run.latency), ("chosen_", &run.until_chosen), ("from_sending_", &run.from_sending)]
        {
            for (name, part) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999), ("max", 1.0)] {
                add(&format!("{what}{name}"), quantile(times, part), "ms");
            }
        }
    }
    lines
}

/// For each node of each run: a line for each phase of its messages, one for its syncs, and one for its processor time
/// in microseconds, if this is known.
fn nodes(measured: &Measured) -> Vec<String> {
    let mut lines = Vec::new();
    for run in valid(measured) {
        for (node, did) in (1..).zip(&run.did.traffic) {
            let sent = did.sent.iter().map(|(phase, (messages, bytes))| (phase.as_str(), *messages, bytes.to_string()));
            let processor = did.busy.map(|time| ("processor_us", time / 1_000, String::new()));
            for (what, count, bytes) in sent.chain([("sync", did.syncs, did.written.to_string())]).chain(processor) {
                lines.push(format!("{},n{node},{what},{count},{bytes}", run.seed));
            }
        }
    }
    lines
}

fn timeline(measured: &Measured) -> Vec<String> {
    let tenths = valid(measured).flat_map(|run| run.timeline.iter().enumerate().map(|tenth| (run.seed, tenth)));
    tenths.map(|(seed, (tenth, answers))| format!("{seed},{tenth},{answers}")).collect()
}

/// The latency of the clients in each region.
fn regions(measured: &Measured) -> Vec<String> {
    let setting = &measured.cell.setting;
    let places = valid(measured).flat_map(|run| setting.clients.iter().zip(&run.places).map(|place| (run.seed, place)));
    let line = |(seed, (region, times)): (u64, (&usize, &Times))| {
        let region = setting.network.regions.get(*region).map_or_else(String::new, |region| quoted(region));
        let mean = field((!times.is_empty()).then(|| times.mean() / 1_000.0));
        let [p50, p90, p99, most] = [0.5, 0.9, 0.99, 1.0].map(|part| field(quantile(times, part)));
        format!("{seed},{region},{},{mean},{p50},{p90},{p99},{most}", times.len())
    };
    places.map(line).collect()
}

/// The columns of `points.csv`, and the names of their numbers.
fn numbers() -> impl Iterator<Item = (String, &'static str)> {
    let latencies = ["p50", "p90", "p99"].into_iter().map(|name| (format!("{name}_ms"), name));
    let mut others = Vec::from(Metric::ALL.map(|metric| (metric.column().to_owned(), metric.name())));
    others.insert(Metric::Conflicts as usize, ("regions_ms".to_owned(), "mean")); // it keeps its place
    latencies.chain(others)
}

/// One line for each point: the numbers of all its runs together, each with its confidence interval.
fn summary(measured: &Measured) -> Vec<String> {
    let numbers = numbers().flat_map(|(_, name)| {
        let found = measured.estimate(&statistic(name));
        let bounds = found.filter(|_| measured.has_interval());
        [found.map(|it| it.value), bounds.map(|it| it.low), bounds.map(|it| it.high)].map(field)
    });
    let numbers = numbers.collect::<Vec<_>>().join(",");
    vec![format!("{},{},{numbers}", measured.runs.len(), measured.holds())]
}

/// A quantile of these times in milliseconds. `None` if there are no times.
fn quantile(times: &Histogram<u32>, part: f64) -> Option<f64> {
    (!times.is_empty()).then(|| times.value_at_quantile(part) as f64 / 1_000.0)
}

/// A number as text. Empty if it is unknown.
fn field(value: Option<f64>) -> String {
    value.filter(|value| value.is_finite()).map_or_else(String::new, |value| value.to_string())
}

/// A field of a line of comma-separated values.
fn quoted(text: &str) -> String {
    if text.contains([',', '"', '\n']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text.to_owned() }
}
