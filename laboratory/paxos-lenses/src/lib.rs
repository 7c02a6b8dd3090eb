//! The commands of the laboratory, the part of this project that tests and compares the protocols. Most commands are
//! implemented in a module here, with their flags in the module of the same name in `paxos_quick::flags`.
//!
//! Read the source in this order:
//!
//! 1. `sim.rs` and `sweep.rs` simulate random runs, while `check.rs` explores every run within given bounds.
//! 2. `trace.rs` replays recorded runs. The commands for scripts and mutants (protocols with one deliberate bug) are in
//!    `paxos-play`, along with their clusters.
//! 3. The `paxos-compare` crate benchmarks the protocols, and `paxos-problems` generates problems for students.
//! 4. `torture.rs` injects faults into real processes, `corrupt.rs` corrupts a store's files, and `fuzz.rs` feeds
//!    generated input to code that parses external data.
//! 5. `maelstrom.rs` runs a node for Maelstrom, a testing tool by the author of Jepsen.

use std::process::ExitCode;

use paxos_quick::{Laboratory, LaboratoryCommand};

mod check;
mod corrupt;
mod fuzz;
mod maelstrom;
mod search;
mod sim;
mod sweep;
mod torture;
mod trace;

/// All commands of the laboratory, for the program `paxos`.
pub const LABORATORY: Laboratory = Laboratory {
    title: "The laboratory",
    run_command: run,
    play: paxos_play::run,
    replay: paxos_play::scripts::replay,
};

fn run(lens: LaboratoryCommand) -> anyhow::Result<ExitCode> {
    match lens {
        LaboratoryCommand::Sim(flags) => sim::run(&flags),
        LaboratoryCommand::Sweep(flags) => sweep::run(&flags),
        LaboratoryCommand::Merge(flags) => sweep::report::run_merge(&flags),
        LaboratoryCommand::Check(flags) => check::run(&flags),
        LaboratoryCommand::Mutants(flags) => paxos_play::mutants::run(&flags),
        LaboratoryCommand::Problems(flags) => paxos_problems::run(&flags),
        LaboratoryCommand::Trace(flags) => trace::run(&flags),
        LaboratoryCommand::Bench(flags) => paxos_compare::run(&flags),
        LaboratoryCommand::Torture(flags) => torture::run(&flags),
        LaboratoryCommand::Corrupt(flags) => corrupt::run(&flags),
        LaboratoryCommand::Fuzz(flags) => fuzz::run(&flags),
        LaboratoryCommand::Maelstrom(flags) => maelstrom::run(&flags),
    }
}

#[cfg(test)]
mod tests {
    use std::{env, fmt::Write as _, fs};

    use paxos_mutants::Mutant;

    /// The quick program does not contain the laboratory, so it checks names against a file. This file must have all
    /// names.
    #[test]
    fn the_command_line_knows_all_names() {
        let mut names = String::new();
        for mutant in Mutant::all() {
            let _ = writeln!(names, "mutant {mutant} {}", mutant.protocol());
        }
        for mutant in paxos_sweep::SweepMutant::ALL {
            let _ = writeln!(names, "undone {mutant} {}", mutant.protocol());
        }
        paxos_sweep::Feature::ALL.iter().for_each(|feature| _ = writeln!(names, "feature {feature}"));
        paxos_models::claims::all().iter().for_each(|claim| _ = writeln!(names, "claim {}", claim.name));
        for scenario in paxos_bench::scenarios() {
            let more = if scenario.for_real { " measured" } else { "" };
            let _ = writeln!(names, "scenario {}{more}", scenario.name);
            scenario.figures().for_each(|figure| _ = writeln!(names, "figure {figure}{more}"));
        }
        paxos_bench::contenders().iter().for_each(|contender| _ = writeln!(names, "protocol {}", contender.name));
        // These protocols are wrong on purpose, or variants for one scenario. So no message lists them.
        for name in "forgetful hasty stubborn raft-2014 flexible-1 flexible-3 flexible-4 flexible-5".split(' ') {
            assert!(paxos_bench::contender(name).is_some());
            let _ = writeln!(names, "protocol {name} unlisted");
        }
        paxos_fuzz::Target::ALL.iter().for_each(|target| _ = writeln!(names, "target {}", target.name));
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/paxos-quick/src/flags/names.txt");
        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(file, &names).unwrap();
        }
        let known = fs::read_to_string(file).unwrap();
        assert!(known == names, "{file} is old: UPDATE_GOLDEN=1 cargo test -p paxos-lenses writes it");
    }
}
