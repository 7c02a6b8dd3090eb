//! The quick program, which `cargo paxos` runs. It leaves out the laboratory, so for a laboratory command it builds and
//! launches a program that contains that command.

use std::process::ExitCode;

use paxos_quick::{Laboratory, LaboratoryCommand, launcher};

fn main() -> ExitCode {
    let laboratory = Laboratory {
        title: "The laboratory (built when you first use it, which takes several minutes)",
        run_command: |command| match command {
            // Testing a single mutant doesn't need an optimised build.
            LaboratoryCommand::Mutants(flags) if flags.mutant.is_some() => launcher::run(&launcher::PLAY),
            LaboratoryCommand::Bench(flags) if !flags.runs_on_threads() => launcher::run(&launcher::BENCH),
            LaboratoryCommand::Problems(_) => launcher::run(&launcher::PROBLEMS),
            _ => launcher::run(&launcher::FULL),
        },
        play: |_| launcher::run(&launcher::PLAY),
        replay: launcher::replay,
    };

    paxos_quick::run_with_labs(&laboratory, |_| launcher::run(&launcher::LABS))
}
