//! Flags for `paxos maelstrom`, which runs a store node under Jepsen's Maelstrom test harness.
//!
//! With `--drive`, the command plays the part of the harness instead, and the flags from `--nodes` onwards apply only
//! then. The doc comments on the flags are their `--help` text.

use std::path::PathBuf;

use paxos_server::args::seconds;

use super::{SECONDS_PER_DAY, names::Mutant};

const MAELSTROM_HELP: &str = "\
Examples:
  Maelstrom starts a program by its path, so write an executable script, paxos-node.sh:
    #!/bin/sh
    data=\"$(dirname \"$0\")/maelstrom-data/$PPID\"
    exec paxos maelstrom --data \"$data\" --new-cluster
  Run the script with Maelstrom (https://github.com/jepsen-io/maelstrom):
    maelstrom test -w lin-kv --bin ./paxos-node.sh --node-count 3 --time-limit 30 --rate 50 \\
      --concurrency 2n --nemesis partition
  Start a single-node cluster by hand:
    printf '%s\\n' \\
    '{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{\"type\":\"init\",\"msg_id\":1,\"node_id\":\"n1\",\"node_ids\":[\"n1\"]}}' \\
    | paxos maelstrom --data by-hand --new-cluster

  Test three processes without Maelstrom. Messages are lost, duplicated, delayed and blocked,
  and processes are killed:
    paxos maelstrom --drive --seed 1 --runs 4 --seconds 10 --history h.ndjson
    paxos maelstrom --drive --seed 1 --runs 10 --mutant S1     a bug, as clients see it

The node implements the protocol described in Maelstrom's documentation. This project's tests use the same protocol, \
but they don't run Maelstrom itself.

Each test needs an empty directory. The script names one after Maelstrom's process ID, in maelstrom-data next to the \
script, so run one test per Maelstrom process. In a container, where that ID repeats, delete maelstrom-data \
between tests. Don't give --data a relative path in a script, because Maelstrom runs it in the system's \
temporary directory.

With --new-cluster, a node that already has data refuses to start. If your test kills and restarts nodes, first create \
each node's data by hand as shown above, with the test's node_id and node_ids (n0, n1, ...). In the script, pass that \
directory's absolute path to --data and leave out --new-cluster. Create the data afresh for each test.

Nodes log to stderr. A line on stdin can be up to 16 MiB long.

If a check fails with --drive, the nodes' data and logs and the client history are kept, and the last line of output \
shows where. Ctrl-C stops injecting faults and moves on to checking the run. A second Ctrl-C exits immediately.

Exit code: 0 stdin was closed; 2 invalid arguments; 4 the command could not finish. With --drive: 0 all checks passed; \
1 a check failed; 2 invalid arguments; 3 undecided: the client history was too hard to check, or the command was \
stopped; 4 the command could not finish.";

/// Run a node for Maelstrom's lin-kv workload, using JSON lines on stdin and stdout
///
/// Maelstrom also carries the messages between nodes, so a partition separates the Paxos replicas from each other as
/// well as clients from nodes. Standard output contains only protocol messages. Logs go to stderr, and RUST_LOG sets
/// the log level.
#[derive(clap::Args)]
#[command(after_help = MAELSTROM_HELP)]
pub struct Maelstrom {
    /// Directory for the nodes' data. Each node uses a subdirectory named after it
    #[arg(long = "data", env = "PAXOS_MAELSTROM_DIR", value_name = "DIR")]
    #[arg(required_unless_present = "drive")]
    pub dir: Option<PathBuf>,
    /// Create this node's data. Use this option for the first start only. Without it, a node that finds no data refuses
    /// to start, because it would forget acknowledged writes
    #[arg(long, conflicts_with = "drive")]
    pub new_cluster: bool,
    /// Act as the test harness instead of a node: start node processes, route their messages, inject faults, send
    /// client requests and check the replies
    #[arg(long, conflicts_with = "dir")]
    pub drive: bool,
    /// Run a mutant (a variant with one deliberate bug) instead of the correct store: see `cargo paxos mutants`. Some
    /// bugs take many runs to show up
    #[arg(long)]
    pub mutant: Option<Mutant>,
    /// Number of nodes
    #[arg(long, requires = "drive", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=9))]
    pub nodes: u8,
    /// Seed that selects the faults and requests. Each subsequent run uses the next seed. The same seed can give
    /// different results, because the timing of real processes varies
    #[arg(long, requires = "drive", default_value_t = 1)]
    pub seed: u64,
    /// Number of runs
    #[arg(long, requires = "drive", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub runs: u64,
    /// How long to inject faults in each run, in seconds
    #[arg(long, requires = "drive", default_value_t = 5, value_parser = seconds(1..=SECONDS_PER_DAY))]
    pub seconds: u64,
    /// Write the client history of the last run to this file, in the paxos-history/1 format
    #[arg(long, requires = "drive", value_name = "FILE")]
    pub history: Option<PathBuf>,
    /// Print one JSON object for each run
    #[arg(long, requires = "drive")]
    pub json: bool,
}

impl Maelstrom {
    /// Checks that the nodes can run the selected mutant, if any.
    pub(super) fn check(&self) -> Result<(), String> {
        // Each node runs the key-value store on Multi-Paxos, so the mutant must replace one of those two.
        match self.mutant {
            Some(unsupported) if !["kv", "multi"].contains(&unsupported.protocol()) => Err(format!(
                "{unsupported} is a mutant of {}, but this command can run only mutants of kv or multi",
                unsupported.protocol()
            )),
            _ => Ok(()),
        }
    }
}
