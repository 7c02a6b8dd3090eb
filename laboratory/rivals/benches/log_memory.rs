//! Compares the speed of our replicated log with the logs of other libraries, in memory. `src/memory.rs` explains how
//! they are driven, and the file of each library in `src/libraries` explains its configuration.
//!
//! ```text
//! cargo bench -p benches --bench log_memory                     # some minutes
//! cargo bench -p benches --bench log_memory -- --quick          # fewer rounds, fewer commands
//! cargo bench -p benches --bench log_memory -- --only omnipaxos --cell 3,16,64 --rounds 500   # for a profiler
//! ```
//!
//! For each load, the libraries take turns many times, because the speed of a machine changes from one second to the
//! next.
//!
//! - Results are medians over all rounds, with their quartiles. A ratio is the median of the ratios in each round.
//! - The verdict compares our fastest row with the fastest row of any other library. The other ratios have no verdict.
//! - A row is void if not all nodes applied all commands in the same order. The benchmark then fails.
//!
//! # With one command in flight
//!
//! With three nodes, a command of `paxos-multi` needs seven steps of a replica: one for the request, two for messages
//! of the leader to itself (its proposal and its vote), and four for messages between nodes. The two messages of the
//! leader to itself need a quarter of the instructions of these steps (counted with `valgrind --tool=callgrind`). About
//! a third of the time is spent in the driver, which moves messages between queues (sampled with `perf`). The driver
//! consists of `src/memory.rs` and `src/libraries/ours.rs`.

use std::process::ExitCode;

use benches::report::load_average;
use rivals::{
    Cell, LIBRARIES, Load, MESSAGES,
    options::{CELLS, Options, again_with_memory_that_stays},
    rows::{Row, compare, is_peer, show, take_turns},
    ways,
};

fn main() -> ExitCode {
    let libraries = LIBRARIES.iter().filter(|library| library.in_memory.is_some()).map(|library| library.name);
    let mut libraries: Vec<_> = libraries.collect();
    let mut cells = CELLS.to_vec();
    let options = Options::select(&mut libraries, &mut cells);
    let (rounds, part) = options.size([(15, 1), (5, 4), (1, usize::MAX)]);
    if let Some(code) = again_with_memory_that_stays() {
        return code;
    }
    println!("rounds: {rounds}, load average before: {}", load_average());
    let mut are_valid = true;
    for cell in cells {
        let load = |together: &bool| Load::new(cell, commands(cell, part), *together);
        let row =
            |library: &&'static str| ways(cell).iter().map(|way| Row::new(library, load(way))).collect::<Vec<_>>();
        let mut rows: Vec<Row> = libraries.iter().flat_map(row).collect();
        take_turns(rounds, &mut rows, Row::run_in_memory);
        are_valid &= show(
            &rows,
            &[
                ("commands/s", &Row::rate),
                ("ns", &|row| row.nanoseconds(0.5)),
                ("ns_low", &|row| row.nanoseconds(0.25)),
                ("ns_high", &|row| row.nanoseconds(0.75)),
                ("messages", &|row| row.work(MESSAGES)),
            ],
        );
        // The first ratio has a verdict. The others show how much comes from the library, and how much from the batches
        // that the application makes.
        compare(&rows, |_| true, is_peer, Some(TARGET));
        for (ours, other) in [(false, false), (true, true), (true, false)].into_iter().filter(|_| 1 < cell.2) {
            let is_meant = |row: &Row| is_peer(row) && row.load.together == other;
            compare(&rows, |row| row.load.together == ours, is_meant, None);
        }
    }
    println!("load average after: {}", load_average());
    if are_valid { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Our log should be at least as fast as the best other library.
const TARGET: f64 = 1.0;

/// The number of commands in a run. A run then takes some milliseconds. The number is a multiple of the commands in
/// flight.
fn commands((_, payload, in_flight): Cell, part: usize) -> usize {
    let many = match in_flight {
        1 => 4 * 1024,
        _ if payload > 16 => 16 * 1024,
        _ => 32 * 1024,
    };
    (many / part).max(2 * in_flight)
}
