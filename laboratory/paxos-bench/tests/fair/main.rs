//! Each protocol gets a fair run, and a row says what has decided it.

mod ignored;
mod questions;
mod scenarios;

use std::sync::atomic::AtomicBool;

use paxos_bench::{Backend, Cell, Effort, Experiment, Question, Results, contender, scenario, statistic};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The points of `bench compare --quick` with these changes, which have spaces between them.
fn points(name: &str, protocol: &str, changes: &str) -> Vec<Cell> {
    let (scenario, changes) =
        (scenario(name).unwrap(), changes.split_whitespace().map(String::from).collect::<Vec<_>>());
    let cells = scenario.cells_of(Effort::Quick, &[contender(protocol).unwrap()]);
    Question::new(&changes, None).unwrap().points(scenario, cells).unwrap()
}

/// One run of the first of these points.
fn row(name: &str, protocol: &str, changes: &str) -> Experiment {
    let options = changes.split_whitespace().fold(String::new(), |all, change| all + " --set '" + change + "'");
    let cells = vec![points(name, protocol, changes).remove(0)];
    let mut results = Results::new(cells, Backend::Simulator, 1, false, &options);
    results.measure(0..1, &AtomicBool::new(false), &|| {});
    assert!(results.points[0].holds(), "{name}, {protocol}, {changes}: {}", results.points[0].why());
    Experiment::new(scenario(name).unwrap(), results)
}

fn number(row: &Experiment, name: &str) -> f64 {
    row.results.points[0].number(&statistic(name))
}
