//! Setup that the benchmarks share: the command line, the in-memory workloads and the allocator settings.

use std::{
    env,
    process::{Command, ExitCode},
};

use clap::{CommandFactory, FromArgMatches, Parser, builder::PossibleValuesParser};

use crate::settings::Workload;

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
    /// Parses the command line, and removes the libraries and workloads that the user hasn't selected. Exits the
    /// program if an argument is invalid.
    pub fn parse_and_filter(libraries: &mut Vec<&'static str>, workloads: &mut Vec<Workload>) -> Self {
        let command = Self::command()
            .mut_arg("only", |argument| argument.value_parser(PossibleValuesParser::new(&*libraries)))
            .mut_arg("cell", |argument| {
                argument.value_parser(PossibleValuesParser::new(workloads.iter().copied().map(workload_name)))
            });
        let options = Self::from_arg_matches(&command.get_matches()).unwrap_or_else(|error| error.exit());

        libraries.retain(|library| options.only.as_ref().is_none_or(|only| only == library));
        workloads.retain(|workload| options.cell.as_ref().is_none_or(|selected| *selected == workload_name(*workload)));
        options
    }

    /// Returns the size of the benchmark as (rounds per row, divisor for the number of commands in a run). `sizes`
    /// gives this pair for a normal run, for `--quick` and for `cargo test`, in that order. `--rounds` overrides the
    /// rounds.
    pub fn benchmark_size(&self, sizes: [(usize, usize); 3]) -> (usize, usize) {
        let [normal, quick, test] = sizes;
        let (default_rounds, divisor) = match (self.bench, self.quick) {
            (true, false) => normal,
            (true, true) => quick,
            (false, _) => test,
        };
        (self.rounds.map_or(default_rounds, |rounds| rounds as usize), divisor)
    }
}

/// Formats a workload as a value for `--cell`.
fn workload_name((nodes, command_bytes, in_flight): Workload) -> String {
    format!("{nodes},{command_bytes},{in_flight}")
}

/// The workloads of the in-memory benchmark, as (nodes, bytes per command, commands in flight).
pub const MEMORY_WORKLOADS: [Workload; 12] = [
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

/// Reruns this program with environment variables that make the allocator keep freed memory, and returns its exit code.
/// Returns `None` if this process is already the rerun.
///
/// By default, glibc's allocator returns the top of its heap to the system and requests it again later, at the cost of
/// a page fault for every page. Whether this hits a library depends on where an earlier log was in memory, and it can
/// halve the library's speed. Other allocators ignore these variables.
///
/// # Panics
///
/// If the program can't be restarted.
pub fn rerun_without_heap_trimming() -> Option<ExitCode> {
    if env::var_os(TRIM_THRESHOLD_VARIABLE).is_some() {
        return None;
    }

    let mut command = Command::new(env::current_exe().expect("this program's path should be known"));
    let status = command
        .args(env::args_os().skip(1))
        .env(TRIM_THRESHOLD_VARIABLE, "4000000000")
        .env("MALLOC_MMAP_MAX_", "0")
        .status();
    Some(if status.expect("restarting this program should succeed").success() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// The environment variable for how many free bytes glibc keeps at the top of the heap.
const TRIM_THRESHOLD_VARIABLE: &str = "MALLOC_TRIM_THRESHOLD_";
