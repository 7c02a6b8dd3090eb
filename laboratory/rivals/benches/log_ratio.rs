//! Fails if our log has become clearly slower in memory, compared with `omnipaxos`. CI runs this.
//!
//! ```text
//! cargo bench --manifest-path laboratory/rivals/Cargo.toml --bench log_ratio
//! ```
//!
//! Each command has an entry of its own. Both libraries take turns, and the result is the median of the ratios in each
//! round. So a slow or busy machine does not change it much.
//!
//! The commands are short, because with long ones the ratio depends on the caches of the machine. A long command costs the
//! log more only if it is copied or compared, and `crates/paxos-multi/tests/costs.rs` counts this exactly.

use std::process::ExitCode;

use rivals::{
    Cell, Load, OMNIPAXOS, OURS,
    options::again_with_memory_that_stays,
    rows::{Row, take_turns},
};

/// The number of nodes, the size of a command in bytes, and the number of commands in flight. Then how many times as fast
/// as `omnipaxos` our log must be. It is usually at least a sixth faster than this.
const LEAST: [(Cell, f64); 4] = [((3, 16, 1), 0.85), ((3, 16, 64), 0.9), ((3, 16, 1024), 1.0), ((5, 16, 1024), 1.4)];

/// The number of commands in a run, a multiple of the commands in flight.
const COMMANDS: usize = 8 * 1024;
const ROUNDS: usize = 41;

fn main() -> ExitCode {
    if let Some(code) = again_with_memory_that_stays() {
        return code;
    }
    let mut is_slow = false;
    for (cell, least) in LEAST {
        let mut rows = [OURS, OMNIPAXOS].map(|library| Row::new(library, Load::new(cell, COMMANDS, false)));
        take_turns(ROUNDS, &mut rows, Row::run_in_memory);
        assert!(rows.iter().all(Row::is_valid), "not all nodes applied all commands in one order");
        let (ratio, (nodes, payload, in_flight)) = (rows[0].times(&rows[1]), cell);
        is_slow |= ratio < least;
        println!(
            "{nodes} nodes, commands of {payload} bytes, {in_flight} in flight: {ratio:.2} times as fast as omnipaxos, at \
             least {least} is expected"
        );
    }
    if is_slow { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}
