//! Runs each variant twice: under criterion, for its rows, plots and baselines, and then in rotation with the other
//! variants, for the table. The table covers the variants that criterion's filter has selected.

use std::{
    env, fs,
    path::{self, Path, PathBuf},
    process::Command,
};

use criterion::{Bencher, BenchmarkGroup, Criterion, Throughput, measurement::WallTime};
use serde_json::Value;

use crate::sampling::{Sampler, measure_in_rotation};

/// The variant that all the others are compared with.
pub(crate) const BASELINE: &str = "multi";

/// The variants' results for one workload and cluster size.
pub(crate) struct Comparison {
    pub(crate) nodes: u8,
    pub(crate) workload: String,
    /// The name and the time in nanoseconds of each variant that this run has measured.
    pub(crate) times: Vec<(String, f64)>,
    /// Criterion's plot of all variants, if this run has drawn it.
    pub(crate) plot: Option<PathBuf>,
    /// Whether this run has skipped a variant. Criterion's plot then includes its earlier result, if there is one.
    pub(crate) has_skipped_variants: bool,
}

/// A criterion group that compares the variants on one workload and cluster size.
pub(crate) struct Group<'a> {
    group: BenchmarkGroup<'a, WallTime>,
    directory: PathBuf,
    comparison: Comparison,
    /// The variants that criterion has run.
    selected: Vec<(String, Sampler)>,
}

impl<'a> Group<'a> {
    /// Creates the group that criterion calls `id`, with its results in `results_dir`. `workload` is its heading in the
    /// table.
    pub(crate) fn new(criterion: &'a mut Criterion, results_dir: &Path, id: &str, nodes: u8, workload: &str) -> Self {
        let mut group = criterion.benchmark_group(id);
        group.throughput(Throughput::Elements(1));

        let workload = workload.to_owned();
        let comparison = Comparison { nodes, workload, times: Vec::new(), plot: None, has_skipped_variants: false };
        Self { group, directory: results_dir.join(id), comparison, selected: Vec::new() }
    }

    /// Runs the benchmark for the variant `name`, unless criterion's options exclude it.
    /// `routine` is for criterion, and `sampler` does the same work for the table.
    pub(crate) fn bench_function(&mut self, name: &str, mut routine: impl FnMut(&mut Bencher<'_>), sampler: Sampler) {
        let mut was_run = false;
        self.group.bench_function(name, |bencher| {
            was_run = true;
            routine(bencher);
        });

        if was_run {
            self.selected.push((name.to_owned(), sampler));
        } else {
            self.comparison.has_skipped_variants = true;
        }
    }

    /// Lets criterion draw the group's plot, and measures the times for the table.
    pub(crate) fn finish(mut self) -> Comparison {
        let plot_path = self.directory.join("report").join("violin.svg");
        let old_plot = fs::read(&plot_path).ok();
        self.group.finish();

        if is_measuring() && !self.selected.is_empty() {
            eprintln!("Sampling for the table: {}, {} nodes\n", self.comparison.workload, self.comparison.nodes);
            let (names, samplers): (Vec<_>, Vec<_>) = self.selected.into_iter().unzip();
            let reference = names.iter().position(|name| name == BASELINE).unwrap_or(0);
            self.comparison.times = names.into_iter().zip(measure_in_rotation(&samplers, reference)).collect();
        }

        let was_drawn = fs::read(&plot_path).ok() != old_plot;
        let drawn_plot = if was_drawn { Some(plot_path) } else { None };
        Comparison { plot: drawn_plot, ..self.comparison }
    }
}

/// Whether criterion is measuring the benchmarks, as opposed to testing or profiling them.
fn is_measuring() -> bool {
    let has_option = |name: &str| env::args().any(|argument| argument.split('=').next() == Some(name));
    has_option("--bench") && !has_option("--test") && !has_option("--profile-time")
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

    // This must be the same command as criterion's, so that both fail when packages are missing offline.
    let mut cargo = Command::new(env::var_os("CARGO")?);
    let output = cargo.args(["metadata", "--format-version=1"]).output().ok()?;
    let metadata: Value = serde_json::from_slice(&output.stdout).ok()?;
    metadata["target_directory"].as_str().map(PathBuf::from)
}
