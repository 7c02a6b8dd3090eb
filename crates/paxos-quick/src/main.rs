//! The program that `cargo paxos` runs. To keep its first build short, it leaves out the *laboratory*, the tools that
//! test and compare the protocols. For those commands, it builds and launches another program that contains them.

use std::process::ExitCode;

use paxos_quick::{EtcdLocation, Laboratory, LaboratoryCommand, flags::lab::LabCommand, launcher};

fn main() -> ExitCode {
    paxos_quick::run(&Laboratory {
        title: "The laboratory (built when you first use it, which can take 15 minutes)",
        // Each command goes to a small program that contains it, if there is one, and otherwise to the full binary.
        run_command: |command| match command {
            // Testing a single mutant (a protocol with one deliberate bug) doesn't need an optimised build.
            LaboratoryCommand::Mutants(flags) if flags.mutant.is_some() => launcher::run(&launcher::PLAY),
            LaboratoryCommand::Bench(flags) if !flags.runs_on_threads() => launcher::run(&launcher::BENCH),
            LaboratoryCommand::Check(_) => launcher::run(&launcher::CHECK),
            LaboratoryCommand::Problems(_) => launcher::run(&launcher::PROBLEMS),
            _ => launcher::run(&launcher::FULL),
        },
        play: |_| launcher::run(&launcher::PLAY),
        replay: launcher::replay,
        lab: |flags| match flags.task {
            Some(LabCommand::Grade(_)) => launcher::run(&launcher::LABS_WITH_SANDBOX),
            _ => launcher::run(&launcher::LABS),
        },
        etcd: EtcdLocation::SeparateProgram,
    })
}
