//! Measures how many times as fast as `omnipaxos` our log is in memory.
//!
//! ```text
//! cargo bench --manifest-path laboratory/rivals/Cargo.toml --bench log_ratio
//! ```
//!
//! Each command has an entry of its own. Both libraries take turns, and the result is the median of the ratios in each
//! round. The commands are short, because with long ones the ratio depends on the caches of the machine.
//!
//! The ratio still depends on the machine, so no ratio is a failure. `crates/paxos-multi/tests/costs.rs` guards the
//! costs of the same loads by counting.

use std::process::ExitCode;

use rivals::{
    Cell, Load, OMNIPAXOS, OURS,
    options::again_with_memory_that_stays,
    rows::{Row, take_turns},
};

/// The number of nodes, the size of a command in bytes, and the number of commands in flight.
const CELLS: [Cell; 4] = [(3, 16, 1), (3, 16, 64), (3, 16, 1024), (5, 16, 1024)];

/// The number of commands in a run, a multiple of the commands in flight.
const COMMANDS: usize = 8 * 1024;
const ROUNDS: usize = 41;

fn main() -> ExitCode {
    if let Some(code) = again_with_memory_that_stays() {
        return code;
    }
    for cell in CELLS {
        let mut rows = [OURS, OMNIPAXOS].map(|library| Row::new(library, Load::new(cell, COMMANDS, false)));
        take_turns(ROUNDS, &mut rows, Row::run_in_memory);
        assert!(rows.iter().all(Row::is_valid), "not all nodes applied all commands in the same order");
        let (ratio, (nodes, payload, in_flight)) = (rows[0].times(&rows[1]), cell);
        println!(
            "{nodes} nodes, commands of {payload} bytes, {in_flight} in flight: {ratio:.2} times as fast as omnipaxos"
        );
    }
    ExitCode::SUCCESS
}
