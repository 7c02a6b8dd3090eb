//! The quick program, which `cargo paxos` runs. It leaves out the laboratory, so for a laboratory command it builds and
//! launches a program that contains that command.

use std::process::ExitCode;

use paxos_quick::{Laboratory, LaboratoryCommand, whole};

fn main() -> ExitCode {
    let laboratory = Laboratory {
        title: "The laboratory (built when you first use it, which takes several minutes)",
        run_command: |command| match command {
            // Testing a single mutant doesn't need an optimised build.
            LaboratoryCommand::Mutants(flags) if flags.mutant.is_some() => whole::run(&whole::SMALL),
            LaboratoryCommand::Bench(flags) if !flags.runs_on_threads() => whole::run(&whole::COMPARISON),
            LaboratoryCommand::Problems(_) => whole::run(&whole::PROBLEMS),
            _ => whole::run(&whole::WHOLE),
        },
        play: |_| whole::run(&whole::SMALL),
        replay: whole::replay,
    };

    paxos_quick::run_with_labs(&laboratory, |_| whole::run(&whole::LABS))
}
