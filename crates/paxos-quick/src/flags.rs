//! Flag definitions for the commands of the *laboratory*, the tools that test and compare the protocols, and for `lab`
//! and `play`. They include the help texts and the checks for invalid combinations.
//!
//! The flags are defined here so that `cargo paxos` can reject an invalid command line without first building the
//! laboratory. The only exception is the keys of `bench --set`, which the laboratory validates itself. The commands are
//! implemented in the laboratory's crates, mostly in the `paxos-lenses` files of the same name.

use std::{fs, path::Path};

use clap::Subcommand;
use paxos_server::tools::command_line::either;

pub mod bench;
pub mod check;
pub mod corrupt;
pub mod fuzz;
pub mod lab;
pub mod maelstrom;
pub mod mutants;
pub mod names;
pub mod play;
pub mod problems;
pub mod sim;
pub mod sweep;
pub mod torture;
pub mod trace;

/// The upper limit of several flags that take a number of seconds.
pub(crate) const SECONDS_PER_DAY: u64 = 86_400;

/// A command of the laboratory.
#[derive(Subcommand)]
pub enum LaboratoryCommand {
    Sim(sim::Sim),
    Sweep(sweep::Sweep),
    Merge(sweep::Merge),
    Check(check::Check),
    Mutants(mutants::Mutants),
    Problems(problems::Problems),
    Trace(trace::TraceCommand),
    Bench(bench::Bench),
    Torture(torture::Torture),
    Corrupt(corrupt::Corrupt),
    Fuzz(fuzz::Fuzz),
    Maelstrom(maelstrom::Maelstrom),
}

impl LaboratoryCommand {
    /// Checks that the flags are compatible and that any input files exist. The error is a message for the user.
    pub(crate) fn check(&self) -> Result<(), String> {
        match self {
            Self::Sim(flags) => flags.check(),
            Self::Sweep(flags) => flags.check(),
            Self::Check(flags) => flags.check(),
            Self::Bench(flags) => flags.check(),
            Self::Maelstrom(flags) => flags.check(),
            Self::Merge(flags) => flags.files.iter().try_for_each(|file| check_exists(file)),
            Self::Trace(flags) => flags.files.iter().try_for_each(|file| check_exists(file)),
            Self::Fuzz(flags) => flags.input.iter().try_for_each(|file| check_exists(file)),
            Self::Torture(flags) => flags.check(),
            Self::Problems(flags) => flags.check(),
            Self::Mutants(_) | Self::Corrupt(_) => Ok(()),
        }
    }
}

/// Replaces the placeholder `PROTOCOLS` in a help text with the names of all protocols in the catalogue.
pub(crate) fn insert_protocol_names(text: &str) -> String {
    let names: Vec<_> = paxos_catalogue::ENTRIES.iter().map(|entry| entry.name).collect();
    text.replace("PROTOCOLS", &either(&names))
}

/// Checks that `file` exists. The error is a message for the user.
fn check_exists(file: &Path) -> Result<(), String> {
    fs::metadata(file).map(drop).map_err(|error| format!("cannot read {}: {error}", file.display()))
}
