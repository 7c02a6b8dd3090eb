//! The program behind `cargo paxos bench`. It contains no other command of the laboratory, so that its first build is
//! short. It is also the program of the real nodes that it compares.

use std::process::ExitCode;

use paxos_quick::{Laboratory, Lens};

fn main() -> ExitCode {
    paxos_quick::run(&Laboratory {
        lens: |lens| match lens {
            Lens::Bench(flags) => paxos_compare::run(&flags),
            other => (Laboratory::NONE.lens)(other),
        },
        ..Laboratory::NONE
    })
}
