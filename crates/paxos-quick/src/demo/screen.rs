//! Prints the output of a demo: a heading for each step, a line for each node event, and the verdict.

use std::{
    io::{self, Write},
    time::Instant,
};

use anyhow::Context;
use paxos_process::NodeId;
use paxos_server::logging::colours;
use serde_json::Value;

use crate::{checks::Checks, output::UNDECIDED};

/// A demo's view of standard output. A quiet screen discards everything.
pub(super) struct Screen {
    quiet: bool,
    coloured: bool,
    start_time: Instant,
    heading_count: u32,
}

impl Screen {
    /// Creates a screen, which prints nothing if `quiet` is set. It uses colours if stdout is a terminal and `NO_COLOR`
    /// isn't set.
    pub(super) fn new(quiet: bool) -> Self {
        Self { quiet, coloured: colours(&io::stdout()), start_time: Instant::now(), heading_count: 0 }
    }

    /// Prints a line, unless the screen is quiet.
    pub(super) fn print_line(&mut self, line: &str) -> anyhow::Result<()> {
        if self.quiet {
            return Ok(());
        }
        writeln!(io::stdout(), "{line}").context("cannot write to standard output")
    }

    /// Prints a line prefixed with the time since the screen was created.
    pub(super) fn print_timed(&mut self, line: &str) -> anyhow::Result<()> {
        self.print_line(&format!("{:7.3}s  {line}", self.start_time.elapsed().as_secs_f64()))
    }

    /// Prints the numbered title of the next step, followed by an explanation of what to look for.
    pub(super) fn print_heading(&mut self, title: &str, explanation: &str) -> anyhow::Result<()> {
        self.heading_count += 1;
        let title = self.styled(BOLD, &format!("{}. {title}", self.heading_count));
        let separator = if self.heading_count == 1 { "" } else { "\n" };
        self.print_line(&format!("{separator}{title}\n   {explanation}"))
    }

    /// Prints an event from `node`'s log if it is a message, a timer or an output, and ignores it otherwise.
    pub(super) fn print_event(&mut self, node: NodeId, line: &Value) -> anyhow::Result<()> {
        let field_text = |field: &str| line[field].as_str().unwrap_or_default();
        let message = field_text("message");

        match field_text("target") {
            "paxos::message" => {
                let phase = self.styled(phase_colour(field_text("phase")), &format!("{:<7}", field_text("phase")));
                self.print_timed(&format!("{phase}  {node} → {}  {message}", field_text("to")))
            }
            "paxos::timer" | "paxos::output" => {
                // These events have no phase, so leave that column empty.
                let blank_phase = self.styled(DIM, &format!("{:<7}", ""));
                self.print_timed(&format!("{blank_phase}  {node}       {message}"))
            }
            _ => Ok(()),
        }
    }

    /// Prints the verdict followed by `suffix`, and then the result of each check. Scripts search the output for
    /// `Verdict: held`.
    pub(super) fn print_verdict(&mut self, checks: &Checks, suffix: &str) -> anyhow::Result<()> {
        let meaning = match checks.exit_code() {
            0 => "all checks passed",
            UNDECIDED => "the client history was too hard to check",
            _ => "at least one check failed",
        };
        let title = self.styled(BOLD, &format!("Verdict: {} ({meaning}){suffix}", checks.verdict()));

        self.print_line(&format!("\n{title}"))?;
        checks.lines().try_for_each(|check| self.print_line(&check))
    }

    /// Wraps `text` in the ANSI escape codes for `style`, if colours are enabled.
    fn styled(&self, style: &str, text: &str) -> String {
        if self.coloured { format!("\x1b[{style}m{text}\x1b[0m") } else { text.to_owned() }
    }
}

/// Returns the ANSI colour code for a protocol phase.
fn phase_colour(phase: &str) -> &'static str {
    match phase {
        "elect" => "33",   // yellow
        "propose" => "36", // cyan
        "decide" => "32",  // green
        "learn" => "35",   // magenta
        _ => "0",          // the default style
    }
}

// ANSI style codes.
const BOLD: &str = "1";
const DIM: &str = "2";
