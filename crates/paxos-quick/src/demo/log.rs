//! `paxos demo` and `paxos demo raft`: the leader of a replicated store is killed under load. This file has the options
//! and the output.
//!
//! `story.rs` has the steps of the demonstration, and `verdict.rs` checks its result. The processes are those of `paxos
//! cluster` with its settings, so users get the fail-over time that is measured here. The clients are those of `paxos
//! kv load`.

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
    load::Step,
    output::{called, invalid, quoted, save_history},
};

mod story;

mod verdict;

use story::Story;
use verdict::Verdict;

/// Parses a number within these limits. The error of clap's own parser would show them in Rust syntax.
fn between<T: Copy + Display + FromStr + PartialOrd>(text: &str, least: T, most: T) -> Result<T, String> {
    let number = text.parse::<T>().ok().filter(|number| (least..=most).contains(number));
    number.ok_or_else(|| format!("expected a number from {least} to {most}"))
}

/// The options of the demonstration.
#[derive(clap::Args)]
pub(super) struct Log {
    /// File of client commands, one per line; - reads them from stdin. Once these are done, the clients run generated
    /// commands. The clients share the file, so neighbouring commands may run concurrently; use --clients 1 to run them
    /// in order. You can put quotes around a value that contains spaces, and ` # ` starts a comment
    #[arg(value_name = "FILE")]
    commands: Option<PathBuf>,
    /// Number of nodes
    #[arg(long, default_value_t = 3, value_parser = |text: &str| between(text, 3_u8, 9))]
    nodes: u8,
    /// Number of times to kill the leader
    #[arg(long, default_value_t = 1, value_parser = |text: &str| between(text, 0_u8, 20))]
    kills: u8,
    /// Number of clients that read and write concurrently
    #[arg(long, default_value_t = 8, value_parser = |text: &str| between(text, 1_u64, 64))]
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

impl Log {
    pub(super) fn run(self, protocol: Protocol) -> anyhow::Result<ExitCode> {
        let given = self.given().map_err(invalid)?;
        let events = Events::with_signals(false)?;
        let directory = OutputDirectory::new(self.data.as_deref(), "--data", "paxos-demo-", self.keep)?;
        let quiet = self.quiet || self.json;
        let cluster = LocalCluster::create(directory.path(), protocol, protocol.quorums(), self.nodes, None)?;
        let mut story = Story::new(Supervisor::new(cluster, events)?, quiet);
        let facts = story.tell(self.clients, self.kills, given)?;
        drop(story); // all processes must have ended before their directory is removed
        let verdict = Verdict::on(&facts);
        let mut screen = Screen::new(false);
        if let Some(kept) = directory.path_if_kept() {
            save_history(&facts.history, &kept.join("history.ndjson"))?;
        }
        if self.json {
            screen.line(&verdict.to_json(&facts).to_string())?;
        } else {
            verdict.show(&facts, &mut screen)?;
            if let Some(kept) = directory.path_if_kept() {
                let (kept, paxos) = (kept.display().to_string(), called());
                screen.line(&format!("The nodes' data and logs, and the client history, are kept in {kept}"))?;
                screen.line(&format!("To run this cluster again: {paxos} cluster --cluster {}", quoted(&kept)))?;
            }
        }
        Ok(ExitCode::from(verdict.checks.code()))
    }

    /// The commands of the user.
    fn given(&self) -> Result<Vec<Step>, String> {
        let Some(file) = &self.commands else { return Ok(Vec::new()) };
        let (name, text) = if file.as_os_str() == "-" {
            ("stdin".to_owned(), text_of(io::stdin().lock()))
        } else {
            (file.display().to_string(), read_file(file, u64::MAX))
        };
        let text = text.map_err(|error| format!("cannot read {name}: {error}"))?;
        let mut given = Vec::new();
        for (number, line) in lines(&text).filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
            given.push(line.parse().map_err(|error| format!("{name}: line {number}: {error}"))?);
        }
        if given.is_empty() {
            return Err(format!(
                "{name} contains no commands\nhelp: write one command per line, such as `put colour blue`"
            ));
        }
        Ok(given)
    }
}

/// Reads all of stdin, or fails if it is too long. If the text were cut off, its last command could be a different one.
fn text_of(stdin: impl Read) -> io::Result<String> {
    read(stdin, LONGEST).map_err(|error| match error.kind() {
        io::ErrorKind::FileTooLarge => {
            io::Error::other(format!("{error}\nhelp: put the commands in a file and pass its name instead of -"))
        }
        _ => error,
    })
}

/// The maximum number of bytes that are read from stdin.
const LONGEST: u64 = 16 << 20;
