//! Flags for `paxos sim`, which runs deterministic simulations of a protocol or of the key-value store.
//!
//! Each protocol is a subcommand. Basic and Fast Paxos share the flags in [`Basic`], and Multi-Paxos and Raft share
//! those in [`Log`]. The doc comments on the flags are their `--help` text.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use paxos_server::Protocol;

use super::{
    names::{self, Mutant},
    trace::{NO_TRACES_ERROR, supports_traces},
};

/// Run deterministic simulations: the same seed always gives the same run, byte for byte
#[derive(Args)]
#[command(after_help = format!("{SIM_EXAMPLES}{CHECK_EXIT_CODES_HELP}"))]
pub struct Sim {
    #[command(subcommand)]
    pub what: SimCommand,
}

/// What is simulated.
#[derive(Subcommand)]
pub enum SimCommand {
    Basic(Basic),
    /// Simulate Fast Paxos, with the same faults as `basic`
    #[command(after_help = format!("{FAST_EXAMPLES}{INVARIANT_EXIT_CODES_HELP}"))]
    Fast(Basic),
    Multi(Log),
    #[command(about = "Simulate Raft, with the same faults as `multi` but no lost disks", after_help = format!("{RAFT_EXAMPLES}{CHECK_EXIT_CODES_HELP}"))]
    Raft(Log),
    Epaxos(Epaxos),
    Kv(Kv),
}

const SIM_EXAMPLES: &str = "\
Examples:
  cargo paxos sim basic --seed 1 --runs 1000               Basic Paxos, a thousand times
  cargo paxos sim multi --seed 1 --runs 200                a replicated log, two hundred times
  cargo paxos sim kv --seed 1 --runs 100                   a store and its clients, a hundred times";

/// The exit codes of the simulations that check only invariants.
const INVARIANT_EXIT_CODES_HELP: &str = "

Exit code: 0 all invariants held in every run; 1 an invariant was violated or a node panicked; 2 invalid arguments; 3 \
undecided: stopped before the last run, or --steps was too low to deliver a message; 4 the command could not \
finish.";

/// The exit codes of the simulations that may check more than invariants.
const CHECK_EXIT_CODES_HELP: &str = "

Exit code: 0 all checks passed in every run; 1 a check failed; 2 invalid arguments; 3 undecided: stopped before the \
last run, --steps was too low to deliver a message, or a client history was too hard to check; 4 the command \
could not finish.";

impl Sim {
    /// Checks that the flags are compatible.
    pub(super) fn check(&self) -> Result<(), String> {
        match &self.what {
            SimCommand::Basic(flags) => flags.check("basic"),
            SimCommand::Fast(flags) => flags.check("fast"),
            SimCommand::Multi(flags) => flags.options.check(flags.mutant, "multi"),
            SimCommand::Raft(flags) => flags.options.check(flags.mutant, "raft"),
            SimCommand::Epaxos(flags) => flags.options.check(flags.mutant, "epaxos"),
            SimCommand::Kv(flags) => flags.check(),
        }
    }
}

const BASIC_EXAMPLES: &str = "\
Examples:
  cargo paxos sim basic --seed 7                           one run
  cargo paxos sim basic --seed 1 --runs 1000               a thousand runs, seeds 1 to 1000
  cargo paxos sim basic --seed 1 --runs 100 --trace t.ndjson
                                                           save the traces for other tools
  cargo paxos sim basic --seed 7 --record seven.run        record the run, for `cargo paxos trace`
  cargo paxos sim basic --seed 1 --runs 5000 --mutant M1   see how many runs it takes to find a bug";

const FAST_EXAMPLES: &str = "\
Examples:
  cargo paxos sim fast --seed 1 --runs 1000                a thousand runs, seeds 1 to 1000
  cargo paxos sim fast --seed 7 --nodes 5                  one run with five nodes";

/// Simulate Basic Paxos, with lost, duplicated and reordered messages, crashes and restarts
#[derive(Args)]
#[command(after_help = format!("{BASIC_EXAMPLES}{INVARIANT_EXIT_CODES_HELP}"))]
pub struct Basic {
    #[command(flatten)]
    pub options: SimOptions,
    /// Number of nodes that act as proposers, each with its own value
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=26))]
    pub proposers: u8,
    /// Run a mutant (a variant with one deliberate bug) instead of the correct protocol: see `cargo paxos mutants`
    #[arg(long)]
    pub mutant: Option<Mutant>,
}

