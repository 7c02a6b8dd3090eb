//! Flags for `paxos fuzz`, which feeds random inputs to the code that parses external data.
//!
//! A *target* is one piece of code under test, together with its checks. The doc comments on the flags are their
//! `--help` text.

use std::path::PathBuf;

use clap::Args;
use paxos_server::args::seconds;

use super::names::name_parser;

const SECONDS_PER_WEEK: u64 = 604_800;

const FUZZ_HELP: &str = "\
Examples:
  cargo paxos fuzz                                  test every target for five seconds
  cargo paxos fuzz frames --seconds 600 --seed 7
  cargo paxos fuzz wal_bytes --input crash-wal_bytes-1    test a saved input again
  cargo paxos fuzz --list

The same seed generates the same inputs. If a check fails, the command saves the input to a file and prints how to \
reproduce the failure. It can't save an input that kills the whole process, for example by overflowing the stack. To \
capture those inputs too, use libFuzzer in the `fuzz` folder. Ctrl-C stops the command and prints the results so far.

Exit code: 0 all checks passed; 1 a check failed; 2 invalid arguments; 3 stopped early; 4 the command could not \
finish because the input could not be saved.";

/// Fuzz the code that parses external data and check that its invariants hold
#[derive(Args)]
#[command(after_help = FUZZ_HELP)]
pub struct Fuzz {
    /// Target to fuzz [default: each target in turn]
    #[arg(value_parser = name_parser("target"))]
    pub target: Option<String>,
    /// Time to spend on each target, in seconds
    #[arg(long, default_value_t = 5, value_parser = seconds(1..=SECONDS_PER_WEEK))]
    pub seconds: u64,
    /// Seed for the random number generator
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Test only the input in this file, which can be up to 1 MiB long
    #[arg(long, value_name = "FILE", requires = "target", conflicts_with_all = ["seconds", "seed"])]
    pub input: Option<PathBuf>,
    /// Directory in which to save failing inputs. Existing files are never overwritten
    #[arg(long = "out", value_name = "DIR", default_value = ".")]
    pub crashes: PathBuf,
    /// List all targets
    #[arg(long, conflicts_with = "target")]
    pub list: bool,
    /// Print one JSON object for each target
    #[arg(long)]
    pub json: bool,
}
