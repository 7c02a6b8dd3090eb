//! The program behind `cargo paxos bench`. It omits the other laboratory commands to keep its first build short. The
//! real nodes in a comparison also run this program.

use std::process::ExitCode;

use paxos_quick::{Laboratory, LaboratoryCommand};

fn main() -> ExitCode {
    paxos_quick::run(&Laboratory {
        run_command: |command| match command {
            LaboratoryCommand::Bench(flags) => paxos_compare::run(&flags),
            other => (Laboratory::NONE.run_command)(other),
        },
        ..Laboratory::NONE
    })
}