impl Basic {
    /// Checks that the flags are compatible with each other and with `protocol`, which is `basic` or `fast`.
    fn check(&self, protocol: &str) -> Result<(), String> {
        if self.proposers > self.options.nodes {
            return Err("--proposers must not be larger than --nodes, because each proposer is a node".to_owned());
        }
        self.options.check(self.mutant, protocol)
    }
}

/// The options of every simulation.
#[derive(Args)]
pub struct SimOptions {
    /// Seed for the first run
    #[arg(long)]
    pub seed: u64,
    /// Number of runs. Each subsequent run uses the next seed
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub runs: u64,
    /// Number of nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=26))]
    pub nodes: u8,
    /// Maximum number of steps in a run [default: 400 for a single-decree protocol, 3000 for a log]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    pub steps: Option<u32>,
    /// Write all promises, proposals, votes and learned values to this file, in the paxos-trace/1 format
    #[arg(long, value_name = "FILE")]
    pub trace: Option<PathBuf>,
    /// Record one run in this file, in the paxos-run/1 format, for `cargo paxos trace`
    #[arg(long, value_name = "FILE", conflicts_with = "runs")]
    pub record: Option<PathBuf>,
    /// If a run violates an invariant, save it to this file for `cargo paxos run` and `cargo paxos play` [default:
    /// PROTOCOL-SEED.script, or no file with --json]
    #[arg(long, value_name = "FILE")]
    pub save: Option<PathBuf>,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
}

impl SimOptions {
    /// Checks that `protocol` matches the mutant and supports any requested trace, and that the seeds don't overflow.
    fn check(&self, mutant: Option<Mutant>, protocol: &str) -> Result<(), String> {
        names::check_mutant_protocol(mutant, protocol)?;
        check_trace_and_seeds(self.seed, self.runs, self.trace.is_some(), protocol)
    }
}

const MULTI_EXAMPLES: &str = "\
Examples:
  cargo paxos sim multi --seed 7                           one run
  cargo paxos sim multi --seed 1 --runs 200                two hundred runs, seeds 1 to 200
  cargo paxos sim multi --seed 1 --nodes 5 --steps 10000 --trace t.ndjson
  cargo paxos sim multi --seed 1 --runs 1000 --mutant L6   see how many runs it takes to find a bug
  cargo paxos sim multi --seed 1 --runs 50 --history h.ndjson --trace t.ndjson
                                                           simulate clients too, as `sim kv` does";

const RAFT_EXAMPLES: &str = "\
Examples:
  cargo paxos sim raft --seed 7                            one run
  cargo paxos sim raft --seed 1 --runs 200                 two hundred runs, seeds 1 to 200
  cargo paxos sim raft --seed 7 --record seven.run && cargo paxos trace seven.run --steps 40
  cargo paxos sim raft --seed 1 --runs 1000 --mutant R5    see how many runs it takes to find a bug
  cargo paxos sim raft --seed 1 --runs 50 --history h.ndjson
                                                           simulate clients too, as `sim kv` does";

/// Simulate Multi-Paxos, with the same faults as `basic` plus cut links and lost disks
#[derive(Args)]
#[command(after_help = format!("{MULTI_EXAMPLES}{CHECK_EXIT_CODES_HELP}"))]
pub struct Log {
    #[command(flatten)]
    pub options: SimOptions,
    /// Number of commands. Each is sent to one of the nodes, and only a leader accepts it
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub commands: u32,
    /// Maximum number of slots that a leader has in flight
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=1 << 32))]
    pub window: u64,
    /// Run a mutant (a variant with one deliberate bug) instead of the correct log: see `cargo paxos mutants`
    #[arg(long, conflicts_with = "window")]
    pub mutant: Option<Mutant>,
    /// Write the client history to this file, in the paxos-history/1 format. A log on its own has no clients, so this
    /// option simulates a key-value store on top of the log, as `sim kv` does
    #[arg(long, value_name = "FILE", conflicts_with_all = ["commands", "window", "mutant", "steps", "record", "save"])]
    pub history: Option<PathBuf>,
}

