//! What the benchmarks have in common: the command line, the loads, and memory that stays.

use std::{
    env,
    process::{Command, ExitCode},
};

use clap::{CommandFactory, FromArgMatches, Parser, builder::PossibleValuesParser};

use crate::load::Cell;

/// The command line of a benchmark.
#[derive(Parser)]
pub struct Options {
    /// Use fewer rounds and fewer commands
    #[arg(long)]
    quick: bool,
    /// Measure only this library
    #[arg(long, value_name = "LIBRARY")]
    only: Option<String>,
    /// Measure only this workload: the number of nodes, the bytes per command and the commands in flight
    #[arg(long)]
    cell: Option<String>,
    /// Number of times to measure each row
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..))]
    rounds: Option<u32>,
    /// `cargo bench` adds this option, and `cargo test` does not
    #[arg(long, hide = true)]
    pub bench: bool,
}

impl Options {
    /// Parses the command line of a benchmark, and removes all libraries and all loads that the user has not selected.
    /// If an argument is wrong, this program ends.
    pub fn select(libraries: &mut Vec<&'static str>, cells: &mut Vec<Cell>) -> Self {
        let command = Self::command()
            .mut_arg("only", |only| only.value_parser(PossibleValuesParser::new(&*libraries)))
            .mut_arg("cell", |cell| cell.value_parser(PossibleValuesParser::new(cells.iter().copied().map(name))));
        let options = Self::from_arg_matches(&command.get_matches()).unwrap_or_else(|error| error.exit());
        libraries.retain(|library| options.only.as_ref().is_none_or(|only| only == library));
        cells.retain(|cell| options.cell.as_ref().is_none_or(|chosen| *chosen == name(*cell)));
        options
    }

    /// The number of times that each row is measured, and a number by which the commands in a run are divided. `sizes`
    /// are those of a usual run, of a run with `--quick`, and of a test.
    pub fn size(&self, sizes: [(usize, usize); 3]) -> (usize, usize) {
        let (rounds, part) = sizes[if self.bench { usize::from(self.quick) } else { 2 }];
        (self.rounds.map_or(rounds, |rounds| rounds as usize), part)
    }
}

/// The name of a load on the command line.
fn name((nodes, payload, in_flight): Cell) -> String {
    format!("{nodes},{payload},{in_flight}")
}

/// The loads that are measured in memory.
pub const CELLS: [Cell; 12] = [
    (3, 16, 1),
    (3, 16, 64),
    (3, 16, 1024),
    (3, 1024, 1),
    (3, 1024, 64),
    (3, 1024, 1024),
    (5, 16, 1),
    (5, 16, 64),
    (5, 16, 1024),
    (5, 1024, 1),
    (5, 1024, 64),
    (5, 1024, 1024),
];

/// Runs this program again, with environment variables that make the allocator keep freed memory. Returns `None` if
/// this program is already the second run.
///
/// By default, the allocator of glibc returns the end of its memory to the system and requests it again later, with a
/// page fault for each page. Whether this happens to a library depends on the position of an earlier log in memory, and
/// it can cost up to half of the speed. Other allocators ignore these variables.
///
/// # Panics
///
/// If this program cannot be started again.
pub fn again_with_memory_that_stays() -> Option<ExitCode> {
    if env::var_os(TRIM).is_some() {
        return None;
    }
    let mut again = Command::new(env::current_exe().expect("this program's path should be known"));
    let status = again.args(env::args_os().skip(1)).env(TRIM, "4000000000").env("MALLOC_MMAP_MAX_", "0").status();
    Some(if status.expect("restarting this program should succeed").success() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

const TRIM: &str = "MALLOC_TRIM_THRESHOLD_";
