//! The `paxos` command line: the introductory commands, a replicated store, and the flag definitions for all other
//! commands.
//!
//! Several programs use this crate:
//!
//! - `paxos-quick`, the *quick program*, contains only this crate, which keeps its first build short. It is what
//!   `cargo paxos` runs.
//! - The full `paxos` binary is built by the `paxos-cli` crate. It adds the labs, the [`Laboratory`] commands and the
//!   nodes that the `etcd` command runs, so it works without the source tree.
//! - `paxos-course`, `paxos-play`, `paxos-problems` and `paxos-compare` each contain a few of those commands. The quick
//!   program builds and launches them in `whole.rs`. It does the same for `paxos-etcd`, which provides the nodes for
//!   the `etcd` command.
//!
//! Every program knows the flags of every command, so they all reject an invalid command line with the same message.
//!
//! Read the source files in this order:
//!
//! 1. `demo.rs` implements the first command to try.
//! 2. `replay.rs` runs scripts in the simulated clusters from `worlds.rs`.
//! 3. `cluster.rs` supervises a cluster of node processes. `etcd.rs` uses it too.
//! 4. `kv.rs`, `client.rs` and `load.rs` are clients, and `members.rs` adds and removes nodes. The backup commands are
//!    in `paxos-server`, because `paxos-etcd` offers them too.
//! 5. `judge.rs` checks client histories and traces.
//! 6. `flags.rs` defines the flags of the laboratory's commands, and `help.rs` contains the overview of all commands.
//!    `protocol.rs` gives every command the same way of selecting a protocol.

use std::{env, ffi::OsString, process::ExitCode};

use clap::{FromArgMatches as _, Subcommand, error::ErrorKind};
use output::invalid;
use paxos_server::{
    ending,
    etcd::Commands,
    logging,
    tools::{backup, command_line::lower_subcommands, knowledge, output::exit_code},
};

pub mod cargo;
pub mod checks;
mod client;
mod cluster;
pub mod demo;
mod etcd;
#[expect(missing_docs, reason = "clap takes the help of a command from the place that documents its flags")]
pub mod flags;
mod help;
mod judge;
mod kv;
pub mod load;
mod members;
pub mod output;
pub mod progress;
mod protocol;
pub mod replay;
pub mod version;
mod voters;
pub mod whole;
pub mod workspace;
pub mod worlds;

pub use cluster::etcd::EtcdCode;
pub use flags::Lens;
pub use help::command;

/// The first commands to try.
#[derive(Subcommand)]
enum First {
    Demo(demo::Demo),
    Play(flags::play::Play),
    Lab(flags::lab::Lab),
    Run(replay::Run),
}

/// The replicated store, its clients, and the node of a single decision.
#[derive(Subcommand)]
enum Store {
    Cluster(cluster::Cluster),
    Node(Box<paxos_server::Node>),
    Kv(kv::Kv),
    Members(members::Members),
    Backup(backup::Save),
    Restore(backup::Restore),
    Etcd(etcd::Etcd),
    Propose(client::Propose),
    Learn(client::Learn),
    Judge(judge::Judge),
}

#[derive(Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process has only one value of this type")]
enum Command {
    #[command(flatten)]
    First(First),
    #[command(flatten)]
    Store(Store),
    #[command(flatten)]
    Laboratory(Lens),
}

/// The commands that are implemented outside this crate.
pub struct Laboratory {
    /// The title above these commands in the overview.
    pub title: &'static str,
    /// Runs a command of the laboratory. Its flags were checked before.
    pub lens: fn(Lens) -> anyhow::Result<ExitCode>,
    /// Serves the page of the command `play`.
    pub play: fn(&flags::play::Play) -> anyhow::Result<ExitCode>,
    /// Replays a script about a mutant, a store, or the disk of one node. The second argument is the text of the
    /// script.
    pub replay: fn(&replay::Run, &str) -> anyhow::Result<ExitCode>,
}

