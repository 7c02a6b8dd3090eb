//! The program behind `cargo paxos play`, `cargo paxos mutants NAME` and `cargo paxos run` for the script of a mutant
//! (a protocol with one deliberate bug). It contains only these commands to keep its first build short.

use std::process::ExitCode;

use paxos_quick::{Laboratory, LaboratoryCommand};

fn main() -> ExitCode {
    paxos_quick::run(&Laboratory {
        title: "Mutants and the browser page",
        run_command: |command| match command {
            LaboratoryCommand::Mutants(flags) => paxos_play::mutants::run(&flags),
            _ => anyhow::bail!("this command is not part of paxos-play\nhelp: run it with `cargo paxos`"),
        },
        play: paxos_play::run,
        replay: paxos_play::scripts::replay,
        ..Laboratory::NONE
    })
}
