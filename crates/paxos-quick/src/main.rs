//! The quick program, which `cargo paxos` runs. It builds another program when the user runs a laboratory command.

use std::process::ExitCode;

use paxos_quick::{Laboratory, Lens, whole};

fn main() -> ExitCode {
    let laboratory = Laboratory {
        title: "The laboratory (built when you first use it, which takes several minutes)",
        lens: |lens| match lens {
            // A single mutant needs no optimised search.
            Lens::Mutants(flags) if flags.mutant.is_some() => whole::run(&whole::SMALL),
            Lens::Bench(flags) if !flags.is_on_threads() => whole::run(&whole::COMPARISON),
            Lens::Problems(_) => whole::run(&whole::PROBLEMS),
            _ => whole::run(&whole::WHOLE),
        },
        play: |_| whole::run(&whole::SMALL),
        replay: whole::replay,
    };
    paxos_quick::run_with_labs(&laboratory, |_| whole::run(&whole::LABS))
}
