//! Prints a demonstration: its headings, and a line for each event of a node.

use std::{
    io::{self, Write},
    time::Instant,
};

use anyhow::Context;
use paxos_process::NodeId;
use paxos_server::logging::colours;
use serde_json::Value;

use crate::{checks::Checks, output::UNDECIDED};

/// Standard output, or no output.
pub(super) struct Screen {
    quiet: bool,
    coloured: bool,
    started: Instant,
    headings: u32,
}

impl Screen {
    /// A screen. It prints nothing if `quiet` is set. It uses colours on a terminal, unless the user has set
    /// `NO_COLOR`.
    pub(super) fn new(quiet: bool) -> Self {
        Self { quiet, coloured: colours(&io::stdout()), started: Instant::now(), headings: 0 }
    }

    pub(super) fn line(&mut self, line: &str) -> anyhow::Result<()> {
        if self.quiet {
            return Ok(());
        }
        writeln!(io::stdout(), "{line}").context("cannot write to standard output")
    }

    /// Prints a line with the time since the start.
    pub(super) fn timed(&mut self, line: &str) -> anyhow::Result<()> {
        self.line(&format!("{:7.3}s  {line}", self.started.elapsed().as_secs_f64()))
    }

    /// Prints the title of the next step, and what to look at in it.
    pub(super) fn heading(&mut self, title: &str, what_to_look_at: &str) -> anyhow::Result<()> {
        self.headings += 1;
        let title = self.styled(BOLD, &format!("{}. {title}", self.headings));
        let gap = if self.headings == 1 { "" } else { "\n" };
        self.line(&format!("{gap}{title}\n   {what_to_look_at}"))
    }

    /// Prints a message, a timer or an output that `node` has logged. Other events are not printed.
    pub(super) fn event(&mut self, node: NodeId, line: &Value) -> anyhow::Result<()> {
        let text = |field: &str| line[field].as_str().unwrap_or_default();
        let message = text("message");
        match text("target") {
            "paxos::message" => {
                let phase = self.styled(colour(text("phase")), &format!("{:<7}", text("phase")));
                self.timed(&format!("{phase}  {node} → {}  {message}", text("to")))
            }
            "paxos::timer" | "paxos::output" => {
                let label = self.styled(DIM, &format!("{:<7}", ""));
                self.timed(&format!("{label}  {node}       {message}"))
            }
            _ => Ok(()),
        }
    }

    /// Prints the verdict followed by `more`, and then the result of each check. Scripts look for `Verdict: held`.
    pub(super) fn verdict(&mut self, checks: &Checks, more: &str) -> anyhow::Result<()> {
        let meaning = match checks.code() {
            0 => "all checks passed",
            UNDECIDED => "the client history was too hard to check",
            _ => "at least one check failed",
        };
        let title = self.styled(BOLD, &format!("Verdict: {} ({meaning}){more}", checks.word()));
        self.line(&format!("\n{title}"))?;
        checks.lines().try_for_each(|check| self.line(&check))
    }

    /// The text in this style, if the screen uses colours.
    fn styled(&self, style: &str, text: &str) -> String {
        if self.coloured { format!("\x1b[{style}m{text}\x1b[0m") } else { text.to_owned() }
    }
}

/// The colour of a phase.
fn colour(phase: &str) -> &'static str {
    match phase {
        "elect" => "33",   // yellow
        "propose" => "36", // cyan
        "decide" => "32",  // green
        "learn" => "35",   // magenta
        _ => "0",
    }
}

const BOLD: &str = "1";
const DIM: &str = "2";
