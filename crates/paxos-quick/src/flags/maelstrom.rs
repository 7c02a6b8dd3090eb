//! The flags of `paxos maelstrom`.

use std::path::PathBuf;

use paxos_server::args::seconds;

use super::names::Mutant;

const EXAMPLES: &str = "\
Examples:
  Maelstrom starts a program by its path, so write a script, paxos-node.sh:
    #!/bin/sh
    exec paxos maelstrom
  Run the script with Maelstrom (https://github.com/jepsen-io/maelstrom):
    maelstrom test -w lin-kv --bin ./paxos-node.sh --node-count 3 --time-limit 30 --rate 50 --concurrency 2n --nemesis partition
  Start a cluster of one node by hand:
    printf '%s\\n' '{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{\"type\":\"init\",\"msg_id\":1,\"node_id\":\"n1\",\"node_ids\":[\"n1\"]}}' | paxos maelstrom

  Test three processes without Maelstrom. Their messages are lost, repeated, delayed and blocked,
  and processes are killed:
    paxos maelstrom --drive --seed 1 --runs 4 --seconds 10 --history h.ndjson
    paxos maelstrom --drive --seed 1 --runs 10 --mutant S1     a wrong rule, as clients see it

The node follows the protocol in Maelstrom's documentation. The tests of this project use that protocol too, but they \
do not run Maelstrom itself.

A node with an empty directory starts as a member of a new cluster, because it cannot know whether it had data before. \
If you kill and restart nodes, start them with --data, and use an empty directory for each new test. Nodes write their \
log to stderr.

With --drive, the data and the logs of the nodes and the client history are kept if a check fails, and the last line \
shows where they are. Ctrl-C ends the faults of a run, and the run is then checked. A second Ctrl-C ends the program \
immediately.

Exit code: 0 stdin was closed; 2 invalid arguments; 4 the command could not finish. With --drive: 0 all checks passed; \
1 a check failed; 2 invalid arguments; 3 undecided: the client history was too hard to check, or the command was \
stopped; 4 the command could not finish.";

/// Run a node for Maelstrom's lin-kv workload, with JSON lines on stdin and stdout
///
/// Maelstrom also carries the messages between the nodes. So a partition separates the Paxos replicas from each other,
/// and not only the clients from the nodes. Standard output contains only messages of the protocol. The log is written
/// to stderr, and RUST_LOG sets its level.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Maelstrom {
    /// Directory for the data of the nodes. Each node has a subdirectory with its name, and starts as a member of a new
    /// cluster if this is empty. Without this option, each process uses a temporary directory. If the process is
    /// killed, that directory is not removed, and the next process does not use it
    #[arg(long = "data", alias = "dir", env = "PAXOS_MAELSTROM_DIR", value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Test nodes instead of being one: start node processes, pass on their messages, inject faults, send requests as
    /// clients do, and check the answers
    #[arg(long, conflicts_with = "dir")]
    pub drive: bool,
    /// Run a mutant, which has one wrong rule, instead of the store: see `cargo paxos mutants`. Some mistakes need many
    /// runs to become visible
    #[arg(long)]
    pub mutant: Option<Mutant>,
    /// Number of nodes
    #[arg(long, requires = "drive", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=9))]
    pub nodes: u8,
    /// Seed that selects the faults and the requests. Each further run uses the next seed. The same seed can have
    /// different results, because the timing of real processes varies
    #[arg(long, requires = "drive", default_value_t = 1)]
    pub seed: u64,
    /// Number of runs
    #[arg(long, requires = "drive", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub runs: u64,
    /// How long faults happen in each run, in seconds
    #[arg(long, requires = "drive", default_value_t = 5, value_parser = seconds(1..=86_400))]
    pub seconds: u64,
    /// Write the client history of the last run to this file, in the format paxos-history/1
    #[arg(long, requires = "drive", value_name = "FILE")]
    pub history: Option<PathBuf>,
    /// Print one JSON object for each run
    #[arg(long, requires = "drive")]
    pub json: bool,
}

impl Maelstrom {
    /// Checks that the flags can be combined.
    pub(super) fn check(&self) -> Result<(), String> {
        // The nodes run the store and its log, so only a mutant of one of these can replace them.
        match self.mutant.filter(|mutant| !["kv", "multi"].contains(&mutant.protocol())) {
            Some(other) => {
                Err(format!("{other} is a mutant of {}: expected a mutant of kv or multi", other.protocol()))
            }
            None => Ok(()),
        }
    }
}
