//! Tests that the benchmark treats every protocol fairly, and that its tables and figures report whatever else
//! determined a result.
//!
//! A scenario consists of *points* (`Cell`s), each of which is one protocol with one set of settings and becomes one
//! *row* of a table. After the measurement, *trial* runs repeat a point without the benchmark's own limits or defaults
//! to see whether they mattered.

mod added_commands;
mod artefacts;
mod custom_benchmarks;
mod derived_times;
mod figures;
mod ignored;
mod interrupted;
mod labels;
mod longer_runs;
mod memory;
mod presentation;
mod readable_files;
mod scenarios;
mod short_runs;
mod status;

use std::sync::atomic::AtomicBool;

use paxos_bench::{Backend, Cell, Effort, Experiment, Question, Results, contender, scenario, statistic};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Makes `Experiment::table` and `to_json` measure latency from when a request was due, not from when it was sent.
const FROM_DUE_TIME: bool = false;
/// Tells `Results::new` that the scenario doesn't run in full, so its expected results can't be checked.
const PARTIAL_SCENARIO: bool = false;

/// Returns the points that `bench compare --quick` would measure. `changes` holds `--set` arguments separated by
/// spaces.
fn scenario_points(scenario_name: &str, protocol: &str, changes: &str) -> Vec<Cell> {
    let scenario = scenario(scenario_name).unwrap();
    let changes: Vec<_> = changes.split_whitespace().map(String::from).collect();

    let default_cells = scenario.cells_of(Effort::Quick, &[contender(protocol).unwrap()]);
    let overrides = Question::new(&changes, None).unwrap();
    overrides.points(scenario, default_cells).unwrap()
}

/// Runs the scenario's first point once, without trials, and asserts that the run is valid.
fn run_first_point(scenario_name: &str, protocol: &str, changes: &str) -> Experiment {
    let cells = vec![scenario_points(scenario_name, protocol, changes).remove(0)];
    let mut results = Results::new(cells, Backend::Simulator, 1, PARTIAL_SCENARIO, &set_options(changes));
    results.measure(0..1, &AtomicBool::new(false), &|| {});

    let point = &results.points[0];
    assert!(point.holds(), "{scenario_name}, {protocol}, {changes}: {}", point.why());
    Experiment::new(scenario(scenario_name).unwrap(), results)
}

/// Runs every point of the comma-separated `protocols` once, followed by the trials.
fn run_with_trials(scenario_name: &str, protocols: &str, changes: &str) -> Experiment {
    let cells = protocols.split(',').flat_map(|protocol| scenario_points(scenario_name, protocol, changes)).collect();
    let mut results = Results::new(cells, Backend::Simulator, 1, PARTIAL_SCENARIO, &set_options(changes));
    let stop = AtomicBool::new(false);

    results.measure(0..1, &stop, &|| {});
    results.try_without_limits(&stop);
    Experiment::new(scenario(scenario_name).unwrap(), results)
}

/// Formats `changes` as the `--set` options that a user would type.
fn set_options(changes: &str) -> String {
    changes.split_whitespace().fold(String::new(), |options_so_far, change| options_so_far + " --set '" + change + "'")
}

fn first_point_statistic(experiment: &Experiment, name: &str) -> f64 {
    experiment.results.points[0].number(&statistic(name))
}
