//! Collects the results that criterion saves during this run.
//!
//! Criterion has no API for its results, and its directory also keeps those of earlier runs. A result therefore counts
//! only if running its benchmark has changed the saved file. This excludes rows that a filter skips, and all rows
//! under `--list`, `--test`, `--profile-time`, `--discard-baseline` and `--load-baseline`.

use std::{
    env, fs,
    path::{self, Path, PathBuf},
    process::Command,
};

use criterion::{Bencher, BenchmarkGroup, Criterion, Throughput, measurement::WallTime};
use serde_json::Value;

/// The variants' results for one workload and cluster size.
pub(crate) struct Comparison {
    pub(crate) nodes: u8,
    pub(crate) workload: String,
    /// The name and the time in nanoseconds of each variant that this run has measured.
    pub(crate) times: Vec<(String, f64)>,
    /// Criterion's plot of all variants, if this run has drawn it.
    pub(crate) plot: Option<PathBuf>,
    /// Whether this run has skipped a variant that has an earlier result, which criterion includes in the plot.
    pub(crate) has_earlier_results: bool,
}

/// A criterion group that compares the variants on one workload and cluster size.
pub(crate) struct Group<'a> {
    group: BenchmarkGroup<'a, WallTime>,
    directory: PathBuf,
    comparison: Comparison,
}

impl<'a> Group<'a> {
    /// Creates the group that criterion calls `id`, with its results in `results_dir`. `workload` is its heading in the
    /// table.
    pub(crate) fn new(criterion: &'a mut Criterion, results_dir: &Path, id: &str, nodes: u8, workload: &str) -> Self {
        let mut group = criterion.benchmark_group(id);
        group.throughput(Throughput::Elements(1));

        let workload = workload.to_owned();
        let comparison = Comparison { nodes, workload, times: Vec::new(), plot: None, has_earlier_results: false };
        Self { group, directory: results_dir.join(id), comparison }
    }

    /// Runs the benchmark for the variant `name`, unless criterion's options exclude it.
    pub(crate) fn bench_function(&mut self, name: &str, routine: impl FnMut(&mut Bencher<'_>)) {
        let old_estimates = self.saved_estimates(name);
        self.group.bench_function(name, routine);

        match self.saved_estimates(name) {
            Some(estimates) if old_estimates.as_ref() != Some(&estimates) => {
                self.comparison.times.push((name.to_owned(), typical_time(&estimates)));
            }
            Some(_unchanged) => self.comparison.has_earlier_results = true,
            None => {}
        }
    }

    /// Lets criterion draw the group's plot, and returns the results.
    pub(crate) fn finish(self) -> Comparison {
        let plot_path = self.directory.join("report").join("violin.svg");
        let old_plot = fs::read(&plot_path).ok();
        self.group.finish();

        let was_drawn = fs::read(&plot_path).ok() != old_plot;
        let drawn_plot = if was_drawn { Some(plot_path) } else { None };
        Comparison { plot: drawn_plot, ..self.comparison }
    }

    /// Returns the latest saved estimates for the variant `name`. This searches for the name inside the files, because
    /// criterion replaces some characters when it names a directory.
    fn saved_estimates(&self, name: &str) -> Option<Value> {
        for entry in fs::read_dir(&self.directory).ok()?.flatten() {
            let latest_run = entry.path().join("new");
            let benchmark = read_json(&latest_run.join("benchmark.json"));
            if benchmark.is_some_and(|benchmark| benchmark["function_id"] == name) {
                return read_json(&latest_run.join("estimates.json"));
            }
        }
        None
    }
}

/// Returns the directory in which criterion saves its results. This follows the same rules as criterion, which doesn't
/// expose the path.
pub(crate) fn criterion_home() -> PathBuf {
    let home = match env::var_os("CRITERION_HOME") {
        Some(home) => PathBuf::from(home),
        None => target_directory().unwrap_or_else(|| "target".into()).join("criterion"),
    };
    // Cargo runs a benchmark in its package's directory, so a relative path would mean something else to the user.
    path::absolute(&home).unwrap_or(home)
}

/// Returns cargo's build directory, taken from the environment or else from `cargo metadata`.
fn target_directory() -> Option<PathBuf> {
    if let Some(directory) = env::var_os("CARGO_TARGET_DIR") {
        return Some(directory.into());
    }

    let mut cargo = Command::new(env::var_os("CARGO")?);
    let output = cargo.args(["metadata", "--format-version=1", "--no-deps"]).output().ok()?;
    let metadata: Value = serde_json::from_slice(&output.stdout).ok()?;
    metadata["target_directory"].as_str().map(PathBuf::from)
}

/// Returns the estimate that criterion prints in the middle of its `time` line, in nanoseconds: the slope of its linear
/// regression if it has made one, and otherwise the mean.
fn typical_time(estimates: &Value) -> f64 {
    let statistic = if estimates["slope"].is_null() { "mean" } else { "slope" };
    estimates[statistic]["point_estimate"].as_f64().expect("criterion's estimates.json contains a time")
}

fn read_json(file: &Path) -> Option<Value> {
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}
