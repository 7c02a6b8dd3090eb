//! `paxos demo` and `paxos demo raft`: kills the leader of a replicated store under load. This file handles the options
//! and prints the result.
//!
//! `scenario.rs` contains the steps of the demo, and `verdict.rs` checks the outcome. The demo uses the same processes
//! and settings as `paxos cluster`, so the failover time that it measures is the one that users get. It uses the same
//! clients as `paxos kv load`.

use std::{
    fmt::Display,
    io::{self, Read},
    path::PathBuf,
    process::ExitCode,
    str::FromStr,
};

use paxos_server::{
    Protocol,
    cluster::{Events, LocalCluster, Supervisor},
};
use paxos_text::{lines, read, read_file};

use super::{OutputDirectory, screen::Screen};
use crate::{
    load::{Step, allow_connections},
    output::{called, invalid, quoted, save_history},
};

mod scenario;
mod verdict;

use scenario::Scenario;
use verdict::Verdict;

/// Parses a number from `min` to `max` inclusive. This replaces clap's own parser, whose error would show the range in
/// Rust syntax.
fn parse_in_range<T: Copy + Display + FromStr + PartialOrd>(text: &str, min: T, max: T) -> Result<T, String> {
    let number = text.parse::<T>().ok().filter(|number| (min..=max).contains(number));
    number.ok_or_else(|| format!("expected a number from {min} to {max}"))
}

/// The options of the demonstration.
#[derive(clap::Args)]
pub(super) struct StoreDemo {
    /// File of client commands, one per line; - reads them from stdin. Once these are done, the clients run generated
    /// commands. The clients share the file, so neighbouring commands may run concurrently; use --clients 1 to run them
    /// in order. You can put quotes around a value that contains spaces, and ` # ` starts a comment
    #[arg(value_name = "FILE")]
    commands: Option<PathBuf>,
    /// Number of nodes
    #[arg(long, default_value_t = 3, value_parser = |text: &str| parse_in_range(text, 3_u8, 9))]
    nodes: u8,
    /// Number of times to kill the leader
    #[arg(long, default_value_t = 1, value_parser = |text: &str| parse_in_range(text, 0_u8, 20))]
    kills: u8,
    /// Number of clients that read and write concurrently
    #[arg(long, default_value_t = 8, value_parser = |text: &str| parse_in_range(text, 1_u64, 64))]
    clients: u64,
    /// Keep the nodes' data and the client history afterwards and print their location
    #[arg(long)]
    keep: bool,
    /// Keep the nodes' data and the client history in this new or empty directory
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Print only the verdict, as one JSON object
    #[arg(long)]
    json: bool,
    /// Print only the verdict
    #[arg(long, short)]
    quiet: bool,
}

impl StoreDemo {
    /// Sets up a cluster that uses `protocol`, runs the demo and prints the verdict.
    pub(super) fn run(self, protocol: Protocol) -> anyhow::Result<ExitCode> {
        let user_commands = self.read_commands().map_err(invalid)?;
        allow_connections(self.clients, self.nodes.into()).map_err(invalid)?;

        let stop_with_stdin = false;
        let events = Events::with_signals(stop_with_stdin)?;
        let directory = OutputDirectory::new(self.data.as_deref(), "--data", "paxos-demo-", self.keep)?;
        let quiet = self.quiet || self.json;
        let first_port = None; // use free ports
        let cluster =
            LocalCluster::create(None, directory.path(), protocol, protocol.quorums(), self.nodes, first_port)?;

        let mut scenario = Scenario::new(Supervisor::new(cluster, events)?, quiet);
        let report = scenario.run(self.clients, self.kills, user_commands)?;
        drop(scenario); // the processes must exit before their directory is removed

        let verdict = Verdict::check(&report);
        let mut screen = Screen::new(false); // the verdict is printed even with `--quiet`
        if self.json {
            screen.print_line(&verdict.to_json(&report).to_string())?;
        } else {
            verdict.show(&report, &mut screen)?;
        }

        if let Some(path) = directory.path_if_kept() {
            save_history(&report.history, &path.join("history.ndjson"))?;
            if !self.json {
                let location = path.display().to_string();
                let program = called();
                screen
                    .print_line(&format!("The nodes' data and logs, and the client history, are kept in {location}"))?;
                screen.print_line(&format!(
                    "To run this cluster again: {program} cluster --cluster {}",
                    quoted(&location)
                ))?;
            }
        }
        Ok(ExitCode::from(verdict.checks.exit_code()))
    }

    /// Reads and parses the user's command file, skipping empty lines and comments. Returns no commands if no file was
    /// specified, and an error if the file contains none.
    fn read_commands(&self) -> Result<Vec<Step>, String> {
        let Some(file) = &self.commands else { return Ok(Vec::new()) };
        let (source_name, text) = if file.as_os_str() == "-" {
            ("stdin".to_owned(), read_stdin(io::stdin().lock()))
        } else {
            (file.display().to_string(), read_file(file, u64::MAX))
        };
        let text = text.map_err(|error| format!("cannot read {source_name}: {error}"))?;

        let mut commands = Vec::new();
        for (line_number, line) in lines(&text).filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
            commands.push(line.parse().map_err(|error| format!("{source_name}: line {line_number}: {error}"))?);
        }

        if commands.is_empty() {
            return Err(format!(
                "{source_name} contains no commands\nhelp: write one command per line, such as `put colour blue`"
            ));
        }
        Ok(commands)
    }
}

/// Reads all of stdin, and fails if it is too long. Truncating the input instead could change its last command.
fn read_stdin(stdin: impl Read) -> io::Result<String> {
    read(stdin, MAX_STDIN_BYTES).map_err(|error| match error.kind() {
        io::ErrorKind::FileTooLarge => {
            io::Error::other(format!("{error}\nhelp: put the commands in a file and pass its name instead of -"))
        }
        _ => error,
    })
}

/// The size limit for commands read from stdin, 16 MiB.
const MAX_STDIN_BYTES: u64 = 16 << 20;