const EPAXOS_EXAMPLES: &str = "\
Examples:
  cargo paxos sim epaxos --seed 1 --runs 200               two hundred runs, seeds 1 to 200
  cargo paxos sim epaxos --seed 1 --runs 2000 --nodes 5 --mutant E3
                                                           see how many runs it takes to find a bug
  cargo paxos sim kv --seed 1 --runs 100 --protocol epaxos
                                                           a store on top of it, with clients";

/// Simulate Egalitarian Paxos, with the same faults as `basic` plus cut links, recoveries and snapshots
#[derive(Args)]
#[command(after_help = format!("{EPAXOS_EXAMPLES}{INVARIANT_EXIT_CODES_HELP}"))]
pub struct Epaxos {
    #[command(flatten)]
    pub options: SimOptions,
    /// Number of commands. The nodes take turns proposing them, and most of them conflict
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub commands: u32,
    /// Run a mutant (a variant with one deliberate bug) instead of the correct protocol: see `cargo paxos mutants`
    #[arg(long)]
    pub mutant: Option<Mutant>,
}

const KV_HELP: &str = "\
Examples:
  cargo paxos sim kv --seed 7                              one run
  cargo paxos sim kv --seed 1 --runs 1000                  a thousand runs, seeds 1 to 1000
  cargo paxos sim kv --seed 1 --runs 100 --protocol raft   the same store with Raft
  cargo paxos sim kv --seed 1 --runs 100 --protocol cas    the same store without a log
  cargo paxos sim kv --seed 1 --runs 50 --history h.ndjson && cargo paxos judge h.ndjson
  cargo paxos sim kv --seed 1 --runs 50 --trace t.ndjson && cargo paxos judge t.ndjson

Three to five clients issue appends, puts, compare-and-swaps, deletes and reads. Each client has its own session and \
retries a request on another node if it gets no response. Meanwhile, messages are lost, duplicated and delayed, links \
are cut, nodes pause and crash, and disks fail. Then all faults stop, and the store must become available again. The \
client history must be linearizable, and nodes that have applied the same slots must have the same state.

Exit code: 0 all checks passed in every run; 1 a check failed; 2 invalid arguments; 3 undecided: stopped before the \
last run, or a client history was too hard to check; 4 the command could not finish.";

/// Simulate a store and its clients with slow links and failing disks, then check the client history
#[derive(Args)]
#[command(after_help = KV_HELP)]
#[command(override_usage = "paxos sim kv [OPTIONS] --seed <SEED>\n       paxos sim cas [OPTIONS] --seed <SEED>")]
pub struct Kv {
    /// Protocol that replicates the store
    #[arg(long, value_enum, value_name = "PROTOCOL", default_value_t)]
    pub protocol: Protocol,
    /// Seed for the first run
    #[arg(long)]
    pub seed: u64,
    /// Number of runs. Each subsequent run uses the next seed
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub runs: u64,
    /// Number of nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=26))]
    pub nodes: u8,
    /// Write the client history to this file, in the paxos-history/1 format. Each run has its own clients and keys
    #[arg(long, value_name = "FILE")]
    pub history: Option<PathBuf>,
    /// Write all promises, proposals, votes and learned values to this file, in the paxos-trace/1 format
    #[arg(long, value_name = "FILE")]
    pub trace: Option<PathBuf>,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
}

impl Kv {
    /// Checks that the store supports any requested trace, and that the seeds don't overflow.
    fn check(&self) -> Result<(), String> {
        let store_name = self.protocol.script_name(); // such as `kv-raft`
        check_trace_and_seeds(self.seed, self.runs, self.trace.is_some(), store_name)
    }
}

/// Checks that the protocol supports traces if one was requested, and that the range of seeds doesn't overflow.
fn check_trace_and_seeds(first_seed: u64, runs: u64, is_trace_requested: bool, protocol: &str) -> Result<(), String> {
    if is_trace_requested && !supports_traces(protocol) {
        return Err(NO_TRACES_ERROR.to_owned());
    }
    if first_seed.checked_add(runs).is_none() {
        return Err("--seed plus --runs is too large\nhelp: use a smaller seed".to_owned());
    }
    Ok(())
}
