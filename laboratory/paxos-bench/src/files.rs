//! The files of a comparison, for readers and for other programs.

use std::{
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::Path,
    time::{Duration, UNIX_EPOCH},
};

use hdrhistogram::serialization::{
    V2DeflateSerializer,
    interval_log::{IntervalLogWriterBuilder, Tag},
};
use paxos_plot::Report;
use serde_json::{Map, Value, json};

use crate::{Cell, Experiment, Measured, Pulse, scenario::FURTHER, scenarios, tables};

/// Writes all files of a comparison into `directory`, which is created if necessary:
///
/// | file | contents |
/// |---|---|
/// | `report.html` | the report, in one file |
/// | `report.json` | the data of the report, from which [`draw`] writes the page and the figures again |
/// | `figures/NAME.svg` | each figure |
/// | `manifest.json` | the program, the speed of the machine before and after the runs, and all settings |
/// | `points.csv` | a line for each point: the numbers of all its runs together, with their confidence intervals |
/// | `runs.csv` | a line for each number of each run; the column `counts` is false if the run is void |
/// | `regions.csv` | the latency of the clients in each region, for each run |
/// | `nodes.csv` | the messages of each node in each run, by phase, its disk syncs and its processor time |
/// | `timeline.csv` | the number of answers in each tenth of a second of each run |
/// | `latency/SCENARIO.hlog` | the latencies of each run in microseconds, in the format of HdrHistogram |
///
/// Only valid runs have numbers in these files.
///
/// # Errors
///
/// When a file cannot be written.
pub fn write(
    directory: &Path,
    all: &[Experiment],
    report: &Report,
    (before, after): (&Pulse, &Pulse),
) -> io::Result<()> {
    // Remove old figures and latencies, because this report may have fewer of them.
    for scenario in scenarios() {
        let further = scenario.figures().flat_map(|name| FURTHER.map(|ending| format!("{name}{ending}")));
        let names = scenario.figures().map(String::from).chain(further);
        let drawn = names.flat_map(|name| ["", "-bare"].map(|form| format!("figures/{name}{form}.svg")));
        for old in drawn.chain([format!("latency/{}.hlog", scenario.name)]) {
            let _ = fs::remove_file(directory.join(old)); // usually there is none
        }
    }
    fs::create_dir_all(directory.join("latency"))?;
    fs::write(directory.join("report.json"), serde_json::to_string_pretty(report)?)?;
    draw(directory, report)?;
    let manifest = manifest(all, report, (before, after));
    fs::write(directory.join("manifest.json"), serde_json::to_string_pretty(&manifest)?)?;
    tables::write(directory, all)?;
    for experiment in all {
        let name = &experiment.scenario.name;
        write_latencies(&directory.join("latency").join(format!("{name}.hlog")), experiment)?;
    }
    Ok(())
}

fn manifest(all: &[Experiment], report: &Report, (before, after): (&Pulse, &Pulse)) -> Value {
    let facts: Map<_, _> = report.facts.iter().map(|(name, fact)| (name.clone(), fact.as_str().into())).collect();
    let cell = |measured: &Measured| {
        let Cell { contender, panel, series, x, setting, .. } = &measured.cell;
        json!({ "protocol": contender.name, "panel": panel, "series": series, "x": x, "setting": setting })
    };
    let scenarios = all.iter().map(|experiment| {
        json!({ "name": experiment.scenario.name, "where": experiment.results.backend.to_string(), "seeds": experiment.results.seeds,
            "settings": format!("{:016x}", experiment.fingerprint()),
            "points": experiment.results.points.iter().map(cell).collect::<Vec<_>>() })
    });
    json!({ "facts": facts, "machine": { "before": before, "after": after }, "scenarios": scenarios.collect::<Vec<_>>() })
}

/// Writes the page and all figures of `report`. The same report gives the same bytes.
///
/// # Errors
///
/// When a file cannot be written.
pub fn draw(directory: &Path, report: &Report) -> io::Result<()> {
    fs::create_dir_all(directory.join("figures"))?;
    for figure in report.sections.iter().flat_map(|section| &section.figures) {
        fs::write(directory.join("figures").join(format!("{}.svg", figure.name)), figure.svg())?;
    }
    fs::write(directory.join("report.html"), report.html())
}

fn write_latencies(path: &Path, experiment: &Experiment) -> io::Result<()> {
    let mut out = BufWriter::new(File::create(path)?);
    let mut serializer = V2DeflateSerializer::new();
    let mut builder = IntervalLogWriterBuilder::new();
    // The log begins at time zero, so that the same runs give the same bytes.
    let mut log = builder
        .add_comment("latencies in microseconds, from when an operation should have begun")
        .with_base_time(UNIX_EPOCH)
        .begin_log_with(&mut out, &mut serializer)?;
    for measured in &experiment.results.points {
        let cell = &measured.cell;
        let tag = format!("{}|{}|{}", cell.panel, cell.series, cell.x).replace([',', ' ', '\n', '\r'], "_");
        for run in measured.runs.iter().filter(|run| run.verdict.holds()) {
            let length = Duration::from_nanos(cell.setting.length);
            log.write_histogram(&run.latency, Duration::from_secs(run.seed), length, Tag::new(&tag))
                .map_err(|error| io::Error::other(format!("{error:?}")))?;
        }
    }
    out.flush()
}
