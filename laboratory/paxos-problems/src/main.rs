//! The program behind `cargo paxos problems`. It contains only this command to keep its first build short.

use std::process::ExitCode;

use paxos_quick::{Laboratory, Lens};

fn main() -> ExitCode {
    paxos_quick::run(&Laboratory {
        lens: |lens| match lens {
            Lens::Problems(flags) => paxos_problems::run(&flags),
            other => (Laboratory::NONE.lens)(other),
        },
        ..Laboratory::NONE
    })
}
