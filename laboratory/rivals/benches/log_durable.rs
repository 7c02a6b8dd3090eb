//! Compares the speed of our durable replicated log with the logs of other libraries. All of them use the same disk and
//! the same kind of sockets. `src/durable.rs` explains how they are driven, and the file of each library in
//! `src/libraries` explains its configuration.
//!
//! ```text
//! cargo bench -p benches --bench log_durable                     # some minutes
//! cargo bench -p benches --bench log_durable -- --quick          # fewer rounds, fewer commands
//! cargo bench -p benches --bench log_durable -- --only raft --cell 3,256,64 --rounds 50   # for a profiler
//! ```
//!
//! On a busy machine, run it with a higher priority than all other programs, for example with `chrt -f 5` on Linux.
//! Otherwise a thread that wakes up must wait until other programs have used their time slices. This slows down the row
//! `(ideal)` most. That row shows a program that only sends two messages and syncs once for each group of commands.
//! While one of its two threads waits for the processor, the other one has nothing to do.
//!
//! Commands become entries of the log in two ways. Either each command is an entry, and the library makes batches. Or
//! the application joins all waiting commands to one entry. If there are several clients, a few trials come first. They
//! show how many groups of commands each library should have in progress to be fastest.
//!
//! After that, the libraries take turns many times, because the speed of a disk changes from one second to the next.
//! Results are medians over all rounds, and a ratio is the median of the ratios in each round. Counts are the sums of
//! all three nodes. A row is void if not all nodes applied all commands in the same order. The benchmark then fails.

use std::{fs, path::Path, process::ExitCode};

use benches::report::load_average;
use rivals::{
    Cell, IDEAL, LIBRARIES, Load, Outcome, WORK,
    options::Options,
    rows::{Figure, Row, compare, is_peer, show, take_turns},
    ways,
};

fn main() -> ExitCode {
    let libraries = LIBRARIES.iter().filter(|library| library.durable.is_some()).map(|library| library.name);
    let mut libraries: Vec<_> = libraries.collect();
    let mut cells = CELLS.to_vec();
    let options = Options::select(&mut libraries, &mut cells);
    let (rounds, part) = options.size([(11, 1), (5, 4), (1, 64)]);
    // This directory must be in the target directory. The temporary directory of the system may be in memory.
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("the target directory should be writable");
    println!("rounds: {rounds}, load average before: {}", load_average());
    let trials = if options.bench { TRIALS } else { 1 };
    let mut are_valid = true;
    for cell in cells {
        let mut rows: Vec<Row> =
            libraries.iter().flat_map(|name| fastest(name, cell, part, trials, dir.path())).collect();
        take_turns(rounds, &mut rows, |row| run(row, dir.path()));
        let ideal = rows.iter().find(|row| row.library.name == IDEAL);
        let work = [0, 1, 2, 3].map(|kind| move |row: &Row| row.work(kind));
        let of_ideal = |row: &Row| ideal.map_or(f64::NAN, |ideal| row.times(ideal));
        let mut figures: Vec<Figure<'_>> = vec![
            ("commands/s", &Row::rate),
            ("p50_us", &|row| latency(row, 0.5)),
            ("p99_us", &|row| latency(row, 0.99)),
        ];
        figures.extend(WORK.into_iter().zip(&work).map(|(name, work)| -> Figure<'_> { (name, work) }));
        figures.push(("of_ideal", &of_ideal));
        are_valid &= show(&rows, &figures);
        if 1 < cell.2 {
            compare(&rows, |_| true, is_peer, Some(TOGETHER));
            // The fastest row in which another library makes the batches.
            compare(&rows, |_| true, |row| is_peer(row) && !row.load.together, Some(TOGETHER));
        } else {
            compare(&rows, |_| true, is_peer, Some(ALONE));
            compare(&rows, |_| true, |row| row.library.name == IDEAL, Some(OF_IDEAL));
        }
    }
    println!("load average after: {}", load_average());
    if are_valid { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The measured loads. All have three nodes.
const CELLS: [Cell; 6] = [(3, 16, 1), (3, 16, 64), (3, 16, 1024), (3, 256, 1), (3, 256, 64), (3, 256, 1024)];

/// The rows for a library, with and without joined commands. If there are several clients, some shorter runs come
/// first. They show with how many groups in progress each row is fastest.
fn fastest(library: &str, cell: Cell, part: usize, trials: usize, dir: &Path) -> Vec<Row> {
    let groups = match cell.2 {
        1 => 1200,
        64 => 600,
        _ => 160,
    };
    let load = |divided: usize, together| Load::new(cell, (groups / part / divided).max(2) * cell.2, together);
    let row = |together: &bool| {
        let trial = |pipeline| Row::new(library, Load { pipeline, ..load(2, *together) });
        let mut rows = PIPELINES.map(trial);
        if 1 < cell.2 && library != IDEAL {
            take_turns(trials, &mut rows, |row| run(row, dir));
            assert!(rows.iter().all(Row::is_valid), "{library}: not all nodes applied all commands in the same order");
            rows.sort_by(|a, b| a.rate().total_cmp(&b.rate()));
        }
        let [.., best] = rows;
        Row::new(library, Load { pipeline: best.load.pipeline, ..load(1, *together) })
    };
    ways(cell).iter().filter(|together| !**together || library != IDEAL).map(row).collect()
}

/// Runs a row once. Its logs are in `dir`, and they are removed.
fn run(row: &Row, dir: &Path) -> Outcome {
    let dir = dir.join("run");
    fs::create_dir(&dir).expect("creating the run's directory should succeed");
    let outcome = row.library.durable.expect("only these libraries are measured")(row.load, &dir);
    fs::remove_dir_all(&dir).expect("removing the run's directory should succeed");
    outcome
}

/// The median over all rounds of a quantile of the latency, in microseconds.
fn latency(row: &Row, part: f64) -> f64 {
    row.quantile(0.5, |outcome| {
        let last = outcome.latencies.len() - 1;
        f64::from(outcome.latencies[(last as f64 * part).round() as usize]) / 1e3
    })
}

/// The numbers of groups that may be in progress: one, as many as `paxos-kv` allows, and no limit.
const PIPELINES: [usize; 3] = [1, 4, usize::MAX];
/// The number of rounds in which each row shows with how many groups in progress it is fastest.
const TRIALS: usize = 3;
/// With many clients, our log must be this many times as fast as the best other library.
const TOGETHER: f64 = 1.5;
/// With one client, our log must be this many times as fast as the best other library.
const ALONE: f64 = 1.0;
/// The share of the ideal throughput that our log must reach with one client.
const OF_IDEAL: f64 = 0.8;
