//! Flags for `paxos check epaxos`, which runs the model checker on Egalitarian Paxos.
//!
//! The doc comments on the flags are their `--help` text. In the examples, `n2` is a node and `c1.1` identifies a
//! command.

use std::path::PathBuf;

use clap::Args;
use paxos_process::NodeId;
use paxos_quorums::Rule;
use paxos_server::Protocol;
use paxos_sim::Setting;

use super::{EXIT_CODES_HELP, SearchOptions};
use crate::flags::names::{self, Mutant};

const EPAXOS_HELP: &str = "\
Examples:
  cargo paxos check epaxos --own at-once            two commands on one key: every run
  cargo paxos check epaxos --commands 1 --crashes 1 --own at-once
                                                    one command, a crash and its recovery
  cargo paxos check epaxos --recoveries 1 --own at-once --mutant E2
                                                    the shortest run that exposes this bug
  cargo paxos check epaxos --from begun.script --request 'n2 recover c1.1'
                                                    every way this script can continue

A validation can fail only with five or more nodes. A cluster of that size has too many runs to search from the \
start, so write the first steps as a script.";

/// Search all runs of Egalitarian Paxos or one of its mutants
#[derive(Args)]
#[command(after_help = format!("{EPAXOS_HELP}{EXIT_CODES_HELP}"))]
pub struct Epaxos {
    /// Number of nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=9))]
    pub nodes: u8,
    /// Number of nodes that each append once to the key x
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(..=9))]
    pub commands: u8,
    /// Number of these commands that the next node recovers. A recovery can start at any moment
    #[arg(long, default_value_t = 0)]
    pub recoveries: u8,
    /// Total number of timers that can fire in a run, across all nodes
    #[arg(long, default_value_t = 0)]
    pub timeouts: u8,
    /// Start the search where this script ends. Its header sets the nodes, the disks and the mutant. Links that it cuts
    /// stay cut
    #[arg(long, value_name = "FILE", conflicts_with_all = ["nodes", "commands", "recoveries", "mutant", "own", "quorums"])]
    pub from: Option<PathBuf>,
    /// An extra request that can arrive at any moment, in script syntax: 'n2 recover c1.1', 'n3 y get' or 'n1 compact'.
    /// You can repeat this option
    #[arg(long = "request", value_name = "REQUEST", value_parser = parse_request)]
    pub requests: Vec<(NodeId, String)>,
    /// Run a mutant (a variant with one deliberate bug) instead of the correct protocol: see `cargo paxos mutants`
    #[arg(long)]
    pub mutant: Option<Mutant>,
    #[command(flatten)]
    pub search: SearchOptions,
}

impl Epaxos {
    /// Builds the simulated cluster's configuration from the flags. With `--from`, the script's header takes
    /// precedence.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if the flags are incompatible.
    pub fn setting(&self) -> Result<Setting, String> {
        let quorum_rule = self.search.quorums.unwrap_or(Rule::Majority);
        Protocol::Epaxos.entry().allows(quorum_rule)?;
        names::check_mutant_protocol(self.mutant, "epaxos")?;

        if self.commands > self.nodes {
            return Err("--commands must not be larger than --nodes\nhelp: add more commands with --request".to_owned());
        }
        if self.recoveries > self.commands {
            return Err(
                "--recoveries must not be larger than --commands\nhelp: add more recoveries with --request".to_owned()
            );
        }

        self.search.setting("epaxos", self.nodes, Rule::Majority)
    }
}

/// Splits a `--request` argument such as `n2 recover c1.1` into the node's ID and the request's text.
fn parse_request(text: &str) -> Result<(NodeId, String), String> {
    let parse = || {
        let (id_text, request_text) = text.trim().strip_prefix(['n', 'N'])?.split_once(' ')?;
        let node = NodeId::try_from(id_text.parse::<u8>().ok()?).ok()?;
        Some((node, request_text.to_owned()))
    };
    parse().ok_or_else(|| "expected a node and its request, such as 'n2 recover c1.1'".to_owned())
}
