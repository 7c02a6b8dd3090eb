//! Flags for `paxos trace`, which replays a recorded run and converts it to a diagram, script, test or trace.
//!
//! A *recorded run* holds enough to replay every step. A *trace* lists only the promises, proposals, votes and learned
//! values, for checking against the Paxos specification. This file also defines which protocols support traces.

use std::{
    ffi::OsStr,
    path::{Path, PathBuf},
};

use clap::{Args, ValueEnum};

const TRACE_HELP: &str = "\
Examples:
  cargo paxos sim basic --seed 7 --record seven.run && cargo paxos trace seven.run
  cargo paxos trace seven.run --format script > seven.script  a script for `cargo paxos run`
  cargo paxos trace seven.run --format test > seven.rs       a Rust test
  cargo paxos trace seven.run -o seven.svg                   a diagram; or seven.mmd for Mermaid
  cargo paxos trace docs/scripts/phases.script --format run  a script, converted to a recorded run
  cargo paxos cluster --cluster here --record here-runs      record real nodes. After they stop:
  cargo paxos trace here-runs/*.run --format tla > t.ndjson

The input is a recorded simulation run in the paxos-run/1 format, one such file for each node of a cluster, or a \
script. The command replays the run in a simulated cluster, where every node must behave as it did in the recording, \
and checks all invariants.

It reads at most 2 GiB of recordings in total. With --steps, it reads only their start, so they can be of any size. A \
script, including the one in a test, can have at most 16 MiB.

If an input isn't readable by everyone, only you can read the file written with --out. An existing file is replaced \
only once the new one is complete.

For a mutant of a key-value store, the client history is also checked.

Exit code: 0 all invariants held; 1 an invariant was violated, a node panicked in a script, or the violation that the \
script expects did not occur; 2 invalid arguments, or a file is too large or is neither a run nor a script; 3 the run \
has no steps, so nothing was checked or written; 4 the command could not finish, for example because a node could not \
have done what was recorded.";

/// Returns true if this protocol's traces can be checked against Lamport's specification of Paxos.
///
/// The other protocols have correct runs that the specification doesn't allow. For example:
///
/// - In Raft, a node can remove entries from the end of its log, and a term doesn't belong to a particular node.
/// - In Fast Paxos, the fast ballot has no elected proposer and can contain several values.
/// - In CASPaxos, a trace represents each register as a log of its changes, and a change that wasn't chosen can
///   disappear from that log.
/// - In a leaderless log, each slot has its own promises.
pub fn supports_traces(protocol: &str) -> bool {
    ["basic", "multi", "kv"].contains(&protocol)
}

/// The error message for a protocol that doesn't support traces.
pub const NO_TRACES_ERROR: &str = "traces are available only for the protocols basic, multi and kv\n\
    note: a trace is checked against the specification of Paxos, which does not allow every run of Raft, Fast Paxos, \
    CASPaxos, Egalitarian Paxos or a leaderless log. Runs of those protocols and of paxos-small are checked only \
    against the invariants";

/// Replay a recorded run, check it and convert it to another format
#[derive(Args)]
#[command(after_help = TRACE_HELP)]
pub struct TraceCommand {
    /// A recorded simulation run, the recorded runs of all nodes in a cluster, or a script
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
    /// Replay a mutant's script with the correct protocol, as in `run --correct`
    #[arg(long)]
    pub correct: bool,
    /// Output format [default: the one for the output file's extension, or else text]
    #[arg(long = "format", value_name = "FORMAT", value_enum)]
    pub to: Option<OutputFormat>,
    /// Output file [default: standard output]
    #[arg(short, long = "out", value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Replay only this many steps from the start of the run
    #[arg(long = "steps", value_name = "STEPS", value_parser = clap::value_parser!(u32).range(1..))]
    pub first: Option<u32>,
}

impl TraceCommand {
    /// Returns the format given with `--format`, or else the one that the output file's extension stands for.
    #[must_use]
    pub fn format(&self) -> OutputFormat {
        if let Some(format) = self.to {
            return format;
        }

        let extension = self.output.as_deref().and_then(Path::extension).and_then(OsStr::to_str);
        match extension.unwrap_or_default().to_ascii_lowercase().as_str() {
            "script" => OutputFormat::Script,
            "rs" => OutputFormat::Test,
            "mmd" | "mermaid" => OutputFormat::Mermaid,
            "svg" => OutputFormat::Svg,
            "ndjson" | "jsonl" | "tla" => OutputFormat::Tla,
            "run" => OutputFormat::Run,
            _ => OutputFormat::Text,
        }
    }
}

/// The format in which a run is written.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// A space-time diagram for the terminal
    Text,
    /// A script for `paxos run`, with the effects of each command (.script)
    Script,
    /// A Rust test that replays the run (.rs)
    Test,
    /// A sequence diagram for Mermaid, which renders at most 50,000 characters (.mmd, .mermaid)
    Mermaid,
    /// A space-time diagram as an image, omitting routine heartbeats (.svg)
    Svg,
    /// A trace (paxos-trace/1) for `paxos judge` and for tools that check Lamport's specification (.ndjson,
    /// .jsonl, .tla)
    Tla,
    /// One recorded run (paxos-run/1) of the whole cluster (.run)
    Run,
    /// No text: the run is only checked.
    #[value(skip)]
    Nothing,
}
