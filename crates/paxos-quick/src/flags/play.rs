//! Flags for `paxos play`, which serves a web page for stepping through a simulated run.
//!
//! A *script* is a text file that lists the steps of a run. `paxos lab play` shares [`PageOptions`]. The doc comments
//! on the flags are their `--help` text.

use std::path::PathBuf;

use clap::Args;

/// The end of the help page. `PROTOCOLS` is a placeholder for the list of protocol names.
const PLAY_HELP: &str = "\
Examples:
  cargo paxos play                                               a running cluster: crash its leader
  cargo paxos play laboratory/paxos-mutants/scripts/M2.script    a counterexample, step by step
  cargo paxos play --json                                        print the address without opening a browser

The protocol can be PROTOCOLS. The page can open `cargo paxos run` scripts with up to 7 nodes and 20,000 commands. It \
also includes lessons and a model checker that finds runs that violate an invariant. Each click corresponds to a \
script command, and you can copy the resulting script for `cargo paxos run`. The page is accessible only from this \
machine.

Exit code: 0 stopped with Ctrl-C; 2 invalid arguments; 4 the command failed.";

/// Play a run in the browser: watch a failover, or deliver each message yourself
#[derive(Args)]
#[command(after_help = super::insert_protocol_names(PLAY_HELP))]
pub struct Play {
    /// Script to open
    pub script: Option<PathBuf>,
    #[command(flatten)]
    pub page: PageOptions,
}

/// How the page is served and opened.
#[derive(Args)]
pub struct PageOptions {
    /// Port to serve the page on [default: 7290, or a free port if that one is in use]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    pub port: Option<u16>,
    /// Print the address without opening a browser
    #[arg(long)]
    pub no_browser: bool,
    /// Print the address as one JSON object, without opening a browser
    #[arg(long)]
    pub json: bool,
}

impl Play {
    /// Checks that the script exists, so that a missing file is reported before the page is built.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.script.iter().try_for_each(|file| super::check_exists(file))
    }
}
