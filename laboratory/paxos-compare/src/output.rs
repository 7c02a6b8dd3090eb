//! The directory of a report, and an earlier report for comparison.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use paxos_bench::{Archive, Claim, Difference, Experiment, Measured, Pulse, changes, report, validity};
use paxos_quick::output::{on_stderr, say};
use serde_json::{Value, json};

/// The directory into which a command writes its report.
pub(super) struct Output {
    directory: PathBuf,
    pub(super) archive: Archive,
    /// Where the nodes have their files.
    place: PathBuf,
    /// The speed of the machine before the runs.
    before: Pulse,
}

impl Output {
    pub(super) fn open(directory: &Path, place: PathBuf) -> anyhow::Result<Self> {
        std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
        let opened = Archive::open(directory);
        let (archive, aside) = opened.with_context(|| format!("cannot write to {}", directory.display()))?;
        if let Some(aside) = aside {
            on_stderr(format_args!(
                "The directory contained a report from an earlier version, which has been moved to {}.",
                aside.display()
            ));
        }
        let before = Pulse::take(&place);
        Ok(Self { directory: directory.to_owned(), archive, place, before })
    }

    /// Writes the report of everything that was measured into this directory. Returns the conditions under which the
    /// results in `now` are valid.
    pub(super) fn report(&self, now: &[Experiment]) -> anyhow::Result<Vec<Claim>> {
        let after = Pulse::take(&self.place);
        let cannot = || format!("cannot write to {}", self.directory.display());
        let _lock = self.archive.lock().with_context(cannot)?;
        let all = self.archive.all(skipped);
        let valid = validity(now, &self.before, &after);
        let mut report = report(&all, paxos_bench::facts_of(paxos_quick::version::commit()), &valid);
        let is_earlier = |experiment: &&Experiment| now.iter().all(|now| now.scenario.name != experiment.scenario.name);
        let earlier: Vec<_> =
            all.iter().filter(is_earlier).map(|experiment| experiment.scenario.name.as_str()).collect();
        if !earlier.is_empty() {
            report.lead.push(format!(
                "The validity conditions below don't cover these scenarios, which were measured by earlier commands: {}.",
                earlier.join(", ")
            ));
        }
        paxos_bench::write(&self.directory, &all, &report, (&self.before, &after)).with_context(cannot)?;
        Ok(valid)
    }
}

/// Reports a file that cannot be read, for example because it has another version.
fn skipped(file: &Path, why: std::io::Error) {
    on_stderr(format_args!("Skipping the results in {}, which cannot be read: {why}", file.display()));
}

/// The results of an earlier report. They are read before anything is written, because the new report can be in the
/// same directory.
pub(super) struct Baseline {
    directory: PathBuf,
    results: Vec<Experiment>,
}

impl Baseline {
    pub(super) fn open(directory: &Path) -> anyhow::Result<Self> {
        let name = directory.display();
        let archive = Archive::existing(directory).with_context(|| {
            format!(
                "cannot use {name} as a baseline: it contains no benchmark results\n\
                 help: specify a directory written by `bench run --out` or `bench compare --out`"
            )
        })?;
        let results = archive.all(skipped);
        Ok(Self { directory: directory.to_owned(), results })
    }

    fn earlier(&self, experiment: &Experiment) -> Option<&Experiment> {
        self.results.iter().find(|earlier| earlier.scenario.name == experiment.scenario.name)
    }

    /// Prints how each point differs from the earlier one.
    pub(super) fn show(&self, experiment: &Experiment) {
        let name = self.directory.display();
        let Some(earlier) = self.earlier(experiment) else {
            return say(format!("\n{name} has no results for the {} scenario.", experiment.scenario.name));
        };
        say(format!("\nChange from the baseline in {name}, with 95% confidence intervals:"));
        let results = &experiment.results;
        let width = results.points.iter().map(|point| results.row_name(point).chars().count()).fold(44, usize::max);
        for measured in &results.points {
            let differences = changes(earlier, measured);
            let row = results.row_name(measured);
            if differences.is_empty() {
                say(format!("  {row:width$} nothing to compare with"));
            }
            for Difference { name, before, now, percent, low, high, change } in differences {
                let (name, unit) = if name == "answered" { ("throughput", " ops/s") } else { (name, " ms") };
                // A single run has no interval.
                let interval = if low.is_finite() { format!(" ({low:+.1}% to {high:+.1}%)") } else { String::new() };
                let numbers = format!("{before:.2} to {now:.2}{unit}: {percent:+.1}%{interval}");
                say(format!("  {row:width$} {name:10} {numbers}, {}", change.name()));
            }
        }
    }

    /// Returns the differences between a point and the same point of the earlier report, as JSON.
    pub(super) fn to_json(&self, experiment: &Experiment, measured: &Measured) -> Value {
        let differences = self.earlier(experiment).map_or_else(Vec::new, |earlier| changes(earlier, measured));
        Value::Object(differences.iter().map(|difference| (difference.name.to_owned(), json!(difference))).collect())
    }
}