impl Laboratory {
    /// No command of the laboratory, for a program that contains only other commands.
    pub const NONE: Self =
        Self { title: "The laboratory", lens: |_| elsewhere(), play: |_| elsewhere(), replay: |_, _| elsewhere() };
}

fn elsewhere() -> anyhow::Result<ExitCode> {
    anyhow::bail!("this binary was built without this command\nhelp: run the command with `cargo paxos`")
}

/// Runs the command on the command line of this process. `--help` explains the exit codes.
#[must_use]
pub fn run(laboratory: &Laboratory) -> ExitCode {
    run_with_labs(laboratory, |_| elsewhere())
}

/// The same as [`run`], for a program that contains the labs. The function `lab` runs the command `lab`.
#[must_use]
pub fn run_with_labs(laboratory: &Laboratory, lab: RunLab) -> ExitCode {
    run_whole(laboratory, lab, EtcdCode::OtherProgram)
}

/// The same as [`run_with_labs`], for a program that can also contain the nodes of the command `etcd`.
#[must_use]
pub fn run_whole(laboratory: &Laboratory, lab: RunLab, etcd: EtcdCode) -> ExitCode {
    ending::not_with_the_terminal();
    let read = |mut program| parse(&mut program, env::args_os().collect());
    let mut matches = read(command(laboratory));
    // To find the commit can take a call of git, so other commands do without it.
    if matches.as_ref().is_err_and(|error| error.kind() == ErrorKind::DisplayVersion) {
        matches = read(command(laboratory).version(&*version::with_commit().leak()));
    }
    let matches = matches.unwrap_or_else(|error| logging::refuse(&error));
    let command = Command::from_arg_matches(&matches).unwrap_or_else(|error| logging::refuse(&error));
    exit_code(execute(command, laboratory, lab, etcd))
}

/// Reads a command line with the definitions of [`command`]. Its first word is the name of the program.
///
/// # Errors
///
/// If the command line is invalid, or asks for the help.
pub fn parse(program: &mut clap::Command, mut words: Vec<OsString>) -> Result<clap::ArgMatches, clap::Error> {
    if !protocol::is_demo_of_file(&words) {
        lower_subcommands(program, &mut words);
        protocol::rearrange(program, &mut words);
    }
    program.try_get_matches_from_mut(words)
}

/// Runs the command `lab` with these flags.
pub type RunLab = fn(&flags::lab::Lab) -> anyhow::Result<ExitCode>;

fn execute(command: Command, laboratory: &Laboratory, lab: RunLab, etcd: EtcdCode) -> anyhow::Result<ExitCode> {
    match command {
        Command::First(First::Demo(command)) => command.run(),
        Command::First(First::Play(flags)) => {
            flags.check().map_err(invalid)?;
            (laboratory.play)(&flags)
        }
        Command::First(First::Lab(flags)) => lab(&flags),
        Command::First(First::Run(command)) => command.run(laboratory),
        Command::Store(Store::Cluster(command)) => command.run(),
        Command::Store(Store::Node(command)) => {
            ending::collect_orphans();
            command.run()
        }
        Command::Store(Store::Kv(command)) => command.run(),
        Command::Store(Store::Members(command)) => command.run(),
        Command::Store(Store::Backup(command)) if command.needs_etcd() => etcd.run(Commands::Backup(command.into()), 1),
        Command::Store(Store::Backup(command)) => command.run(backup::open),
        Command::Store(Store::Restore(command)) if command.needs_etcd() => {
            etcd.run(Commands::Restore(command.into()), 1)
        }
        Command::Store(Store::Restore(command)) => command.run(backup::open),
        Command::Store(Store::Etcd(command)) => command.run(etcd),
        Command::Store(Store::Propose(command)) => command.run(),
        Command::Store(Store::Learn(command)) => command.run(),
        Command::Store(Store::Judge(command)) => command.run(),
        Command::Laboratory(lens) => {
            lens.check().map_err(invalid)?;
            (laboratory.lens)(lens)
        }
    }
}
