//! The flags of `paxos check epaxos`.

use std::path::PathBuf;

use clap::Args;
use paxos_process::NodeId;
use paxos_quorums::Rule;
use paxos_server::Protocol;
use paxos_sim::Setting;

use super::{EXIT_CODES, Search};
use crate::flags::names::{self, Mutant};

const EXAMPLES: &str = "\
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
#[command(after_help = format!("{EXAMPLES}{EXIT_CODES}"))]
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
    #[arg(long = "request", value_name = "REQUEST", value_parser = request)]
    pub requests: Vec<(NodeId, String)>,
    /// Run a mutant (a variant with one deliberate bug) instead of the correct protocol: see `cargo paxos mutants`
    #[arg(long)]
    pub mutant: Option<Mutant>,
    #[command(flatten)]
    pub search: Search,
}

impl Epaxos {
    /// The setting of the simulated cluster, unless a script has another one.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if the flags cannot be combined.
    pub fn setting(&self) -> Result<Setting, String> {
        Protocol::Epaxos.entry().allows(self.search.quorums.unwrap_or(Rule::Majority))?;
        names::check_protocol(self.mutant, "epaxos")?;
        if self.nodes < self.commands {
            return Err("--commands must not be larger than --nodes\nhelp: add more commands with --request".to_owned());
        }
        if self.commands < self.recoveries {
            return Err(
                "--recoveries must not be larger than --commands\nhelp: add more recoveries with --request".to_owned()
            );
        }
        self.search.setting(self.nodes, Rule::Majority)
    }
}

fn request(text: &str) -> Result<(NodeId, String), String> {
    let split = text.trim().strip_prefix(['n', 'N']).and_then(|text| text.split_once(' '));
    let parsed = split.and_then(|(id, words)| Some((NodeId::try_from(id.parse::<u8>().ok()?).ok()?, words.to_owned())));
    parsed.ok_or_else(|| "expected a node and its request, such as 'n2 recover c1.1'".to_owned())
}
