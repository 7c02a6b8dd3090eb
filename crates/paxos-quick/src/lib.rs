//! The `paxos` command line: the introductory commands, a replicated store, and the flag definitions for all other
//! commands. Most of those belong to the *laboratory*, the tools that test and compare the protocols. The *labs* are
//! something else: the exercises for students.
//!
//! Several programs use this crate:
//!
//! - `paxos-quick`, the *quick program*, contains only this crate, which keeps its first build short. It is what
//!   `cargo paxos` runs.
//! - The full `paxos` binary is built by the `paxos-cli` crate. It adds the labs, the [`Laboratory`] commands and the
//!   nodes that the `etcd` command runs, so it works without the source tree.
//! - `paxos-course`, `paxos-play`, `paxos-problems` and `paxos-compare` each contain a few of those commands. The quick
//!   program builds and launches them in `launcher.rs`. It does the same for `paxos-etcd`, which provides the nodes
//!   for the `etcd` command.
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
//! 6. `flags.rs` defines the flags of the laboratory commands, and `help.rs` builds the top-level `--help` page.
//!    `protocol.rs` gives every command the same way of selecting a protocol.

use std::{env, ffi::OsString, process::ExitCode};

use clap::{FromArgMatches as _, Subcommand, error::ErrorKind};
use output::invalid;
use paxos_server::{
    ending,
    etcd::Commands,
    logging,
    tools::{
        backup,
        command_line::{lower_subcommands, try_matches},
        knowledge,
        output::exit_code,
    },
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
pub mod launcher;
pub mod load;
mod members;
mod membership;
pub mod output;
mod overwriting;
pub mod progress;
mod protocol;
pub mod replay;
pub mod version;
pub mod workspace;
pub mod worlds;

pub use cluster::etcd::EtcdLocation;
pub use flags::LaboratoryCommand;
pub use help::command;

/// The first commands to try.
#[derive(Subcommand)]
enum IntroCommand {
    Demo(demo::Demo),
    Play(flags::play::Play),
    Lab(flags::lab::Lab),
    Run(replay::Run),
}

/// The replicated store, its clients, and the node of a single decision.
#[derive(Subcommand)]
enum StoreCommand {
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

// Every subcommand, in the three groups that `--help` shows.
#[derive(Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process has only one value of this type")]
enum Command {
    #[command(flatten)]
    Intro(IntroCommand),
    #[command(flatten)]
    Store(StoreCommand),
    #[command(flatten)]
    Laboratory(LaboratoryCommand),
}

/// Entry points for the commands that are implemented outside this crate. Each program supplies its own.
pub struct Laboratory {
    /// The heading under which `--help` lists the laboratory commands.
    pub title: &'static str,
    /// Runs a laboratory command whose flags have already been validated.
    pub run_command: fn(LaboratoryCommand) -> anyhow::Result<ExitCode>,
    /// Runs the `play` command, which serves a web page.
    pub play: fn(&flags::play::Play) -> anyhow::Result<ExitCode>,
    /// Replays a script that involves a mutant (a protocol with one deliberate bug), a store or a single node's disk.
    /// The second argument is the script's text.
    pub replay: fn(&replay::Run, &str) -> anyhow::Result<ExitCode>,
    /// Runs the `lab` command, the exercises for students.
    pub lab: fn(&flags::lab::Lab) -> anyhow::Result<ExitCode>,
    /// Where to find the nodes that the `etcd` command runs.
    pub etcd: EtcdLocation,
}

impl Laboratory {
    /// The entry points for a program that includes none of these commands. All the functions return an error.
    pub const NONE: Self = Self {
        title: "The laboratory",
        run_command: |_| command_not_included(),
        play: |_| command_not_included(),
        replay: |_, _| command_not_included(),
        lab: |_| command_not_included(),
        etcd: EtcdLocation::SeparateProgram,
    };
}

fn command_not_included() -> anyhow::Result<ExitCode> {
    anyhow::bail!("this binary was built without this command\nhelp: run the command with `cargo paxos`")
}

/// Parses this process's command line and runs the command. `--help` explains the exit codes.
pub fn run(laboratory: &Laboratory) -> ExitCode {
    ending::respect_nohup(); // must run before any thread starts

    let parse_args = |mut definition| parse(&mut definition, env::args_os().collect());
    let mut matches = parse_args(command(laboratory));
    // Looking up the commit may require running git, so do it only for `--version`.
    if matches.as_ref().is_err_and(|error| error.kind() == ErrorKind::DisplayVersion) {
        let full_version: &'static str = version::with_commit().leak();
        matches = parse_args(command(laboratory).version(full_version));
    }

    // `refuse` prints the error, or the help that the user requested, and exits.
    let matches = matches.unwrap_or_else(|error| logging::refuse(&error));
    let command = Command::from_arg_matches(&matches).unwrap_or_else(|error| logging::refuse(&error));
    exit_code(execute(command, laboratory))
}

/// Parses a command line using `program`, the definition that [`command`] returns. The first element of `args` is the
/// program's name. Subcommands may be in any case, and a protocol may be given as a subcommand or with `--protocol`.
///
/// # Errors
///
/// Returns an error if the command line is invalid or requests help, or if it would overwrite one of its own files.
pub fn parse(program: &mut clap::Command, mut args: Vec<OsString>) -> Result<clap::ArgMatches, clap::Error> {
    if !protocol::is_demo_with_file(&args) {
        lower_subcommands(program, &mut args);
        protocol::rewrite_args(program, &mut args);
    }

    let matches = try_matches(program, &args)?;
    if let Err(problem) = overwriting::check(program, &matches) {
        return Err(clap::Error::raw(ErrorKind::ArgumentConflict, format!("{problem}\n")));
    }
    Ok(matches)
}

/// Dispatches a parsed command to its implementation.
fn execute(command: Command, laboratory: &Laboratory) -> anyhow::Result<ExitCode> {
    match command {
        Command::Intro(IntroCommand::Demo(command)) => command.run(),
        Command::Intro(IntroCommand::Play(flags)) => {
            flags.check().map_err(invalid)?;
            (laboratory.play)(&flags)
        }
        Command::Intro(IntroCommand::Lab(flags)) => (laboratory.lab)(&flags),
        Command::Intro(IntroCommand::Run(command)) => command.run(laboratory),
        Command::Store(StoreCommand::Cluster(command)) => command.run(),
        Command::Store(StoreCommand::Node(command)) => {
            ending::collect_orphans(); // in a container, the node may be the init process
            command.run()
        }
        Command::Store(StoreCommand::Kv(command)) => command.run(),
        Command::Store(StoreCommand::Members(command)) => command.run(),
        // Only `paxos-etcd` can read a backup or a log of the coordination service. It gets all arguments except the
        // first, which is this program's name.
        Command::Store(StoreCommand::Backup(command)) if command.needs_etcd() => {
            laboratory.etcd.run(Commands::Backup(command.into()), 1)
        }
        Command::Store(StoreCommand::Backup(command)) => command.run(backup::open),
        Command::Store(StoreCommand::Restore(command)) if command.needs_etcd() => {
            laboratory.etcd.run(Commands::Restore(command.into()), 1)
        }
        Command::Store(StoreCommand::Restore(command)) => command.run(backup::open),
        Command::Store(StoreCommand::Etcd(command)) => command.run(laboratory.etcd),
        Command::Store(StoreCommand::Propose(command)) => command.run(),
        Command::Store(StoreCommand::Learn(command)) => command.run(),
        Command::Store(StoreCommand::Judge(command)) => command.run(),
        Command::Laboratory(command) => {
            command.check().map_err(invalid)?;
            (laboratory.run_command)(command)
        }
    }
}
