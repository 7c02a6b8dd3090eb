//! The program behind `cargo paxos problems`. It contains only this command to keep its first build short.

use std::process::ExitCode;

use paxos_quick::{Laboratory, LaboratoryCommand};

fn main() -> ExitCode {
    paxos_quick::run(&Laboratory {
        run_command: |command| match command {
            LaboratoryCommand::Problems(flags) => paxos_problems::run(&flags),
            other => (Laboratory::NONE.run_command)(other),
        },
        ..Laboratory::NONE
    })
}
