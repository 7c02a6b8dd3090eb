//! The program behind `cargo paxos bench`. It omits the other laboratory commands to keep its first build short. The
//! real nodes in a comparison also run this program.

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
