//! Fails if our log has become clearly slower in memory, compared with `omnipaxos`. CI runs this.
//!
//! ```text
//! cargo bench --manifest-path laboratory/rivals/Cargo.toml --bench log_ratio
//! ```
//!
//! Each command has an entry of its own. Both libraries take turns, and the result is the median of the ratios in each
//! round. So a slow machine does not change it much, but a busy one can.

use std::process::ExitCode;

use rivals::{
    Cell, Load, OMNIPAXOS, OURS,
    options::again_with_memory_that_stays,
    rows::{Row, take_turns},
};

/// The number of nodes, the size of a command in bytes, and the number of commands in flight. Then how many times as fast
/// as `omnipaxos` our log must be. The first and the last load have the smallest margins.
const LEAST: [(Cell, f64); 4] = [((3, 16, 1), 0.85), ((3, 16, 64), 0.9), ((3, 16, 1024), 1.0), ((5, 1024, 1024), 1.4)];

/// The number of commands in a run, a multiple of the commands in flight.
const COMMANDS: usize = 8 * 1024;
const ROUNDS: usize = 41;
/// A ratio can be a fifth lower for some seconds. So a load fails only if all its attempts are too slow. A small loss of
/// speed can therefore pass.
const ATTEMPTS: usize = 5;

fn main() -> ExitCode {
    if let Some(code) = again_with_memory_that_stays() {
        return code;
    }
    let mut is_slow = false;
    for (cell, least) in LEAST {
        is_slow |= !(0..ATTEMPTS).any(|_| is_fast(cell, least));
    }
    if is_slow { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

/// Measures one load, and prints the ratio.
fn is_fast(cell @ (nodes, payload, in_flight): Cell, least: f64) -> bool {
    let mut rows = [OURS, OMNIPAXOS].map(|library| Row::new(library, Load::new(cell, COMMANDS, false)));
    take_turns(ROUNDS, &mut rows, Row::run_in_memory);
    assert!(rows.iter().all(Row::is_valid), "not all nodes applied all commands in one order");
    let ratio = rows[0].times(&rows[1]);
    println!(
        "{nodes} nodes, commands of {payload} bytes, {in_flight} in flight: {ratio:.2} times as fast as omnipaxos, at least \
         {least} is expected"
    );
    least <= ratio
}
