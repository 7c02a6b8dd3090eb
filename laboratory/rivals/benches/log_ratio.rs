//! Measures the in-memory throughput of our log relative to that of `omnipaxos`.
//!
//! ```text
//! cargo bench --manifest-path laboratory/rivals/Cargo.toml --bench log_ratio
//! ```
//!
//! Each command has its own log entry. The two libraries take turns, and the result is the median of the per-round
//! ratios. The commands are short, because with long ones the ratio depends on the machine's caches.
//!
//! The ratio still varies between machines, so this benchmark never fails because of it. Instead,
//! `crates/paxos-multi/tests/costs.rs` guards against regressions by counting the costs of the same workloads.

use std::process::ExitCode;

use rivals::{
    OMNIPAXOS, OURS, RunSettings, Workload,
    options::rerun_without_heap_trimming,
    rows::{Row, run_interleaved},
};

/// The workloads to measure, as (nodes, bytes per command, commands in flight).
const WORKLOADS: [Workload; 4] = [(3, 16, 1), (3, 16, 64), (3, 16, 1024), (5, 16, 1024)];

/// The number of commands in a run, which is a multiple of the number in flight for every workload.
const COMMANDS_PER_RUN: usize = 8 * 1024;
/// How many times each library is measured for each workload.
const ROUNDS: usize = 41;

fn main() -> ExitCode {
    if let Some(exit_code) = rerun_without_heap_trimming() {
        return exit_code;
    }

    for workload in WORKLOADS {
        let mut rows =
            [OURS, OMNIPAXOS].map(|library| Row::new(library, RunSettings::new(workload, COMMANDS_PER_RUN, false)));
        run_interleaved(ROUNDS, &mut rows, Row::run_in_memory);
        assert!(rows.iter().all(Row::is_valid), "not all nodes applied all commands in the same order");

        let [ours, omnipaxos] = &rows;
        let ratio = ours.speedup_over(omnipaxos);
        let (nodes, command_bytes, in_flight) = workload;
        println!(
            "{nodes} nodes, commands of {command_bytes} bytes, {in_flight} in flight: {ratio:.2} times as fast as \
             omnipaxos"
        );
    }
    ExitCode::SUCCESS
}
